using System.Buffers;
using System.Text;

namespace Membership.Client.Replicas;

/// <summary>Writes base-128 varints, and byte strings and lists that begin with their length.</summary>
internal sealed class ReplicaEncoder(int capacity = 128)
{
    private const int NumberBytesMax = 10;

    private readonly ArrayBufferWriter<byte> _buffer = new(capacity);

    public ReadOnlyMemory<byte> Written => _buffer.WrittenMemory;

    public ReplicaEncoder Clear()
    {
        _buffer.ResetWrittenCount();
        return this;
    }

    public ReplicaEncoder Number(long value)
    {
        var target = _buffer.GetSpan(NumberBytesMax);
        var (rest, length) = ((ulong)value, 0);
        for (; rest >= 0x80; rest >>= 7) target[length++] = (byte)(rest | 0x80);
        target[length] = (byte)rest;
        _buffer.Advance(length + 1);
        return this;
    }

    public ReplicaEncoder Flag(bool value) => Number(value ? 1 : 0);

    public ReplicaEncoder Bytes(ReadOnlySpan<byte> value)
    {
        Number(value.Length);
        _buffer.Write(value);
        return this;
    }

    public ReplicaEncoder Text(string value) => Bytes(Encoding.UTF8.GetBytes(value));

    public ReplicaEncoder List<T>(T[] items, Action<T, ReplicaEncoder> encode)
    {
        Number(items.Length);
        foreach (var item in items) encode(item, this);
        return this;
    }
}

/// <summary>Reads the output of <see cref="ReplicaEncoder"/>. Throws <see cref="InvalidDataException"/> if it is malformed.</summary>
internal ref struct ReplicaDecoder(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;

    public delegate T Item<out T>(ref ReplicaDecoder source);

    public readonly bool IsAtEnd => _rest.IsEmpty;

    public long Number()
    {
        long value = 0;
        for (int shift = 0; shift < 64 && !_rest.IsEmpty; shift += 7)
        {
            byte next = _rest[0];
            _rest = _rest[1..];
            value |= (long)(next & 0x7f) << shift;
            if (next < 0x80) return value;
        }
        throw new InvalidDataException("a number is incomplete");
    }

    public bool Flag() => Number() != 0;

    public ReadOnlySpan<byte> Bytes()
    {
        int length = Length();
        var value = _rest[..length];
        _rest = _rest[length..];
        return value;
    }

    public string Text() => Encoding.UTF8.GetString(Bytes());

    public T[] List<T>(Item<T> decode)
    {
        var items = Length() is > 0 and var count ? new T[count] : [];
        for (int index = 0; index < items.Length; index++) items[index] = decode(ref this);
        return items;
    }

    private int Length() =>
        Number() is >= 0 and var length && length <= _rest.Length ? (int)length : throw new InvalidDataException("a length is too large");
}
