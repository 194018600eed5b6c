using Membership.Failover.Activity;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Copies;

/// <summary>
/// Decides whether a record is on enough disks. It reads the quorum state, so only a node's own actions may depend on it.
/// </summary>
internal static class RecordDurability
{
    /// <summary>Returns true if no later view can consider an older record current.</summary>
    /// <param name="author">The node that wants to act on the record.</param>
    public static bool IsDurable(ActivityTable activity, QuorumState quorum, RecordEntry entry, NodeId author) =>
        activity.Disks.HasStored(author, entry.StoredFrom)
        && IsWriteQuorum(activity.Nodes, quorum, entry.Record.Voters, node => activity.Disks.HasStored(node, entry.StoredFrom));

    /// <summary>Returns true if a record with these voters is durable once all members have stored it.</summary>
    public static bool CanStore(NodeEvidence nodes, QuorumState quorum, IReadOnlyList<RecordVoters> voters) =>
        IsWriteQuorum(nodes, quorum, voters, nodes.IsMember);

    private static bool IsWriteQuorum(NodeEvidence nodes, QuorumState quorum, IReadOnlyList<RecordVoters> all, Func<NodeId, bool> hasStored)
    {
        // The witness only knows which nodes were in a ring, so each of them must have the record.
        var countsWitness = quorum.WitnessGranted && quorum.Members.All(member => !member.IsPresent || hasStored(member.Node));
        return all.All(voters => voters.IsWriteQuorum(hasStored, nodes.IsAccountedFor, countsWitness));
    }
}
