using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Membership.Links;

namespace Membership.Totem;

/// <summary>
/// A read-only view of one sequenced frame. After the header comes either a list of pieces (whole messages or fragments) or one
/// encapsulated old-ring frame.
/// </summary>
/// <remarks>
/// Layout, little-endian: kind 1, flags 1, sender 2, ring 18, seq 8, counter of the first piece's message 8, then pieces {flags 1, service
/// 1, length 2, [fragment number 2, if part of a larger message], [total length 4, on its first fragment], bytes}.
/// </remarks>
internal readonly ref struct DataFrame
{
    /// <summary>The size of the frame header in bytes, which is also the overhead of encapsulation during recovery.</summary>
    public const int HeaderBytes = 38;

    /// <summary>The maximum size of a piece's header in bytes.</summary>
    public const int PieceHeaderBytesMax = 10;

    /// <summary>
    /// Marks a frame that contains the end of a safe message. Such a frame is delivered only once all members have received it.
    /// </summary>
    public const byte SafeFlag = 1;

    /// <summary>Marks a frame that encapsulates a frame of an old ring.</summary>
    public const byte EncapsulatedFlag = 2;

    private const int SeqOffset = 22;

    private DataFrame(ReadOnlySpan<byte> bytes) => Bytes = bytes;

    /// <summary>The bytes of the whole frame, including the header.</summary>
    public ReadOnlySpan<byte> Bytes { get; }

    public byte Flags => Bytes[1];

    public bool IsSafe => (Flags & SafeFlag) != 0;

    public bool IsEncapsulated => (Flags & EncapsulatedFlag) != 0;

    public NodeId Sender => new(BinaryPrimitives.ReadUInt16LittleEndian(Bytes[2..]));

    public RingId Ring => new(
        new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(Bytes[4..])),
        BinaryPrimitives.ReadUInt64LittleEndian(Bytes[6..]),
        BinaryPrimitives.ReadUInt64LittleEndian(Bytes[14..]));

    public Seq Seq => new(BinaryPrimitives.ReadUInt64LittleEndian(Bytes[SeqOffset..]));

    /// <summary>The sender's message counter for the message that contains the first piece.</summary>
    public ulong FirstMessageCounter => BinaryPrimitives.ReadUInt64LittleEndian(Bytes[30..]);

    /// <summary>The bytes after the header: the pieces, or the encapsulated frame.</summary>
    public ReadOnlySpan<byte> Body => Bytes[HeaderBytes..];

    /// <summary>Parses a frame and performs all validation that does not depend on the ring.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, out DataFrame frame)
    {
        frame = default;
        if (bytes.Length <= HeaderBytes || bytes[0] != (byte)PacketKind.Data || (bytes[1] & ~(SafeFlag | EncapsulatedFlag)) != 0)
            return false;
        var read = new DataFrame(bytes);
        if (read.Seq == Seq.None || read.Sender.Value == 0) return false;
        if (read.IsEncapsulated)
        {
            // Encapsulation never nests: the inner frame must be an original frame.
            if (read.IsSafe || !TryRead(read.Body, out var inner) || inner.IsEncapsulated) return false;
        }
        else
        {
            var pieces = new MessagePieceReader(read.Body);
            while (pieces.TryNext(out _))
            {
            }

            if (pieces.IsMalformed) return false;
        }

        frame = read;
        return true;
    }

    /// <summary>Wraps a frame without validation. Use this only for frames that were validated when they were stored.</summary>
    public static DataFrame FromValidated(ReadOnlySpan<byte> bytes) => new(bytes);

    /// <summary>Writes the header; pieces follow at <see cref="HeaderBytes"/>.</summary>
    public static void WriteHeader(Span<byte> buffer, byte flags, NodeId sender, RingId ring, Seq seq, ulong firstCounter)
    {
        var writer = new PacketWriter(buffer);
        writer.WriteByte((byte)PacketKind.Data);
        writer.WriteByte(flags);
        writer.WriteUInt16(sender.Value);
        writer.WriteRingId(ring);
        writer.WriteUInt64(seq.Value);
        writer.WriteUInt64(firstCounter);
    }
}

/// <summary>One piece of a frame: a whole message, or a fragment of one.</summary>
internal readonly ref struct MessagePiece(byte flags, byte service, ushort fragment, uint total, ReadOnlySpan<byte> payload)
{
    public const byte FirstFlag = 1;
    public const byte LastFlag = 2;
    public const byte SafeFlag = 4;

    /// <summary>
    /// Marks the rest of the frame as padding. Frames in one burst have equal size so that UDP segmentation offload can send them from one
    /// buffer.
    /// </summary>
    public const byte PaddingFlag = 8;

    public bool IsFirst => (flags & FirstFlag) != 0;

    public bool IsLast => (flags & LastFlag) != 0;

    public bool IsWhole => IsFirst && IsLast;

    public DeliveryLevel Level => (flags & SafeFlag) != 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed;

    public byte Service => service;

    /// <summary>The zero-based index of the fragment within its message.</summary>
    public ushort FragmentIndex => fragment;

    /// <summary>The length of the whole message. Set only on the first fragment.</summary>
    public uint TotalMessageBytes => total;

    public ReadOnlySpan<byte> Payload { get; } = payload;
}

/// <summary>Iterates over the pieces in a frame body.</summary>
internal ref struct MessagePieceReader(ReadOnlySpan<byte> body)
{
    private const byte WholeFlags = MessagePiece.FirstFlag | MessagePiece.LastFlag;

    private ReadOnlySpan<byte> _rest = body;

    /// <summary>True if the body failed to parse.</summary>
    public bool IsMalformed { get; private set; }

    // Hot path: every node runs this twice per message, so it reads the header directly instead of using a PacketReader.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryNext(out MessagePiece piece)
    {
        piece = default;
        var rest = _rest;
        if (rest.IsEmpty || rest[0] == MessagePiece.PaddingFlag) return false;
        var flags = rest[0];
        var isFirst = (flags & MessagePiece.FirstFlag) != 0;
        var isWhole = (flags & WholeFlags) == WholeFlags;
        var header = isWhole ? 4 : isFirst ? 10 : 6;
        if (rest.Length < header || (flags & ~(WholeFlags | MessagePiece.SafeFlag)) != 0) return MarkMalformed();
        var length = BinaryPrimitives.ReadUInt16LittleEndian(rest[2..]);
        var fragment = isWhole ? (ushort)0 : BinaryPrimitives.ReadUInt16LittleEndian(rest[4..]);
        if (rest.Length - header < length || (fragment == 0) != isFirst) return MarkMalformed();
        var total = isFirst && !isWhole ? BinaryPrimitives.ReadUInt32LittleEndian(rest[6..]) : 0;
        piece = new MessagePiece(flags, rest[1], fragment, total, rest.Slice(header, length));
        _rest = rest[(header + length)..];
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool MarkMalformed()
    {
        IsMalformed = true;
        return false;
    }
}
