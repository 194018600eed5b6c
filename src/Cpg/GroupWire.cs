using System.Buffers.Binary;
using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg;

/// <summary>The first byte of a process group message. The upper four bits are zero.</summary>
/// <remarks>
/// Slots, sessions, pids, counts and part numbers are varints. Slots count from 1. Session 0xFFFFFFFF and pid 0 are ordinary values.
/// </remarks>
internal enum GroupMessageKind : byte
{
    /// <summary>Slot, payload.</summary>
    Message = 1,

    /// <summary>Slot, session, pid, and the group's name in UTF-8 to the end of the message.</summary>
    Join = 2,

    /// <summary>Reason u8 (1 leave, 2 process down), then one or more slots in ascending order.</summary>
    Leave = 3,

    /// <summary>
    /// Flags u8 (bit 0: last part), part number from 0, ring id, then groups to the end of the message. A group is a name with its length
    /// u8, a count of at least 1, and that many triples of slot, session and pid.
    /// </summary>
    /// <remarks>
    /// Names ascend in byte order across all parts, and sessions ascend within a group. A name may be repeated with higher sessions, to
    /// continue a large group in the next part. Only the last part may be empty.
    /// </remarks>
    JoinList = 4,

    /// <summary>
    /// To the end of the message: session, a varint length, and that many bytes: process id u32, then host, program and label, each with a
    /// length u8. Length 0 ends the description.
    /// </summary>
    Describe = 5,

    /// <summary>Slot, a W3C traceparent of 55 ASCII bytes, payload.</summary>
    TracedMessage = 6,

    /// <summary>From protocol version 7 on: a <see cref="Message"/> that all members answer at once.</summary>
    Question = 7,

    /// <summary>From protocol version 7 on: a <see cref="TracedMessage"/> that all members answer at once.</summary>
    TracedQuestion = 8,
}

/// <summary>Serializes process group messages.</summary>
/// <remarks>
/// <para>
/// Every member drops these messages, and counts them by reason: an unknown kind or flag, missing or trailing bytes, a join with a slot
/// that is in use, a leave or a message with a slot that is no membership, a join list for another ring, and any message from a node whose
/// groups are not known. A malformed join list for the current ring counts as empty, so that no member waits for it.
/// </para>
/// <para>
/// A received name must have 1 to 255 bytes of valid UTF-8 without control characters. The rule for new names is stricter, but depends on
/// the runtime's Unicode tables, and all members must accept or drop a message identically.
/// </para>
/// </remarks>
internal static class GroupWire
{
    /// <summary>The maximum size of the header (kind, slot and trace context) that precedes a payload.</summary>
    public const int MessageHeaderBytesMax = 1 + VarintBytesMax + TraceParent.Bytes;

    /// <summary>Control messages are split at this size, so that they interleave with other nodes' traffic.</summary>
    public const int ControlMessageBytesMax = 32 * 1024;

    public const int VarintBytesMax = 5;

    public const byte LastPartFlag = 1;

    private const int RingIdBytes = 2 + 8 + 8;

    /// <summary>Writes the header that precedes a payload and returns its length.</summary>
    public static int WriteMessageHeader(
        Span<byte> header, uint slot, ReadOnlySpan<byte> traceParent = default, bool expectsAnswers = false)
    {
        header[0] = (byte)(expectsAnswers
            ? traceParent.IsEmpty ? GroupMessageKind.Question : GroupMessageKind.TracedQuestion
            : traceParent.IsEmpty ? GroupMessageKind.Message : GroupMessageKind.TracedMessage);
        var length = 1 + WriteVarint(header[1..], slot);
        traceParent.CopyTo(header[length..]);
        return length + traceParent.Length;
    }

    public static int WriteVarint(Span<byte> destination, uint value)
    {
        var length = 0;
        for (; value >= 0x80; value >>= 7) destination[length++] = (byte)(value | 0x80);
        destination[length++] = (byte)value;
        return length;
    }

    public static int WriteJoinListHeader(Span<byte> destination, uint part, RingId ring)
    {
        destination[0] = (byte)GroupMessageKind.JoinList;
        destination[1] = 0;
        var length = 2 + WriteVarint(destination[2..], part);
        BinaryPrimitives.WriteUInt16LittleEndian(destination[length..], ring.Representative.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[(length + 2)..], ring.Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[(length + 10)..], ring.Incarnation);
        return length + RingIdBytes;
    }
}

/// <summary>Parses process group messages. Every read is bounds-checked, and all reads after a failed one also fail.</summary>
internal ref struct GroupMessageReader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The unread bytes.</summary>
    public ReadOnlySpan<byte> Remaining { get; private set; } = bytes;

    /// <summary>True if a read went past the end or found an invalid varint.</summary>
    public bool HasFailed { get; private set; }

    public readonly bool IsAtEnd => Remaining.IsEmpty;

    public byte ReadByte()
    {
        var read = ReadBytes(1);
        return read.IsEmpty ? (byte)0 : read[0];
    }

    /// <summary>Reads a 32-bit varint: seven bits per byte, least significant first. Only the shortest encoding is accepted.</summary>
    public uint ReadVarint()
    {
        uint value = 0;
        for (var length = 0; length < GroupWire.VarintBytesMax; length++)
        {
            var nextByte = ReadByte();
            if (HasFailed) return 0;
            if (length == GroupWire.VarintBytesMax - 1 && nextByte > 0x0F) break;
            value |= (uint)(nextByte & 0x7F) << (7 * length);
            if (nextByte >= 0x80) continue;
            if (nextByte == 0 && length > 0) break;
            return value;
        }

        MarkFailed();
        return 0;
    }

    public ReadOnlySpan<byte> ReadBytes(int count)
    {
        if (HasFailed || Remaining.Length < count)
        {
            MarkFailed();
            return default;
        }

        var read = Remaining[..count];
        Remaining = Remaining[count..];
        return read;
    }

    public RingId ReadRingId()
    {
        var read = ReadBytes(18);
        if (read.IsEmpty) return RingId.None;
        return new RingId(
            new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(read)),
            BinaryPrimitives.ReadUInt64LittleEndian(read[2..]),
            BinaryPrimitives.ReadUInt64LittleEndian(read[10..]));
    }

    private void MarkFailed()
    {
        HasFailed = true;
        Remaining = default;
    }
}
