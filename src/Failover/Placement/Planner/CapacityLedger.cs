using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>A capacity of which a node has too little.</summary>
/// <param name="Name">The capacity, such as <c>memory</c>.</param>
/// <param name="Needed">The amount that the instance or its group needs.</param>
/// <param name="Free">The amount that other instances leave.</param>
/// <param name="Total">The node's whole capacity.</param>
internal sealed record CapacityShortage(string Name, long Needed, long Free, long Total);

/// <summary>Adds up the capacity that instances use on each node.</summary>
internal sealed class CapacityLedger
{
    private readonly Dictionary<(NodeId Node, string Capacity), long> _used = [];
    private readonly Dictionary<Instance, NodeId> _chargedTo = [];

    /// <summary>Charges an instance's needs to a node, or to none. This replaces any earlier charge of the instance.</summary>
    public void Charge(Instance instance, NodeId? node)
    {
        if (instance.Spec.Needs.Count == 0) return;
        if (_chargedTo.Remove(instance, out var earlier)) Add(instance, earlier, -1);
        if (node is not { } target) return;
        _chargedTo[instance] = target;
        Add(instance, target, 1);
    }

    /// <summary>Returns the sum of the instances' needs, by capacity in order of appearance.</summary>
    public static List<(CapacityNeed Kind, long Amount)> Sum(IEnumerable<Instance> instances) =>
    [
        .. instances.SelectMany(static instance => instance.Spec.Needs)
            .GroupBy(static need => need.Name)
            .Select(static same => (same.First(), same.Sum(static need => need.Amount))),
    ];

    /// <summary>Returns the first capacity of which the node has too little left for these needs, or null.</summary>
    public CapacityShortage? FindShortage(List<(CapacityNeed Kind, long Amount)> needs, NodeId node)
    {
        foreach (var (kind, amount) in needs)
        {
            long total = kind.Capacities.GetValueOrDefault(node);
            var free = Math.Max(0, total - _used.GetValueOrDefault((node, kind.Name)));
            if (amount > free) return new CapacityShortage(kind.Name, amount, free, total);
        }

        return null;
    }

    private void Add(Instance instance, NodeId node, long sign)
    {
        foreach (var need in instance.Spec.Needs)
            _used[(node, need.Name)] = _used.GetValueOrDefault((node, need.Name)) + (sign * need.Amount);
    }
}
