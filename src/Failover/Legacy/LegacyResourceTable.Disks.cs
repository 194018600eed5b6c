using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>
/// An exclusive resource starts in two steps. The table first assigns it to a node, together with its followers. The node starts it once
/// its own disk and enough others have the assignment, so that every quorum without that node knows that the resource may be running there.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly Dictionary<NodeId, LogPosition> _stored = [];   // the position up to which each member has stored the table

    /// <summary>The position of the last exclusive start or operator command in this view; the default value if there is none.</summary>
    public LogPosition LastAwaited { get; private set; }

    /// <summary>Returns the members of which at least one must still store a start. Empty if the resource may start.</summary>
    public IReadOnlyList<NodeId> AwaitedDisks(LegacyResourceEntry entry) =>
        Rules == 0 || !entry.Spec.Exclusive || entry is not { LegacyPhase: LegacyPhase.Starting, Owner: { } owner }
            ? []
            : AwaitedDisks(entry.GivenAt, owner);

    /// <summary>Returns true if every quorum without this node includes a disk that has the position.</summary>
    public bool IsKept(NodeId node, LogPosition position) => AwaitedDisks(position, node).Count == 0;

    /// <summary>Makes the members report when they have stored the current position.</summary>
    public void AwaitDisks() => LastAwaited = Now;

    /// <summary>Returns the members that must still store a position before a change that concerns the owner is durable.</summary>
    private List<NodeId> AwaitedDisks(LogPosition position, NodeId owner)
    {
        List<NodeId> awaited = [.. Members.Keys.Where(node => !HasStored(node, position))];
        if (awaited.Contains(owner)) return [owner];
        return CanForget(awaited) ? awaited : [];
    }

    /// <summary>Returns true if a member has stored a position.</summary>
    private bool HasStored(NodeId member, LogPosition position) => _stored.TryGetValue(member, out var stored) && !position.IsAfter(stored);

    /// <summary>
    /// Returns true if these members, the absent nodes and the witness could form a quorum. In two-node mode a single node is quorate but
    /// starts nothing exclusive.
    /// </summary>
    private bool CanForget(List<NodeId> members) =>
        members.Count > 0 && Verdict is { } quorum && !quorum.Flags.Contains("two-node")
            && IsEnoughWithout([.. Members.Keys.Except(members)], quorum);

    /// <summary>Returns true if the votes of all other nodes are enough for quorum.</summary>
    private static bool IsEnoughWithout(List<NodeId> nodes, QuorumState quorum)
    {
        var excludedVotes = 0UL;
        foreach (var member in quorum.Members)
        {
            if (nodes.Contains(member.Node)) excludedVotes += member.Votes;
        }


        var others = quorum.Expected - Math.Min(excludedVotes, quorum.Expected);
        return others >= quorum.Needed || (quorum.Flags.Contains("tie-breaker") && others * 2 == quorum.Expected);
    }

    private void RecordStored(NodeId node, LogPosition position)
    {
        if (!_stored.TryGetValue(node, out var before) || position.IsAfter(before)) _stored[node] = position;
    }

    private void ResetStoredPositions()
    {
        _stored.Clear();
        LastAwaited = default;
    }

    /// <summary>Reserves the node for the followers of a resource that was assigned to it.</summary>
    private void ReserveFollowers(LegacyResourceEntry entry, NodeId node)
    {
        if (entry.Spec.Exclusive && entry.GivenAt == Now) LastAwaited = Now;
        foreach (var follower in FollowersOf(entry))
        {
            if (follower.LegacyPhase != LegacyPhase.Idle || follower.Promised == node || follower.LostWith.Count > 0 || follower.IsHandsOff
                || Placements[follower.Spec.Name].Target != node)
            {
                continue;
            }

            follower.Promise(node, Now);
            ReserveFollowers(follower, node);
        }
    }

    /// <summary>Cancels the reservations of followers whose leader is no longer on that node.</summary>
    private void CancelReservations()
    {
        foreach (var entry in _entries)
        {
            if (entry.Promised is not { } node) continue;
            var first = _relations.FirstOf(entry);
            if (first == entry || first.Owner != node || first.LegacyPhase == LegacyPhase.Stopping
                || Placements[entry.Spec.Name].Target != node)
            {
                entry.Promise(null, default);
            }
        }
    }
}
