using System.Diagnostics.CodeAnalysis;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Sorts drafts so that each comes after those that it starts after, and fails the drafts that form a cycle.</summary>
/// <remarks>
/// A colocated resource also comes after the one that it follows, unless an ordering constraint demands the opposite. Pacemaker's
/// colocation does not imply an order, but <c>with</c> does.
/// </remarks>
internal static class StartOrder
{
    /// <summary>Sorts the drafts, whose prerequisites must all be among them. Returns false if it has failed some for a cycle.</summary>
    public static bool TrySort(List<ResourceDraft> drafts, [NotNullWhen(true)] out List<ResourceDraft>? sorted)
    {
        sorted = null;
        var earlier = drafts.ToDictionary(
            static draft => draft,
            static draft => draft.StartsAfter.Union(draft.ColocatedWith.Where(static other => other.IsClone)).ToList());
        foreach (var draft in drafts)
            if (FindPath(earlier, draft, draft) is { } cycle)
                draft.Fail($"its constraints form a cycle, so it could never start: "
                    + $"{string.Join(" after ", cycle.Select(static each => each.Name))}");
        if (drafts.Exists(static draft => draft.Failure is not null))
            return false;
        foreach (var draft in drafts)
            foreach (var primary in draft.ColocatedWith.Except(earlier[draft]).ToList())
                if (FindPath(earlier, primary, draft) is null)
                    earlier[draft].Add(primary);

        // Disabled drafts come last, so that no active one is made to start after one of them.
        List<ResourceDraft> result = [];
        HashSet<ResourceDraft> visited = [];
        foreach (var draft in drafts.OrderBy(static draft => draft.DisabledReason is not null))
            Visit(draft);
        sorted = result;
        return true;

        // The recursion depth is bounded by the number of resources.
        void Visit(ResourceDraft draft)
        {
            if (!visited.Add(draft))
                return;
            earlier[draft].ForEach(Visit);
            result.Add(draft);
        }
    }

    /// <summary>Returns a shortest path of at least one step, including both ends, or null if there is none.</summary>
    public static List<ResourceDraft>? FindPath(
        Dictionary<ResourceDraft, List<ResourceDraft>> edges, ResourceDraft from, ResourceDraft to)
    {
        Dictionary<ResourceDraft, ResourceDraft> reachedFrom = [];
        for (Queue<ResourceDraft> queue = new([from]); !reachedFrom.ContainsKey(to) && queue.TryDequeue(out var current);)
            foreach (var next in edges[current])
                if (reachedFrom.TryAdd(next, current))
                    queue.Enqueue(next);
        if (!reachedFrom.TryGetValue(to, out var step))
            return null;
        List<ResourceDraft> path = [to];
        for (; step != from; step = reachedFrom[step])
            path.Insert(0, step);
        return [from, .. path];
    }
}
