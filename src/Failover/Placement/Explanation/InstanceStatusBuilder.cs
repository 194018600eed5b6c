using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Describes an instance for users. The state is what is known to run; the operator's intent is reported beside it.</summary>
internal sealed class InstanceStatusBuilder(
    InstanceCatalog catalog, QuorumState? quorum, FencingPolicy fencing, WaitSentences waits, IReadOnlyList<NodeId> leavingKeepers)
{
    private readonly StopRule _stops = new(catalog);

    private NodeEvidence Nodes => catalog.Activity.Nodes;

    /// <summary>The state of an instance, with the node that it refers to and the reason.</summary>
    private readonly record struct Finding(ResourceState State, NodeId? Owner, CodedSentence Reason, bool NeedsOperator = false)
    {
        /// <summary>The node about which proof is needed.</summary>
        public NodeId? AwaitedNode { get; init; }

        /// <summary>The other instance for whose start or stop this one waits.</summary>
        public string? AwaitedInstance { get; init; }
    }

    public ResourceStatus Build(InstanceEntry entry)
    {
        var (activity, record, wish) = (entry.Activity, entry.Record, entry.Wish);
        var copySet = CopySets.Describe(catalog, entry, quorum);
        var finding = activity.ActiveGrant is { } grant ? DescribeGranted(entry, grant) : DescribeUngranted(entry, copySet);
        if (copySet is { AreWritesBlocked: true } && finding.State is ResourceState.Starting or ResourceState.Running)
            finding = finding with { Reason = CopySentences.DescribeBlockedWrites(copySet) };
        var unmanaged = activity.GetNodesInDoubt(DoubtCause.Unmanaged);
        IReadOnlyList<NodeId> duplicates = finding.Owner is { } owner ? [.. unmanaged.Where(node => node != owner)] : [];
        var mayRunOutside = entry.Holder is not null && activity.Traits.ServesBothPartitions && Nodes.IsParted && !Nodes.IsClear;
        var reason = finding.Reason.Text;
        if (mayRunOutside) reason = $"{reason}; an unreachable node may run it too, as split: serve-both allows";
        if (duplicates.Count > 0)
            reason = $"{reason}; an unmanaged copy also runs on {WaitSentences.ListNodes(duplicates)}: "
                + $"stop it and disable its start at boot";

        var restarting = record.IsStopped || activity.IsRemoved ? null : ActivitySummary.FindRestartingNode(Nodes, activity);

        // A command reaches all instances of a name, so copies record the move of their role. They never move themselves.
        var movedTo = entry.Spec.CopyOf is null ? record.MovedTo : null;
        return new ResourceStatus(
            entry.Spec, finding.State, finding.Owner, restarting ?? wish.Target, reason, entry.StartNumber, record.IsStopped,
            activity.IsHeld, movedTo, [.. record.Failures], wish.Obstacles, finding.AwaitedNode, finding.NeedsOperator)
        {
            Code = finding.Reason.Code,
            UnmanagedOn = finding is { Owner: null, Reason.Code: ReasonCodes.Unmanaged } ? unmanaged
                : finding.Owner is null && wish.Target is null ? [.. unmanaged.Where(Nodes.IsAnswering)]
                : duplicates,
            MayRunOutside = mayRunOutside,
            IsRemoved = activity.IsRemoved,
            Servers = record.Servers,
            LastStop = record.LastStop,
            HeldOn = record.HeldOn,
            PinnedBy = _stops.Pins.GetValueOrDefault(entry)?.Name,
            RootCause = finding.AwaitedInstance,
            RenamedFrom = record.RenamedFrom,
            IsForgotten = IsLeftRunning(entry),
            CausesFencing = activity.ActiveGrant is { } stuck && fencing.JustifiesFencing(activity, stuck),
            Claims = activity.ResolvedClaims.Count == 0 ? activity.Traits.Claims : [.. activity.Traits.Claims, .. activity.ResolvedClaims],
            CopySet = entry.Spec is { Replication: not null, CopyOf: { } role }
                ? CopySets.Describe(catalog, catalog.Find(role), quorum)
                : copySet,
            AwaitedProbes = activity.IsHeld ? [] : [.. activity.GetNodesInDoubt(DoubtCause.NotProbed).Where(node => node != entry.Holder)],
        };
    }

    /// <summary>A stop that had begun before the instance was forgotten goes on.</summary>
    private static bool IsLeftRunning(InstanceEntry entry) => entry.Activity.IsBeingAbandoned
        && (entry.Activity.ActiveGrant is not { IsStopping: true } grant || grant.Number == entry.Record.AbandonedNumber);

    private Finding DescribeGranted(InstanceEntry entry, in Grant grant)
    {
        var node = grant.Node;
        if (Nodes.Members.TryGetValue(node, out var keeper) && keeper == KeeperState.None && !leavingKeepers.Contains(node))
        {
            NodeText silent = $"the keeper of node {node} does not answer; the resource cannot be checked, stopped or moved until it does";
            return new Finding(ResourceState.Unknown, node, new(ReasonCodes.KeeperSilent, silent), NeedsOperator: true);
        }

        // An operator may have moved a held instance by hand. Its grant stays until the hold is released.
        if (entry.Observe(node) == Observation.Inactive && !entry.IsBackup
            && FindUnmanagedCopy(entry.Activity, "it is on hold") is { } copy)
            return copy;
        if (entry.Record.Trouble is { } trouble) return DescribeTroubled(entry, grant, trouble);
        if (IsLeftRunning(entry)) return new Finding(ResourceState.Running, node, StopSentences.Forgotten);
        if (Succession.IsChangingName(catalog, entry))
            return new Finding(ResourceState.Running, node, StopSentences.DescribeRename(catalog, entry));
        if (catalog.Activity.Disks.GetAwaitedDisks(Nodes, quorum, entry.Activity, grant) is { Count: > 0 } disks)
            return new Finding(ResourceState.Starting, node, WaitSentences.DescribeDiskWait(disks));
        var state = grant.IsStopping ? ResourceState.Stopping : entry.IsRunning ? ResourceState.Running : ResourceState.Starting;
        var placed = new Finding(state, node, PlacementSentences.Describe(entry.Instance, entry.Wish));
        if (grant.IsStopping)
            return entry.Record.LastStop is { } stop && stop.StartNumber == grant.Number && entry.Wish.Target == node
                ? placed with { Reason = placed.Reason with { Text = stop.Text } }
                : placed;
        if (grant.Phase == GrantPhase.Starting && entry.Activity.IsHeld && (entry.Activity.IsRemoved || entry.Activity.IsOutdated(grant)))
        {
            // The node does not begin such a start, and the hold keeps the cluster from replacing it.
            NodeText text = $"it is on hold, and its configuration changed before it had started on node {node}; release it to continue";
            return placed with { Reason = placed.Reason with { Text = text }, NeedsOperator = true };
        }

        if (_stops.Pins.GetValueOrDefault(entry) is { } held)
        {
            var isRefused = entry.Record.IsStopped || entry.Activity.IsRemoved || entry.IsRestartDue(grant);
            return placed with { Reason = StopSentences.DescribePin(node, held.Name), NeedsOperator = isRefused };
        }

        var stops = new StopSentences(catalog, _stops, waits);
        if (stops.DescribeDeferral(entry) is { } deferral)
        {
            if (stops.FindBlockedStart(entry) is not var (other, refusal)) return placed with { Reason = deferral };
            var blocker = other.Activity.IsHeld ? other.Name : refusal.Rival is { IsReplaced: true } rival ? rival.Name : null;
            return placed with { Reason = deferral, NeedsOperator = NeedsOperator(other.Activity, refusal), AwaitedInstance = blocker };
        }

        return _stops.IsStopping(entry, node) ? placed with { AwaitedInstance = _stops.FindAwaitedDependent(entry)?.Name } : placed;
    }

    private Finding DescribeTroubled(InstanceEntry entry, in Grant grant, Operation.Troubled trouble)
    {
        var finding = Describe(grant.Node, trouble);
        if (grant.IsStopping)
        {
            var reason = fencing.JustifiesFencing(entry.Activity, grant)
                ? finding.Reason with { Text = $"{finding.Reason.Text}; node {grant.Node} is about to be fenced for that" }
                : finding.Reason;
            return finding with { State = ResourceState.Stopping, Owner = grant.Node, Reason = reason };
        }

        if (!entry.AwaitsStopAfterFailure) return finding;
        if (_stops.Pins.GetValueOrDefault(entry) is not { } held)
            return finding with { AwaitedInstance = _stops.FindAwaitedDependent(entry)?.Name };
        NodeText pinned = $"{finding.Reason.Text}; {StopSentences.DescribePin(grant.Node, held.Name).Text}";
        return finding with { Reason = finding.Reason with { Text = pinned }, NeedsOperator = true };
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

    private Finding DescribeUngranted(InstanceEntry entry, CopySet? copySet)
    {
        var (activity, wish) = (entry.Activity, entry.Wish);
        if (ActivitySummary.FindRestartingNode(Nodes, activity) is { } restarting)
            return new Finding(ResourceState.Running, restarting, waits.Describe(activity, activity.Doubts[0], ""));
        var placed = PlacementSentences.Describe(entry.Instance, wish);
        if (wish.HasFailed)
        {
            NodeText text = $"{placed.Text}; it is retried after pauses that grow up to a minute";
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

        var transition = catalog.CopyTable.Transitions.GetValueOrDefault(entry.Spec.ConfiguredName);
        if (wish.Target is null && copySet is not null
            && CopySentences.DescribeMissingPrimary(copySet, wish.Obstacles) is var (cause, isStuck))
            return new Finding(ResourceState.Blocked, null, cause, isStuck);
        if (wish.Target is not { } target)
        {
            return new Finding(ResourceState.Blocked, null, placed, NeedsOperator: transition is null)
            {
                AwaitedNode = FindNodeNeedingProof(activity),
                AwaitedInstance = wish.Cause == PlacementCause.LeaderNotPlaced ? entry.Instance.Leader?.Name : FindHoldInTheWay(wish),
            };
        }

        if (StartConditions.FindWait(catalog, entry, target) is not { } wait)
            return new Finding(
                ResourceState.Blocked, null, transition is null ? placed : CopySentences.DescribeTransitionWait(transition));

        var awaited = wait.Kind == WaitKind.Refused ? FindAwaitedNode(activity, wait.Refusal) : null;
        var needsOperator = wait.Kind == WaitKind.Refused ? NeedsOperator(activity, wait.Refusal) : IsBlockedByUser(wait);
        return new Finding(ResourceState.Blocked, null, waits.Describe(activity, wait), needsOperator)
        {
            AwaitedNode = awaited,
            AwaitedInstance = FindAwaitedInstance(entry, wait),
        };
    }

    /// <summary>Returns the follower whose hold keeps the group on an absent node, or null.</summary>
    private string? FindHoldInTheWay(Wish wish) => wish.Obstacles
        .Select(static obstacle => obstacle is { Kind: ObstacleKind.HeldElsewhere, Detail: string held } ? held : null)
        .FirstOrDefault(held => held is not null && catalog.Find(held)?.Record.HeldOn is { } node && !Nodes.IsMember(node));

    /// <summary>Returns true if a mount waits for a service that the cluster may not stop.</summary>
    private bool IsBlockedByUser(in StartWait wait)
    {
        if (wait.Kind != WaitKind.Dependent || catalog.Find(wait.Other) is not { } user) return false;
        if (user.Activity.IsHeld) return true;
        return user.Holder is { } holder
            ? holder != wait.Node && !_stops.IsStopping(user, holder)
            : SafetyRule.Check(catalog.Activity, user.Activity, wait.Node) is { } refusal && NeedsOperator(user.Activity, refusal);
    }

    /// <summary>Returns true if no timer and no operation in progress ends the refusal.</summary>
    private bool NeedsOperator(InstanceActivity activity, in Refusal refusal) => refusal switch
    {
        _ when activity.IsHeld => true,
        _ when FindAwaitedNode(activity, refusal) is { } node => NeedsOperator(node),
        { Kind: RefusalKind.Doubted, Cause: DoubtCause.Unmanaged } => true,
        { Kind: RefusalKind.Doubted, Cause: DoubtCause.NotProbed } => waits.IsProbeFailing(activity.Name, refusal.Node),
        { Rival: { } rival } => rival is { IsReplaced: false } or { IsHeld: true, IsBeingAbandoned: false },
        _ => false,
    };

    private string? FindAwaitedInstance(InstanceEntry entry, in StartWait wait)
    {
        if (wait.Kind == WaitKind.Refused) return wait.Refusal.Rival is { IsReplaced: true } rival ? rival.Name : null;
        if (wait.Kind is WaitKind.KeeperStarting or WaitKind.Capacity) return null;
        var (name, node) = (wait.Other, wait.Node);
        return entry.Instance.RequiredClones.Find(clone => clone.Name == name)?.FindCopyOn(node)?.Name
            ?? (catalog.Find(name) ?? catalog.FindAll(name).FirstOrDefault())?.Name;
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
        var text = entry.Record.HeldOn is { } heldOn
            ? (NodeText)$"it is on hold on node {heldOn}, and is not active on any node"
            : "it is on hold and is not active on any node";
        return new Finding(ResourceState.Stopped, null, isDown ? new(ReasonCodes.HeldNotRunning, text) : placed);
    }

    /// <summary>Describes an instance as running on the first member on which a probe has found it. Null if there is none.</summary>
    private Finding? FindUnmanagedCopy(InstanceActivity activity, NodeText intent) =>
        activity.GetNodesInDoubt(DoubtCause.Unmanaged).Where(Nodes.IsAnswering).ToList() is [var node, ..]
            ? new Finding(ResourceState.Running, node, new(ReasonCodes.Unmanaged, $"{intent}; it runs unmanaged on node {node}"))
            : null;

    /// <summary>Returns true if the cluster will get no proof about an awaited node by itself.</summary>
    private bool NeedsOperator(NodeId node) =>
        !Nodes.IsRestarting(node) && !Nodes.IsKeeperStarting(node) && waits.GetOutlook(node) is not { IsEnough: true };

    /// <summary>Returns the absent or silent node about which a refused instance needs proof, or null if time alone will help.</summary>
    private NodeId? FindAwaitedNode(InstanceActivity activity, in Refusal refusal)
    {
        if (FindNodeNeedingProof(refusal.Rival ?? activity) is { } node) return node;
        var awaitsLeases = refusal is { Kind: RefusalKind.LeasesNotExpired } or { Kind: RefusalKind.Doubted, Cause: DoubtCause.LostGrant };
        return awaitsLeases && !activity.Traits.ServesBothPartitions ? fencing.Unaccounted.Cast<NodeId?>().FirstOrDefault() : null;
    }

    private NodeId? FindNodeNeedingProof(InstanceActivity activity)
    {
        foreach (var doubt in activity.Doubts)
        {
            // A keeper that is just starting will answer for a node that has no lost grant.
            var isComing = Nodes.IsAnswering(doubt.Node) || (Nodes.IsKeeperStarting(doubt.Node) && doubt.Cause != DoubtCause.LostGrant);
            if (!isComing && FencingPolicy.NeedsProof(Nodes, activity, doubt)) return doubt.Node;
        }

        return null;
    }
}
