using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Predicts whether the safety rule would allow the starts that a stop prepares.</summary>
internal static class StartOutlook
{
    /// <summary>Returns an instance that could not start on the target if this one and all that stand on it stopped now, or null.</summary>
    /// <param name="catalog">The instances.</param>
    /// <param name="pins">The instances that a hold keeps from stopping.</param>
    /// <param name="entry">An instance with a grant.</param>
    /// <param name="target">The node on which the instances would start.</param>
    public static (InstanceEntry Entry, Refusal Refusal)? FindBlockedStart(
        InstanceCatalog catalog, IReadOnlyDictionary<InstanceEntry, InstanceEntry> pins, InstanceEntry entry, NodeId target)
    {
        if (entry.Holder is not { } holder) return null;
        Dictionary<InstanceActivity, (InstanceEntry, Refusal)?> blockedRestarts = [];
        foreach (var (starting, node) in ListStarts(catalog, entry, holder, target).Where(static start => IsWanted(start.Entry)))
        {
            if (Check(starting, node, holder) is { } blocked) return blocked;
        }

        return null;

        // A rival that only waits for its own restart is not the cause. Naming it would make the explanations go in a circle.
        (InstanceEntry, Refusal)? Check(InstanceEntry starting, NodeId node, NodeId from) =>
            SafetyRule.CheckAfterStop(catalog.Activity, starting.Activity, node, from, WillEnd) is { } refusal
                ? (refusal.Rival is { } rival ? blockedRestarts.GetValueOrDefault(rival) : null) ?? (starting, refusal)
                : null;

        // The stops of one change are judged as if all had finished, so that two mounts can swap their devices.
        bool WillEnd(InstanceActivity other, Grant grant) =>
            grant.IsStopping || other.IsBeingAbandoned
            || ((other.IsRemoved || other.IsOutdated(grant)) && !other.IsHeld && !pins.Keys.Any(pinned => pinned.Activity == other)
                && CanRestart(other, grant.Node));

        bool CanRestart(InstanceActivity other, NodeId node)
        {
            if (blockedRestarts.TryAdd(other, null) && catalog.Find(other.Name) is { } rival)
                blockedRestarts[other] = ListStarts(catalog, rival, node, node).Select(start => Check(start.Entry, start.Node, node))
                    .FirstOrDefault(static blocked => blocked is not null);
            return blockedRestarts[other] is null;
        }
    }

    /// <summary>Returns the instances that stop with this one, those that replace them, and what any of these newly stands on.</summary>
    private static IEnumerable<(InstanceEntry Entry, NodeId Node)> ListStarts(
        InstanceCatalog catalog, InstanceEntry entry, NodeId holder, NodeId target)
    {
        var graph = new DependencyGraph(catalog);
        var stopping = graph.CollectDependents(entry, holder, EdgeKind.Uses).FindAll(each => each.Holder == holder && IsActive(each));
        var heirs = stopping.Where(static each => each.Activity.IsRemoved).SelectMany(each => ListPossibleHeirs(catalog, each));
        return (
            from each in stopping.Concat(heirs).Where(IsWanted)
            let node = entry.Activity.IsRemoved || each.Holder is null ? each.Wish.Target ?? target : target
            from other in graph.CollectSupports(each, node, EdgeKind.Requires)
            where other == each || other.Holder is null
            select (other, node)).Distinct();
    }

    /// <summary>Returns the instances that wait for a removed one, because they use or may be what it is.</summary>
    private static IEnumerable<InstanceEntry> ListPossibleHeirs(InstanceCatalog catalog, InstanceEntry removed) =>
        Succession.ListHeirs(catalog, removed).Concat(catalog.Entries.Where(
            each => removed.Spec.Exclusive && each.Holder is null
                && Rivals.ListPredecessors(catalog.Activity, each.Activity).Contains(removed.Activity)));

    private static bool IsActive(InstanceEntry entry) => entry.Activity.ActiveGrant is { IsStopping: false };

    private static bool IsWanted(InstanceEntry entry) => entry is { Record.IsStopped: false, Activity.IsRemoved: false };
}
