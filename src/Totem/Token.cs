using Membership.Links;

namespace Membership.Totem;

/// <summary>A range of missing frames in a retransmission request: <c>Count</c> frames starting at <c>First</c>.</summary>
internal readonly record struct SeqRange(Seq First, int Count);

/// <summary>The ring's token (TOCS'95, "Total Ordering Protocol"; deviations D1, D5, D6). One instance is reused per node.</summary>
internal sealed class Token
{
    /// <summary>The maximum number of retransmission request ranges in a token.</summary>
    public const int RequestsMax = 48;

    /// <summary>The maximum size of a token in bytes.</summary>
    public const int BytesMax = HeaderBytes + (RequestsMax * RequestBytes);

    private const int HeaderBytes = 75;
    private const int RequestBytes = 10;

    private readonly SeqRange[] _requests = new SeqRange[RequestsMax];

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
    public uint FlowBytes { get; set; }

    /// <summary>The total number of bytes in all members' send queues.</summary>
    public uint BacklogBytes { get; set; }

    /// <summary>The node that flagged that it still has old-ring frames to retransmit (retrans_flg in the paper), or 0 if there is none.</summary>
    public NodeId RecoveringNode { get; set; }

    /// <summary>The last node to multicast a new message on this ring, or 0 if there is none. That node holds the token while the ring is idle.</summary>
    public NodeId LastSender { get; set; }

    /// <summary>The number of consecutive idle rotations, counted by <see cref="LastSender"/>.</summary>
    public byte IdleRotations { get; set; }

    /// <summary>The nodes that any member excluded during the last full rotation, as positions in the table of the token's sender.</summary>
    public NodeSet HeldOut { get; set; }

    /// <summary>The excluded nodes collected since the token last visited the representative. They become <see cref="HeldOut"/> at its next visit.</summary>
    public NodeSet HeldOutSoFar { get; set; }

    public int RequestCount { get; private set; }

    public SeqRange Request(int index) => _requests[index];

    public void ClearRequests() => RequestCount = 0;

    /// <summary>Adds a retransmission request. Returns false if the token is full.</summary>
    public bool TryAddRequest(SeqRange range)
    {
        if (RequestCount == RequestsMax) return false;
        _requests[RequestCount++] = range;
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
        FlowBytes = other.FlowBytes;
        BacklogBytes = other.BacklogBytes;
        RecoveringNode = other.RecoveringNode;
        LastSender = other.LastSender;
        IdleRotations = other.IdleRotations;
        HeldOut = other.HeldOut;
        HeldOutSoFar = other.HeldOutSoFar;
        RequestCount = other.RequestCount;
        other._requests.AsSpan(0, RequestCount).CopyTo(_requests);
    }

    /// <summary>Reads a token that follows its kind byte. Returns false if the token is malformed.</summary>
    public bool TryRead(ReadOnlySpan<byte> bytes)
    {
        var reader = new PacketReader(bytes);
        Ring = reader.Ring();
        TokenSeq = reader.UInt64();
        Seq = new Seq(reader.UInt64());
        Aru = new Seq(reader.UInt64());
        AruNode = new NodeId(reader.UInt16());
        FlowBytes = reader.UInt32();
        BacklogBytes = reader.UInt32();
        RecoveringNode = new NodeId(reader.UInt16());
        LastSender = new NodeId(reader.UInt16());
        IdleRotations = reader.Byte();
        HeldOut = new NodeSet(reader.UInt64());
        HeldOutSoFar = new NodeSet(reader.UInt64());
        RequestCount = 0;
        var count = reader.Byte();
        if (count > RequestsMax) return false;
        for (var i = 0; i < count; i++)
        {
            var range = new SeqRange(new Seq(reader.UInt64()), reader.UInt16());
            if (range.Count == 0 || range.First == Seq.None || range.First.Value > Seq.Value || (ulong)range.Count > Seq.Value - range.First.Value + 1) return false;
            _requests[RequestCount++] = range;
        }

        return reader.IsComplete && Aru <= Seq;
    }

    /// <summary>Writes the packet, including its kind byte, and returns its length.</summary>
    public int Write(Span<byte> buffer)
    {
        var writer = new PacketWriter(buffer);
        writer.Byte((byte)PacketKind.Token);
        writer.Ring(Ring);
        writer.UInt64(TokenSeq);
        writer.UInt64(Seq.Value);
        writer.UInt64(Aru.Value);
        writer.UInt16(AruNode.Value);
        writer.UInt32(FlowBytes);
        writer.UInt32(BacklogBytes);
        writer.UInt16(RecoveringNode.Value);
        writer.UInt16(LastSender.Value);
        writer.Byte(IdleRotations);
        writer.UInt64(HeldOut.Bits);
        writer.UInt64(HeldOutSoFar.Bits);
        writer.Byte((byte)RequestCount);
        for (var i = 0; i < RequestCount; i++)
        {
            writer.UInt64(_requests[i].First.Value);
            writer.UInt16((ushort)_requests[i].Count);
        }

        return writer.Length;
    }
}
