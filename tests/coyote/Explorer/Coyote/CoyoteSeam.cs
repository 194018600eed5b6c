using Microsoft.Coyote.Specifications;
using CoyoteMonitor = Microsoft.Coyote.Specifications.Monitor;

namespace Membership.Explorer.Coyote;

/// <summary>Wraps the <see cref="IExploration"/> that a test uses on Coyote, and also reports the state hash and the liveness monitors to Coyote.</summary>
internal sealed class CoyoteSeam(IExploration seam) : IExploration
{
    private readonly HashSet<string> _owed = [];

    /// <summary>The state that the test reported last, folded to the 32 bits of Coyote's state hash.</summary>
    public int StateHash { get; private set; }

    public bool IsTold => seam.IsTold;

    public bool NextBoolean() => seam.NextBoolean();

    public int NextInteger(int exclusiveMax) => seam.NextInteger(exclusiveMax);

    public int PickNext(ReadOnlySpan<int> enabledActors) => seam.PickNext(enabledActors);

    public int PickNext(ReadOnlySpan<int> enabledEvents, ReadOnlySpan<int> places) => seam.PickNext(enabledEvents, places);

    public void Observe(ulong stateHash)
    {
        StateHash = unchecked((int)(stateHash ^ (stateHash >> 32)));
        seam.Observe(stateHash);
    }

    public void Assert(bool condition, string message) => seam.Assert(condition, message);

    public void Hot(string monitor)
    {
        seam.Hot(monitor);
        if (_owed.Add(monitor) && _owed.Count == 1) Specification.Monitor<Debts>(new Debts.Due());
    }

    public void Cold(string monitor)
    {
        seam.Cold(monitor);
        if (_owed.Remove(monitor)) ForgiveIfNothingIsOwed();
    }

    public void Tell(string line) => seam.Tell(line);

    /// <summary>Makes all liveness monitors cold, because an iteration that was cut off has not violated liveness.</summary>
    public void Forgive()
    {
        if (_owed.Count == 0) return;
        _owed.Clear();
        ForgiveIfNothingIsOwed();
    }

    private void ForgiveIfNothingIsOwed()
    {
        if (_owed.Count == 0) Specification.Monitor<Debts>(new Debts.Paid());
    }

    /// <summary>A Coyote monitor that is hot while any of the test's liveness monitors is hot.</summary>
    internal sealed class Debts : CoyoteMonitor
    {
        internal sealed class Due : Event;

        internal sealed class Paid : Event;

        [Start]
        [Cold]
        [OnEventGotoState(typeof(Due), typeof(Owing))]
        private sealed class Settled : State;

        [Hot]
        [OnEventGotoState(typeof(Paid), typeof(Settled))]
        private sealed class Owing : State;
    }
}
