using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>Tells whether the table shows every grant that was made while this node was away (invariant I80).</summary>
/// <remarks>
/// A restart loses the grants that only a lease protects. The table is complete nevertheless if each primary view without this node had a
/// member that is here and has not restarted. A member whose host has been in no primary view without this one has nothing to forget.
/// </remarks>
internal sealed class MissedViews(LocalContext context, KeeperTracker keeper)
{
    private readonly SortedDictionary<NodeId, Attendance> _lastViews = [];
    private WitnessGrantId _witnessGrant;   // with which the last primary view began

    // These stand for the instances of a keeper that has not reported its inventory yet.
    private Instant _inheritedUnprovenAt = Instant.Never;
    private bool _hasMissedView;
    private bool _hasHadView;

    /// <summary>The last primary view of this host, under this daemon or one that it continues.</summary>
    public Attendance LastView => _lastViews.GetValueOrDefault(context.Self);

    public void Inherit(ViewMemory memory)
    {
        foreach (var (node, attendance) in memory.LastViews) _lastViews[node] = attendance;
        (_inheritedUnprovenAt, _witnessGrant) = (memory.UnprovenAt, memory.WitnessGrant);
    }

    public ViewMemory Remember()
    {
        var unprovenAt = keeper.Session == 0 ? (_hasHadView ? Instant.Never : _inheritedUnprovenAt) : new Instant(long.MinValue / 2);
        foreach (var (name, entry) in keeper.Entries)
        {
            var at = GetLastGrant(name) > entry.StartNumber ? Instant.Never : entry.LeaseExpiry.UnprovenAt;
            if (at > unprovenAt) unprovenAt = at.Value;
        }

        return new ViewMemory([.. _lastViews], unprovenAt, _witnessGrant);
    }

    /// <summary>Applies what the previous daemon knew to the instances of the first inventory, before the table learns of them.</summary>
    public void OnInventory()
    {
        if (keeper.Session != 1) return;
        foreach (var (name, entry) in keeper.Entries)
        {
            if (IsLastGrant(name, entry, _hasMissedView)) entry.LeaseExpiry.UnprovenAt = _inheritedUnprovenAt;
        }
    }

    /// <summary>Notes the grants that may have had a successor. Call it with the adopted table, before the view changes that.</summary>
    public void BeforeView(ulong era, IReadOnlyList<ReportingMember> members)
    {
        var isComplete = DoMembersRememberEveryView(members);
        var hasMissedView = members.Any(member => member.Report.Memory.ViewEra > LastView.Era);
        foreach (var (name, entry) in keeper.Entries)
        {
            if (!isComplete || !IsLastGrant(name, entry, hasMissedView)) entry.LeaseExpiry.UnprovenAt = Instant.Never;
        }

        if (!isComplete) _inheritedUnprovenAt = Instant.Never;
        (_hasMissedView, _hasHadView) = (_hasMissedView || hasMissedView, true);
        _witnessGrant = context.Table.Quorum?.OwnWitnessGrant ?? default;
        foreach (var member in members) _lastViews[member.Node] = new Attendance(member.Incarnation, era);
    }

    /// <summary>A table that was read from a disk lacks the number. That does no harm unless it has had a view without this node.</summary>
    private bool IsLastGrant(string name, KeeperEntry entry, bool hasMissedView) =>
        GetLastGrant(name) is { } last && (last == entry.StartNumber || (last < entry.StartNumber && !hasMissedView));

    private ulong? GetLastGrant(string name) => context.Table.State.Activity.Find(name)?.LastGrantNumber;

    private bool DoMembersRememberEveryView(IReadOnlyList<ReportingMember> members)
    {
        if (context.Table.Quorum is not { } quorum) return false;
        List<NodeId> remembering =
        [
            .. from member in members
               where _lastViews.TryGetValue(member.Node, out var shared)
                   && (member.Node == context.Self || shared.Incarnation == member.Incarnation || shared == member.Report.LastView)
               select member.Node,
        ];

        // A node stays possibly active for a grant that it had long ago, which says nothing about the time since the last view.
        var hasNoneActed = quorum.PossiblyActiveAbsentNodes.Count == 0
            || (members.Count == 1 && quorum.LastWitnessGrantWithoutSelf?.IsAtOrBefore(_witnessGrant) == true);
        return quorum.NodesQuorateAlone.All(remembering.Contains)
            && (!quorum.IsQuorumWithout(remembering) || (remembering.Count == members.Count && hasNoneActed));
    }
}
