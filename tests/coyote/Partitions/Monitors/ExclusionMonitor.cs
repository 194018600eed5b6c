using Membership.Partitions.Actors;

namespace Membership.Partitions.Monitors;

/// <summary>I44: no two clients may use the lock in conflicting modes at the same time.</summary>
internal sealed class LockHolderMonitor : ExclusionMonitor;

/// <summary>I41 and I51: no resource has two owners at the same time.</summary>
internal sealed class ResourceOwnerMonitor : ExclusionMonitor;

/// <summary>Mutual exclusion. A use lasts until the end that was last reported for it, or until its host loses power.</summary>
internal abstract class ExclusionMonitor : SafetyMonitor
{
    public sealed record Use(string Name, string Host, ulong Id, bool IsShared, Instant Until);

    /// <summary>A use begins, is extended, or ends now.</summary>
    public sealed class Used(Use use, Instant now) : Event
    {
        public Use Use => use;

        public Instant Now => now;
    }

    public sealed class PoweredOff(string host) : Event
    {
        public string Host => host;
    }

    private readonly List<Use> _uses = [];

    [Start]
    [OnEventDoAction(typeof(Used), nameof(OnUsed))]
    [OnEventDoAction(typeof(PoweredOff), nameof(OnPoweredOff))]
    private sealed class Watching : State;

    private void OnUsed(Event e)
    {
        var (use, now) = (((Used)e).Use, ((Used)e).Now);
        _uses.RemoveAll(other => other.Until <= now || other with { Until = use.Until } == use);
        if (use.Until <= now) return;
        if (_uses.Find(other => other.Name == use.Name && !(other.IsShared && use.IsShared)) is { } rival)
            Fail($"{use.Host} has the {use.Name} at {VirtualTime.Format(now)}, while {rival.Host} still has it"
                + (rival.Until == Instant.Never ? "" : $" until {VirtualTime.Format(rival.Until)}"));
        _uses.Add(use);
    }

    private void OnPoweredOff(Event e) => _uses.RemoveAll(use => use.Host == ((PoweredOff)e).Host);
}
