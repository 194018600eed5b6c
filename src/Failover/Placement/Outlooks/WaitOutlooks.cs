using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Outlooks;

/// <summary>Finds the deadline or the remedies of an instance that has a node, but is not running there yet.</summary>
internal sealed class WaitOutlooks(
    NodeEvidence nodes, FencingPolicy fencing, QuorumState? quorum, IReadOnlyList<Candidate> members, WaitClock clock)
{
    /// <summary>A daemon gives up on its keeper within this time of its start.</summary>
    private static readonly TimeSpan KeeperTime = TimeSpan.FromSeconds(15);

    /// <summary>A probe, a status query or a write to a disk that takes longer than this needs an operator's attention.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(30);

    /// <summary>The time that the keeper needs to kill what has not stopped within its timeout.</summary>
    private static readonly TimeSpan KillTime = TimeSpan.FromSeconds(5);

    private readonly Dictionary<NodeId, FencingOutlook?> _fencing = [];

    private TimeSpan LeaseWait => ReplicationOptions.GetLeaseExpiryWait(
        ReplicationOptions.LeaseDurationFor(quorum?.LongestLeases.LinkDown ?? TimeSpan.Zero));

    /// <summary>Returns the fencing outlook for a node. It depends on all instances, so it is computed once per node.</summary>
    public FencingOutlook? GetFencing(NodeId node) =>
        _fencing.TryGetValue(node, out var outlook) ? outlook : _fencing[node] = fencing.GetOutlook(node);

    /// <summary>Returns true if the member's last probe of the instance gave no definite answer.</summary>
    public bool IsProbeFailing(string name, NodeId node) =>
        members.Any(member => member.Node == node && member.NotReady?.GetValueOrDefault(name) == NotReadyCause.ProbeFails);

    /// <summary>Returns a wait that lasts at most for the given time in one view.</summary>
    public Outlook.Until Within(TimeSpan limit, Wait wait, params IEnumerable<Remedy> remedies) =>
        clock.Until(wait, nodes.ViewBeganAt, since => since + limit, remedies);

    /// <summary>Returns a wait for a member's answer.</summary>
    public Outlook.Until ForAnswer(Wait wait, params IEnumerable<Remedy> remedies) => Within(AnswerTime, wait, remedies);

    /// <summary>Returns the wait of an instance that follows when another has acted. <see cref="WaitChains"/> replaces it.</summary>
    public Outlook.Until ForDecision(string name, params IEnumerable<Remedy> remedies) =>
        ForAnswer(new Wait(WaitStep.Decision, Resource: name), remedies);

    public Outlook.Until ForKeeper(NodeId node) =>
        Within(KeeperTime, new Wait(WaitStep.Keeper, node), new Remedy(RemedyKind.RestartKeeper, node));

    public Outlook.Until ForDisks(IReadOnlyList<NodeId> disks) => ForAnswer(
        new Wait(WaitStep.Disks, disks[0]),
        [new(RemedyKind.RepairDisk, disks[0]), .. Remedy.BringBack(nodes.AllNodes.Where(node => !nodes.IsMember(node)))]);

    public Outlook.Until ForStart(InstanceEntry entry, in Grant grant) =>
        ForGrant(WaitStep.Start, entry.Name, grant, entry.Spec.StartTimeout, TimeSpan.Zero);

    public Outlook.Until ForStop(InstanceEntry entry, in Grant grant, params IEnumerable<Remedy> remedies) =>
        ForGrant(WaitStep.Stop, entry.Name, grant, entry.Spec.StopTimeout, KillTime, remedies);

    /// <summary>Returns the outlook of an instance that the safety rule refuses.</summary>
    /// <param name="awaited">The node about which proof is needed, if any.</param>
    public Outlook ForRefusal(InstanceActivity instance, in Refusal refusal, NodeId? awaited) => refusal switch
    {
        _ when instance.IsHeld => new Outlook.Needs(new Remedy(RemedyKind.Release, Resource: instance.Name)),
        _ when awaited is { } node => ForNode(refusal.Rival ?? instance, node),
        { Rival: { IsReplaced: false } rival } => new Outlook.Needs(new Remedy(RemedyKind.ResolveConflict, Resource: rival.Name)),
        { Rival: { IsHeld: true, IsBeingAbandoned: false } rival } =>
            new Outlook.Needs(new Remedy(RemedyKind.Release, Resource: rival.Name)),
        { Kind: RefusalKind.Doubted } when instance.FindDoubt(refusal.Node, refusal.Cause) is { } doubt => ForDoubt(instance, doubt),
        { Kind: RefusalKind.LeasesNotExpired } => Within(LeaseWait, new Wait(WaitStep.Leases)),
        { Kind: RefusalKind.NodeNotReady } => nodes.IsAnswering(refusal.Node) ? ForDaemonRestart(refusal.Node) : ForKeeper(refusal.Node),
        _ => ForDecision(instance.Name),
    };

    /// <summary>Returns the outlook of a doubt that needs no proof about an absent or silent node.</summary>
    public Outlook ForDoubt(InstanceActivity instance, in Doubt doubt)
    {
        var (node, name, terms) = (doubt.Node, instance.Name, doubt.Terms);
        if (nodes.IsRestarting(node)) return ForDaemonRestart(node);
        if (doubt.Cause == DoubtCause.LostGrant) return terms.Kind switch
        {
            LeaseExpiryKind.Awaited => ForGrace(node),
            LeaseExpiryKind.Timed => Within(LeaseWait + ReplicationOptions.GetLeaseExpiryWait(terms.Grace), new Wait(WaitStep.Grace, node)),
            LeaseExpiryKind.Stopping => Within(
                LeaseWait + ReplicationOptions.GetLeaseExpiryWait(terms.Grace), new Wait(WaitStep.StopLimit, node, name),
                new Remedy(RemedyKind.ConfirmDown, node)),
            _ => Within(LeaseWait, new Wait(WaitStep.Leases)),
        };
        if (!nodes.IsMember(node)) return new Outlook.Needs([.. Remedy.BringBack(node), new(RemedyKind.ConfirmDown, node)]);
        if (doubt.Cause == DoubtCause.Unmanaged)
            return new Outlook.Needs(
                instance.GetNodesInDoubt(DoubtCause.Unmanaged).Select(each => new Remedy(RemedyKind.StopUnmanaged, each, name)));
        if (!nodes.IsAnswering(node)) return ForKeeper(node);
        Remedy[] remedies = [new(RemedyKind.RepairStatusQuery, node, name), new(RemedyKind.SkipProbe, node, name)];
        return IsProbeFailing(name, node) ? new Outlook.Needs(remedies) : ForAnswer(new Wait(WaitStep.Probe, node, name), remedies);
    }

    /// <summary>Returns how the cluster or an operator gets the proof that a node does not run an instance.</summary>
    public Outlook ForNode(InstanceActivity instance, NodeId node)
    {
        if (nodes.IsRestarting(node)) return ForDaemonRestart(node);
        if (nodes.IsKeeperStarting(node)) return ForKeeper(node);
        var (outlook, confirm) = (GetFencing(node), new Remedy(RemedyKind.ConfirmDown, node));
        if (outlook is { IsEnough: true }) return ForFencing(node, outlook, confirm);

        List<Remedy> remedies = [.. nodes.IsMember(node) ? [new Remedy(RemedyKind.RestartKeeper, node)] : Remedy.BringBack(node), confirm];
        if (outlook is { Kind: FencingOutlookKind.StatusOnly }) remedies.Add(new Remedy(RemedyKind.Fence, node));
        var lacksOnlyProbe = instance.Doubts.Where(doubt => doubt.Node == node).ToList() is [{ Cause: DoubtCause.NotProbed }];
        if (lacksOnlyProbe && !fencing.Unaccounted.Contains(node)) remedies.Add(new Remedy(RemedyKind.SkipProbe, node, instance.Name));
        return new Outlook.Needs(remedies);
    }

    /// <summary>Returns the outlook of a member that is fenced once its other resources have left.</summary>
    public Outlook.Until ForFencingOfMember(NodeId node, params IEnumerable<Remedy> remedies) =>
        fencing.Records.FenceOperation is { HasFailed: false } operation && operation.Node == node
            ? ForOperation(operation, remedies)
            : clock.Until(
                new Wait(WaitStep.FencingDelay, node), nodes.ViewBeganAt,
                since => GetPowerQueryEnd(node, since + ResourceSpec.StopTimeoutDefault), remedies);

    /// <summary>Returns a wait that ends a margin after the configured limit, or after the later one that the keeper applies.</summary>
    private Outlook.Until ForGrant(
        WaitStep step, string name, in Grant grant, TimeSpan limit, TimeSpan margin, params IEnumerable<Remedy> remedies)
    {
        var wait = new Wait(step, grant.Node, name);
        var ofKeeper = clock.Timers?.FindKeeperDeadline(wait, grant.Number);
        return clock.Until(
            wait, new LogPosition(0, grant.Number),
            since => (ofKeeper is { } end && end > since + limit ? end : since + limit) + margin, remedies);
    }

    private Outlook.Until ForDaemonRestart(NodeId node)
    {
        var lease = TimeSpan.FromMilliseconds(nodes.RestartLeases.TryGetValue(node, out var restart) ? restart.Milliseconds : 0);
        return Within(ReplicationOptions.GetLeaseExpiryWait(lease) + LeaseWait, new Wait(WaitStep.DaemonRestart, node));
    }

    private Outlook.Until ForGrace(NodeId node) => clock.Until(
        new Wait(WaitStep.Grace, node), nodes.ViewBeganAt,
        since => clock.Timers?.FindGraceEnd(node, since) is { } end && end > since + LeaseWait ? end : since + LeaseWait,
        [new Remedy(RemedyKind.ConfirmDown, node)]);

    private Outlook.Until ForFencing(NodeId node, FencingOutlook outlook, Remedy confirm)
    {
        // Each attempt, each member that takes its turn and each new permission begins another wait.
        var attempts = (ulong)(fencing.Records.Find(node)?.RecentAttempts.Count ?? 0);
        var occasion = nodes.ViewBeganAt with { Step = (attempts << 32) | ((ulong)outlook.Kind << 16) | outlook.Member.Value };
        var isUnmet = outlook.Kind == FencingOutlookKind.WillFenceAfterStartup;

        // No fencing begins while the devices may still carry out one that has failed.
        var blocked = fencing.Records.FenceOperation is { HasFailed: true } failed ? failed.ExpiryWait : TimeSpan.Zero;
        return outlook.Kind switch
        {
            FencingOutlookKind.InProgress when fencing.Records.FenceOperation is { } operation => ForOperation(operation, []),
            FencingOutlookKind.Grace => ForGrace(node),
            FencingOutlookKind.Watchdog => Within(outlook.WatchdogWait, new Wait(WaitStep.Watchdog, node), confirm),
            FencingOutlookKind.Querying =>
                clock.Until(new Wait(WaitStep.PowerQuery, node), occasion, since => GetPowerQueryEnd(node, since), [confirm]),
            _ => clock.Until(
                new Wait(WaitStep.FencingDelay, node), blocked > TimeSpan.Zero ? occasion with { Step = ~occasion.Step } : occasion,
                since => clock.Timers?.GetFencingStart(node, since + LeaseWait + blocked, isUnmet) ?? since, [confirm]),
        };
    }

    private Outlook.Until ForOperation(FenceOperation operation, IEnumerable<Remedy> remedies) => clock.Until(
        new Wait(WaitStep.Fencing, operation.Node), operation.DecidedAt, since => since + operation.ExpiryWait, remedies);

    private Instant GetPowerQueryEnd(NodeId node, Instant since) => clock.Timers?.GetPowerQueryEnd(node, since) ?? since;
}
