using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Outlooks;

/// <summary>The timers of this node on which a deadline depends. The replicated table has no clock.</summary>
internal interface ILocalTimers
{
    /// <summary>Returns when the grace of an absent node has ended, if it was running at the given time. Null if it is not.</summary>
    Instant? FindGraceEnd(NodeId node, Instant since);

    /// <summary>Returns when the owner's keeper gives up on a start or a stop, or null if it has reported no limit of its own.</summary>
    Instant? FindKeeperDeadline(Wait wait, ulong startNumber);

    /// <summary>Returns when a member has the answer of a node's fence devices, if the need arose at the given time.</summary>
    Instant GetPowerQueryEnd(NodeId node, Instant since);

    /// <summary>Returns when a member has begun to fence a node.</summary>
    /// <param name="node">The absent node.</param>
    /// <param name="since">The time from which the leases allow a fencing.</param>
    /// <param name="isUnmet">No member has met the node.</param>
    Instant GetFencingStart(NodeId node, Instant since, bool isUnmet);
}
