using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Table;

/// <summary>A member's reports in this view that concern placement.</summary>
/// <param name="Digest">The digest of the resources in its file.</param>
/// <param name="IsLeaving">The member is releasing all its resources in order to stop.</param>
/// <param name="FailedProbes">The connectivity probes that fail there, as far as they count for placement.</param>
internal sealed record MemberStatus(ulong Digest, bool IsLeaving, IReadOnlyList<string> FailedProbes)
{
    /// <summary>The member has sent <see cref="Operation.VoteLeaving"/> in this view.</summary>
    public bool IsVoteLeaving { get; init; }

    /// <summary>A hold on this member was released while its daemon was stopping, perhaps too late for that daemon to wait.</summary>
    public bool WasReleasedWhileLeaving { get; init; }

    /// <summary>The member's latest report, which counts at once for required probes, and for others when it has been stable.</summary>
    public IReadOnlyList<string> ReportedFailedProbes { get; init; } = FailedProbes;

    /// <summary>The member's transient attributes.</summary>
    public IReadOnlyList<NodeAttribute> Attributes { get; init; } = [];

    public bool HasFaultyDisk => Attributes.Any(static each => each.Name == NodeAttribute.DiskHealthName);

    /// <summary>The names of the red health attributes, as far as they count for placement.</summary>
    public IReadOnlyList<string> Unhealthy { get; private init; } = [];

    /// <summary>The keeper takes no more starts, but still stops what it has.</summary>
    public bool IsKeeperLeaving { get; init; }

    /// <summary>The resources that the keeper could not start now, by name; null if there are none.</summary>
    public IReadOnlyDictionary<string, NotReadyCause>? NotReady { get; private init; }

    /// <summary>Lets the latest connectivity report and health attributes count for placement.</summary>
    public MemberStatus WithReportsApplied() =>
        this with { FailedProbes = ReportedFailedProbes, Unhealthy = NodeAttribute.ListUnhealthy(Attributes) };

    public MemberStatus WithNotReady(IReadOnlyList<NotReadyResource> resources) => this with
    {
        NotReady = resources.Count == 0
            ? null
            : resources.DistinctBy(static each => each.Name).ToDictionary(static each => each.Name, static each => each.Cause),
    };

    public NotReadyResource[] ListNotReady() => [.. NotReady?.Select(static each => new NotReadyResource(each.Key, each.Value)) ?? []];
}

/// <summary>The complete state of the resource table, made of the states of its parts.</summary>
internal sealed class TableState(InstanceCatalog catalog, FencingState fencing) : IFencingDemand
{
    public TableState()
        : this(new InstanceCatalog(new ActivityTable()), new FencingState(new FencingRecords()))
    {
    }

    public InstanceCatalog Catalog => catalog;

    public ActivityTable Activity => catalog.Activity;

    public NodeEvidence Nodes => catalog.Activity.Nodes;

    public FencingState Fencing => fencing;

    /// <summary>The digest of the active configuration; 0 if there is none yet.</summary>
    public ulong Digest { get; set; }

    /// <summary>The nodes that an operator keeps free of resources.</summary>
    public SortedSet<NodeId> Standby { get; private init; } = [];

    public CommandHistory History { get; init; } = new();

    /// <summary>The nodes that may have a table of their own: all configured ones, and removed ones that may have served alone.</summary>
    public NodeId[] TableHolders { get; set; } = [];

    public SortedDictionary<NodeId, MemberStatus> Members { get; private init; } = [];

    /// <summary>The leaving members that expect the quorum to end. While there is one, no member may run resources.</summary>
    public SortedSet<NodeId> EndingQuorum { get; private init; } = [];

    /// <summary>The number of connectivity reports in this view.</summary>
    public uint ConnectivityReports { get; set; }

    public bool HasPendingConnectivity { get; set; }

    /// <summary>See <see cref="Candidate.IsReadinessCertain"/>. Set only in the copy that a forecast uses.</summary>
    public bool IsReadinessCertain { get; set; }

    /// <summary>See <see cref="Candidate.AssumesProbesPass"/>.</summary>
    public bool AssumesProbesPass { get; set; }

