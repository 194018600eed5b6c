using System.Buffers.Binary;

namespace Membership.Client.Replicas;

/// <summary>Writes the fields of a command into a buffer that has room for them.</summary>
internal ref struct CommandWriter(Span<byte> buffer)
{
    public const int LengthBytes = sizeof(ushort);

    private readonly Span<byte> _buffer = buffer;

    public int Length { get; private set; }

    public static int GetSize(string key) => LengthBytes + ValueCodec.StrictUtf8.GetByteCount(key);

    public void Byte(byte value) => _buffer[Length++] = value;

    public void Number(long value)
    {
        BinaryPrimitives.WriteInt64LittleEndian(_buffer[Length..], value);
        Length += sizeof(long);
    }

    public void Key(string key) => EndField(ValueCodec.StrictUtf8.GetBytes(key, _buffer[(Length + LengthBytes)..]));

    public void Bytes(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_buffer[(Length + LengthBytes)..]);
        EndField(bytes.Length);
    }

    private void EndField(int length)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(_buffer[Length..], checked((ushort)length));
        Length += LengthBytes + length;
    }
}

/// <summary>Reads the fields that a <see cref="CommandWriter"/> wrote. Throws if the command ends too early.</summary>
internal ref struct CommandReader(ReadOnlySpan<byte> command)
{
    public ReadOnlySpan<byte> Rest { get; private set; } = command;

    public byte Byte() => Take(1)[0];

    public long Number() => BinaryPrimitives.ReadInt64LittleEndian(Take(sizeof(long)));

    /// <summary>Reads a value, or the UTF-8 of a key.</summary>
    public ReadOnlySpan<byte> Bytes() => Take(BinaryPrimitives.ReadUInt16LittleEndian(Take(CommandWriter.LengthBytes)));

    private ReadOnlySpan<byte> Take(int length)
    {
        var taken = Rest[..length];
        Rest = Rest[length..];
        return taken;
    }
}
