using Membership.Links;

namespace Membership.Totem;

/// <summary>Translates node sets from another node's table positions to this node's.</summary>
/// <remarks>The tables are usually equal. Reading one then allocates nothing, and translating a set takes constant time.</remarks>
internal readonly struct NodeTableTranslator
{
    /// <summary>The local position of each node in the other table, or -1 if it has none. Null if the tables are equal.</summary>
    private readonly (NodeId Id, sbyte Position)[]? _entries;
    private readonly NodeSet _listed;

    private NodeTableTranslator(int count, (NodeId, sbyte)[]? entries) =>
        (_listed, _entries) = (new NodeSet(ulong.MaxValue >> (NodeTable.NodesMax - count)), entries);

    public int Count => _listed.Count;

    /// <summary>The nodes that are in both tables.</summary>
    public NodeSet SharedNodes => Translate(ulong.MaxValue);

    public bool TryGetPosition(int index, out int position)
    {
        position = _entries is null ? index : _entries[index].Position;
        return position >= 0;
    }

    public NodeSet Translate(ulong bits)
    {
        var listed = new NodeSet(bits) & _listed;
        if (_entries is null) return listed;
        var set = NodeSet.Empty;
        foreach (var index in listed)
        {
            if (TryGetPosition(index, out var position)) set = set.With(position);
        }

        return set;
    }

    /// <summary>Returns the nodes of a set that are missing from this node's table.</summary>
    public NodeId[] UnknownNodes(ulong bits)
    {
        if (_entries is null) return [];
        var unknownNodes = new List<NodeId>();
        foreach (var index in new NodeSet(bits) & _listed)
        {
            if (!TryGetPosition(index, out _)) unknownNodes.Add(_entries[index].Id);
        }

        return [.. unknownNodes];
    }

    public static bool TryRead(ref PacketReader reader, NodeTable nodes, out NodeTableTranslator map)
    {
        var count = reader.ReadByte();
        map = default;
        if (count is 0 or > NodeTable.NodesMax) return false;
        Span<(NodeId, sbyte)> entries = stackalloc (NodeId, sbyte)[count];
        var isEqual = count == nodes.Count;
        for (var i = 0; i < count; i++)
        {
            var id = new NodeId(reader.ReadUInt16());
            entries[i] = (id, nodes.TryGetPosition(id, out var position) ? (sbyte)position : (sbyte)-1);
            isEqual &= position == i;
        }

        map = new NodeTableTranslator(count, isEqual ? null : entries.ToArray());
        return !reader.HasFailed;
    }
}