    private DependencyGraph Graph => new(catalog);

    // An instance that keeps running while its daemon restarts has no grant, but waits for no other node.
    IEnumerable<InstanceActivity> IFencingDemand.Waiting =>
        catalog.Entries
            .Where(entry => entry.IsWaiting && ActivitySummary.FindRestartingNode(Nodes, entry.Activity) is null)
            .Select(static entry => entry.Activity);

    IEnumerable<InstanceActivity> IFencingDemand.Managed => catalog.Entries
        .Where(static entry => entry is { Record.IsStopped: false, Activity: { IsHeld: false, IsRemoved: false } })
        .Select(static entry => entry.Activity);

    public FencingPolicy CreateFencingPolicy(QuorumState? quorum) => new(fencing, Activity, this, quorum);

    /// <summary>Returns the members as placement sees them.</summary>
    public Candidate[] GetCandidates()
    {
        var isAnyKeeperAnswering = Nodes.Members.ContainsValue(KeeperState.Answering);
        return
        [
            .. Members.Select(member => new Candidate(member.Key, FindObstacle(member.Key, member.Value), member.Value.FailedProbes)
            {
                LatestProbeReport = member.Value.ReportedFailedProbes,
                AssumesProbesPass = AssumesProbesPass,
                NotReady = member.Value.NotReady,
                Unhealthy = member.Value.Unhealthy,
                IsReadinessCertain = IsReadinessCertain,
                KeepsInstances = FindObstacle(member.Key, member.Value) switch
                {
                    ObstacleKind.NoKeeper or ObstacleKind.KeeperStarts => !member.Value.IsKeeperLeaving,
                    ObstacleKind.Leaving => !MustRelease(member.Key, member.Value),
                    _ => false,
                },
                IsQuorumEnding = EndingQuorum.Count > 0,
                StopsFor = EndingQuorum.Count == 0 || member.Value.IsLeaving || member.Value.IsVoteLeaving ? null : EndingQuorum.Min,
            }),
        ];

        bool MustRelease(NodeId node, MemberStatus status) =>
            status.IsLeaving || Nodes.Departures.ContainsKey(node) || EndingQuorum.Count > 0;

        ObstacleKind? FindObstacle(NodeId node, MemberStatus status)
        {
            // A follower may stay with a held leader on a node in standby, but not on one that shuts down.
            if (MustRelease(node, status)) return ObstacleKind.Leaving;
            if (Standby.Contains(node)) return ObstacleKind.Standby;
            if (status.IsVoteLeaving) return ObstacleKind.Leaving;
            if (fencing.Evacuating.Contains(node)) return ObstacleKind.Going;
            if (Nodes.Members[node] == KeeperState.None) return ObstacleKind.NoKeeper;
            return Nodes.Members[node] == KeeperState.Starting && isAnyKeeperAnswering ? ObstacleKind.KeeperStarts : null;
        }
    }

    public TableState Copy() => new(catalog.Copy(), fencing.Copy())
    {
        Digest = Digest,
        Standby = [.. Standby],
        History = History.Copy(),
        TableHolders = TableHolders,
        Members = new(Members),
        EndingQuorum = [.. EndingQuorum],
        ConnectivityReports = ConnectivityReports,
        HasPendingConnectivity = HasPendingConnectivity,
    };

    bool IFencingDemand.CanRunElsewhere(InstanceActivity instance, NodeId node) =>
        catalog.Find(instance.Name) is { } entry && !WouldHarmOthers(entry, node) && EndingQuorum.Count == 0
        && Members.Any(member => member.Key != node && !member.Value.IsLeaving && Nodes.IsAnswering(member.Key)
            && !Standby.Contains(member.Key) && IsSuitable(entry, member.Key) && WouldStart(entry, member.Key, node));

    bool IFencingDemand.WasFencedInVain(InstanceActivity instance, ulong number) =>
        catalog.Find(instance.Name)?.Record.FencedFor is var (decidedAt, earlier) && earlier != number
        && fencing.Records.Nodes.Any(node => node.Value.RecentAttempts.Contains(decidedAt));

