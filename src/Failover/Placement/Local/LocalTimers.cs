using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Predicts when the timers of the members end, from those of this node.</summary>
internal sealed class LocalTimers(LocalContext context, RideThrough rideThrough, FencingCoordinator fencing)
{
    /// <summary>Returns when the grace of an absent node ends, or null if none is running.</summary>
    public Instant? FindGraceEnd(NodeId node) => rideThrough.GraceEnds.TryGetValue(node, out var end) ? end : null;

    /// <summary>Returns when a member has the answer of a node's fence devices, if the need arose at the given time.</summary>
    public Instant GetPowerQueryEnd(NodeId node, Instant since) => since + fencing.GetQueryTime(node);

    /// <summary>Returns when a member has begun to fence a node, if the need arose at the given time.</summary>
    /// <param name="node">The absent node.</param>
    /// <param name="since">The time from which the leases allow a fencing.</param>
    /// <param name="isUnmet">No member has met the node.</param>
    public Instant GetFencingStart(NodeId node, Instant since, bool isUnmet)
    {
        var (answered, turn) = (GetPowerQueryEnd(node, since), fencing.GetTurn(node));
        if (turn != FencingTurn.None) return turn.Next(answered);

        // The permission has yet to come, or another member has it. A node that may have been quorate adds the delay.
        var permitted = isUnmet ? fencing.StartupGraceEnd : since + context.Grace;
        return (permitted > answered ? permitted : answered) + fencing.Plan.Delay;
    }
}
