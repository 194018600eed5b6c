using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>How much of one kind of capacity a resource uses.</summary>
/// <param name="Name">The node attribute that holds the capacity, such as <c>memory</c>.</param>
/// <param name="Amount">The amount, in whatever unit the operator uses for that attribute.</param>
/// <param name="Capacities">The capacity of each node that has the attribute. Any other node has none.</param>
public sealed record CapacityNeed(string Name, uint Amount, IReadOnlyDictionary<NodeId, uint> Capacities)
{
    internal static void WriteAll(StateWriter writer, IReadOnlyList<CapacityNeed> needs)
    {
        writer.WriteUInt16((ushort)needs.Count);
        foreach (var need in needs)
        {
            writer.WriteString(need.Name);
            writer.WriteUInt32(need.Amount);
            writer.WriteUInt16((ushort)need.Capacities.Count);
            foreach (var (node, capacity) in need.Capacities.OrderBy(static each => each.Key))
            {
                writer.WriteNodeId(node);
                writer.WriteUInt32(capacity);
            }
        }
    }

    internal static CapacityNeed[] ReadAll(ref StateReader reader)
    {
        var needs = new CapacityNeed[reader.ReadCount(sizeof(uint) + sizeof(uint) + sizeof(ushort))];
        for (var i = 0; i < needs.Length; i++)
        {
            Dictionary<NodeId, uint> capacities = [];
            needs[i] = new CapacityNeed(reader.ReadString(), reader.ReadUInt32(), capacities);
            for (var left = reader.ReadCount(sizeof(ushort) + sizeof(uint)); left > 0; left--)
                capacities[reader.ReadNodeId()] = reader.ReadUInt32();
        }

        return needs;
    }
}
