using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>One run of a daemon, and one connection to its keeper within that run. Session 0: no keeper has answered yet.</summary>
internal readonly record struct KeeperIdentity(ulong Incarnation, uint Session);

/// <summary>The members of the view, and the evidence about absent nodes.</summary>
internal sealed class NodeEvidence
{
    /// <summary>The position at which the view began.</summary>
    public LogPosition ViewBeganAt { get; set; }

    /// <summary>No node outside the view holds a lease.</summary>
    public bool IsClear { get; set; }

    /// <summary>Any node outside the view that still holds a lease is quorate by itself.</summary>
    public bool IsParted { get; set; }

    /// <summary>The members of the view, with the state of their keepers.</summary>
    public SortedList<NodeId, KeeperState> Members { get; private init; } = [];

    /// <summary>The members and the configured nodes at the start of the view.</summary>
    public NodeId[] AllNodes { get; private set; } = [];

    /// <summary>The absent nodes that may have had the witness's votes, as of the start of the view.</summary>
    public SortedSet<NodeId> PossiblyActive { get; private init; } = [];

    /// <summary>The last known daemon run and keeper connection of each node. Not stored on disk.</summary>
    public SortedDictionary<NodeId, KeeperIdentity> Keepers { get; private init; } = [];

    /// <summary>For each node, the era of the last view in this table's history of which it was a member.</summary>
    public SortedDictionary<NodeId, ulong> LastSharedEras { get; private init; } = [];

    /// <summary>The nodes that have ever had a grant.</summary>
    public SortedSet<NodeId> HaveHadGrants { get; private init; } = [];

    /// <summary>
    /// The absent nodes that were fenced or confirmed down in their current absence. Not stored on disk, because they may be powered on
    /// while this node is down.
    /// </summary>
    public SortedSet<NodeId> ConfirmedDown { get; private init; } = [];

    /// <summary>The confirmed nodes that only an earlier voting configuration lets be quorate alone. Stored on disk.</summary>
    public SortedSet<NodeId> PermanentlyDown { get; private init; } = [];

    /// <summary>The nodes that announced a clean departure, with the incarnation that did. Not stored on disk.</summary>
    public SortedDictionary<NodeId, ulong> Departures { get; private init; } = [];

    public SortedDictionary<NodeId, RestartLease> RestartLeases { get; private init; } = [];

    public Absences Absences { get; set; } = new();

    public bool IsMember(NodeId node) => Members.ContainsKey(node);

    public bool IsAnswering(NodeId node) => Members.TryGetValue(node, out var keeper) && keeper == KeeperState.Answering;

    /// <summary>Returns true for a member whose new daemon is still waiting, for a limited time, for its keeper.</summary>
    public bool IsKeeperStarting(NodeId node) => Members.TryGetValue(node, out var keeper) && keeper == KeeperState.Starting;

    /// <summary>Returns true if the node is absent, and its absence is the one with this id.</summary>
    public bool IsAbsentSince(NodeId node, ulong absenceId) => !IsMember(node) && absenceId == Absences.Of(node);

    /// <summary>Returns true if an absent node is known not to act by itself.</summary>
    public bool IsAccountedFor(NodeId node) => ConfirmedDown.Contains(node) || (Departures.ContainsKey(node) && !IsMember(node));

    /// <summary>Returns true if the node's daemon has announced a restart, and its time to return has not run out.</summary>
    public bool IsRestarting(NodeId node) => RestartLeases.TryGetValue(node, out var lease) && lease.Milliseconds > 0;

    /// <summary>Returns true for a member that only votes: it has no keeper and never had a grant. Nothing waits for its probes.</summary>
    public bool RunsNoResources(NodeId node) =>
        Members.TryGetValue(node, out var keeper) && keeper == KeeperState.None && !HaveHadGrants.Contains(node);

    /// <summary>Returns true if the member has been in a primary view that this table does not know of.</summary>
    public bool WasPrimaryApart(ReportingMember member) => member.Report.Memory.ViewEra > LastSharedEras.GetValueOrDefault(member.Node);

    /// <summary>Installs the members of a new view, and discards the evidence that the view contradicts.</summary>
    public void InstallView(ViewStart view, bool isMerge)
    {
        (ViewBeganAt, IsClear, IsParted) = (view.Position, view.IsClear, false);
        Members.Clear();
        foreach (var member in view.Members)
        {
            Members.Add(member.Node, member.Report.Keeper);
            LastSharedEras[member.Node] = view.Position.Era;
            HaveHadGrants.UnionWith(member.Report.Memory.HaveHadGrants);
            PermanentlyDown.Remove(member.Node);
            ConfirmedDown.Remove(member.Node);
            if (Departures.GetValueOrDefault(member.Node) != member.Incarnation) Departures.Remove(member.Node);
        }

        AllNodes = [.. view.ConfiguredNodes.Union(Members.Keys).Order()];
        PossiblyActive.Clear();
        PossiblyActive.UnionWith(view.PossiblyActiveAbsentNodes.Where(node => !IsMember(node)));

        // A node may have been back in the meantime, in a view that this table does not know of.
        NodeId[] unreliable = isMerge || Absences.AreUnknown ? [.. ConfirmedDown, .. Departures.Keys] : [.. PossiblyActive];
        foreach (var node in unreliable.Where(node => !IsMember(node) && !PermanentlyDown.Contains(node)))
        {
            ConfirmedDown.Remove(node);
            Departures.Remove(node);
        }

        Absences.Begin(view.Position.Era, [.. Members.Keys]);
    }

    public NodeEvidence Copy() => new()
    {
        ViewBeganAt = ViewBeganAt,
        IsClear = IsClear,
        IsParted = IsParted,
        Members = new(Members),
        AllNodes = AllNodes,
        PossiblyActive = [.. PossiblyActive],
        Keepers = new(Keepers),
        LastSharedEras = new(LastSharedEras),
        HaveHadGrants = [.. HaveHadGrants],
        ConfirmedDown = [.. ConfirmedDown],
        PermanentlyDown = [.. PermanentlyDown],
        Departures = new(Departures),
        RestartLeases = new(RestartLeases),
        Absences = Absences.Copy(),
    };
}
