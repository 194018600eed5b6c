namespace Membership.Import.Pacemaker.Resources;

/// <summary>Arranges colocated drafts in trees, because a resource can name only one other in <c>with</c>.</summary>
/// <remarks>
/// Everything on its node that a resource follows or starts after becomes its ancestor, so it starts after all of them and stops before
/// them. Where that needs two branches, they are joined into one chain. Each clone is a tree of its own.
/// </remarks>
internal sealed class ColocationForest
{
    private readonly Dictionary<ResourceDraft, ResourceDraft> _leaders = [];
    private readonly Dictionary<ResourceDraft, List<ResourceDraft>> _trees = [];

    /// <param name="sorted">The drafts in start order.</param>
    public ColocationForest(List<ResourceDraft> sorted)
    {
        var position = sorted.Index().ToDictionary(static each => each.Item, static each => each.Index);
        var pairs = sorted
            .SelectMany(static draft => draft.ColocatedWith.Where(static other => !other.IsClone).Select(other => (draft, other)))
            .Select(pair => position[pair.draft] > position[pair.other]
                ? (Later: pair.draft, Earlier: pair.other)
                : (Later: pair.other, Earlier: pair.draft))
            .ToLookup(static pair => pair.Later, static pair => pair.Earlier);
        foreach (var draft in sorted)
            Attach(draft, pairs[draft]);
        foreach (var draft in sorted)
            Attach(draft, draft.StartsAfter.Where(other => GetHead(other) == GetHead(draft)));
        foreach (var tree in sorted.GroupBy(GetHead))
            _trees[tree.Key] = [.. tree];
        Trees = [.. sorted.Where(_trees.ContainsKey).Select(head => _trees[head])];

        void Attach(ResourceDraft draft, IEnumerable<ResourceDraft> earlier)
        {
            List<ResourceDraft> chain = [.. earlier.Append(draft).SelectMany(GetPathToHead).Distinct().OrderBy(each => position[each])];
            foreach (var (leader, follower) in chain.Zip(chain.Skip(1)))
                _leaders[follower] = leader;
        }
    }

    /// <summary>The trees, each in start order and beginning with its head.</summary>
    public IReadOnlyList<List<ResourceDraft>> Trees { get; }

    /// <summary>Returns the resource to name in <c>with</c>, or null for the head of a tree.</summary>
    public ResourceDraft? GetLeader(ResourceDraft draft) => _leaders.GetValueOrDefault(draft);

    /// <summary>Returns the tree that contains the draft.</summary>
    public List<ResourceDraft> GetTree(ResourceDraft draft) => _trees[GetHead(draft)];

    /// <summary>Returns the draft and its ancestors, nearest first.</summary>
    public IEnumerable<ResourceDraft> GetPathToHead(ResourceDraft draft)
    {
        for (var current = draft; current is not null; current = GetLeader(current))
            yield return current;
    }

    private ResourceDraft GetHead(ResourceDraft draft) => GetPathToHead(draft).Last();
}
