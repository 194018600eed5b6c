using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>How far a primary has written its log, or a secondary has replayed it. No decision reads it.</summary>
/// <param name="Name">The name of the resource, without the node.</param>
/// <param name="LagBytes">How far the replay is behind the primary; 0 while it keeps up.</param>
public readonly record struct ReplayPosition(string Name, NodeId Node, uint Timeline, ulong Offset, ulong LagBytes)
{
    internal static void WriteAll(StateWriter writer, IReadOnlyList<ReplayPosition> positions)
    {
        writer.WriteUInt16((ushort)positions.Count);
        foreach (var position in positions)
        {
            writer.WriteString(position.Name);
            writer.WriteNodeId(position.Node);
            writer.WriteUInt32(position.Timeline);
            writer.WriteUInt64(position.Offset);
            writer.WriteUInt64(position.LagBytes);
        }
    }

    internal static ReplayPosition[] ReadAll(ref StateReader reader)
    {
        var positions = new ReplayPosition[reader.ReadCount(2 * sizeof(ulong))];
        for (var i = 0; i < positions.Length; i++)
            positions[i] = new(reader.ReadString(), reader.ReadNodeId(), reader.ReadUInt32(), reader.ReadUInt64(), reader.ReadUInt64());
        return positions;
    }
}
