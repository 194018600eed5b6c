using Membership.Links;

namespace Membership.Totem;

/// <summary>A range of missing frames in a retransmission request: <c>Count</c> frames starting at <c>First</c>.</summary>
internal readonly record struct SeqRange(Seq First, int Count);

/// <summary>The ring's token (TOCS'95, "Total Ordering Protocol"; deviations D1, D5, D6). One instance is reused per node.</summary>
internal sealed class Token
{
    /// <summary>The maximum number of retransmission request ranges in a token.</summary>
    public const int RetransmitRequestsMax = 48;

    /// <summary>The maximum size of a token in bytes.</summary>
    public const int BytesMax = HeaderBytes + (RetransmitRequestsMax * RequestBytes);

    private const int HeaderBytes = 75;
    private const int RequestBytes = 10;

    private readonly SeqRange[] _retransmitRequests = new SeqRange[RetransmitRequestsMax];

    public RingId Ring { get; set; }

    /// <summary>The hop counter. A token whose counter does not exceed the last one seen is a duplicate.</summary>
    public ulong TokenSeq { get; set; }

    /// <summary>The highest sequence number assigned on this ring.</summary>
    public Seq Seq { get; set; }

    /// <summary>The "all received up to" sequence number: according to the last rotation, every member has all frames up to it.</summary>
    public Seq Aru { get; set; }

    /// <summary>The node that last lowered <see cref="Aru"/> (aru_id in the paper), or 0 if no node is behind.</summary>
    public NodeId AruNode { get; set; }

    /// <summary>The number of bytes multicast by all members during the last rotation.</summary>
    public uint BytesSentLastRotation { get; set; }

    /// <summary>The total number of bytes in all members' send queues.</summary>
    public uint BacklogBytes { get; set; }

    /// <summary>
    /// The node that flagged that it still has old-ring frames to retransmit (retrans_flg in the paper), or 0 if there is none.
    /// </summary>
    public NodeId RecoveringNode { get; set; }

    /// <summary>
    /// The last node to multicast a new message on this ring, or 0 if there is none. That node holds the token while the ring is idle.
    /// </summary>
    public NodeId LastSender { get; set; }

    /// <summary>The number of consecutive idle rotations, counted by <see cref="LastSender"/>.</summary>
    public byte IdleRotations { get; set; }

    /// <summary>
    /// The nodes that any member excluded during the last full rotation, as positions in the table of the token's sender.
    /// </summary>
    public NodeSet ExcludedNodes { get; set; }

    /// <summary>
    /// The excluded nodes collected since the token last visited the representative. They become <see cref="ExcludedNodes"/> at its next
    /// visit.
    /// </summary>
    public NodeSet NodesExcludedThisRotation { get; set; }

    public int RetransmitRequestCount { get; private set; }

    public SeqRange GetRetransmitRequest(int index) => _retransmitRequests[index];

    public void ClearRetransmitRequests() => RetransmitRequestCount = 0;

    /// <summary>Adds a retransmission request. Returns false if the token is full.</summary>
    public bool TryAddRetransmitRequest(SeqRange range)
    {
        if (RetransmitRequestCount == RetransmitRequestsMax) return false;
        _retransmitRequests[RetransmitRequestCount++] = range;
        return true;
    }

    /// <summary>Copies all fields from another token.</summary>
    public void CopyFrom(Token other)
    {
        Ring = other.Ring;
        TokenSeq = other.TokenSeq;
        Seq = other.Seq;
        Aru = other.Aru;
        AruNode = other.AruNode;
        BytesSentLastRotation = other.BytesSentLastRotation;
        BacklogBytes = other.BacklogBytes;
        RecoveringNode = other.RecoveringNode;
        LastSender = other.LastSender;
        IdleRotations = other.IdleRotations;
        ExcludedNodes = other.ExcludedNodes;
        NodesExcludedThisRotation = other.NodesExcludedThisRotation;
        RetransmitRequestCount = other.RetransmitRequestCount;
        other._retransmitRequests.AsSpan(0, RetransmitRequestCount).CopyTo(_retransmitRequests);
    }

    /// <summary>Reads a token that follows its kind byte. Returns false if the token is malformed.</summary>
    public bool TryRead(ReadOnlySpan<byte> bytes)
    {
        var reader = new PacketReader(bytes);
        Ring = reader.ReadRingId();
        TokenSeq = reader.ReadUInt64();
        Seq = new Seq(reader.ReadUInt64());
        Aru = new Seq(reader.ReadUInt64());
        AruNode = new NodeId(reader.ReadUInt16());
        BytesSentLastRotation = reader.ReadUInt32();
        BacklogBytes = reader.ReadUInt32();
        RecoveringNode = new NodeId(reader.ReadUInt16());
        LastSender = new NodeId(reader.ReadUInt16());
        IdleRotations = reader.ReadByte();
        ExcludedNodes = new NodeSet(reader.ReadUInt64());
        NodesExcludedThisRotation = new NodeSet(reader.ReadUInt64());
        RetransmitRequestCount = 0;
        var count = reader.ReadByte();
        if (count > RetransmitRequestsMax) return false;
        for (var i = 0; i < count; i++)
        {
            var range = new SeqRange(new Seq(reader.ReadUInt64()), reader.ReadUInt16());
            if (range.Count == 0 || range.First == Seq.None || range.First.Value > Seq.Value
                || (ulong)range.Count > Seq.Value - range.First.Value + 1)
                return false;
            _retransmitRequests[RetransmitRequestCount++] = range;
        }

        return reader.IsComplete && Aru <= Seq;
    }

    /// <summary>Writes the packet, including its kind byte, and returns its length.</summary>
    public int Write(Span<byte> buffer)
    {
        var writer = new PacketWriter(buffer);
        writer.WriteByte((byte)PacketKind.Token);
        writer.WriteRingId(Ring);
        writer.WriteUInt64(TokenSeq);
        writer.WriteUInt64(Seq.Value);
        writer.WriteUInt64(Aru.Value);
        writer.WriteUInt16(AruNode.Value);
        writer.WriteUInt32(BytesSentLastRotation);
        writer.WriteUInt32(BacklogBytes);
        writer.WriteUInt16(RecoveringNode.Value);
        writer.WriteUInt16(LastSender.Value);
        writer.WriteByte(IdleRotations);
        writer.WriteUInt64(ExcludedNodes.Bits);
        writer.WriteUInt64(NodesExcludedThisRotation.Bits);
        writer.WriteByte((byte)RetransmitRequestCount);
        for (var i = 0; i < RetransmitRequestCount; i++)
        {
            writer.WriteUInt64(_retransmitRequests[i].First.Value);
            writer.WriteUInt16((ushort)_retransmitRequests[i].Count);
        }

        return writer.Length;
    }
}
