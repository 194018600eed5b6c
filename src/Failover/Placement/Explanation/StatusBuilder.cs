using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Outlooks;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Describes the instances, absences and fencing for users. No decision reads the result.</summary>
internal sealed class StatusBuilder(InstanceCatalog catalog, FencingPolicy fencing, QuorumState? quorum, WaitClock clock)
{
    private WaitOutlooks Outlooks => field ??= new(Nodes, fencing, quorum, Members, clock);

    /// <summary>The node is in a primary view. Otherwise the table is what the node last knew.</summary>
    public bool IsLive { get; init; }

    /// <summary>The members whose keepers take no more starts but still stop what they have.</summary>
    public IReadOnlyList<NodeId> LeavingKeepers { get; init; } = [];

    /// <summary>The members, with the instances that each is not ready for.</summary>
    public IReadOnlyList<Candidate> Members { get; init; } = [];

    private NodeEvidence Nodes => catalog.Activity.Nodes;

    /// <summary>Returns the state, without the standby nodes and the members' configurations.</summary>
    public FailoverState Build()
    {
        var instances =
            new InstanceStatusBuilder(catalog, quorum, fencing, new WaitSentences(Nodes, fencing, Outlooks), Outlooks, LeavingKeepers);
        return FailoverState.Unknown with
        {
            IsPrimary = IsLive,
            IsClear = IsLive && Nodes.IsClear,
            Position = catalog.Activity.Position,
            Resources = WaitChains.Resolve([.. catalog.Entries.Select(instances.Build).Select(AddReadiness).Select(ServiceFaults.Add)]),
            ConfirmedDown = [.. Nodes.ConfirmedDown],
            WithoutKeeper = [.. Nodes.Members.Keys.Where(node => !Nodes.IsAnswering(node))],
            Fencing = [.. fencing.KnownNodes.Select(DescribeFencing)],
            FencingRequests = fencing.Requested.Describe(),
            Confirmed = [.. Nodes.ConfirmedDown.Select(GetAbsence), .. FindDepartures()],
            PermanentlyDown = [.. Nodes.PermanentlyDown],
            Awaited = [.. FindAwaitedNodes().Select(GetAbsence)],
            Overridden = quorum?.Conditions.HasFlag(QuorumConditions.ExpectedVotesChanged) == true
                ? [.. from member in quorum.Members where member is { IsPresent: false, Votes: 0 } select member.Node]
                : [],
            LeftCleanly =
                [.. from pair in fencing.Records.Nodes where pair.Value.HasLeftCleanly && !Nodes.IsMember(pair.Key) select pair.Key],
        };
    }

    private ResourceStatus AddReadiness(ResourceStatus resource)
    {
        if (IsLive && resource.Spec.Probes.Count > 0)
            resource = resource with { FailedWeightedProbes = [.. FindFailedWeightedProbes(resource.Spec)] };
        List<NotReadyNode>? notReady = null;
        foreach (var member in IsLive ? Members : [])
        {
            if (member.NotReady is not { } causes || !causes.TryGetValue(resource.Spec.Name, out var cause)) continue;
            if (member.Node != resource.Owner || (cause == NotReadyCause.ServiceDown && resource.State == ResourceState.Starting))
                (notReady ??= []).Add(new NotReadyNode(member.Node, cause));
            else if (cause == NotReadyCause.NoCarrier) resource = resource with { LacksCarrier = true };
            else if (cause == NotReadyCause.StateUnwritable) resource = resource with { IsKeeperStateUnwritable = true };
        }

        return notReady is null ? resource : resource with { NotReady = notReady };
    }

    private IEnumerable<(NodeId, string)> FindFailedWeightedProbes(ResourceSpec spec) =>
        from member in Members
        from probe in spec.WeightedProbes
        where member.LatestProbeReport.Contains(probe)
        select (member.Node, probe);

    private Absence GetAbsence(NodeId node) => new(node, Nodes.Absences.Of(node));

    private IEnumerable<Absence> FindDepartures() =>
        from node in Nodes.Departures.Keys
        where !Nodes.IsMember(node) && !Nodes.ConfirmedDown.Contains(node)
        select GetAbsence(node) with { IsDeparture = true };

    private SortedSet<NodeId> FindAwaitedNodes()
    {
        SortedSet<NodeId> awaited = [.. fencing.Unaccounted];
        awaited.UnionWith(Nodes.AllNodes.Where(node => !Nodes.IsMember(node) && fencing.Requested.IsAwaited(node)));
        foreach (var instance in catalog.Activity.Instances)
        {
            foreach (var doubt in instance.Doubts)
            {
                if (!Nodes.IsMember(doubt.Node) && FencingPolicy.NeedsProof(Nodes, instance, doubt)) awaited.Add(doubt.Node);
            }
        }

        return awaited;
    }

    private NodeFencingState DescribeFencing(NodeId node)
    {
        var record = fencing.Records.Find(node) ?? new NodePowerRecord();
        var operation = fencing.Records.FenceOperation is { HasFailed: false } open && open.Node == node ? open : null;
        var isAwaited = IsLive && !Nodes.IsMember(node) && fencing.GetNeed(node) is FencingNeed.Off or FencingNeed.Status;
        var (outcome, executor) = record.LastResult;
        var executors = fencing.GetExecutors(node).Select(static each => KeyValuePair.Create(each.Member, each.Capability));
        return new NodeFencingState(node, [.. executors])
        {
            Watchdog = TimeSpan.FromMilliseconds(record.Watchdog),
            Executor = operation?.Executor,
            DecidedAt = operation?.DecidedAt ?? default,
            IsWantedOff = record.IsWantedOff,
            IsPowerOnPending = record.IsPowerOnPending && !Nodes.IsMember(node),
            IsBooting = record.IsBooting,
            RecentAttempts = [.. record.RecentAttempts],
            Outcome = outcome == FenceOutcome.TimedOut ? (NodeText)$"node {executor} did not report the result in time" : record.Outcome,
            OutcomeCode = outcome switch
            {
                FenceOutcome.Off => "off",
                FenceOutcome.Failed => "failed",
                FenceOutcome.TimedOut => "timed-out",
                _ => "",
            },
            IsAwaited = isAwaited,
            NeedsOperator = isAwaited && Outlooks.GetFencing(node) is not { IsEnough: true },
        };
    }
}
