using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>The condition that keeps an instance from starting on its target.</summary>
internal enum WaitKind : byte
{
    /// <summary>The safety rule refuses the grant.</summary>
    Refused,

    /// <summary>The instance has never started, and the keeper of a member that may be the best place has not answered yet.</summary>
    KeeperStarting,

    /// <summary>The instance that it runs with is not running there.</summary>
    Leader,

    /// <summary>An instance that it starts after is not running.</summary>
    Dependency,

    /// <summary>An instance that it must be apart from is still there.</summary>
    Separation,

    /// <summary>The copy of a clone that it needs is not running there.</summary>
    Copy,

    /// <summary>Instances that are leaving the node still use the capacity that it needs.</summary>
    Capacity,

    /// <summary>The same resource is still active under the name that it had before it gained or lost <c>copies</c>.</summary>
    EarlierForm,

    /// <summary>A dependent that is already running has to stop first.</summary>
    Dependent,

    /// <summary>Another member of its set has not left the previous node yet.</summary>
    SetLeaving,
}

/// <summary>The condition that an instance is waiting for, with the node or instance concerned.</summary>
internal readonly record struct StartWait(WaitKind Kind, Refusal Refusal = default, NodeId Node = default, string Other = "");

/// <summary>The conditions for starting an instance: the safety rule first, then the ordering constraints.</summary>
internal static class StartConditions
{
    /// <summary>Returns what the instance is waiting for, or null if it can start on the node now.</summary>
    public static StartWait? FindWait(InstanceCatalog catalog, InstanceEntry entry, NodeId target)
    {
        if (SafetyRule.Check(catalog.Activity, entry.Activity, target) is { } refusal) return new StartWait(WaitKind.Refused, refusal);
        if (entry.Activity.LastGrantNumber == 0)
        {
            foreach (var (node, keeper) in catalog.Activity.Nodes.Members)
            {
                if (keeper == KeeperState.Starting) return new StartWait(WaitKind.KeeperStarting, Node: node);
            }
        }

        if (AddressSets.FindWait(catalog, entry, target) is { } forSet) return forSet;
        if (entry.Instance.Leader is { } leader && !entry.Instance.IsIndependent
            && (!IsUp(catalog, leader) || catalog[leader].Holder != target))
            return new StartWait(WaitKind.Leader, Node: target, Other: leader.Name);
        if (entry.Instance.Dependencies.Find(other => !IsUp(catalog, other)) is { } dependency)
            return new StartWait(WaitKind.Dependency, Other: dependency.Name);
        if (FindCloneWait(catalog, entry.Instance, target) is { } wait) return wait;
        if (Switchover.FindRestartingCopy(catalog, entry)?.Spec.Only[0] == target)
            return new StartWait(WaitKind.Copy, Node: target, Other: entry.Name);
        if (FindInactiveMount(catalog, entry, target) is { } mount) return new StartWait(WaitKind.Leader, Node: target, Other: mount.Name);
        if (FindDependentWait(catalog, entry, target) is { } stopFirst) return stopFirst;
        var apart = entry.Instance.ApartFrom.Find(other => IsActiveOn(catalog[other], target));
        return apart is not null
            ? new StartWait(WaitKind.Separation, Node: target, Other: apart.Name)
            : FindCapacityWait(catalog, entry, target);
    }

    /// <summary>Returns a mount that the instance needs on the node and that was not last seen active there, or null.</summary>
    public static InstanceEntry? FindInactiveMount(InstanceCatalog catalog, InstanceEntry entry, NodeId node) =>
        new MountOrder(catalog).ListMounts(entry, node).FirstOrDefault(mount => mount.Observe(node) != Observation.Active);

    private static bool IsUp(InstanceCatalog catalog, Instance support) =>
        catalog[support] is { IsRunning: true, Holder: { } node } entry && entry.Observe(node) == Observation.Active;

    /// <summary>
    /// A running service must stop before storage starts beneath it, or it would keep writing to files that are then hidden. Without an
    /// observation of the storage, only a new one waits, and only for unheld dependents with a grant.
    /// </summary>
    private static StartWait? FindDependentWait(InstanceCatalog catalog, InstanceEntry entry, NodeId target)
    {
        if (entry.Spec.MayBeMount) return new MountOrder(catalog).FindWait(entry, target);
        if (entry is not { Activity.IsNew: true, Spec.Capabilities.AwaitsStopAfterFailure: true }
            || entry.Activity.HasDoubt(target, DoubtCause.Unmanaged))
            return null;
        var graph = new DependencyGraph(catalog);
        var running = graph.CollectDependents(entry, target, EdgeKind.Requires).Find(each => IsActiveOn(each, target));
        if (running is null || graph.CollectDependents(entry, target, EdgeKind.Follows).Exists(static each => each.Activity.IsHeld))
            return null;
        return entry.Activity.HasDoubt(target, DoubtCause.NotProbed)
            ? new StartWait(WaitKind.Refused, new Refusal(RefusalKind.Doubted, target, DoubtCause.NotProbed))
            : new StartWait(WaitKind.Dependent, Node: target, Other: running.Name);
    }

    private static StartWait? FindCloneWait(InstanceCatalog catalog, Instance instance, NodeId target)
    {
        if (instance.RequiredClones.Find(clone => clone.FindCopyOn(target) is not { } copy || !IsUp(catalog, copy)) is { } required)
            return new StartWait(WaitKind.Copy, Node: target, Other: required.Name);
        if (instance.CloneDependencies.Find(clone => !clone.Copies.Exists(copy => IsUp(catalog, copy))) is { } dependency)
            return new StartWait(WaitKind.Dependency, Other: dependency.Name);
        foreach (var earlier in instance.EarlierForms)
        {
            if (catalog[earlier].Holder is { } node) return new StartWait(WaitKind.EarlierForm, Node: node, Other: earlier.Name);
        }

        return null;
    }

    /// <summary>
    /// Placement counts the capacity of an instance that is leaving as free, so a start must wait until it has left. Placement alone
    /// decides about the instances that stay.
    /// </summary>
    private static StartWait? FindCapacityWait(InstanceCatalog catalog, InstanceEntry entry, NodeId target)
    {
        if (entry.Spec.Needs.Count == 0 || entry.Activity.HasDoubt(target, DoubtCause.Unmanaged)) return null;
        var (used, isAnyLeaving) = (new CapacityLedger(), false);
        foreach (var other in catalog.Entries.Where(other => other.Spec.Needs.Count > 0 && IsActiveOn(other, target)))
        {
            used.Charge(other.Instance, target);
            isAnyLeaving |= other.Wish.Target != target;
        }

        return isAnyLeaving && used.FindShortage(CapacityLedger.Sum([entry.Instance]), target) is { } shortage
            ? new StartWait(WaitKind.Capacity, Node: target, Other: shortage.Name)
            : null;
    }

    private static bool IsActiveOn(InstanceEntry entry, NodeId node) =>
        entry.Activity.FindGrant(node) is { Phase: not GrantPhase.Reserved };
}
