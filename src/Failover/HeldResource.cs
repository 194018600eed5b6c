using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Something that a keeper has, as it says itself.</summary>
/// <param name="Node">On whose machine.</param>
/// <param name="Name">Of the resource.</param>
/// <param name="StartNumber">Number of its start.</param>
/// <param name="Runs">False: it is starting or stopping.</param>
public sealed record HeldResource(NodeId Node, string Name, ulong StartNumber, bool Runs)
{
    /// <summary>The keeper knows that it must never run twice; null: it does not say. Only for the node of that keeper.</summary>
    public bool? IsExclusive { get; init; }

    internal void Write(StateWriter writer)
    {
        writer.WriteNodeId(Node);
        writer.WriteString(Name);
        writer.WriteUInt64(StartNumber);
        writer.WriteBoolean(Runs);
    }

    internal static HeldResource[] ReadAll(ref StateReader reader)
    {
        var all = new HeldResource[reader.ReadCount(sizeof(ushort) + sizeof(uint) + sizeof(ulong) + 1)];
        for (var i = 0; i < all.Length; i++) all[i] = new HeldResource(reader.ReadNodeId(), reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean());
        return all;
    }
}
