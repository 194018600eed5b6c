using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Placement;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Describes an instance for users. The state is what is known to run; the operator's intent is reported beside it.</summary>
internal sealed class InstanceStatusBuilder(
    InstanceCatalog catalog, QuorumState? quorum, FencingPolicy fencing, WaitSentences waits, IReadOnlyList<NodeId> leavingKeepers)
{
    private NodeEvidence Nodes => catalog.Activity.Nodes;

    /// <summary>The state of an instance, with the node that it refers to and the reason.</summary>
    private readonly record struct Finding(ResourceState State, NodeId? Owner, CodedSentence Reason, bool NeedsOperator = false)
    {
        /// <summary>The node about which proof is needed.</summary>
        public NodeId? AwaitedNode { get; init; }
    }

    public ResourceStatus Build(InstanceEntry entry)
    {
        var (activity, record, wish) = (entry.Activity, entry.Record, entry.Wish);
        var replicas = ReplicaSets.Describe(catalog, entry, quorum);
        var finding = activity.ActiveGrant is { } grant ? DescribeGranted(entry, grant) : DescribeUngranted(entry, replicas);
        if (replicas is { AreWritesBlocked: true } && finding.State is ResourceState.Starting or ResourceState.Running)
            finding = finding with { Reason = ReplicaSentences.DescribeBlockedWrites(replicas) };
        var unmanaged = activity.GetNodesInDoubt(DoubtCause.Unmanaged);
        IReadOnlyList<NodeId> duplicates = finding.Owner is { } owner ? [.. unmanaged.Where(node => node != owner)] : [];
        var mayRunOutside = entry.Holder is not null && activity.Traits.ServesBothPartitions && Nodes.IsParted && !Nodes.IsClear;
        var reason = finding.Reason.Text;
        if (mayRunOutside) reason += "; an unreachable node may run it too, as split: serve-both allows";
        if (duplicates.Count > 0)
            reason += $"; an unmanaged copy also runs on {WaitSentences.ListNodes(duplicates)}: stop it and disable its start at boot";

        var restarting = record.IsStopped || activity.IsRemoved ? null : ActivitySummary.FindRestartingNode(Nodes, activity);
        return new ResourceStatus(
            entry.Spec, finding.State, finding.Owner, restarting ?? wish.Target, reason, entry.StartNumber, record.IsStopped,
            activity.IsHeld, record.MovedTo, [.. record.Failures], wish.Obstacles, finding.AwaitedNode, finding.NeedsOperator)
        {
            Code = finding.Reason.Code,
            UnmanagedOn = finding is { Owner: null, Reason.Code: ReasonCodes.Unmanaged } ? unmanaged : duplicates,
            MayRunOutside = mayRunOutside,
            IsRemoved = activity.IsRemoved,
            Servers = record.Servers,
            Replicas = entry.Spec is { Replication: not null, CopyOf: { } role }
                ? ReplicaSets.Describe(catalog, catalog.Find(role), quorum)
                : replicas,
            AwaitedProbes = activity.IsHeld ? [] : [.. activity.GetNodesInDoubt(DoubtCause.NotProbed).Where(node => node != entry.Holder)],
        };
    }

    private Finding DescribeGranted(InstanceEntry entry, in Grant grant)
    {
        var node = grant.Node;
        if (Nodes.Members.TryGetValue(node, out var keeper) && keeper == KeeperState.None && !leavingKeepers.Contains(node))
        {
            var silent = $"the keeper of node {node} does not answer; the resource moves when that keeper is back";
            return new Finding(ResourceState.Unknown, node, new(ReasonCodes.KeeperSilent, silent), NeedsOperator: true);
        }

        // An operator may have moved a held instance by hand. Its grant stays until the hold is released.
        if (entry.Record.Trouble is { Trouble: Trouble.StoppedOnHold } && FindUnmanagedCopy(entry.Activity, "it is on hold") is { } copy)
            return copy;
        if (entry.Record.Trouble is { } trouble)
            return grant.IsStopping
                ? Describe(node, trouble) with { State = ResourceState.Stopping, Owner = node }
                : Describe(node, trouble);
        if (catalog.Activity.Disks.GetAwaitedDisks(Nodes, quorum, entry.Activity, grant) is { Count: > 0 } disks)
            return new Finding(ResourceState.Starting, node, WaitSentences.DescribeDiskWait(disks));
        var state = grant.IsStopping ? ResourceState.Stopping : entry.IsRunning ? ResourceState.Running : ResourceState.Starting;
        return new Finding(state, node, DescribeDeferredChange(entry, grant) ?? PlacementSentences.Describe(entry.Instance, entry.Wish));
    }

    private static Finding Describe(NodeId node, Operation.Troubled trouble) => trouble.Trouble switch
    {
        Trouble.Starting =>
            new(
                ResourceState.Starting, node,
                new(ReasonCodes.ExternalRestart, $"it is being restarted outside the cluster: {trouble.Reason}")),
        Trouble.Stopping => new(ResourceState.Stopping, node, new(ReasonCodes.FailedAndStopping, $"it failed: {trouble.Reason}")),
        Trouble.Stuck => new(
            ResourceState.Stopping, node,
            new(ReasonCodes.StopFailed, $"it failed to stop, and cannot start elsewhere until it has: {trouble.Reason}"),
            NeedsOperator: true),
        Trouble.Backup => new(ResourceState.Backup, node, new(ReasonCodes.ForeignMaster, trouble.Reason)),
        Trouble.CheckFailsOnHold =>
            new(ResourceState.Unknown, node, new(ReasonCodes.HeldCheckFails, $"it is on hold and fails its check: {trouble.Reason}")),
        Trouble.StoppedOnHold => new(
            ResourceState.Stopped, null,
            new(ReasonCodes.HeldNotRunning, $"it is on hold and has stopped on node {node}: {trouble.Reason}")),
        _ => new(ResourceState.Unknown, node, new(ReasonCodes.StatusUnknown, trouble.Reason)),
    };

    /// <summary>Describes a move or a restart that is put off because the instance or a follower could not start again.</summary>
    private CodedSentence? DescribeDeferredChange(InstanceEntry entry, in Grant grant)
    {
        var target = entry.Wish.DeferredTarget;
        if (grant.IsStopping || entry.Activity.IsHeld || (target is null && !entry.IsRestartDue(grant))) return null;
        var change = target is not null ? $"the move to node {target}"
            : entry.Activity.IsOutdated(grant) ? "the restart with its new settings"
            : "the restart";
        if (target is null && RollingRestart.FindAwaitedCopy(catalog, entry) is { } awaited)
            return new(
                ReasonCodes.ChangeDeferred,
                $"{change} waits until the copy on node {awaited} has restarted and replicates; to restart all copies at once, stop and "
                + $"start {entry.Spec.ConfiguredName}");
        if (StartConditions.FindDoubtAfterStop(catalog, entry, target ?? grant.Node) is not var (other, doubt)) return null;
        var cause = waits.Describe(other.Activity, doubt, "it goes ahead").Text;
        return new(ReasonCodes.ChangeDeferred, $"{change} is deferred, because {other.Name} could not start again: {cause}");
    }

    private Finding DescribeUngranted(InstanceEntry entry, ReplicaSet? replicas)
    {
        var (activity, wish) = (entry.Activity, entry.Wish);
        if (ActivitySummary.FindRestartingNode(Nodes, activity) is { } restarting)
            return new Finding(ResourceState.Running, restarting, waits.Describe(activity, activity.Doubts[0], ""));
        var placed = PlacementSentences.Describe(entry.Instance, wish);
        if (wish.HasFailed)
        {
            var text = $"{placed.Text}; it is retried after pauses that grow up to a minute";
            return new Finding(ResourceState.Failed, null, placed with { Text = text }, NeedsOperator: true);
        }

        if (entry.Record.IsStopped || activity.IsRemoved || activity.IsHeld) return DescribeUnplaced(entry, placed);

        for (var leader = entry.Instance.Leader; leader is not null; leader = leader.Leader)
        {
            if (catalog[leader].IsBackup)
                return new Finding(ResourceState.Backup, null,
                    new(ReasonCodes.ForeignMaster, $"it starts when {leader.Name} is the master"));
        }

        // Losing a copy with its node is normal, as long as the clone is still placed somewhere.
        if (wish.Cause == PlacementCause.NodeUnavailable && IsCloneServed(entry))
        {
            var hasEnded = activity.GetNodesInDoubt(DoubtCause.LostGrant) is [];
            return new Finding(hasEnded ? ResourceState.Stopped : ResourceState.Unknown, null, placed);
        }

        var transition = catalog.Replicas.Transitions.GetValueOrDefault(entry.Spec.ConfiguredName);
        if (wish.Target is null && replicas is not null && ReplicaSentences.DescribeMissingPrimary(replicas) is var (cause, isStuck))
            return new Finding(ResourceState.Blocked, null, cause, isStuck);
        if (wish.Target is not { } target)
        {
            return new Finding(ResourceState.Blocked, null, placed, NeedsOperator: transition is null)
            { AwaitedNode = FindNodeNeedingProof(activity) };
        }

        if (StartConditions.FindWait(catalog, entry, target) is not { } wait)
            return new Finding(
                ResourceState.Blocked, null, transition is null ? placed : ReplicaSentences.DescribeTransitionWait(transition));

        var awaited = wait.Kind == WaitKind.Refused ? FindAwaitedNode(activity, wait.Refusal) : null;
        var needsOperator = awaited is { } node
            ? NeedsOperator(node)
            : wait.Refusal is { Kind: RefusalKind.Doubted, Cause: DoubtCause.Unmanaged };
        return new Finding(ResourceState.Blocked, null, waits.Describe(activity, wait), needsOperator) { AwaitedNode = awaited };
    }

    private bool IsCloneServed(InstanceEntry entry) =>
        entry.Instance.Clone is { } clone && clone.Copies.Exists(copy => catalog[copy].Wish.Cause != PlacementCause.NodeUnavailable);

    /// <summary>Describes an instance that the cluster does not try to run. It counts as stopped only if nothing says otherwise.</summary>
    private Finding DescribeUnplaced(InstanceEntry entry, CodedSentence placed)
    {
        var activity = entry.Activity;
        if (FindUnmanagedCopy(activity, placed.Text) is { } copy) return copy;

        foreach (var doubt in activity.Doubts)
        {
            // Nothing suggests that a stopped instance runs on a node that was merely not probed. During a hold, anything may.
            var isSuspect = doubt.Cause <= DoubtCause.Unmanaged || activity.IsHeld || activity.IsRemoved;
            if (!isSuspect || Nodes.IsAnswering(doubt.Node)) continue;
            var cause = waits.Describe(activity, doubt, activity.IsRemoved ? "it is dropped" : "its state is known again");
            var awaited = FencingPolicy.NeedsProof(Nodes, activity, doubt) ? doubt.Node : (NodeId?)null;
            var unknown = cause with { Text = $"{placed.Text}; {cause.Text}" };
            return new Finding(ResourceState.Unknown, null, unknown, awaited is { } node && NeedsOperator(node)) { AwaitedNode = awaited };
        }

        var isDown = activity is { IsHeld: true, IsRemoved: false } && !entry.Record.IsStopped;
        var reason = isDown ? new(ReasonCodes.HeldNotRunning, "it is on hold and is not active on any node") : placed;
        return new Finding(ResourceState.Stopped, null, reason);
    }

    /// <summary>Describes an instance as running on the first member on which a probe has found it. Null if there is none.</summary>
    private Finding? FindUnmanagedCopy(InstanceActivity activity, string intent) =>
        activity.GetNodesInDoubt(DoubtCause.Unmanaged).Where(Nodes.IsAnswering).ToList() is [var node, ..]
            ? new Finding(ResourceState.Running, node, new(ReasonCodes.Unmanaged, $"{intent}; it runs unmanaged on node {node}"))
            : null;

    /// <summary>Returns true if the cluster will get no proof about an awaited node by itself.</summary>
    private bool NeedsOperator(NodeId node) => !Nodes.IsRestarting(node) && waits.GetOutlook(node) is not { IsEnough: true };

    /// <summary>Returns the absent or silent node about which a refused instance needs proof, or null if time alone will help.</summary>
    private NodeId? FindAwaitedNode(InstanceActivity activity, in Refusal refusal)
    {
        if (FindNodeNeedingProof(refusal.Predecessor ?? activity) is { } node) return node;
        var awaitsLeases = refusal is { Kind: RefusalKind.LeasesNotExpired } or { Kind: RefusalKind.Doubted, Cause: DoubtCause.LostGrant };
        return awaitsLeases && !activity.Traits.ServesBothPartitions ? fencing.Unaccounted.Cast<NodeId?>().FirstOrDefault() : null;
    }

    private NodeId? FindNodeNeedingProof(InstanceActivity activity)
    {
        foreach (var doubt in activity.Doubts)
        {
            // A keeper that is just starting will answer for a node that has no lost grant.
            var isComing = Nodes.Members.TryGetValue(doubt.Node, out var keeper)
                && (keeper == KeeperState.Answering || (keeper == KeeperState.Starting && doubt.Cause != DoubtCause.LostGrant));
            if (!isComing && FencingPolicy.NeedsProof(Nodes, activity, doubt)) return doubt.Node;
        }

        return null;
    }
}
