using System.Buffers.Binary;

namespace Membership.Links;

/// <summary>Encodes a node set for peers whose node tables may differ: a u8 count followed by the node ids in ascending order.</summary>
internal static class NodeListCodec
{
    /// <summary>The encoded size of a list with the maximum number of nodes.</summary>
    public const int BytesMax = 1 + (NodeTable.NodesMax * sizeof(ushort));

    public static int GetEncodedBytes(NodeSet set) => 1 + (set.Count * sizeof(ushort));

    public static void Write(Span<byte> bytes, NodeSet set, NodeTable nodes)
    {
        bytes[0] = (byte)set.Count;
        var at = 1;
        foreach (var position in set)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(bytes[at..], nodes[position].Value);
            at += sizeof(ushort);
        }
    }

    /// <summary>
    /// Reads a list and returns false unless the input is exactly one valid list. Ids missing from <paramref name="nodes"/> are skipped,
    /// because the sender may know more nodes.
    /// </summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, NodeTable nodes, out NodeSet set)
    {
        set = NodeSet.Empty;
        if (bytes.IsEmpty || bytes[0] > NodeTable.NodesMax || bytes.Length != 1 + (bytes[0] * sizeof(ushort))) return false;
        var previous = 0;
        for (var at = 1; at < bytes.Length; at += sizeof(ushort))
        {
            var id = BinaryPrimitives.ReadUInt16LittleEndian(bytes[at..]);
            if (id <= previous) return false;
            previous = id;
            if (nodes.TryGetPosition(new NodeId(id), out var position)) set = set.With(position);
        }

        return true;
    }
}
