using System.Runtime.CompilerServices;

namespace Membership.Grpc.Messages;

/// <summary>
/// Reads the fields of a protobuf message in place, for high-rate streams where an object per message would cost too much.
/// </summary>
/// <remarks>The caller should skip unknown fields. Groups are rejected. See protobuf.dev, "Encoding".</remarks>
/// <param name="message">The encoded message. Returned spans point into this buffer.</param>
public ref struct WireReader(ReadOnlySpan<byte> message)
{
    private const uint VarintWireType = 0;
    private const uint Fixed64WireType = 1;
    private const uint LengthDelimitedWireType = 2;
    private const uint Fixed32WireType = 5;

    private readonly ReadOnlySpan<byte> _message = message;
    private int _position;
    private uint _tag;
    private ulong _value;   // the value of a varint field, or the length of a length-delimited field

    /// <summary>The field number of the current field.</summary>
    public readonly int Field => (int)(_tag >> 3);

    /// <summary>The value of the current field if it is a varint.</summary>
    public readonly ulong Number => _value;

    /// <summary>True if the current field is a varint. <see cref="Number"/> then holds its value.</summary>
    public readonly bool IsNumber => GetWireType(_tag) == VarintWireType;

    /// <summary>
    /// True if the current field is length-delimited (a string, bytes or a message). <see cref="Bytes"/> then holds its value.
    /// </summary>
    public readonly bool IsBytes => GetWireType(_tag) == LengthDelimitedWireType;

    /// <summary>The number of bytes of the message that have not been read yet.</summary>
    public readonly int Left => _message.Length - _position;

    /// <summary>The value of the current field if it is a string, bytes or a message.</summary>
    public readonly ReadOnlySpan<byte> Bytes => IsBytes ? _message.Slice(_position - (int)_value, (int)_value) : default;

    /// <summary>Advances to the next field. Returns false at the end of the message.</summary>
    /// <remarks>
    /// This method is inlined so that the position stays in a register, which halves the time for a message with many small fields. Rare
    /// cases and errors are handled in separate methods.
    /// </remarks>
    /// <exception cref="InvalidDataException">The bytes are not a valid protobuf message.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Next()
    {
        var at = _position;
        if (at == _message.Length) return false;
        uint tag = _message[at++];
        if (tag >= 0x80)
        {
            tag = ReadMultiByteTag(_message[(at - 1)..], out var length);
            at += length - 1;
        }
        var valueAt = at;
        if (tag < 1 << 3 || (uint)at >= (uint)_message.Length) throw InvalidTagError(tag);
        ulong value = _message[at++];
        if (value >= 0x80 && (GetWireType(tag) is VarintWireType or LengthDelimitedWireType))
        {
            value = Varint.Read(_message[valueAt..], out var length);
            if (length == 0) throw UnterminatedVarintError();
            at += length - 1;
        }
        if (GetWireType(tag) == LengthDelimitedWireType)
        {
            if (value > (ulong)(_message.Length - at)) throw TruncatedFieldError(value, _message.Length - at);
            at += (int)value;
        }
        else if (GetWireType(tag) != VarintWireType) at = valueAt + GetFixedLength(tag, _message.Length - valueAt);
        (_position, _tag, _value) = (at, tag, value);
        return true;
    }

    private static uint GetWireType(uint tag) => tag & 7;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static uint ReadMultiByteTag(ReadOnlySpan<byte> message, out int length)
    {
        var tag = Varint.Read(message, out length);
        if (length == 0) throw UnterminatedVarintError();
        return tag <= uint.MaxValue ? (uint)tag : throw InvalidTagError(tag);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static int GetFixedLength(uint tag, int left)
    {
        var length = GetWireType(tag) switch
        {
            Fixed64WireType => sizeof(ulong),
            Fixed32WireType => sizeof(uint),
            _ => throw new InvalidDataException($"a field has the unsupported wire type {GetWireType(tag)}"),
        };
        return length <= left ? length : throw TruncatedFieldError((ulong)length, left);
    }

    private static InvalidDataException InvalidTagError(ulong tag) => new($"tag {tag} is invalid or is not followed by a value");

    private static InvalidDataException UnterminatedVarintError() => new("a varint is truncated or too long");

    private static InvalidDataException TruncatedFieldError(ulong length, int left) =>
        new($"a field has a length of {length} bytes, but only {left} remain");
}
