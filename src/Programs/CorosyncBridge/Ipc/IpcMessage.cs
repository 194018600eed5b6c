using System.Runtime.InteropServices;
using System.Text;

namespace Membership.Corosync.Ipc;

/// <summary>Builds a response or an event field by field, in the layout of its C structure.</summary>
/// <remarks>corosync aligns most fields to 8 bytes (<see cref="Field"/>). The others follow directly (<see cref="Packed"/>).</remarks>
internal sealed class IpcMessage
{
    /// <summary>The capacity of a <c>mar_name_t</c>.</summary>
    public const int NameBytes = 256;

    private const int SizeOffset = 8;

    private byte[] _buffer = new byte[256];
    private int _length;

    /// <param name="id">The type of the message within its service.</param>
    public IpcMessage(int id, CsError error = CsError.Ok) => Restart(id, error);

    /// <summary>Starts another message in the same buffer.</summary>
    public IpcMessage Restart(int id, CsError error = CsError.Ok)
    {
        _length = 0;
        return Field(id).Field(0).Field(error).Align();
    }

    public IpcMessage Field<T>(T value) where T : unmanaged => Align().Packed(value);

    public IpcMessage Packed<T>(T value) where T : unmanaged => Bytes(MemoryMarshal.AsBytes(new ReadOnlySpan<T>(in value)));

    public IpcMessage Nodes(IEnumerable<uint> nodes)
    {
        foreach (var node in nodes) Packed(node);
        return this;
    }

    public IpcMessage Bytes(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Extend(bytes.Length));
        return this;
    }

    /// <summary>Writes an array of a fixed size, padded with zeros.</summary>
    public IpcMessage Bytes(ReadOnlySpan<byte> bytes, int size) => Bytes(bytes).Zeros(size - bytes.Length);

    /// <summary>Writes a character array of a fixed size.</summary>
    public IpcMessage Text(string text, int size) => Bytes(Encoding.ASCII.GetBytes(text), size);

    /// <summary>Writes a <c>mar_name_t</c>.</summary>
    public IpcMessage Name(string name) => Field((ushort)name.Length).Align().Text(name, NameBytes);

    public IpcMessage Align() => Zeros(-_length & 7);

    public IpcMessage Zeros(int count)
    {
        Extend(count).Clear();
        return this;
    }

    /// <summary>Returns the complete message, which is valid until the next change.</summary>
    public ReadOnlySpan<byte> Finish()
    {
        MemoryMarshal.Write(_buffer.AsSpan(SizeOffset), in _length);
        return _buffer.AsSpan(0, _length);
    }

    private Span<byte> Extend(int count)
    {
        if (_length + count > _buffer.Length) Array.Resize(ref _buffer, Math.Max(_length + count, 2 * _buffer.Length));
        _length += count;
        return _buffer.AsSpan(_length - count, count);
    }
}
