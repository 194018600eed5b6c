using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Outlooks;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Describes an instance for users. The state is what is known to run; the operator's intent is reported beside it.</summary>
internal sealed class InstanceStatusBuilder(
    InstanceCatalog catalog, QuorumState? quorum, FencingPolicy fencing, WaitSentences waits, WaitOutlooks outlooks,
    IReadOnlyList<NodeId> leavingKeepers)
{
    private readonly StopRule _stops = new(catalog);
    private readonly ObstacleOutlooks _obstacles = new(catalog, outlooks);

    private NodeEvidence Nodes => catalog.Activity.Nodes;

    public ResourceStatus Build(InstanceEntry entry)
    {
        var (activity, record, wish) = (entry.Activity, entry.Record, entry.Wish);
        var copySet = CopySets.Describe(catalog, entry, quorum);
        var finding = activity.ActiveGrant is { } grant ? DescribeGranted(entry, grant) : DescribeUngranted(entry, copySet);
        if (copySet is { AreWritesBlocked: true, Primary.Node: var primary }
            && finding.State is ResourceState.Starting or ResourceState.Running)
        {
            var (cause, outlook) = new CopyFindings(entry, copySet, outlooks, _obstacles).DescribeBlockedWrites(primary);
            finding = finding with { Reason = cause, Outlook = outlook };
        }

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
            activity.IsHeld, movedTo, [.. record.Failures], wish.Obstacles, finding.AwaitedNode, finding.Outlook)
        {
            Code = finding.Reason.Code,
            UnmanagedOn = finding is { Owner: null, Reason.Code: ReasonCodes.Unmanaged } ? unmanaged
                : finding.Owner is null && wish.Target is null ? [.. unmanaged.Where(Nodes.IsAnswering)]
                : duplicates,
            PossibleCopies = activity.IsHeld || unmanaged.Count > 0 ? ListPossibleCopies(entry) : null,
            MayRunOutside = mayRunOutside,
            IsRemoved = activity.IsRemoved,
            Servers = record.Servers,
            LastStop = record.LastStop,
            HeldOn = record.HeldOn,
            RepairNode = entry.IsRunning ? null : RepairRule.FindActiveRepair(catalog, entry),
            ProvenSettings = record.ProvenSettings,
            PinnedBy = _stops.Pins.GetValueOrDefault(entry)?.Name,
            RootCause = finding.AwaitedInstance,
            RenamedFrom = record.RenamedFrom,
            IsForgotten = IsLeftRunning(entry),
            Claims = activity.ResolvedClaims.Count == 0 ? activity.Traits.Claims : [.. activity.Traits.Claims, .. activity.ResolvedClaims],
            CopySet = entry.Spec is { Replication: not null, CopyOf: { } role }
                ? CopySets.Describe(catalog, catalog.Find(role), quorum)
                : copySet,
            AwaitedProbes = activity.IsHeld ? [] : [.. activity.GetNodesInDoubt(DoubtCause.NotProbed).Where(node => node != entry.Holder)],
        };
    }

    /// <summary>A node that was merely not probed does not count, because a hold keeps that doubt about every node.</summary>
    private static List<NodeId> ListPossibleCopies(InstanceEntry entry) =>
    [
        .. entry.Activity.Grants.Where(static grant => grant.Phase != GrantPhase.Reserved).Select(static grant => grant.Node)
            .Where(node => entry.Observe(node) != Observation.Inactive)
            .Union(entry.Activity.Doubts.Where(static doubt => doubt.Cause != DoubtCause.NotProbed).Select(static doubt => doubt.Node)),
    ];

    /// <summary>A stop that had begun before the instance was forgotten goes on.</summary>
    private static bool IsLeftRunning(InstanceEntry entry) => entry.Activity.IsBeingAbandoned
        && (entry.Activity.ActiveGrant is not { IsStopping: true } grant || grant.Number == entry.Record.AbandonedNumber);

    private Finding DescribeGranted(InstanceEntry entry, in Grant grant)
    {
        var node = grant.Node;
        if (Nodes.Members.TryGetValue(node, out var keeper) && keeper == KeeperState.None && !leavingKeepers.Contains(node))
        {
            NodeText silent = $"the keeper of node {node} does not answer; the resource cannot be checked, stopped or moved until it does";
            var restart = new Outlook.Needs(new Remedy(RemedyKind.RestartKeeper, node));
            return new Finding(ResourceState.Unknown, node, new(ReasonCodes.KeeperSilent, silent), restart);
        }

        // An operator may have moved a held instance by hand. Its grant stays until the hold is released.
        if (entry.Observe(node) == Observation.Inactive && !entry.IsBackup
            && FindUnmanagedCopy(entry.Activity, "it is on hold") is { } copy)
            return copy;
        if (entry.Record.Trouble is { } trouble) return DescribeTroubled(entry, grant, trouble);
        if (IsLeftRunning(entry)) return Finding.Running(node, StopSentences.Forgotten);
        if (Succession.IsChangingName(catalog, entry)) return Finding.Running(node, StopSentences.DescribeRename(catalog, entry));
        if (catalog.Activity.Disks.GetAwaitedDisks(Nodes, quorum, entry.Activity, grant) is { Count: > 0 } disks)
            return new Finding(ResourceState.Starting, node, WaitSentences.DescribeDiskWait(disks), outlooks.ForDisks(disks));
        var reason = entry.Wish.Target == node
            ? PlacementSentences.DescribeEarlierChoice(entry.Instance, entry.Wish)
            : PlacementSentences.Describe(entry.Instance, entry.Wish);
        var placed = grant.IsStopping ? new Finding(ResourceState.Stopping, node, reason, outlooks.ForStop(entry, grant))
            : entry.IsRunning ? Finding.Running(node, reason)
            : new Finding(ResourceState.Starting, node, reason, outlooks.ForStart(entry, grant));
        if (grant.IsStopping)
            return entry.Record.LastStop is { } stop && stop.StartNumber == grant.Number && entry.Wish.Target == node
                ? placed with { Reason = placed.Reason with { Text = stop.Text } }
                : placed;
        if (grant.Phase == GrantPhase.Starting && entry.Activity.IsHeld && (entry.Activity.IsRemoved || entry.Activity.IsOutdated(grant)))
        {
            // The node does not begin such a start, and the hold keeps the cluster from replacing it.
            NodeText text = $"it is on hold, and its configuration changed before it had started on node {node}";
            return placed.Needing(Release(entry)) with { Reason = placed.Reason with { Text = text } };
        }

        if (_stops.Pins.GetValueOrDefault(entry) is { } held)
        {
            var isRefused = entry.Record.IsStopped || entry.Activity.IsRemoved || entry.IsRestartDue(grant);
            return (isRefused ? placed.Needing(Release(held)) : placed) with { Reason = StopSentences.DescribePin(node, held.Name) };
        }

        var stops = new StopSentences(catalog, _stops, waits);
        if (stops.DescribeDeferral(entry) is { } deferral)
        {
            if (stops.FindBlockedStart(entry) is not var (other, refusal)) return placed with { Reason = deferral };
            var blocker = other.Activity.IsHeld ? other.Name : refusal.Rival is { IsReplaced: true } rival ? rival.Name : null;
            if (ForRefusal(other.Activity, refusal) is Outlook.Needs needs) placed = placed.Needing(needs.Remedies);
            return placed with { Reason = deferral, AwaitedInstance = blocker };
        }

        return _stops.IsStopping(entry, node) ? placed with { AwaitedInstance = _stops.FindAwaitedDependent(entry)?.Name } : placed;
    }

    private Finding DescribeTroubled(InstanceEntry entry, in Grant grant, Operation.Troubled trouble)
    {
        var finding = Describe(entry, grant, trouble);
        if (grant.IsStopping)
        {
            if (trouble.Trouble != Trouble.Stuck) finding = finding with { Outlook = outlooks.ForStop(entry, grant) };
            if (fencing.JustifiesFencing(entry.Activity, grant))
                finding = finding with
                {
                    Reason = finding.Reason with { Text = $"{finding.Reason.Text}; node {grant.Node} is about to be fenced for that" },
                    Outlook = outlooks.ForFencingOfMember(grant.Node, new Remedy(RemedyKind.Hold, grant.Node, entry.Name)),
                };
            return finding with { State = ResourceState.Stopping, Owner = grant.Node };
        }

        if (!entry.AwaitsStopAfterFailure) return finding;
        if (_stops.Pins.GetValueOrDefault(entry) is not { } held)
            return finding with { AwaitedInstance = _stops.FindAwaitedDependent(entry)?.Name };
        NodeText pinned = $"{finding.Reason.Text}; {StopSentences.DescribePin(grant.Node, held.Name).Text}";
        return finding.Needing(Release(held)) with { Reason = finding.Reason with { Text = pinned } };
    }

    private Finding Describe(InstanceEntry entry, in Grant grant, Operation.Troubled trouble)
    {
        var (node, name, reason) = (grant.Node, entry.Name, trouble.Reason);
        return trouble.Trouble switch
        {
            Trouble.Starting => new(
                ResourceState.Starting, node, new(ReasonCodes.ExternalRestart, $"it is being restarted outside the cluster: {reason}"),
                trouble.AwaitsPackageUpgrade
                    ? outlooks.Within(
                        entry.Spec.StartTimeout, new(WaitStep.PackageUpgrade, node, name), new Remedy(RemedyKind.FinishUpgrade, node))
                    : outlooks.ForStart(entry, grant)),
            Trouble.Stopping => new(
                ResourceState.Stopping, node, new(ReasonCodes.FailedAndStopping, $"it failed: {reason}"), outlooks.ForStop(entry, grant)),
            Trouble.Stuck => new(
                ResourceState.Stopping, node,
                new(ReasonCodes.StopFailed, $"it failed to stop, and cannot start elsewhere until it has: {reason}"),
                new Outlook.Needs(new Remedy(RemedyKind.RepairStop, node, name), new Remedy(RemedyKind.ConfirmStopped, node, name))),
            Trouble.Backup => new(ResourceState.Backup, node, new(ReasonCodes.ForeignMaster, reason), new Outlook.Idle()),
            Trouble.DiskInUse when (entry.Activity.IsHeld ? entry : _stops.Pins.GetValueOrDefault(entry)) is { } held => Finding.Blocked(
                new(ReasonCodes.DiskInUse, $"its retry on node {node} waits, because {reason}"),
                new Outlook.Needs(new Remedy(RemedyKind.FreeDisk, node, name), Release(held))),
            Trouble.DiskInUse when entry.Record.RepairNode is null =>
                new(ResourceState.Starting, node, new(ReasonCodes.DiskInUse, reason), outlooks.ForStart(entry, grant)),
            Trouble.DiskInUse => Finding.Blocked(
                new(ReasonCodes.DiskInUse, $"its retry on node {node} waits, because {reason}"),
                new Outlook.Needs(new Remedy(RemedyKind.FreeDisk, node, name), new Remedy(RemedyKind.IgnoreDiskUsers, node, name))),
            Trouble.CheckFailsOnHold => new(
                ResourceState.Unknown, node, new(ReasonCodes.HeldCheckFails, $"it is on hold and fails its check: {reason}"),
                new Outlook.Idle(Release(entry))),
            Trouble.StoppedOnHold => new(
                ResourceState.Stopped, null, new(ReasonCodes.HeldNotRunning, $"it is on hold and has stopped on node {node}: {reason}"),
                new Outlook.Idle(Release(entry))),
            _ => new(
                ResourceState.Unknown, node, new(ReasonCodes.StatusUnknown, reason),
                outlooks.ForAnswer(new Wait(WaitStep.Check, node, name), new Remedy(RemedyKind.RepairStatusQuery, node, name))),
        };
    }

    private Finding DescribeUngranted(InstanceEntry entry, CopySet? copySet)
    {
        var (activity, wish) = (entry.Activity, entry.Wish);
        if (ActivitySummary.FindRestartingNode(Nodes, activity) is { } restarting)
        {
            // The grant of a retry may only be waiting for its disk.
            var kept = Finding.Running(restarting, waits.Describe(activity, activity.Doubts[0], ""));
            return entry.Record.RepairNode is null
                ? kept
                : kept with { State = ResourceState.Unknown, Outlook = outlooks.ForNode(activity, restarting) };
        }

        var placed = PlacementSentences.Describe(entry.Instance, wish);
        if (wish.HasFailed)
        {
            NodeText text = $"{placed.Text}; it is retried after pauses that grow up to a minute";
            if (RepairRule.FindActiveRepair(catalog, entry) is { } node) text = $"{text}, on node {node}, where its group's disk stays";
            return new Finding(ResourceState.Failed, null, placed with { Text = text }, ForObstacles(entry, copySet));
        }

        if (entry.Record.IsStopped || activity.IsRemoved || activity.IsHeld) return DescribeUnplaced(entry, placed);

        for (var leader = entry.Instance.Leader; leader is not null; leader = leader.Leader)
        {
            if (catalog[leader].IsBackup)
                return new Finding(
                    ResourceState.Backup, null, new(ReasonCodes.ForeignMaster, $"it starts when {leader.Name} is the master"),
                    new Outlook.Idle());
        }

        // Losing a copy with its node is normal, as long as the clone is still placed somewhere.
        if (wish.Cause == PlacementCause.NodeUnavailable && IsCloneServed(entry))
        {
            var state = activity.GetNodesInDoubt(DoubtCause.LostGrant) is [] ? ResourceState.Stopped : ResourceState.Unknown;
            return new Finding(state, null, placed, new Outlook.Idle(_obstacles.ListRemedies(entry, static _ => true)));
        }

        if (wish.Target is null && copySet is not null
            && new CopyFindings(entry, copySet, outlooks, _obstacles).DescribeMissingPrimary() is { } data)
            return data;
        var transition = catalog.CopyTable.Transitions.GetValueOrDefault(entry.Spec.ConfiguredName);
        Outlook ForNextStep() => transition is null
            ? outlooks.ForDecision(entry.Name)
            : outlooks.Within(entry.Spec.StartTimeout, new Wait(WaitStep.RoleChange, transition.Step.Node, entry.Spec.ConfiguredName));
        if (wish.Target is not { } target)
        {
            var follows = wish.Cause == PlacementCause.LeaderNotPlaced;
            return Finding.Blocked(placed, follows || transition is not null ? ForNextStep() : ForObstacles(entry, copySet)) with
            {
                AwaitedNode = FindNodeNeedingProof(activity),
                AwaitedInstance = follows ? entry.Instance.Leader?.Name : FindHoldInTheWay(wish),
            };
        }

        if (StartConditions.FindWait(catalog, entry, target) is not { } wait)
            return Finding.Blocked(transition is null ? placed : CopySentences.DescribeTransitionWait(transition), ForNextStep());
        return Finding.Blocked(waits.Describe(activity, wait), ForWait(entry, wait)) with
        {
            AwaitedNode = wait.Kind == WaitKind.Refused ? FindAwaitedNode(activity, wait.Refusal) : null,
            AwaitedInstance = FindAwaitedInstance(entry, wait),
        };
    }

    private Outlook ForObstacles(InstanceEntry entry, CopySet? set)
    {
        var outlook = _obstacles.Find(
            entry, node => set is not { Spec.Capabilities.KeepsInSyncSet: true, Record: { } record } || record.HasNode(node));
        return outlook is Outlook.Needs && set is { IsCurrent: false }
            ? new Outlook.Needs(outlook.Remedies.Concat(new CopyFindings(entry, set, outlooks, _obstacles).ListStatements()))
            : outlook;
    }

    private Outlook ForWait(InstanceEntry entry, in StartWait wait) => wait.Kind switch
    {
        WaitKind.Refused => ForRefusal(entry.Activity, wait.Refusal),
        WaitKind.KeeperStarting => outlooks.ForKeeper(wait.Node),
        WaitKind.Dependent when FindUserInTheWay(wait) is { } needs => needs,
        _ => outlooks.ForDecision(entry.Name),
    };

    private Outlook ForRefusal(InstanceActivity activity, in Refusal refusal) =>
        outlooks.ForRefusal(activity, refusal, FindAwaitedNode(activity, refusal));

    private static Remedy Release(InstanceEntry held) => new(RemedyKind.Release, Resource: held.Name);

    /// <summary>Returns the follower whose hold keeps the group on an absent node, or null.</summary>
    private string? FindHoldInTheWay(Wish wish) => wish.Obstacles
        .Select(static obstacle => obstacle is { Kind: ObstacleKind.HeldElsewhere, Detail: string held } ? held : null)
        .FirstOrDefault(held => held is not null && catalog.Find(held)?.Record.HeldOn is { } node && !Nodes.IsMember(node));

    /// <summary>Returns the remedies if a mount waits for a service that the cluster may not stop, and otherwise null.</summary>
    private Outlook.Needs? FindUserInTheWay(in StartWait wait)
    {
        if (catalog.Find(wait.Other) is not { } user) return null;
        if (user.Activity.IsHeld) return new Outlook.Needs(Release(user));
        if (user.Holder is { } holder)
            return holder == wait.Node || _stops.IsStopping(user, holder)
                ? null
                : new Outlook.Needs(new Remedy(RemedyKind.StopUnmanaged, wait.Node, user.Name));
        return SafetyRule.Check(catalog.Activity, user.Activity, wait.Node) is { } refusal
            ? ForRefusal(user.Activity, refusal) as Outlook.Needs
            : null;
    }

    private string? FindAwaitedInstance(InstanceEntry entry, in StartWait wait)
    {
        if (wait.Kind == WaitKind.Refused) return wait.Refusal.Rival is { IsReplaced: true } rival ? rival.Name : null;
        if (wait.Kind == WaitKind.KeeperStarting) return null;
        var (name, node) = (wait.Other, wait.Node);
        if (wait.Kind == WaitKind.Capacity)
            return catalog.Entries.FirstOrDefault(
                each => each.Spec.Needs.Count > 0 && each.Holder == node && each.Wish.Target != node)?.Name;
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
            var outlook = activity is { IsHeld: true, IsRemoved: false } && !entry.Record.IsStopped
                ? ForLostHold(entry, doubt.Node, needsProof: awaited is not null)
                : awaited is null ? outlooks.ForDoubt(activity, doubt) : outlooks.ForNode(activity, doubt.Node);
            return new Finding(ResourceState.Unknown, null, unknown, outlook) { AwaitedNode = awaited };
        }

        var isDown = activity is { IsHeld: true, IsRemoved: false } && !entry.Record.IsStopped;
        var text = entry.Record.HeldOn is { } heldOn
            ? (NodeText)$"it is on hold on node {heldOn}, and is not active on any node"
            : "it is on hold and is not active on any node";
        var idle = isDown ? new Outlook.Idle(Release(entry))
            : activity.IsRemoved ? new Outlook.Idle()
            : new Outlook.Idle(new Remedy(RemedyKind.StartResource, Resource: entry.Name));
        return new Finding(ResourceState.Stopped, null, isDown ? new(ReasonCodes.HeldNotRunning, text) : placed, idle);
    }

    /// <summary>No proof would start an instance on hold, so the release comes first.</summary>
    private Outlook ForLostHold(InstanceEntry entry, NodeId node, bool needsProof)
    {
        if (Nodes.IsRestarting(node) || Nodes.IsKeeperStarting(node)) return outlooks.ForNode(entry.Activity, node);
        Remedy[] remedies =
            [.. Nodes.IsMember(node) ? [new Remedy(RemedyKind.RestartKeeper, node)] : Remedy.BringBack(node), Release(entry)];
        return needsProof ? new Outlook.Needs(remedies) : new Outlook.Idle(remedies);
    }

    /// <summary>Describes an instance as running on the first member on which a probe has found it. Null if there is none.</summary>
    private Finding? FindUnmanagedCopy(InstanceActivity activity, NodeText intent) =>
        activity.GetNodesInDoubt(DoubtCause.Unmanaged).Where(Nodes.IsAnswering).ToList() is [var node, ..]
            ? Finding.Running(node, new(ReasonCodes.Unmanaged, $"{intent}; it runs unmanaged on node {node}"))
            : null;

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
