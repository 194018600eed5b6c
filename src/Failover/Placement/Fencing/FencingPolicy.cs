using Membership.Failover.Activity;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Fencing;

/// <summary>Decides which nodes must be fenced, from the doubts that are in the way. It changes nothing.</summary>
/// <remarks>
/// An absent node is fenced only for an exclusive or guarded lost grant, an exclusive unmanaged copy, or because it can act alone. It is
/// never fenced for a missing probe, for an instance on hold or what that stands on, within its restart lease or after a clean departure.
/// A member is fenced only for a failed stop. An operator can have any node fenced, and so can a client (<see cref="RequestedFencing"/>).
/// </remarks>
internal sealed class FencingPolicy(FencingState state, ActivityTable activity, IFencingDemand demand, QuorumState? quorum)
{
    /// <summary>The watchdog wait as a multiple of its timeout: a frozen keeper's late feed still counts, and clock rates differ.</summary>
    private const double WatchdogFactor = 2.4;

    public FencingRecords Records => state.Records;

    public RequestedFencing Requested => new(state, activity, demand);

    /// <summary>The absent nodes that can be quorate alone and are not known to be down. They keep the view from becoming clear.</summary>
    public IEnumerable<NodeId> Unaccounted =>
        Nodes.IsClear || quorum is null ? [] : quorum.NodesQuorateAlone.Where(node => !Nodes.IsMember(node) && !Nodes.IsAccountedFor(node));

    /// <summary>The nodes that have a record or that a member can fence, in ascending order.</summary>
    public IEnumerable<NodeId> KnownNodes => Records.Nodes.Select(static pair => pair.Key)
        .Union(state.Capabilities.Values.SelectMany(static all => all).Select(static capability => capability.Node))
        .Order();

    private NodeEvidence Nodes => activity.Nodes;

    /// <summary>
    /// Returns true if the doubt stands until there is proof about its node. The end of the lease is enough for the others.
    /// </summary>
    public static bool NeedsProof(NodeEvidence nodes, InstanceActivity instance, in Doubt doubt) =>
        instance.Traits.IsExclusive || doubt.Terms.IsGuarded
        || (doubt.Cause == DoubtCause.LostGrant && (doubt.IsExclusiveInKeeper || nodes.RestartLeases.ContainsKey(doubt.Node)));

    public static bool HasAttemptsLeft(NodePowerRecord? record) =>
        record is null || record.RecentAttempts.Count < NodePowerRecord.AttemptsPerHourMax;

    /// <summary>Returns the members that can operate a node's fence devices, in the order in which they act.</summary>
    public IEnumerable<(NodeId Member, FenceCapability Capability)> GetExecutors(NodeId node) =>
        from member in state.Capabilities
        where member.Key != node
        from capability in member.Value
        where capability.Node == node
        orderby capability.MayFence ? 0 : 1, capability.DevicesRespond ? 0 : 1, member.Key
        select (member.Key, capability);

    public FencingNeed GetNeed(NodeId node)
    {
        var record = Records.Find(node);
        if (Nodes.IsMember(node))
        {
            var isDue = state.Evacuating.Contains(node) && Records.FenceOperation?.Node != node && demand.HasReleasedAllItCan(node);

            // The member is not evacuated first, because its resources cannot stop while the lock manager waits for the fencing.
            isDue |= Records.FenceOperation?.Node != node && HasAttemptsLeft(record) && Requested.JustifiesFencing(node);
            return isDue ? FencingNeed.Off : FencingNeed.Nothing;
        }

        if (Nodes.IsRestarting(node)) return FencingNeed.Nothing;
        if (!Nodes.ConfirmedDown.Contains(node))
        {
            if (record is { IsWantedOff: true } || (HasAttemptsLeft(record) && IsFencingJustified(node))) return FencingNeed.Off;
            if (IsAwaited(node) || IsInGrace(node)) return FencingNeed.Status;
        }

        return record is { IsPowerOnPending: true, IsWantedOff: false } && Records.FenceOperation is null
            ? FencingNeed.On
            : FencingNeed.Nothing;
    }

    /// <summary>Returns true if a client's request justifies fencing the node.</summary>
    public bool IsRequested(NodeId node) => Requested.JustifiesFencing(node);

    /// <summary>Returns true if a lock or a client waits for the node to be fenced. Those get no grace.</summary>
    public bool IsUrgent(NodeId node) => AreLocksWaiting(node) || IsRequested(node);

