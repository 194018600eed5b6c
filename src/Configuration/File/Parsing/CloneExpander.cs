using Membership.Failover;
using Membership.Links;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Checks the resources that have <c>copies</c> and the constraints that name them, and replaces each by its copies.</summary>
/// <remarks>
/// Before the expansion, a clone is a resource with <c>CopyOf</c>, whose <c>Only</c> lists all its nodes. A resource with roles stands for
/// its primary role, which stays and is followed by the copies.
/// </remarks>
internal sealed class CloneExpander
{
    private static readonly (string Key, string Remedy)[] KeysWithoutMeaning =
    [
        ("with", "Use with_copy to run it beside the copies of another resource."),
        ("same_node_as", "List the nodes under copies instead."),
        ("apart_from", "List the nodes under copies instead."),
        ("prefer", "List the nodes under copies instead."),
        ("probes", "Put the probes on the resources that can move."),
        ("needs", "Subtract the amount from has: of the nodes instead."),
        ("split", "Delete it."),
    ];

    private readonly IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> _resources;
    private readonly IReadOnlyList<NodeConfiguration> _nodes;
    private readonly Dictionary<string, IReadOnlyList<NodeId>> _nodesByClone = new(StringComparer.Ordinal);

    /// <param name="resources">The resources. Invalid references have already been reported and removed.</param>
    public CloneExpander(IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> resources, IReadOnlyList<NodeConfiguration> nodes)
    {
        (_resources, _nodes) = (resources, nodes);
        foreach (var (spec, _) in resources.Where(static each => HasCopies(each.Spec))) _nodesByClone.TryAdd(spec.Name, spec.Only);
    }

    /// <summary>Returns the resources in file order, with the copies of each clone in the order of their nodes' ids.</summary>
    public List<ResourceSpec> Expand(YamlMapBinder file)
    {
        NarrowToRequiredCopies();
        foreach (var (spec, map) in _resources)
        {
            if (spec.CopyOf is not null) CheckClone(spec, map);
            if (HasCopies(spec)) CheckRequiredCopies(spec, map);
            CheckReferences(spec, map);
        }

        List<ResourceSpec> expanded = [.. _resources.SelectMany(each => ListInstances(each.Spec))];
        if (expanded.Count > ConfigurationLimits.ResourcesMax)
            file.AddError(
                "resources",
                $"has {expanded.Count} entries when each copy is counted, above the maximum of {ConfigurationLimits.ResourcesMax}. "
                + "Run the copies on fewer nodes, or combine related services into one resource.");
        return expanded;
    }

    private static bool HasCopies(ResourceSpec spec) => spec.CopyOf is not null || spec.IsPrimaryRole;

    private IEnumerable<ResourceSpec> ListInstances(ResourceSpec spec)
    {
        if (!spec.IsPrimaryRole) return spec.CopyOf is null ? [spec] : ListCopies(spec);

        // The keys about placement and exclusivity apply to the primary.
        var clone = new ResourceSpec(spec.Name, spec.Type, spec.Settings)
        {
            CopyOf = spec.Name,
            Replication = spec.Replication,
            OnlyAttributes = spec.OnlyAttributes,
            WithCopy = spec.WithCopy,
            After = spec.After,
            Restarts = spec.Restarts,
            StopTimeout = spec.StopTimeout,
        };
        return ListCopies(clone).Prepend(spec with { Only = _nodesByClone[spec.Name], WithCopy = [spec.Name] });
    }

    private bool IsPlainClone(string name) => _resources.Any(each => each.Spec.CopyOf == name);

    private IEnumerable<ResourceSpec> ListCopies(ResourceSpec clone) =>
        _nodesByClone[clone.Name].Select(node =>
            clone with { Name = $"{clone.Name}@{ConfigurationReader.FormatNodeNames([node], _nodes)}", Only = [node] });

    /// <summary>With <c>with_copy</c>, <c>copies: all</c> means all nodes that have those other copies.</summary>
    private void NarrowToRequiredCopies()
    {
        for (var hasChanged = true; hasChanged;)
        {
            hasChanged = false;
            foreach (var (spec, _) in _resources.Where(static each => each.Map.Find("copies") is YamlScalar && HasCopies(each.Spec)))
            {
                var narrowed = KeepNodesWithRequiredCopies(spec, _nodesByClone[spec.Name]);
                hasChanged |= narrowed.Count < _nodesByClone[spec.Name].Count;
                _nodesByClone[spec.Name] = narrowed;
            }
        }
    }

    private List<NodeId> KeepNodesWithRequiredCopies(ResourceSpec spec, IEnumerable<NodeId> nodes) =>
        [.. nodes.Where(node => spec.WithCopy.All(name => _nodesByClone.GetValueOrDefault(name)?.Contains(node) ?? true))];

    private static void CheckClone(ResourceSpec clone, YamlMapBinder map)
    {
        foreach (var (key, remedy) in KeysWithoutMeaning.Where(each => map.Find(each.Key) is not null))
            map.AddError(key, $"conflicts with copies, because a copy never leaves its node. {remedy}");
        if (clone.Exclusive)
            map.AddError("exclusive", "conflicts with copies, which runs the resource on several nodes. Delete one of them.");
        if (clone.Capabilities is { IsAddress: true } or { RunsInClient: true })
            map.AddError("copies", $"is not valid for type {clone.Type}, which runs on one node at a time. Delete it.");
        if (clone is { FencesOnStopFailure: true, Exclusive: false })
            map.AddWarning(WarningKind.NoEffect, "on_stop_failure", "has no effect with copies: no other node waits for a copy to stop.");
    }

    private void CheckRequiredCopies(ResourceSpec clone, YamlMapBinder map)
    {
        if (map.Find("copies") is YamlList && clone.Only.Except(KeepNodesWithRequiredCopies(clone, clone.Only)).ToList() is [_, ..] lacking)
            map.AddError(
                "copies",
                $"lists {ConfigurationReader.FormatNodeNames(lacking, _nodes)}, where a resource of with_copy has no copy. "
                + "Add the node to the copies of that resource, or remove it here.");
    }

    private void CheckReferences(ResourceSpec spec, YamlMapBinder map)
    {
        if (spec is { With: { } leader, IsIndependent: false } && IsPlainClone(leader))
            map.AddError("with", $"is {leader}, which has copies on several nodes. Use with_copy: {leader} instead.");
        foreach (var other in spec.ApartFrom.Where(IsPlainClone))
            map.AddError("apart_from", $"names {other}, which has copies on several nodes. List the other nodes under only instead.");
        foreach (var other in spec.WithCopy.Where(name => !_nodesByClone.ContainsKey(name) && name != spec.WithSecondary))
            map.AddError("with_copy", $"names {other}, which has no copies. Use with: {other} instead.");
        if (spec is { WithCopy.Count: 0, Only.Count: 0 }) return;
        var allowed = _nodes.Select(static node => node.Id).Where(spec.MayRunOn);
        if (_nodes.Count > 0 && map.Find("copies") is not YamlList && KeepNodesWithRequiredCopies(spec, allowed).Count == 0)
            map.AddError("with_copy", "needs copies that are on none of the nodes on which this resource may run. Add a common node.");
    }
}
