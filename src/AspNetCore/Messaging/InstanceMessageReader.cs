using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Membership.AspNetCore.Messaging;

/// <summary>Reads a message between instances. Every method throws <see cref="InvalidDataException"/> if it is too short.</summary>
/// <remarks>
/// A message has the sender's number for it (8 bytes), its kind (1 byte) and its fields. Each field begins with its length or count
/// (4 bytes). Strings are UTF-16, which preserves any .NET string. Different versions of an application exchange these messages during a
/// deployment, so the meaning of a kind never changes.
/// </remarks>
internal struct InstanceMessageReader
{
    public const int HeaderBytes = sizeof(long) + 1;

    /// <summary>The kind of a message without fields, which only its sender awaits. No handler sees it.</summary>
    public const byte ProbeKind = 0;

    /// <summary>The kind of a message whose fields are whole messages. No handler sees it.</summary>
    public const byte BatchKind = byte.MaxValue;

    private ReadOnlyMemory<byte> _rest;

    public InstanceMessageReader(ReadOnlyMemory<byte> message)
    {
        (_rest, Size) = (message, message.Length);
        var header = Take(HeaderBytes).Span;
        (Number, Kind) = (BinaryPrimitives.ReadInt64LittleEndian(header), header[sizeof(long)]);
    }

    public long Number { get; }

    public byte Kind { get; }

    /// <summary>The size of the whole message in bytes.</summary>
    public int Size { get; }

    public readonly bool IsAtEnd => _rest.IsEmpty;

    public ReadOnlyMemory<byte> ReadBytes() => Take(ReadLength());

    public string ReadString() => new(MemoryMarshal.Cast<byte, char>(ReadBytes().Span));

    public string[] ReadStrings()
    {
        int count = ReadLength();
        if (count == 0) return [];
        var texts = new string[count];
        for (int index = 0; index < count; index++) texts[index] = ReadString();
        return texts;
    }

    private int ReadLength()
    {
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(Take(sizeof(uint)).Span);
        return length <= _rest.Length ? (int)length : throw new InvalidDataException("A field is longer than the message.");
    }

    private ReadOnlyMemory<byte> Take(int bytes)
    {
        if (bytes > _rest.Length) throw new InvalidDataException("The message is truncated.");
        var taken = _rest[..bytes];
        _rest = _rest[bytes..];
        return taken;
    }
}