    /// <summary>Returns true if something could start once this absent node is known to be off.</summary>
    public bool IsAwaited(NodeId node) =>
        AreLocksWaiting(node) || Requested.IsAwaited(node) || demand.Waiting.Any(instance => IsWaitingFor(instance, node));

    /// <summary>
    /// An absent node is fenced only once its lease has expired: it may be about to return, and nothing could start earlier.
    /// </summary>
    public bool CanFence(NodeId node) =>
        Records.FenceOperation is null && (Nodes.IsClear || Nodes.IsParted || Nodes.IsMember(node)) && GetNeed(node) == FencingNeed.Off;

    /// <summary>Returns true if the reason for an operation still holds.</summary>
    public bool IsStillNeeded(FenceOperation operation) =>
        Records.Find(operation.Node) is { IsWantedOff: true } || Requested.JustifiesFencing(operation.Node)
        || (operation.AbsenceId == 0
            ? activity.Instances.Any(instance => !instance.IsHeld && instance.FindGrant(operation.Node) is { RequestsFencing: true })
            : !Nodes.ConfirmedDown.Contains(operation.Node) && IsFencingJustified(operation.Node));

    /// <summary>Returns the number of a node's first turn to fence its peer. See <see cref="PairRanks.GetTurn"/>.</summary>
    public int GetTurnOfPair(NodeId self, NodeId other, PairRanks agreed, NodeRank current) =>
        agreed.GetTurn(self < other, CountGrants(self) < CountGrants(other), current);

    /// <summary>
    /// Returns the time after which an absent node's watchdog has reset it, or null if that is no proof or is not needed.
    /// </summary>
    public TimeSpan? GetWatchdogWait(NodeId node)
    {
        if (Records.Find(node) is not { Watchdog: > 0, IsClear: true } record) return null;
        if (Nodes.IsMember(node) || Nodes.ConfirmedDown.Contains(node) || Nodes.RestartLeases.ContainsKey(node)) return null;

        // A node that may be quorate without this view keeps its lease, and so keeps feeding its watchdog.
        if (quorum is null || quorum.NodesQuorateAlone.Contains(node) || quorum.PossiblyActiveAbsentNodes.Contains(node)) return null;
        if (!demand.Waiting.SelectMany(WithPredecessor).Any(instance => AbsenceEvidence.IsCoveredByWatchdog(instance, node))) return null;

        // The keeper feeds the watchdog during the grace.
        var grace = activity.Instances.Max(instance => instance.FindDoubt(node, DoubtCause.LostGrant)?.Terms.Grace ?? TimeSpan.Zero);
        return ReplicationOptions.GetLeaseExpiryWait(grace) + TimeSpan.FromMilliseconds(record.Watchdog * WatchdogFactor);
    }

    /// <summary>Returns true if a waiting instance needs proof about this absent node.</summary>
    public bool IsWaitingFor(InstanceActivity instance, NodeId node) =>
        WithPredecessor(instance).Any(each => each.Doubts.Any(doubt => doubt.Node == node && NeedsProof(Nodes, each, doubt)))
        || (!instance.IsReleasedInView && !instance.Traits.ServesBothPartitions && Unaccounted.Contains(node));

    /// <summary>Returns what the cluster is doing by itself about an absent node that is awaited, or null if it can do nothing.</summary>
    public FencingOutlook? GetOutlook(NodeId node)
    {
        var need = GetNeed(node);
        if (need is not (FencingNeed.Off or FencingNeed.Status)) return null;
        if (Records.FenceOperation is { HasFailed: false } operation && operation.Node == node)
            return new FencingOutlook(FencingOutlookKind.InProgress, operation.Executor);
        if (need == FencingNeed.Status && !IsAwaited(node)) return new FencingOutlook(FencingOutlookKind.Grace);
        if (GetWatchdogWait(node) is { } wait) return new FencingOutlook(FencingOutlookKind.Watchdog) { WatchdogWait = wait };
        if (!HasAttemptsLeft(Records.Find(node))) return new FencingOutlook(FencingOutlookKind.TooManyAttempts);
        if (GetExecutors(node).FirstOrDefault() is not (var member, { } first)) return null;
        var kind = first switch
        {
            { DevicesRespond: false } => FencingOutlookKind.DevicesSilent,
            { MayFence: true } when need == FencingNeed.Off => FencingOutlookKind.WillFence,
            _ when need == FencingNeed.Off && MayFenceUnmet(node) => FencingOutlookKind.WillFenceAfterStartup,
            { WasQueried: false } => FencingOutlookKind.Querying,
            _ => FencingOutlookKind.StatusOnly,
        };
        return new FencingOutlook(kind, member) { DeviceOutput = first.Reason };
    }

