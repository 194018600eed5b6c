using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Reduces an instance's intent and activity to the facts that placement needs.</summary>
internal static class ActivitySummary
{
    public static PlacementFacts Summarize(InstanceCatalog catalog, InstanceEntry entry, bool isPinnedByHold)
    {
        var (activity, record) = (entry.Activity, entry.Record);
        var grant = activity.ActiveGrant is { IsSuperseded: false } current ? current : (Grant?)null;
        var holder = grant?.Node ?? default;
        var doubt = grant is { IsStopping: false } ? SafetyRule.FindDoubtAfterStop(activity, holder, holder) : null;
        var adoptableOn = FindAdoptableCopy(entry);
        var isInSet = entry.Instance.SetHead is not null;
        var isIdleSetHead = isInSet && grant is null && entry.Instance.Leader is null;
        return new PlacementFacts
        {
            IsRemoved = activity.IsRemoved,
            IsHeld = activity.IsHeld,
            IsStopped = record.IsStopped,
            MovedTo = record.MovedTo,
            IsFailbackDue = record.IsFailbackDue,
            Failures = record.Failures.Count > 0 ? record.Failures : null,
            Holder = grant?.Node,
            IsRunning = entry.IsRunning,
            IsStopping = grant is { IsStopping: true },
            IsPinnedByHold = isPinnedByHold,
            HeldFollower = grant is null && adoptableOn is null ? FindHeldFollower(catalog, entry.Instance) : null,
            FailsAlone = entry.Instance.FailsAlone,
            KeepsGroupOn = entry.Instance.FailsAlone ? null : RepairRule.FindActiveRepair(catalog, entry),
            IsInSet = isInSet,
            SetHolder = isIdleSetHead ? AddressSets.FindHolder(catalog, entry.Instance) : null,
            IsUnproven = record.IsUnproven,
            UnprobedNodes = activity.GetNodesInDoubt(DoubtCause.NotProbed),
            HolderCause = record.PlacedNumber == grant?.Number ? record.PlacedBy : PlacementCause.AlreadyRunning,
            IsPinned = doubt is not null,
            OnlyMovableTo = doubt is { Node: var node } && SafetyRule.FindDoubtAfterStop(activity, node, holder) is null ? node : null,
            AdoptableOn = adoptableOn,
            ReturnsTo = record.Restart?.Node,
            RestartingOn = isIdleSetHead ? FindRestartingSet(catalog, entry) : FindRestartingNode(catalog.Activity.Nodes, activity),
            IsBlocked = grant is null && IsBlocked(catalog, entry, adoptableOn),
            CopySet = CopySets.Describe(catalog, entry),
            RestartingCopy = Switchover.FindRestartingCopy(catalog, entry)?.Instance,
            FollowedCopies = entry.Spec.WithSecondary is { } name ? CopySets.Describe(catalog, catalog.Find(name)) : null,
        };
    }

    /// <summary>Returns the node whose keeper runs the instance while its daemon restarts, or null.</summary>
    public static NodeId? FindRestartingNode(NodeEvidence nodes, InstanceActivity activity) =>
        nodes.RestartLeases.Count > 0 && activity.ActiveGrant is null && activity.GetNodesInDoubt(DoubtCause.LostGrant) is [var node]
        && nodes.IsRestarting(node)
            ? node
            : null;

    private static NodeId? FindRestartingSet(InstanceCatalog catalog, InstanceEntry head) => AddressSets.ListMembers(catalog, head.Instance)
        .Select(member => FindRestartingNode(catalog.Activity.Nodes, member.Activity))
        .FirstOrDefault(static node => node is not null);

    private static (string Name, NodeId Node)? FindHeldFollower(InstanceCatalog catalog, Instance head)
    {
        if (head is not { Leader: null, Clone: null, Followers.Count: > 0 }) return null;
        foreach (var follower in head.CollectGroup())
        {
            if (catalog[follower].Activity is { IsHeld: true, ActiveGrant: { IsStopping: false, Node: var node } } && head.MayRunOn(node))
                return (follower.Name, node);

            // A member of a set needs nothing of the others, so they need not wait for its node.
            if (catalog[follower].Record.HeldOn is { } heldOn && follower != head && !follower.IsIndependent
                && head.MayRunOn(heldOn))
                return (follower.Name, heldOn);
        }

        return null;
    }

    private static NodeId? FindAdoptableCopy(InstanceEntry entry) =>
        entry.Spec.Capabilities.CanAdopt && entry.Activity.GetNodesInDoubt(DoubtCause.Unmanaged) is [var only] ? only : null;

    private static bool IsBlocked(InstanceCatalog catalog, InstanceEntry entry, NodeId? adoptableOn)
    {
        var node = entry.Activity.CurrentGrant?.Node ?? adoptableOn ?? default;
        return SafetyRule.Check(catalog.Activity, entry.Activity, node) is { Kind: not RefusalKind.NodeNotReady }
            || entry.Instance.Dependencies.Exists(dependency => catalog[dependency].Holder is null)
            || entry.Instance.CloneDependencies.Exists(clone => clone.Copies.TrueForAll(copy => catalog[copy].Holder is null));
    }
}
