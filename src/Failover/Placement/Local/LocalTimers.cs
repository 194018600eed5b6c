using Membership.Failover.Outlooks;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>Predicts when the timers of the members end, from those of this node.</summary>
internal sealed class LocalTimers(LocalContext context, RideThrough rideThrough, FencingCoordinator fencing, KeeperDeadlines deadlines)
    : ILocalTimers
{
    /// <remarks>Only the timer of the first member counts, which may have joined long after the node was lost.</remarks>
    public Instant? FindGraceEnd(NodeId node, Instant since) => rideThrough.FindGrace(node) is var (end, length)
        ? context.IsFirstMember ? end : since + length
        : null;

    public Instant? FindKeeperDeadline(Wait wait, ulong startNumber) => deadlines.Find(wait, startNumber);

    public Instant GetPowerQueryEnd(NodeId node, Instant since) => since + fencing.GetQueryTime(node);

    public Instant GetFencingStart(NodeId node, Instant since, bool isUnmet)
    {
        var (answered, turn) = (GetPowerQueryEnd(node, since), fencing.GetTurn(node));
        if (turn != FencingTurn.None) return turn.Next(answered);

        // The permission has yet to come, or another member has it. A node that may have been quorate adds the delay.
        var permitted = isUnmet ? fencing.StartupGraceEnd : since + context.Grace;
        return (permitted > answered ? permitted : answered) + fencing.Plan.Delay;
    }
}