    /// <summary>Returns the members that are about to be fenced, for a failed stop or because an operator has asked for it.</summary>
    public IEnumerable<NodeId> FindMembersToEvacuate()
    {
        if (Records.FenceOperation is { HasFailed: false } operation && Nodes.IsMember(operation.Node)) yield return operation.Node;
        foreach (var (node, record) in Records.Nodes)
        {
            if (record.IsWantedOff && Nodes.IsMember(node) && GetExecutors(node).Any()) yield return node;
        }

        foreach (var instance in activity.Instances)
        {
            for (var i = 0; i < instance.Grants.Count; i++)
            {
                if (JustifiesFencing(instance, instance.Grants[i])) yield return instance.Grants[i].Node;
            }
        }
    }

    /// <summary>Returns true if the grant's stop has failed, and fencing its node would let the instance start on another.</summary>
    public bool JustifiesFencing(InstanceActivity instance, in Grant grant) =>
        grant is { RequestsFencing: true, IsSuperseded: false, Node: var node } && !instance.IsHeld && HasAttemptsLeft(Records.Find(node))
        && demand.CanRunElsewhere(instance, node) && !demand.WasFencedInVain(instance, grant.Number)
        && GetExecutors(node).Any(static executor => executor.Capability.MayFence);

    private bool MayFenceUnmet(NodeId node) =>
        quorum is { IsQuorate: true } && !quorum.NodesQuorateAlone.Contains(node) && !quorum.OutdatedMembers.Contains(node)
        && !Nodes.IsMember(node);

    private bool IsFencingJustified(NodeId node)
    {
        if (Requested.JustifiesFencing(node)) return true;
        if (Records.Find(node) is { HasLeftCleanly: true }) return false;
        if (AreLocksWaiting(node)) return true;

        // In a partitioned pair the owner fences its peer although nothing is waiting there, or every partition would cost the owner.
        if (Unaccounted.Contains(node) && demand.Managed.Any(instance => instance.Traits.IsExclusive && CanConflict(instance, node)))
            return true;
        return demand.Waiting
            .Where(instance => instance.Traits.IsExclusive || instance.FindDoubt(node, DoubtCause.LostGrant) is { Terms.IsGuarded: true })
            .Where(instance => !demand.IsKeptForHold(instance, node) && !AwaitsHeldPredecessor(instance, node))
            .SelectMany(WithPredecessor)
            .Any(instance => !instance.IsHeld && instance.Doubts.Any(doubt => doubt.Node == node && doubt.Cause != DoubtCause.NotProbed));
    }

    private bool AwaitsHeldPredecessor(InstanceActivity instance, NodeId node) =>
        WithPredecessor(instance).Any(other => other.IsHeld && other.HasDoubt(node, DoubtCause.LostGrant));

    private bool IsInGrace(NodeId node) =>
        demand.Waiting.Any(instance =>
            instance.FindDoubt(node, DoubtCause.LostGrant)?.Terms is { Kind: LeaseExpiryKind.Awaited } or { IsTimed: true });

    private bool CanConflict(InstanceActivity instance, NodeId node) =>
        instance.Traits.MayRunOn(node) || (!instance.IsReleasedInView && demand.Waiting.Contains(instance));

    private bool AreLocksWaiting(NodeId node) => state.LockWaiters.Count > 0 && Unaccounted.Contains(node);

    /// <summary>Returns the instance, and the replaced instances for which it waits.</summary>
    private IEnumerable<InstanceActivity> WithPredecessor(InstanceActivity instance) =>
        Rivals.ListPredecessors(activity, instance)
            .Concat(Rivals.ListByClaim(activity, instance).Where(static rival => rival is { SpansNodes: true, Instance.IsReplaced: true })
                .Select(static rival => rival.Instance))
            .Prepend(instance);

    private int CountGrants(NodeId node) => activity.Instances.Count(
        instance => instance.Traits.IsExclusive && (instance.FindGrant(node) is not null || instance.HasDoubt(node, DoubtCause.LostGrant)));
}
