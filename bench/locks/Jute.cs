using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Membership.Bench.Locks;

/// <summary>Writes Jute, ZooKeeper's wire encoding: big-endian integers, and a length prefix before each variable-length value.</summary>
internal sealed class JuteWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new();

    public JuteWriter() => WriteInt32(0);   // A placeholder for the frame length, which ToFrame fills in.

    public void WriteInt32(int value)
    {
        BinaryPrimitives.WriteInt32BigEndian(_bytes.GetSpan(sizeof(int)), value);
        _bytes.Advance(sizeof(int));
    }

    public void WriteInt64(long value)
    {
        BinaryPrimitives.WriteInt64BigEndian(_bytes.GetSpan(sizeof(long)), value);
        _bytes.Advance(sizeof(long));
    }

    public void WriteBoolean(bool value) => _bytes.Write([value ? (byte)1 : (byte)0]);

    public void WriteBytes(ReadOnlySpan<byte> value)
    {
        WriteInt32(value.Length);
        _bytes.Write(value);
    }

    public void WriteString(string value) => WriteBytes(Encoding.UTF8.GetBytes(value));

    public byte[] ToFrame()
    {
        var frame = _bytes.WrittenSpan.ToArray();
        BinaryPrimitives.WriteInt32BigEndian(frame, frame.Length - sizeof(int));
        return frame;
    }
}

/// <summary>Reads the encoding that <see cref="JuteWriter"/> writes, from a frame without its length prefix.</summary>
internal sealed class JuteReader(byte[] frame)
{
    private int _offset;

    public int ReadInt32() => BinaryPrimitives.ReadInt32BigEndian(ReadBytes(sizeof(int)));

    public long ReadInt64() => BinaryPrimitives.ReadInt64BigEndian(ReadBytes(sizeof(long)));

    public string ReadString() => Encoding.UTF8.GetString(ReadBytes(ReadInt32()));

    private ReadOnlySpan<byte> ReadBytes(int bytes)
    {
        var next = frame.AsSpan(_offset, bytes);
        _offset += bytes;
        return next;
    }
}
