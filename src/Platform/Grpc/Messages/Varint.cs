using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace Membership.Grpc.Messages;

/// <summary>
/// Reads and writes protobuf varints: seven bits per byte, least significant first, with the top bit set if another byte follows.
/// </summary>
/// <remarks>
/// Messages consist mostly of varints, so values of up to eight bytes are processed as one 64-bit word. See protobuf.dev, "Encoding".
/// </remarks>
public static class Varint
{
    /// <summary>The maximum length of a varint in bytes.</summary>
    public const int BytesMax = 10;

    private const ulong ContinuationBits = 0x8080808080808080;
    private const int PayloadBitsPerWord = 7 * sizeof(ulong);

    /// <summary>Returns the encoded length of a value in bytes.</summary>
    public static int Length(ulong value) => (BitOperations.Log2(value | 1) + 7) / 7;

    /// <summary>
    /// Reads the varint at the start of the span and reports its length in bytes. The length is 0 if the varint is truncated or too long.
    /// </summary>
    public static ulong Read(ReadOnlySpan<byte> bytes, out int length)
    {
        if (bytes.Length >= sizeof(ulong))
        {
            var word = BinaryPrimitives.ReadUInt64LittleEndian(bytes);
            if ((~word & ContinuationBits) is var stopBits and not 0)
            {
                length = (BitOperations.TrailingZeroCount(stopBits) / 8) + 1;
                // Keep the bytes up to the first one without a continuation bit.
                return PackSevenBitGroups(word & (stopBits ^ (stopBits - 1)));
            }
        }

        ulong value = 0;
        for (length = 1; length <= bytes.Length && length <= BytesMax; length++)
        {
            var next = bytes[length - 1];
            value |= (ulong)(next & 0x7f) << (7 * (length - 1));
            if (next < 0x80) return value;
        }

        length = 0;
        return 0;
    }

    /// <summary>
    /// Writes a varint at the start of the span and returns its length in bytes. Up to eight bytes may be overwritten, even for a shorter
    /// value.
    /// </summary>
    public static int Write(Span<byte> bytes, ulong value)
    {
        var length = Length(value);
        if (value >> PayloadBitsPerWord == 0 && bytes.Length >= sizeof(ulong))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(
                bytes, SpreadSevenBitGroups(value) | (ContinuationBits & ((1UL << (8 * (length - 1))) - 1)));
            return length;
        }

        for (var at = 0; at < length - 1; at++, value >>= 7) bytes[at] = (byte)(value | 0x80);
        bytes[length - 1] = (byte)value;
        return length;
    }

    // Removes the continuation bits by shifting neighbouring groups together by one, two and then four bits.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong PackSevenBitGroups(ulong word)
    {
        word = ((word & 0x7f007f007f007f00) >> 1) | (word & 0x007f007f007f007f);
        word = ((word & 0x3fff00003fff0000) >> 2) | (word & 0x00003fff00003fff);
        return ((word & 0x0fffffff00000000) >> 4) | (word & 0x000000000fffffff);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong SpreadSevenBitGroups(ulong value)
    {
        value = ((value & 0x00fffffff0000000) << 4) | (value & 0x000000000fffffff);
        value = ((value & 0x0fffc0000fffc000) << 2) | (value & 0x00003fff00003fff);
        return ((value & 0x3f803f803f803f80) << 1) | (value & 0x007f007f007f007f);
    }
}
