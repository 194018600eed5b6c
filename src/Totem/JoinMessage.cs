using Membership.Links;

namespace Membership.Totem;

/// <summary>One node's row of the connectivity matrix, as reported by that node.</summary>
/// <param name="Incarnation">The node's short incarnation id.</param>
/// <param name="Version">A counter that increases with each change within the incarnation. The highest version wins.</param>
/// <param name="Hears">The nodes with which the node has two-way contact, including itself.</param>
internal readonly record struct ConnectivityRow(ulong Incarnation, uint Version, NodeSet Hears);

/// <summary>The Join message of the Gather state: the sender's proposed membership and all connectivity rows that it knows (deviations D7, D8). One instance is reused for sending and one for receiving.</summary>
/// <remarks>Node sets are bitmasks over an id list that is included in the message, so sender and receiver may have different node tables.</remarks>
internal sealed class JoinMessage(NodeTable nodes)
{
    /// <summary>The maximum size of a Join message in bytes.</summary>
    public const int BytesMax = 64 + (NodeTable.Max * 2) + (NodeTable.Max * 21);

    private readonly ConnectivityRow[] _rows = new ConnectivityRow[NodeTable.Max];

    /// <summary>The sender's gather epoch: the number of times that its current incarnation has started gathering.</summary>
    public uint Epoch { get; set; }

    /// <summary>The last ring that the sender installed, or <see cref="RingId.None"/> if there is none.</summary>
    public RingId Ring { get; set; }

    /// <summary>The highest ring sequence number known to the sender.</summary>
    public ulong RingSequenceMax { get; set; }

    /// <summary>The membership the sender proposes.</summary>
    public NodeSet Proposal { get; set; }

    /// <summary>True if the proposal contains nodes that are missing from the local node table, so this node cannot agree to it.</summary>
    public bool ProposesUnknownNodes { get; private set; }

    /// <summary>The nodes that are in both the local node table and the sender's.</summary>
    public NodeSet SharedNodes { get; private set; }

    /// <summary>The nodes for which <see cref="Row"/> has a connectivity row.</summary>
    public NodeSet Rows { get; private set; }

    public ConnectivityRow Row(int position) => _rows[position];

    public void ClearRows() => Rows = NodeSet.Empty;

    public void SetRow(int position, ConnectivityRow row)
    {
        Rows = Rows.With(position);
        _rows[position] = row;
    }

    public void RemoveRow(int position) => Rows = Rows.Without(position);

    public int Write(Span<byte> buffer)
    {
        var writer = new PacketWriter(buffer);
        writer.Byte((byte)PacketKind.Join);
        writer.UInt32(Epoch);
        writer.Ring(Ring);
        writer.UInt64(RingSequenceMax);
        WriteTable(ref writer, nodes);
        writer.UInt64(Proposal.Bits);
        writer.Byte((byte)Rows.Count);
        foreach (var position in Rows)
        {
            writer.Byte((byte)position);
            writer.UInt64(_rows[position].Incarnation);
            writer.UInt32(_rows[position].Version);
            writer.UInt64(_rows[position].Hears.Bits);
        }

        return writer.Length;
    }

    /// <summary>Reads a Join message that follows its kind byte.</summary>
    public bool TryRead(ReadOnlySpan<byte> bytes)
    {
        var reader = new PacketReader(bytes);
        Epoch = reader.UInt32();
        Ring = reader.Ring();
        RingSequenceMax = reader.UInt64();
        if (!TableMap.TryRead(ref reader, nodes, out var map)) return false;
        SharedNodes = map.SharedNodes;
        var proposal = reader.UInt64();
        Proposal = map.Translate(proposal);
        ProposesUnknownNodes = Proposal.Count != new NodeSet(proposal).Count;
        Rows = NodeSet.Empty;
        var count = reader.Byte();
        if (count > map.Count) return false;
        for (var i = 0; i < count; i++)
        {
            var index = reader.Byte();
            var row = new ConnectivityRow(reader.UInt64(), reader.UInt32(), map.Translate(reader.UInt64()));
            if (index >= map.Count) return false;
            if (map.TryGetPosition(index, out var position)) SetRow(position, row);
        }

        return reader.IsComplete;
    }

    /// <param name="writer">The writer of the packet.</param>
    /// <param name="nodes">This node's table.</param>
    /// <param name="unknownNodes">Additional nodes, missing from this node's table, to which the packet refers.</param>
    internal static void WriteTable(ref PacketWriter writer, NodeTable nodes, ReadOnlySpan<NodeId> unknownNodes = default)
    {
        writer.Byte((byte)(nodes.Count + unknownNodes.Length));
        for (var i = 0; i < nodes.Count; i++) writer.UInt16(nodes[i].Value);
        foreach (var unknownNode in unknownNodes) writer.UInt16(unknownNode.Value);
    }
}

/// <summary>Translates node sets from another node's table positions to this node's.</summary>
internal readonly struct TableMap
{
    private readonly sbyte[] _positions;
    private readonly NodeId[] _ids;

    private TableMap(sbyte[] positions, NodeId[] ids) => (_positions, _ids) = (positions, ids);

    public int Count => _positions.Length;

    /// <summary>The nodes that are in both tables.</summary>
    public NodeSet SharedNodes => Translate(ulong.MaxValue);

    public bool TryGetPosition(int index, out int position)
    {
        position = _positions[index];
        return position >= 0;
    }

    public NodeSet Translate(ulong bits)
    {
        var set = NodeSet.Empty;
        foreach (var index in new NodeSet(bits))
        {
            if (index < _positions.Length && _positions[index] >= 0) set = set.With(_positions[index]);
        }

        return set;
    }

    /// <summary>Returns the nodes of a set that are missing from this node's table.</summary>
    public NodeId[] UnknownNodes(ulong bits)
    {
        var unknownNodes = new List<NodeId>();
        foreach (var index in new NodeSet(bits))
        {
            if (index < _positions.Length && _positions[index] < 0) unknownNodes.Add(_ids[index]);
        }

        return [.. unknownNodes];
    }

    public static bool TryRead(ref PacketReader reader, NodeTable nodes, out TableMap map)
    {
        var count = reader.Byte();
        map = default;
        if (count is 0 or > NodeTable.Max) return false;
        var positions = new sbyte[count];
        var ids = new NodeId[count];
        for (var i = 0; i < count; i++)
        {
            ids[i] = new NodeId(reader.UInt16());
            positions[i] = nodes.TryGetPosition(ids[i], out var position) ? (sbyte)position : (sbyte)-1;
        }

        map = new TableMap(positions, ids);
        return !reader.Failed;
    }
}
