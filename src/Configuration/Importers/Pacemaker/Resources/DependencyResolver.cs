using Membership.Settings;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>
/// Decides which drafts can be imported together. Whatever depends on a failed draft fails too, and so do drafts whose constraints
/// contradict each other.
/// </summary>
internal static class DependencyResolver
{
    /// <summary>Returns the trees of the drafts that have not failed.</summary>
    public static ColocationForest Resolve(IReadOnlyList<ResourceDraft> drafts)
    {
        // Each round that does not return has failed or disabled at least one more draft, or removed some of its nodes.
        while (true)
        {
            var hasChanged = false;
            foreach (var draft in drafts)
                hasChanged |= Inherit(draft);
            if (hasChanged)
                continue;
            List<ResourceDraft> remaining = [.. drafts.Where(static draft => draft.Failure is null)];
            if (remaining.Exists(LimitCopies) || FailInvalidRoles(remaining) || FailBeyondLimit(remaining)
                || !StartOrder.TrySort(remaining, out var sorted))
                continue;
            var forest = new ColocationForest(sorted);
            FailContradictions(forest);
            if (remaining.TrueForAll(static draft => draft.Failure is null))
                return forest;
        }
    }

    /// <summary>Returns the nodes on which all drafts of a tree may run.</summary>
    public static List<string> GetCommonNodes(IEnumerable<ResourceDraft> tree) =>
        [.. tree.Select(static draft => draft.Scores.Keys.AsEnumerable()).Aggregate(static (common, own) => common.Intersect(own))];

    // Passes failures, disabled states and node restrictions on to a dependent draft. Returns whether the draft has changed.
    private static bool Inherit(ResourceDraft draft)
    {
        if (draft.Failure is not null)
            return false;
        var before = (draft.Failure, draft.DisabledReason, draft.Scores.Count);
        foreach (var other in draft.Prerequisites)
            if (other.Failure is not null)
                draft.Fail($"it depends on {other.Name}, which is not imported");
            else if (other.DisabledReason is not null)
                draft.DisabledReason ??= $"it depends on {other.Name}, which is commented out";
        foreach (var other in draft.ColocatedWith)
        {
            foreach (var node in draft.Scores.Keys.Where(node => !other.Scores.ContainsKey(node)).ToList())
                draft.Scores.Remove(node);
            if (draft.Scores.Count == 0)
                draft.Fail($"it must run with {other.Name}, but their location constraints allow no common node");
        }
        return before != (draft.Failure, draft.DisabledReason, draft.Scores.Count);
    }

    // Reduces the nodes of a clone to clone-max. Returns whether it had more.
    private static bool LimitCopies(ResourceDraft draft)
    {
        var limit = draft.Type == "drbd" ? 2 : draft.GetMetaScore("clone-max");
        if (!(draft.IsClone || draft.HasRoles) || limit <= 0 || limit >= draft.Scores.Count)
            return false;
        foreach (var (node, _) in draft.Scores.OrderByDescending(static each => each.Value).Skip(limit).ToList())
            draft.Scores.Remove(node);
        draft.ReportPlacement(PlacementCauses.Copies,
            "clone-max becomes a fixed list of nodes, and the copy of a failed node does not move to another", ImportNoteSeverity.Decision);
        return true;
    }

    private static bool FailInvalidRoles(List<ResourceDraft> drafts)
    {
        HashSet<(string Data, string Node)> used = [];
        foreach (var draft in drafts.Where(static draft => draft.HasRoles))
            if (draft.Scores.Count is < 2 or > ConfigurationLimits.RoleCopiesMax)
                draft.Fail($"a resource with roles needs copies on 2 to {ConfigurationLimits.RoleCopiesMax} nodes");
            else if (draft.Data is { } data && !draft.Scores.Keys.All(node => used.Add((data, node))))
                draft.Fail("another resource manages the same data");
        return drafts.Exists(static draft => draft.Failure is not null);
    }

    private static bool FailBeyondLimit(List<ResourceDraft> drafts)
    {
        var count = 0;
        foreach (var draft in drafts)
            if ((count += (draft.IsClone || draft.HasRoles ? draft.Scores.Count : 0)
                + (draft.IsClone ? 0 : 1)) > ConfigurationLimits.ResourcesMax)
                draft.Fail($"a cluster has at most {ConfigurationLimits.ResourcesMax} resources, counting each copy");
        return count > ConfigurationLimits.ResourcesMax;
    }

    private static void FailContradictions(ColocationForest forest)
    {
        foreach (var tree in forest.Trees)
        {
            HashSet<string> common = [.. tree[0].Scores.Keys];
            foreach (var draft in tree)
                if (common.Overlaps(draft.Scores.Keys))
                    common.IntersectWith(draft.Scores.Keys);
                else
                    draft.Fail($"it has no node in common with the other resources that run with {tree[0].Name}");
        }
        var nodesByHead = forest.Trees.ToDictionary(static tree => tree[0], GetCommonNodes);
        foreach (var tree in forest.Trees)
            foreach (var draft in tree)
                foreach (var other in draft.Avoids.Where(static other => other.Failure is null))
                    if (forest.GetTree(other)[0] is var head
                        && (head == tree[0] || (nodesByHead[tree[0]] is [var only] && nodesByHead[head].SequenceEqual([only]))))
                        draft.Fail($"it must avoid {other.Name}, but other constraints put both on the same node");
    }
}
