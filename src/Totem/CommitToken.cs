using Membership.Links;

namespace Membership.Totem;

/// <summary>The old-ring state that one member of a forming ring writes into the commit token.</summary>
/// <param name="OldRing">The last ring that the member installed, or <see cref="RingId.None"/> if there is none.</param>
/// <param name="Aru">The sequence number up to which the member has received all old-ring frames.</param>
/// <param name="High">The highest old-ring sequence number that the member has received.</param>
/// <param name="Delivered">The sequence number up to which the member delivered old-ring frames in the regular view.</param>
/// <param name="Obligations">The nodes whose old-ring messages the member must deliver because it completed an earlier recovery with them (I28).</param>
/// <param name="HeldOut">The nodes that the member currently excludes from memberships.</param>
internal readonly record struct OldRingState(RingId OldRing, Seq Aru, Seq High, Seq Delivered, NodeSet Obligations, NodeSet HeldOut)
{
    /// <summary>The nodes of <see cref="Obligations"/> that are missing from this node's table, or null if there are none. They are forwarded because other members from the same old ring need them.</summary>
    public NodeId[]? UnknownObligations { get; init; }
}

/// <summary>The commit token, which circulates twice around a forming ring: first to collect each member's state, then to distribute it (TOCS'95, "Membership Protocol").</summary>
internal sealed class CommitToken(NodeTable nodes)
{
    /// <summary>The maximum size of a commit token in bytes.</summary>
    public const int BytesMax = 64 + (NodeTable.Max * 2) + (NodeTable.Max * 88);

    private readonly ulong[] _incarnations = new ulong[NodeTable.Max];
    private readonly uint[] _epochs = new uint[NodeTable.Max];
    private readonly NodeSet[] _hears = new NodeSet[NodeTable.Max];
    private readonly OldRingState[] _states = new OldRingState[NodeTable.Max];

    /// <summary>The id of the ring being formed.</summary>
    public RingId Ring { get; set; }

    /// <summary>The number of hops so far. With N members, the first N hops collect state and the remaining hops distribute it.</summary>
    public ushort Visits { get; set; }

    public NodeSet Members { get; private set; }

    /// <summary>The node table of the peer that sent this token.</summary>
    public TableMap SenderTable { get; private set; }

    /// <summary>True once every member has written its old-ring state.</summary>
    public bool IsFilled => Visits >= Members.Count;

    public ulong Incarnation(int position) => _incarnations[position];

    /// <summary>Returns the gather epoch in which the member agreed to this membership.</summary>
    public uint Epoch(int position) => _epochs[position];

    /// <summary>Returns the member's row of the connectivity matrix from which the membership was computed.</summary>
    public NodeSet Hears(int position) => _hears[position];

    public OldRingState State(int position) => _states[position];

    public void SetState(int position, OldRingState state) => _states[position] = state;

    public void Begin(RingId ring)
    {
        Ring = ring;
        Visits = 0;
        Members = NodeSet.Empty;
        Array.Clear(_states);
    }

    public void AddMember(int position, ulong incarnation, uint epoch, NodeSet hears)
    {
        Members = Members.With(position);
        _incarnations[position] = incarnation;
        _epochs[position] = epoch;
        _hears[position] = hears;
    }

    public int Write(Span<byte> buffer)
    {
        var writer = new PacketWriter(buffer);
        writer.Byte((byte)PacketKind.CommitToken);
        writer.Ring(Ring);
        writer.UInt16(Visits);
        var unknownNodes = CollectUnknownNodes();
        JoinMessage.WriteTable(ref writer, nodes, unknownNodes);
        writer.UInt64(Members.Bits);
        foreach (var position in Members)
        {
            var state = _states[position];
            writer.UInt64(_incarnations[position]);
            writer.UInt32(_epochs[position]);
            writer.UInt64(_hears[position].Bits);
            writer.Ring(state.OldRing);
            writer.UInt64(state.Aru.Value);
            writer.UInt64(state.High.Value);
            writer.UInt64(state.Delivered.Value);
            writer.UInt64(state.Obligations.Bits | UnknownNodeBits(state, unknownNodes));
            writer.UInt64(state.HeldOut.Bits);
        }

        return writer.Length;
    }

    // Collects the obligated nodes that are missing from the local table, as many as fit in a table of maximum size.
    private NodeId[] CollectUnknownNodes()
    {
        var unknownNodes = new List<NodeId>();
        foreach (var position in Members)
        {
            foreach (var unknownNode in _states[position].UnknownObligations ?? [])
            {
                if (!unknownNodes.Contains(unknownNode) && nodes.Count + unknownNodes.Count < NodeTable.Max) unknownNodes.Add(unknownNode);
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

    /// <summary>Reads a commit token that follows its kind byte. Fails if a member is not configured locally, because this node cannot join such a ring.</summary>
    public bool TryRead(ReadOnlySpan<byte> bytes)
    {
        var reader = new PacketReader(bytes);
        Ring = reader.Ring();
        Visits = reader.UInt16();
        if (!TableMap.TryRead(ref reader, nodes, out var map)) return false;
        SenderTable = map;
        var members = new NodeSet(reader.UInt64());
        Members = NodeSet.Empty;
        foreach (var index in members)
        {
            if (index >= map.Count || !map.TryGetPosition(index, out var position)) return false;
            AddMember(position, reader.UInt64(), reader.UInt32(), map.Translate(reader.UInt64()));
            var (old, aru, high, delivered, obligations) = (reader.Ring(), new Seq(reader.UInt64()), new Seq(reader.UInt64()), new Seq(reader.UInt64()), reader.UInt64());
            var unknownNodes = map.UnknownNodes(obligations);
            _states[position] = new OldRingState(old, aru, high, delivered, map.Translate(obligations), map.Translate(reader.UInt64())) { UnknownObligations = unknownNodes.Length == 0 ? null : unknownNodes };
            if (_states[position].Aru > _states[position].High || _states[position].Delivered > _states[position].High) return false;
        }

        return reader.IsComplete && Members.Count >= 2 && Visits >= 1 && Visits <= 2 * Members.Count;
    }
}
