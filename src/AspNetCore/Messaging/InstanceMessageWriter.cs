using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Membership.AspNetCore.Messaging;

/// <summary>Builds a message in a buffer that the thread reuses. <see cref="InstanceMessageReader"/> describes the format.</summary>
internal sealed class InstanceMessageWriter : IBufferWriter<byte>, IDisposable
{
    private const int RetainedBytesMax = 64 << 10;

    [ThreadStatic]
    private static InstanceMessageWriter? _idle;

    private readonly ArrayBufferWriter<byte> _buffer = new(1024);

    private InstanceMessageWriter()
    {
    }

    /// <summary>The whole message, beginning with the room for its number.</summary>
    public Memory<byte> Written => MemoryMarshal.AsMemory(_buffer.WrittenMemory);

    public static InstanceMessageWriter Begin(byte kind)
    {
        (var writer, _idle) = (_idle ?? new InstanceMessageWriter(), null);
        writer.GetSpan(InstanceMessageReader.HeaderBytes)[sizeof(long)] = kind;
        writer.Advance(InstanceMessageReader.HeaderBytes);
        return writer;
    }

    public void WriteString(string text)
    {
        WriteLength(text.Length * sizeof(char));
        _buffer.Write(MemoryMarshal.AsBytes(text.AsSpan()));
    }

    public void WriteStrings(IReadOnlyList<string> texts)
    {
        WriteLength(texts.Count);
        for (int index = 0; index < texts.Count; index++) WriteString(texts[index]);
    }

    /// <summary>Begins a field of bytes, whose content the caller writes. Pass the result to <see cref="EndBytes"/>.</summary>
    public int BeginBytes()
    {
        WriteLength(0);
        return _buffer.WrittenCount;
    }

    public void EndBytes(int start) =>
        BinaryPrimitives.WriteInt32LittleEndian(Written.Span[(start - sizeof(int))..], _buffer.WrittenCount - start);

    public void Advance(int count) => _buffer.Advance(count);

    public Memory<byte> GetMemory(int sizeHint = 0) => _buffer.GetMemory(sizeHint);

    public Span<byte> GetSpan(int sizeHint = 0) => _buffer.GetSpan(sizeHint);

    public void Dispose()
    {
        _buffer.ResetWrittenCount();
        if (_buffer.Capacity <= RetainedBytesMax) _idle = this;
    }

    private void WriteLength(int length)
    {
        BinaryPrimitives.WriteInt32LittleEndian(GetSpan(sizeof(int)), length);
        Advance(sizeof(int));
    }
}