    void IFencingDemand.OnMemberFenced(NodeId node)
    {
        foreach (var entry in catalog.Entries)
        {
            if (entry.Activity.FindGrant(node) is { RequestsFencing: true } grant)
                entry.Record.FencedFor = (Activity.Position, grant.Number);
        }
    }

    public bool HasReleasedAllItCan(NodeId node)
    {
        var pins = Graph.FindPins();
        return catalog.Entries.All(
            entry => entry.Holder != node || entry.Activity.IsHeld || pins.ContainsKey(entry) || Graph.CannotLeave(entry, node));
    }

    bool IFencingDemand.IsKeptForHold(InstanceActivity instance, NodeId node) =>
        instance.FindDoubt(node, DoubtCause.LostGrant) is { Terms.Kind: LeaseExpiryKind.Unlimited }
        && catalog.Find(instance.Name) is { } entry
        && Graph.CollectDependents(entry, node, EdgeKind.Uses)
            .Exists(each => each.Activity.IsHeld && each.Activity.HasDoubt(node, DoubtCause.LostGrant));

    bool IFencingDemand.WasLeftForHold(InstanceActivity instance, NodeId node)
    {
        if (catalog.Find(instance.Name) is not { } entry) return false;

        // A hold or a pin may have ended after the node had decided what it leaves running.
        var hasKeptForHolds = Nodes.RestartLeases.TryGetValue(node, out var lease)
            && lease == new RestartLease(Nodes.Keepers[node].Incarnation, 0);
        if (hasKeptForHolds || Members[node].WasReleasedWhileLeaving)
            return instance.FindGrant(node) is not { Phase: GrantPhase.StopFailed };
        return Graph.CollectDependents(entry, node, EdgeKind.Follows).Exists(each => each.Activity.IsHeld
            && (each.Holder == node || each.Activity.Doubts.Any(doubt => doubt.Node == node && doubt.Cause <= DoubtCause.Unmanaged)));
    }

    bool IFencingDemand.IsStarting(string name) => catalog.Find(name) is
    {
        Activity.ActiveGrant.Phase: GrantPhase.Starting, Record.Trouble: null or { Trouble: Trouble.Starting },
    };

    private bool IsSuitable(InstanceEntry entry, NodeId node) =>
        entry.Instance.MayRunOn(node) && !entry.HasFailedOn(node) && HasCapacityAndCopies(entry, node)
        && !entry.Spec.RequiredProbes.Any(Members[node].ReportedFailedProbes.Contains);

    /// <summary>Capacity that others use now does not count, because it may be free by the time the instance can start.</summary>
    public bool HasCapacityAndCopies(InstanceEntry entry, NodeId node) =>
        entry.Spec.Needs.All(need => need.Amount <= need.Capacities.GetValueOrDefault(node))
        && entry.Instance.RequiredClones.TrueForAll(clone =>
            clone.FindCopyOn(node) is { } copy && !catalog[copy].Record.IsStopped && !catalog[copy].HasFailedOn(node));

    /// <summary>A power cut would end an instance on hold, or a group that stays on the node although this follower has failed.</summary>
    private bool WouldHarmOthers(InstanceEntry entry, NodeId node) =>
        catalog.Entries.Any(each => each.Activity.IsHeld && each.Holder == node && each.Record.Trouble?.Trouble != Trouble.StoppedOnHold)
        || ((entry.Instance.FailsAlone || entry.Record.IsUnproven) && catalog[entry.Instance.FindHead()] is { IsRunning: true } head
            && head.Wish.Target == node && !head.AwaitsStopAfterFailure);

    /// <summary>Returns true if the instance and all that it runs with would start on a member once their holder is off.</summary>
    private bool WouldStart(InstanceEntry entry, NodeId member, NodeId holder) =>
        Graph.CollectSupports(entry, member, EdgeKind.Requires).TrueForAll(each => each.Holder == member
            || (each is { Record.IsStopped: false, Activity: { IsHeld: false, IsRemoved: false } } && IsSuitable(each, member)
                && Members[member].NotReady?.ContainsKey(each.Name) != true
                && SafetyRule.FindDoubtAfterStop(each.Activity, member, holder) is null));
}
