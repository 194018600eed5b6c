using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>
/// An exclusive resource starts in two steps. The order gives it to a node. That node starts it when its own disk and enough others have this: whoever can become quorate without it knows then that it may run there, also when only
/// that node heard in time that it may begin. What runs with it is given in the same step.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly Dictionary<NodeId, LogPosition> _stored = [];   // up to where each member's disk has this table

    /// <summary>Where in the order something came last that waits for disks: what must never run twice was given, or an operator said something. Default: nothing did in this view.</summary>
    public LogPosition LastAwaited { get; private set; }

    /// <summary>The disks that the start of a resource waits for, of which it needs one at least; empty: it may start.</summary>
    public IReadOnlyList<NodeId> AwaitedDisks(LegacyResourceEntry entry) =>
        Rules == 0 || !entry.Spec.Exclusive || entry is not { LegacyPhase: LegacyPhase.Starting, Owner: { } owner } ? [] : AwaitedDisks(entry.GivenAt, owner);

    /// <summary>Whoever goes on without this node knows what it was told to be done at this place, also after a start from disk.</summary>
    public bool IsKept(NodeId node, LogPosition place) => AwaitedDisks(place, node).Count == 0;

    /// <summary>What was ordered before this view waits for disks still.</summary>
    public void AwaitDisks() => LastAwaited = Now;

    /// <summary>Members without whose disks nobody can rely on it that a word about this node, ordered at this place, is known to whoever acts next.</summary>
    private List<NodeId> AwaitedDisks(LogPosition said, NodeId owner)
    {
        List<NodeId> awaited = [.. Members.Keys.Where(node => !HasStored(node, said))];
        if (awaited.Contains(owner)) return [owner];
        return CanForget(awaited) ? awaited : [];
    }

    /// <summary>The disk of a member has what was ordered at this place.</summary>
    private bool HasStored(NodeId member, LogPosition said) => _stored.TryGetValue(member, out var stored) && !said.IsAfter(stored);

    /// <summary>These members, with all that are absent and the witness, would be quorate. In mode two-node one alone is, and starts nothing exclusive then.</summary>
    private bool CanForget(List<NodeId> members) =>
        members.Count > 0 && Verdict is { } verdict && !verdict.Flags.Contains("two-node") && IsEnoughWithout([.. Members.Keys.Except(members)], verdict);

    /// <summary>All votes but those of these nodes make a side quorate.</summary>
    private static bool IsEnoughWithout(List<NodeId> nodes, QuorumState verdict)
    {
        var knowing = 0UL;
        foreach (var member in verdict.Members)
        {
            if (nodes.Contains(member.Node)) knowing += member.Votes;
        }

        var others = verdict.Expected - Math.Min(knowing, verdict.Expected);
        return others >= verdict.Needed || (verdict.Flags.Contains("tie-breaker") && others * 2 == verdict.Expected);
    }

    private void NoteStored(NodeId node, LogPosition place)
    {
        if (!_stored.TryGetValue(node, out var before) || place.IsAfter(before)) _stored[node] = place;
    }

    private void ForgetDisks()
    {
        _stored.Clear();
        LastAwaited = default;
    }

    /// <summary>A resource was given to a node: so is all that runs with it there and must never run twice.</summary>
    private void NoteGiven(LegacyResourceEntry entry, NodeId node)
    {
        if (entry.Spec.Exclusive && entry.GivenAt == Now) LastAwaited = Now;
        foreach (var follower in FollowersOf(entry))
        {
            if (follower.LegacyPhase != LegacyPhase.Idle || follower.Promised == node || follower.LostWith.Count > 0 || follower.IsHandsOff || Placements[follower.Spec.Name].Target != node) continue;
            follower.Promise(node, Now);
            NoteGiven(follower, node);
        }
    }

    /// <summary>What was promised together with something that is not on that node any more is promised no longer.</summary>
    private void ForgetPromises()
    {
        foreach (var entry in _entries)
        {
            if (entry.Promised is not { } node) continue;
            var first = _relations.FirstOf(entry);
            if (first == entry || first.Owner != node || first.LegacyPhase == LegacyPhase.Stopping || Placements[entry.Spec.Name].Target != node) entry.Promise(null, default);
        }
    }
}
