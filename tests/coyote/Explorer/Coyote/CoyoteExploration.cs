using Microsoft.Coyote.Specifications;
using CoyoteMonitor = Microsoft.Coyote.Specifications.Monitor;

namespace Membership.Explorer.Coyote;

/// <summary>
/// Wraps the <see cref="IExploration"/> that a test uses on Coyote, and also reports the state hash and the liveness monitors to Coyote.
/// </summary>
internal sealed class CoyoteExploration(IExploration inner) : IExploration
{
    private readonly HashSet<string> _hotMonitors = [];

    /// <summary>The state that the test reported last, folded to the 32 bits of Coyote's state hash.</summary>
    public int StateHash { get; private set; }

    public bool IsLogging => inner.IsLogging;

    public bool NextBoolean() => inner.NextBoolean();

    public int NextInteger(int exclusiveMax) => inner.NextInteger(exclusiveMax);

    public int PickNext(ReadOnlySpan<int> enabledActors) => inner.PickNext(enabledActors);

    public int PickNext(ReadOnlySpan<int> enabledEvents, ReadOnlySpan<int> locations) => inner.PickNext(enabledEvents, locations);

    public void Observe(ulong stateHash)
    {
        StateHash = unchecked((int)(stateHash ^ (stateHash >> 32)));
        inner.Observe(stateHash);
    }

    public void Assert(bool condition, string message) => inner.Assert(condition, message);

    public void Hot(string monitor)
    {
        inner.Hot(monitor);
        if (_hotMonitors.Add(monitor) && _hotMonitors.Count == 1) Specification.Monitor<LivenessMonitor>(new LivenessMonitor.BecameHot());
    }

    public void Cold(string monitor)
    {
        inner.Cold(monitor);
        if (_hotMonitors.Remove(monitor)) NotifyCoyoteIfAllCold();
    }

    public void Log(string line) => inner.Log(line);

    /// <summary>Makes all liveness monitors cold, because an iteration that was cut off has not violated liveness.</summary>
    public void ResetMonitors()
    {
        if (_hotMonitors.Count == 0) return;
        _hotMonitors.Clear();
        NotifyCoyoteIfAllCold();
    }

    private void NotifyCoyoteIfAllCold()
    {
        if (_hotMonitors.Count == 0) Specification.Monitor<LivenessMonitor>(new LivenessMonitor.BecameCold());
    }

    /// <summary>A Coyote monitor that is hot while any of the test's liveness monitors is hot.</summary>
    internal sealed class LivenessMonitor : CoyoteMonitor
    {
        internal sealed class BecameHot : Event;

        internal sealed class BecameCold : Event;

        [Start]
        [Cold]
        [OnEventGotoState(typeof(BecameHot), typeof(AnyHot))]
        private sealed class AllCold : State;

        [Hot]
        [OnEventGotoState(typeof(BecameCold), typeof(AllCold))]
        private sealed class AnyHot : State;
    }
}
