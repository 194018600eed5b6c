using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>A resource that runs on several nodes at once. Each of its copies is an instance that is pinned to one node.</summary>
internal sealed class Clone(string name)
{
    private readonly Dictionary<NodeId, Instance> _byNode = [];

    public string Name => name;

    /// <summary>The copies, in table order.</summary>
    public List<Instance> Copies { get; } = [];

    /// <summary>The instances that run <c>with_copy</c> of this clone.</summary>
    public List<Instance> Dependents { get; } = [];

    public Instance? FindCopyOn(NodeId node) => _byNode.GetValueOrDefault(node);

    /// <summary>Adds a copy. After a node is renamed it has two, and the configured one comes first in the table.</summary>
    public void Add(Instance copy)
    {
        Copies.Add(copy);
        _byNode.TryAdd(copy.Spec.Only[0], copy);
    }
}
