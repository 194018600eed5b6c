using Membership.Failover;
using Membership.Links;

namespace Membership.Configuration;

/// <summary>
/// Validates the constraints between resources: there must be no dependency cycles and no contradictory placement constraints.
/// </summary>
/// <remarks>Resources that are linked by <c>with</c>, directly or indirectly, form a colocation group and run on the same node.</remarks>
internal sealed class ResourceConstraintValidator
{
    private readonly IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> _resources;
    private readonly IReadOnlyList<NodeConfiguration> _nodes;
    private readonly ConfigurationErrorList _errors;
    private readonly Dictionary<string, int> _indexes = new(StringComparer.Ordinal);

    /// <param name="resources">The resources to check. Invalid references have already been reported and removed.</param>
    public ResourceConstraintValidator(
        IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> resources,
        IReadOnlyList<NodeConfiguration> nodes,
        ConfigurationErrorList errors)
    {
        _resources = resources;
        _nodes = nodes;
        _errors = errors;
        for (var i = 0; i < resources.Count; i++) _indexes.TryAdd(resources[i].Spec.Name, i);
    }

    /// <summary>Reports each violation at the source location of the key that causes it.</summary>
    public void Check()
    {
        CheckCycles();
        foreach (var (spec, map) in _resources)
        {
            if (spec is { IsIndependent: true, With: { } head } && DescribeUnsuitableHead(_resources[_indexes[head]]) is { } problem)
                map.AddError("same_node_as", $"is {head}, {problem}");
        }

        int[] groups = [.. Enumerable.Range(0, _resources.Count).Select(FindColocationRoot)];
        CheckAntiColocation(groups, IntersectAllowedNodes(groups));
    }

    private static string? DescribeUnsuitableHead((ResourceSpec Spec, YamlMapBinder Map) head) =>
        !head.Spec.Capabilities.IsAddress || head.Spec.CopyOf is not null
            ? "but must be a resource of type ip without copies. Use with instead."
        : head.Spec is { With: not null } or { WithCopy.Count: > 0 }
            ? "which is itself placed with another resource. Name the first virtual IP of the group, or use with instead."
        : (head.Map.Find("vrrp") ?? head.Map.Find("carp")) is not null
            ? "which takes part in an election that the others have to wait for. Use with instead."
        : null;

    private void CheckCycles()
    {
        var visited = new bool[_resources.Count];
        List<int> stack = [];
        for (var i = 0; i < _resources.Count; i++) Visit(i, stack, visited);
    }

    // A depth-first search. The recursion depth is bounded by the number of resources.
    private void Visit(int index, List<int> stack, bool[] visited)
    {
        if (visited[index]) return;
        stack.Add(index);
        var (spec, _) = _resources[index];
        if (spec.With is { } with) VisitDependency(spec.IsIndependent ? "same_node_as" : "with", with, stack, visited);
        foreach (var clone in spec.WithCopy) VisitDependency("with_copy", clone, stack, visited);
        foreach (var after in spec.After) VisitDependency("after", after, stack, visited);
        stack.RemoveAt(stack.Count - 1);
        visited[index] = true;
    }

    private void VisitDependency(string key, string name, List<int> stack, bool[] visited)
    {
        var next = _indexes[name];
        var start = stack.IndexOf(next);
        if (start < 0)
        {
            Visit(next, stack, visited);
            return;
        }
        var (at, path) = FindSourceLocation(_resources[stack[^1]].Map, key, name);
        _errors.Add(at, path, () =>
        {
            var cycle = string.Join(" -> ", stack.Skip(start).Append(next).Select(i => _resources[i].Spec.Name));
            return $"is {name}, which creates a dependency cycle: {Printable.Escape(cycle, 200)}. "
                + $"None of these resources could ever start. Delete one of the references.";
        });
    }

    /// <summary>
    /// Returns the root of a resource's colocation group, found by following <c>with</c>. If the references form a cycle, returns any
    /// resource in it.
    /// </summary>
    private int FindColocationRoot(int index)
    {
        for (var steps = 0; steps < _resources.Count && _resources[index].Spec.With is { } with; steps++) index = _indexes[with];
        return index;
    }

    /// <summary>Returns the nodes on which each colocation group may run, by intersecting the <c>only</c> lists of its resources.</summary>
    private Dictionary<int, IReadOnlyList<NodeId>> IntersectAllowedNodes(int[] groups)
    {
        Dictionary<int, IReadOnlyList<NodeId>> common = [];
        for (var i = 0; i < _resources.Count; i++)
        {
            var (spec, map) = _resources[i];
            if (spec.Only.Count == 0) continue;
            if (!common.TryGetValue(groups[i], out var before))
            {
                common[groups[i]] = spec.Only;
                continue;
            }
            List<NodeId> remaining = [.. before.Intersect(spec.Only)];
            if (remaining.Count > 0) common[groups[i]] = remaining;
            else
                map.AddError(
                    "only",
                    $"lists {ConfigurationReader.FormatNodeNames(spec.Only, _nodes)}, "
                    + $"but the colocated resources ({ListRestrictingResources(groups, i)}) may run only on "
                    + $"{ConfigurationReader.FormatNodeNames(before, _nodes)}. Add a common node, or delete the with constraint.");
        }
        return common;
    }

    /// <summary>Lists the earlier resources in the same colocation group that have an <c>only</c> constraint.</summary>
    private string ListRestrictingResources(int[] groups, int index) =>
        Printable.Escape(
            string.Join(
                ", ",
                Enumerable.Range(0, index)
                    .Where(i => groups[i] == groups[index] && _resources[i].Spec.Only.Count > 0)
                    .Select(i => _resources[i].Spec.Name)),
            200);

    private void CheckAntiColocation(int[] groups, Dictionary<int, IReadOnlyList<NodeId>> common)
    {
        for (var i = 0; i < _resources.Count; i++)
        {
            var (spec, map) = _resources[i];
            foreach (var name in spec.ApartFrom)
            {
                var (ownGroup, otherGroup) = (groups[i], groups[_indexes[name]]);
                if (ownGroup == otherGroup)
                    Add(map, name, "but a with constraint keeps both resources on the same node. Delete one of the two constraints.");
                else if (common.GetValueOrDefault(ownGroup) is [var node] && common.GetValueOrDefault(otherGroup) is [var other]
                    && node == other)
                    Add(
                        map, name,
                        $"but their only constraints restrict both resources to {ConfigurationReader.FormatNodeNames([node], _nodes)}. "
                        + $"Allow one of them to run on another node.");
            }
        }

        void Add(YamlMapBinder map, string name, string why)
        {
            var (at, path) = FindSourceLocation(map, "apart_from", name);
            _errors.Add(at, path, $"is {name}, {why}");
        }
    }

    private static (YamlNode At, string Path) FindSourceLocation(YamlMapBinder map, string key, string name)
    {
        if (map.Find(key) is not YamlList { Items: var items }) return (map.LocationOf(key), map.PathOf(key));
        var i = 0;
        while (items[i] is not YamlScalar scalar || scalar.Text != name) i++;   // terminates, because the name was read from this list
        return (items[i], $"{map.PathOf(key)}[{i}]");
    }
}
