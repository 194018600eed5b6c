using Membership.Links;

namespace Membership.Totem;

/// <summary>One node's row of the connectivity matrix, as reported by that node.</summary>
/// <param name="Incarnation">The node's short incarnation id.</param>
/// <param name="Version">A counter that increases with each change within the incarnation. The highest version wins.</param>
/// <param name="ReachableNodes">The nodes with which the node has two-way contact, including itself.</param>
internal readonly record struct ConnectivityRow(ulong Incarnation, uint Version, NodeSet ReachableNodes)
{
    // The rank is part of the version, which members forward unchanged, so a Join has no field for it.
    private const uint HasRankFlag = 1U << 31;
    private const uint RankMask = 3;

    public NodeRank Rank => GetRank(Version);

    public static NodeRank GetRank(uint version) => version >= HasRankFlag ? (NodeRank)(version & RankMask) : NodeRank.None;

    /// <summary>Returns a higher version that states the given rank.</summary>
    public static uint GetNextVersion(uint version, NodeRank rank) =>
        rank == NodeRank.None && version < HasRankFlag ? version + 1 : (version | HasRankFlag | RankMask) + 1 + (uint)rank;
}

/// <summary>
/// The Join message of the Gather state: the sender's proposed membership and all connectivity rows that it knows (deviations D7, D8). One
/// instance is reused for sending and one for receiving.
/// </summary>
/// <remarks>
/// Node sets are bitmasks over an id list that is included in the message, so sender and receiver may have different node tables.
/// </remarks>
internal sealed class JoinMessage(NodeTable nodes)
{
    /// <summary>The maximum size of a Join message in bytes.</summary>
    public const int BytesMax = 64 + (NodeTable.NodesMax * 2) + (NodeTable.NodesMax * 21);

    private readonly ConnectivityRow[] _rows = new ConnectivityRow[NodeTable.NodesMax];

    /// <summary>The sender's gather epoch: the number of times that its current incarnation has started gathering.</summary>
    public uint GatherEpoch { get; set; }

    /// <summary>The last ring that the sender installed, or <see cref="RingId.None"/> if there is none.</summary>
    public RingId LastInstalledRing { get; set; }

    /// <summary>The highest ring sequence number known to the sender.</summary>
    public ulong HighestRingSequence { get; set; }

    /// <summary>The membership the sender proposes.</summary>
    public NodeSet ProposedMembers { get; set; }

    /// <summary>True if the proposal contains nodes that are missing from the local node table, so this node cannot agree to it.</summary>
    public bool ProposesUnknownNodes { get; private set; }

    /// <summary>The nodes that are in both the local node table and the sender's.</summary>
    public NodeSet SharedNodes { get; private set; }

    /// <summary>The nodes for which <see cref="GetConnectivityRow"/> has a connectivity row.</summary>
    public NodeSet NodesWithConnectivityRow { get; private set; }

    public ConnectivityRow GetConnectivityRow(int position) => _rows[position];

    public void ClearConnectivityRows() => NodesWithConnectivityRow = NodeSet.Empty;

    public void SetConnectivityRow(int position, ConnectivityRow row)
    {
        NodesWithConnectivityRow = NodesWithConnectivityRow.With(position);
        _rows[position] = row;
    }

    public void RemoveConnectivityRow(int position) => NodesWithConnectivityRow = NodesWithConnectivityRow.Without(position);

    public int Write(Span<byte> buffer) => Write(buffer, NodeSet.Empty);

    public int Write(Span<byte> buffer, NodeSet omittedRows)
    {
        var writer = new PacketWriter(buffer);
        writer.WriteByte((byte)PacketKind.Join);
        writer.WriteUInt32(GatherEpoch);
        writer.WriteRingId(LastInstalledRing);
        writer.WriteUInt64(HighestRingSequence);
        WriteNodeTable(ref writer, nodes);
        writer.WriteUInt64(ProposedMembers.Bits);
        var rows = NodesWithConnectivityRow - omittedRows;
        writer.WriteByte((byte)rows.Count);
        foreach (var position in rows)
        {
            writer.WriteByte((byte)position);
            writer.WriteUInt64(_rows[position].Incarnation);
            writer.WriteUInt32(_rows[position].Version);
            writer.WriteUInt64(_rows[position].ReachableNodes.Bits);
        }

        return writer.Length;
    }

    /// <summary>Reads a Join message that follows its kind byte.</summary>
    public bool TryRead(ReadOnlySpan<byte> bytes)
    {
        var reader = new PacketReader(bytes);
        GatherEpoch = reader.ReadUInt32();
        LastInstalledRing = reader.ReadRingId();
        HighestRingSequence = reader.ReadUInt64();
        if (!NodeTableTranslator.TryRead(ref reader, nodes, out var map)) return false;
        SharedNodes = map.SharedNodes;
        var proposal = reader.ReadUInt64();
        ProposedMembers = map.Translate(proposal);
        ProposesUnknownNodes = ProposedMembers.Count != new NodeSet(proposal).Count;
        NodesWithConnectivityRow = NodeSet.Empty;
        var count = reader.ReadByte();
        if (count > map.Count) return false;
        for (var i = 0; i < count; i++)
        {
            var index = reader.ReadByte();
            var row = new ConnectivityRow(reader.ReadUInt64(), reader.ReadUInt32(), map.Translate(reader.ReadUInt64()));
            if (index >= map.Count) return false;
            if (map.TryGetPosition(index, out var position)) SetConnectivityRow(position, row);
        }

        return reader.IsComplete;
    }

    /// <param name="writer">The writer of the packet.</param>
    /// <param name="nodes">This node's table.</param>
    /// <param name="unknownNodes">Additional nodes, missing from this node's table, to which the packet refers.</param>
    internal static void WriteNodeTable(ref PacketWriter writer, NodeTable nodes, ReadOnlySpan<NodeId> unknownNodes = default)
    {
        writer.WriteByte((byte)(nodes.Count + unknownNodes.Length));
        for (var i = 0; i < nodes.Count; i++) writer.WriteUInt16(nodes[i].Value);
        foreach (var unknownNode in unknownNodes) writer.WriteUInt16(unknownNode.Value);
    }
}
