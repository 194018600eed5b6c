using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Configuration;

/// <summary>Validates the constraints between resources: there must be no dependency cycles and no contradictory placement constraints.</summary>
/// <remarks>Resources that are linked by <c>with</c>, directly or indirectly, form a colocation group and run on the same node.</remarks>
internal sealed class ResourceRelations
{
    private readonly IReadOnlyList<(ResourceSpec Spec, MapBinder Map)> _resources;
    private readonly IReadOnlyList<NodeConfiguration> _nodes;
    private readonly MistakeList _mistakes;
    private readonly Dictionary<string, int> _indexes = new(StringComparer.Ordinal);

    /// <param name="resources">The resources to check. Invalid references have already been reported and removed.</param>
    public ResourceRelations(IReadOnlyList<(ResourceSpec Spec, MapBinder Map)> resources, IReadOnlyList<NodeConfiguration> nodes, MistakeList mistakes)
    {
        _resources = resources;
        _nodes = nodes;
        _mistakes = mistakes;
        for (var i = 0; i < resources.Count; i++) _indexes.TryAdd(resources[i].Spec.Name, i);
    }

    /// <summary>Reports each violation at the source location of the key that causes it.</summary>
    public void Check()
    {
        CheckCircles();
        int[] parties = [.. Enumerable.Range(0, _resources.Count).Select(PartyOf)];
        CheckApart(parties, CommonNodes(parties));
    }

    private void CheckCircles()
    {
        var isDone = new bool[_resources.Count];
        List<int> waiting = [];
        for (var i = 0; i < _resources.Count; i++) Follow(i, waiting, isDone);
    }

    // A depth-first search. The recursion depth is bounded by the number of resources.
    private void Follow(int index, List<int> waiting, bool[] isDone)
    {
        if (isDone[index]) return;
        waiting.Add(index);
        var (spec, _) = _resources[index];
        if (spec.With is { } with) FollowTo("with", with, waiting, isDone);
        foreach (var after in spec.After) FollowTo("after", after, waiting, isDone);
        waiting.RemoveAt(waiting.Count - 1);
        isDone[index] = true;
    }

    private void FollowTo(string key, string name, List<int> waiting, bool[] isDone)
    {
        var next = _indexes[name];
        var start = waiting.IndexOf(next);
        if (start < 0)
        {
            Follow(next, waiting, isDone);
            return;
        }
        var (at, path) = PlaceOf(_resources[waiting[^1]].Map, key, name);
        _mistakes.Add(at, path, () =>
        {
            var circle = string.Join(" -> ", waiting.Skip(start).Append(next).Select(i => _resources[i].Spec.Name));
            return $"is {name}, which creates a dependency cycle: {Printable.Text(circle, 200)}. None of these resources could ever start. Delete one of the references.";
        });
    }

    /// <summary>Returns the root of a resource's colocation group, found by following <c>with</c>. If the references form a cycle, returns any resource in it.</summary>
    private int PartyOf(int index)
    {
        for (var steps = 0; steps < _resources.Count && _resources[index].Spec.With is { } with; steps++) index = _indexes[with];
        return index;
    }

    /// <summary>Returns the nodes on which each colocation group may run, by intersecting the <c>only</c> lists of its resources.</summary>
    private Dictionary<int, IReadOnlyList<NodeId>> CommonNodes(int[] parties)
    {
        Dictionary<int, IReadOnlyList<NodeId>> common = [];
        for (var i = 0; i < _resources.Count; i++)
        {
            var (spec, map) = _resources[i];
            if (spec.Only.Count == 0) continue;
            if (!common.TryGetValue(parties[i], out var before))
            {
                common[parties[i]] = spec.Only;
                continue;
            }
            List<NodeId> left = [.. before.Intersect(spec.Only)];
            if (left.Count > 0) common[parties[i]] = left;
            else map.Add("only", $"lists {ConfigurationReader.NamesOf(spec.Only, _nodes)}, but the colocated resources ({Others(parties, i)}) may run only on {ConfigurationReader.NamesOf(before, _nodes)}. Add a common node, or delete the with constraint.");
        }
        return common;
    }

    /// <summary>Lists the earlier resources in the same colocation group that have an <c>only</c> constraint.</summary>
    private string Others(int[] parties, int index) =>
        Printable.Text(string.Join(", ", Enumerable.Range(0, index).Where(i => parties[i] == parties[index] && _resources[i].Spec.Only.Count > 0).Select(i => _resources[i].Spec.Name)), 200);

    private void CheckApart(int[] parties, Dictionary<int, IReadOnlyList<NodeId>> common)
    {
        for (var i = 0; i < _resources.Count; i++)
        {
            var (spec, map) = _resources[i];
            foreach (var name in spec.ApartFrom)
            {
                var (mine, others) = (parties[i], parties[_indexes[name]]);
                if (mine == others) Add(map, name, "but a with constraint keeps both resources on the same node. Delete one of the two constraints.");
                else if (common.GetValueOrDefault(mine) is [var node] && common.GetValueOrDefault(others) is [var other] && node == other)
                    Add(map, name, $"but their only constraints restrict both resources to {ConfigurationReader.NamesOf([node], _nodes)}. Allow one of them to run on another node.");
            }
        }

        void Add(MapBinder map, string name, string why)
        {
            var (at, path) = PlaceOf(map, "apart_from", name);
            _mistakes.Add(at, path, $"is {name}, {why}");
        }
    }

    private static (YamlNode At, string Path) PlaceOf(MapBinder map, string key, string name)
    {
        if (map.Find(key) is not YamlList { Items: var items }) return (map.At(key), map.PathOf(key));
        var i = 0;
        while (items[i] is not YamlScalar scalar || scalar.Text != name) i++;   // terminates, because the name was read from this list
        return (items[i], $"{map.PathOf(key)}[{i}]");
    }
}
