using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Membership.Bench.Locks;

/// <summary>Writes Jute, ZooKeeper's wire encoding: big-endian integers, and a length prefix before each variable-length value.</summary>
internal sealed class JuteWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new();

    public JuteWriter() => Int(0);   // A placeholder for the frame length, which ToFrame fills in.

    public void Int(int value)
    {
        BinaryPrimitives.WriteInt32BigEndian(_bytes.GetSpan(sizeof(int)), value);
        _bytes.Advance(sizeof(int));
    }

    public void Long(long value)
    {
        BinaryPrimitives.WriteInt64BigEndian(_bytes.GetSpan(sizeof(long)), value);
        _bytes.Advance(sizeof(long));
    }

    public void Flag(bool value) => _bytes.Write([value ? (byte)1 : (byte)0]);

    public void Blob(ReadOnlySpan<byte> value)
    {
        Int(value.Length);
        _bytes.Write(value);
    }

    public void Text(string value) => Blob(Encoding.UTF8.GetBytes(value));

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
    private int _place;

    public int Int() => BinaryPrimitives.ReadInt32BigEndian(Next(sizeof(int)));

    public long Long() => BinaryPrimitives.ReadInt64BigEndian(Next(sizeof(long)));

    public string Text() => Encoding.UTF8.GetString(Next(Int()));

    private ReadOnlySpan<byte> Next(int bytes)
    {
        var next = frame.AsSpan(_place, bytes);
        _place += bytes;
        return next;
    }
}
