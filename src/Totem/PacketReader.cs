using System.Buffers.Binary;
using Membership.Links;

namespace Membership.Totem;

/// <summary>Reads little-endian fields with bounds checks. A read past the end sets <see cref="HasFailed"/> instead of throwing.</summary>
internal ref struct PacketReader(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;

    /// <summary>True once a read has gone past the end.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>The unread bytes.</summary>
    public readonly ReadOnlySpan<byte> UnreadBytes => _rest;

    /// <summary>True if all bytes have been consumed and no read has failed.</summary>
    public readonly bool IsComplete => !HasFailed && _rest.IsEmpty;

    public byte ReadByte() => ReadBytes(1) is { Length: 1 } span ? span[0] : (byte)0;

    public ushort ReadUInt16() => ReadBytes(2) is { Length: 2 } span ? BinaryPrimitives.ReadUInt16LittleEndian(span) : (ushort)0;

    public uint ReadUInt32() => ReadBytes(4) is { Length: 4 } span ? BinaryPrimitives.ReadUInt32LittleEndian(span) : 0;

    public ulong ReadUInt64() => ReadBytes(8) is { Length: 8 } span ? BinaryPrimitives.ReadUInt64LittleEndian(span) : 0;

    public RingId ReadRingId() => new(new NodeId(ReadUInt16()), ReadUInt64(), ReadUInt64());

    public ReadOnlySpan<byte> ReadBytes(int count)
    {
        if (_rest.Length < count)
        {
            HasFailed = true;
            _rest = default;
            return default;
        }

        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }
}

/// <summary>Writes little-endian fields into a buffer that is known to be large enough.</summary>
internal ref struct PacketWriter(Span<byte> buffer)
{
    private readonly Span<byte> _buffer = buffer;

    /// <summary>The number of bytes written so far.</summary>
    public int Length { get; private set; }

    public void WriteByte(byte value) => _buffer[Length++] = value;

    public void WriteUInt16(ushort value)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(_buffer[Length..], value);
        Length += 2;
    }

    public void WriteUInt32(uint value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(_buffer[Length..], value);
        Length += 4;
    }

    public void WriteUInt64(ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_buffer[Length..], value);
        Length += 8;
    }

    public void WriteRingId(RingId ring)
    {
        WriteUInt16(ring.Representative.Value);
        WriteUInt64(ring.Sequence);
        WriteUInt64(ring.Incarnation);
    }

    public void WriteBytes(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_buffer[Length..]);
        Length += bytes.Length;
    }
}
