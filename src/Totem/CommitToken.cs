using Membership.Links;

namespace Membership.Totem;

/// <summary>The old-ring state that one member of a forming ring writes into the commit token.</summary>
/// <param name="OldRing">The last ring that the member installed, or <see cref="RingId.None"/> if there is none.</param>
/// <param name="Aru">The sequence number up to which the member has received all old-ring frames.</param>
/// <param name="HighestSeq">The highest old-ring sequence number that the member has received.</param>
/// <param name="DeliveredSeq">The sequence number up to which the member delivered old-ring frames in the regular view.</param>
/// <param name="Obligations">
/// The nodes whose old-ring messages the member must deliver because it completed an earlier recovery with them (I28).
/// </param>
/// <param name="HeldOut">The nodes that the member currently excludes from memberships.</param>
internal readonly record struct OldRingState(
    RingId OldRing, Seq Aru, Seq HighestSeq, Seq DeliveredSeq, NodeSet Obligations, NodeSet HeldOut)
{
    /// <summary>
    /// The nodes of <see cref="Obligations"/> that are missing from this node's table, or null if there are none. They are forwarded
    /// because other members from the same old ring need them.
    /// </summary>
    public NodeId[]? UnknownObligations { get; init; }
}

/// <summary>
/// The commit token, which circulates twice around a forming ring: first to collect each member's state, then to distribute it (TOCS'95,
/// "Membership Protocol").
/// </summary>
internal sealed class CommitToken(NodeTable nodes)
{
    /// <summary>The maximum size of a commit token in bytes.</summary>
    public const int BytesMax = 64 + (NodeTable.NodesMax * 2) + (NodeTable.NodesMax * 88);

    private readonly ulong[] _incarnations = new ulong[NodeTable.NodesMax];
    private readonly uint[] _gatherEpochs = new uint[NodeTable.NodesMax];
    private readonly NodeSet[] _connectivityRows = new NodeSet[NodeTable.NodesMax];
    private readonly OldRingState[] _oldRingStates = new OldRingState[NodeTable.NodesMax];

    /// <summary>The id of the ring being formed.</summary>
    public RingId Ring { get; set; }

    /// <summary>The number of hops so far. With N members, the first N hops collect state and the remaining hops distribute it.</summary>
    public ushort HopCount { get; set; }

    public NodeSet Members { get; private set; }

    /// <summary>The node table of the peer that sent this token.</summary>
    public NodeTableTranslator SenderNodeTable { get; private set; }

    /// <summary>True once every member has written its old-ring state.</summary>
    public bool HasAllMemberStates => HopCount >= Members.Count;

    public ulong GetIncarnation(int position) => _incarnations[position];

    /// <summary>Returns the gather epoch in which the member agreed to this membership.</summary>
    public uint GetGatherEpoch(int position) => _gatherEpochs[position];

    /// <summary>Returns the member's row of the connectivity matrix from which the membership was computed.</summary>
    public NodeSet GetConnectivityRow(int position) => _connectivityRows[position];

    public OldRingState GetOldRingState(int position) => _oldRingStates[position];

    public void SetOldRingState(int position, OldRingState state) => _oldRingStates[position] = state;

    public void ResetForRing(RingId ring)
    {
        Ring = ring;
        HopCount = 0;
        Members = NodeSet.Empty;
        Array.Clear(_oldRingStates);
    }

    public void AddMember(int position, ulong incarnation, uint epoch, NodeSet hears)
    {
        Members = Members.With(position);
        _incarnations[position] = incarnation;
        _gatherEpochs[position] = epoch;
        _connectivityRows[position] = hears;
    }

    public int Write(Span<byte> buffer)
    {
        var writer = new PacketWriter(buffer);
        writer.WriteByte((byte)PacketKind.CommitToken);
        writer.WriteRingId(Ring);
        writer.WriteUInt16(HopCount);
        var unknownNodes = CollectUnknownNodes();
        JoinMessage.WriteNodeTable(ref writer, nodes, unknownNodes);
        writer.WriteUInt64(Members.Bits);
        foreach (var position in Members)
        {
            var state = _oldRingStates[position];
            writer.WriteUInt64(_incarnations[position]);
            writer.WriteUInt32(_gatherEpochs[position]);
            writer.WriteUInt64(_connectivityRows[position].Bits);
            writer.WriteRingId(state.OldRing);
            writer.WriteUInt64(state.Aru.Value);
            writer.WriteUInt64(state.HighestSeq.Value);
            writer.WriteUInt64(state.DeliveredSeq.Value);
            writer.WriteUInt64(state.Obligations.Bits | UnknownNodeBits(state, unknownNodes));
            writer.WriteUInt64(state.HeldOut.Bits);
        }

        return writer.Length;
    }

    // Collects the obligated nodes that are missing from the local table, as many as fit in a table of maximum size.
    private NodeId[] CollectUnknownNodes()
    {
        var unknownNodes = new List<NodeId>();
        foreach (var position in Members)
        {
            foreach (var unknownNode in _oldRingStates[position].UnknownObligations ?? [])
            {
                if (!unknownNodes.Contains(unknownNode) && nodes.Count + unknownNodes.Count < NodeTable.NodesMax)
                    unknownNodes.Add(unknownNode);
            }
        }

        return [.. unknownNodes];
    }

    private ulong UnknownNodeBits(in OldRingState state, NodeId[] unknownNodes)
    {
        var bits = 0UL;
        foreach (var unknownNode in state.UnknownObligations ?? [])
        {
            var index = Array.IndexOf(unknownNodes, unknownNode);
            if (index >= 0) bits |= 1UL << (nodes.Count + index);
        }

        return bits;
    }

    /// <summary>
    /// Reads a commit token that follows its kind byte. Fails if a member is not configured locally, because this node cannot join such a
    /// ring.
    /// </summary>
    public bool TryRead(ReadOnlySpan<byte> bytes)
    {
        var reader = new PacketReader(bytes);
        Ring = reader.ReadRingId();
        HopCount = reader.ReadUInt16();
        if (!NodeTableTranslator.TryRead(ref reader, nodes, out var map)) return false;
        SenderNodeTable = map;
        var members = new NodeSet(reader.ReadUInt64());
        Members = NodeSet.Empty;
        foreach (var index in members)
        {
            if (index >= map.Count || !map.TryGetPosition(index, out var position)) return false;
            AddMember(position, reader.ReadUInt64(), reader.ReadUInt32(), map.Translate(reader.ReadUInt64()));
            var (old, aru, high, delivered, obligations) = (reader.ReadRingId(), new Seq(reader.ReadUInt64()), new Seq(reader.ReadUInt64()),
                new Seq(reader.ReadUInt64()), reader.ReadUInt64());
            var unknownNodes = map.UnknownNodes(obligations);
            _oldRingStates[position] = new OldRingState(
                old, aru, high, delivered, map.Translate(obligations),
                map.Translate(reader.ReadUInt64()))
            { UnknownObligations = unknownNodes.Length == 0 ? null : unknownNodes };
            if (_oldRingStates[position].Aru > _oldRingStates[position].HighestSeq
                || _oldRingStates[position].DeliveredSeq > _oldRingStates[position].HighestSeq)
                return false;
        }

        return reader.IsComplete && Members.Count >= 2 && HopCount >= 1 && HopCount <= 2 * Members.Count;
    }
}
