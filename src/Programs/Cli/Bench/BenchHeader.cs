using System.Buffers.Binary;

namespace Membership.Cli.Bench;

/// <summary>The header of a benchmark payload: sender, sequence number and scheduled send time.</summary>
/// <param name="RunId">A random id of the sending process.</param>
/// <param name="Sender">The index of the sender within that process.</param>
/// <param name="SequenceNumber">The sender's message sequence number, starting at 0.</param>
/// <param name="IsAfterIdle">Whether the message was sent on an idle ring to measure first-message latency.</param>
/// <param name="SentNs">The send time in CLOCK_MONOTONIC nanoseconds. Comparable only on the same host.</param>
internal readonly record struct BenchHeader(uint RunId, ushort Sender, uint SequenceNumber, bool IsAfterIdle, long SentNs)
{
    /// <summary>The size of the header in bytes, which is also the minimum benchmark payload size.</summary>
    public const int Bytes = 24;

    private const uint Magic = 0x3142_524d; // "MRB1"

    /// <summary>Writes the header at the start of a payload.</summary>
    public void Write(Span<byte> payload)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(payload, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(payload[4..], RunId);
        BinaryPrimitives.WriteUInt16LittleEndian(payload[8..], Sender);
        BinaryPrimitives.WriteUInt16LittleEndian(payload[10..], IsAfterIdle ? (ushort)1 : (ushort)0);
        BinaryPrimitives.WriteUInt32LittleEndian(payload[12..], SequenceNumber);
        BinaryPrimitives.WriteInt64LittleEndian(payload[16..], SentNs);
    }

    /// <summary>Reads the header from a payload. Returns false if the payload is not a benchmark message.</summary>
    public static bool TryRead(ReadOnlySpan<byte> payload, out BenchHeader stamp)
    {
        stamp = default;
        if (payload.Length < Bytes || BinaryPrimitives.ReadUInt32LittleEndian(payload) != Magic)
            return false;
        stamp = new BenchHeader(
            BinaryPrimitives.ReadUInt32LittleEndian(payload[4..]),
            BinaryPrimitives.ReadUInt16LittleEndian(payload[8..]),
            BinaryPrimitives.ReadUInt32LittleEndian(payload[12..]),
            BinaryPrimitives.ReadUInt16LittleEndian(payload[10..]) != 0,
            BinaryPrimitives.ReadInt64LittleEndian(payload[16..]));
        return true;
    }
}
