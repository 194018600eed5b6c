using System.Runtime.InteropServices;
using System.Text;

namespace Membership.Corosync.Ipc;

/// <summary>Reads a request field by field, in the layout of its C structure. See <see cref="IpcMessage"/>.</summary>
/// <remarks>Every method throws <see cref="InvalidDataException"/> if the request is too short.</remarks>
internal ref struct IpcReader
{
    private readonly ReadOnlySpan<byte> _request;
    private int _position;

    public IpcReader(ReadOnlySpan<byte> request)
    {
        _request = request;
        Id = Field<int>();
        Field<int>();   // the size
    }

    /// <summary>The type of the request within its service.</summary>
    public int Id { get; }

    /// <summary>Reads a field that is aligned to 8 bytes.</summary>
    public unsafe T Field<T>() where T : unmanaged => MemoryMarshal.Read<T>(Bytes((ulong)sizeof(T)));

    /// <summary>Reads a field that directly follows the previous one.</summary>
    public unsafe T Packed<T>() where T : unmanaged => MemoryMarshal.Read<T>(Take((ulong)sizeof(T)));

    /// <summary>Reads an array that is aligned to 8 bytes.</summary>
    public ReadOnlySpan<byte> Bytes(ulong count)
    {
        Take((ulong)(-_position & 7));
        return Take(count);
    }

    /// <summary>Reads the text in a character array of the given size, up to the first NUL.</summary>
    public string PackedText(ulong size) => Decode(Take(size));

    /// <summary>Reads a <c>mar_name_t</c>.</summary>
    public string Name()
    {
        var length = Math.Min((int)Field<ushort>(), IpcMessage.NameBytes);
        return Decode(Bytes(IpcMessage.NameBytes)[..length]);
    }

    private static string Decode(ReadOnlySpan<byte> text) =>
        Encoding.UTF8.GetString(text.IndexOf((byte)0) is >= 0 and var end ? text[..end] : text);

    private ReadOnlySpan<byte> Take(ulong count)
    {
        if (count > (ulong)(_request.Length - _position)) throw new InvalidDataException("the request is truncated");
        _position += (int)count;
        return _request.Slice(_position - (int)count, (int)count);
    }
}
