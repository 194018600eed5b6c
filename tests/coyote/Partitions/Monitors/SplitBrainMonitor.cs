using Membership.Partitions.Actors;
using Membership.Totem;

namespace Membership.Partitions.Monitors;

/// <summary>I31: no two partitions have a valid lease at the same time.</summary>
/// <remarks>Comparing who is quorate would raise false alarms, because an isolated or paused node learns of a partition late.</remarks>
internal sealed class SplitBrainMonitor : SafetyMonitor
{
    /// <summary>The time in which a node may act for its view. It outlasts a crash, because a client may have read it.</summary>
    public sealed record Lease(NodeId Node, View View, Instant From, Instant Until)
    {
        public bool Excludes(Lease other) => View.Members.All(member => member.Node != other.Node);

        public override string ToString() => $"n{Node} in view {View.Id} ({VirtualTime.Format(From)} to {VirtualTime.Format(Until)})";
    }

    public sealed class Renewed(Lease lease) : Event
    {
        public Lease Lease => lease;
    }

    private readonly OrderedDictionary<(NodeId Node, ViewId View, Instant From), Lease> _leases = [];

    [Start]
    [OnEventDoAction(typeof(Renewed), nameof(OnRenewed))]
    private sealed class Watching : State;

    private void OnRenewed(Event e)
    {
        var lease = ((Renewed)e).Lease;
        var key = (lease.Node, lease.View.Id, lease.From);
        if (lease.Until <= (_leases.GetValueOrDefault(key)?.Until ?? lease.From)) return;
        _leases[key] = lease;
        foreach (var other in _leases.Values)
        {
            if (lease.From < other.Until && other.From < lease.Until && (lease.Excludes(other) || other.Excludes(lease)))
                Fail($"the lease of {lease} overlaps that of {other}");
        }
    }
}
