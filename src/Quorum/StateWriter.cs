using System.Buffers.Binary;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>
/// Serializes messages between members and records on disk. Numbers are little-endian; strings and lists are prefixed with their length.
/// </summary>
public sealed class StateWriter
{
    private readonly List<byte> _bytes = [];

    /// <summary>The protocol version that the reader will use. See <see cref="QuorumState.ProtocolVersion"/>.</summary>
    public uint ProtocolVersion { get; init; }

    /// <summary>Replaces each string before it is written; null writes strings unchanged.</summary>
    public Func<string, string>? MapText { get; init; }

    /// <summary>The number of bytes written so far.</summary>
    public int Length => _bytes.Count;

    public byte[] ToArray() => [.. _bytes];

    /// <summary>Appends bytes that are already serialized, without a length prefix.</summary>
    public void WriteRawBytes(ReadOnlySpan<byte> bytes) => _bytes.AddRange(bytes);

    public void WriteByte(byte value) => _bytes.Add(value);

    public void WriteBoolean(bool value) => _bytes.Add(value ? (byte)1 : (byte)0);

    public void WriteUInt16(ushort value)
    {
        Span<byte> span = stackalloc byte[2];
        BinaryPrimitives.WriteUInt16LittleEndian(span, value);
        _bytes.AddRange(span);
    }

    public void WriteUInt32(uint value)
    {
        Span<byte> span = stackalloc byte[4];
        BinaryPrimitives.WriteUInt32LittleEndian(span, value);
        _bytes.AddRange(span);
    }

    public void WriteUInt64(ulong value)
    {
        Span<byte> span = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64LittleEndian(span, value);
        _bytes.AddRange(span);
    }

    public void WriteRingId(RingId ring)
    {
        WriteNodeId(ring.Representative);
        WriteUInt64(ring.Sequence);
        WriteUInt64(ring.Incarnation);
    }

    public void WriteNodeId(NodeId node) => WriteUInt16(node.Value);

    public void WriteNodeIds(IReadOnlyCollection<NodeId> nodes)
    {
        WriteUInt16((ushort)nodes.Count);
        foreach (var node in nodes) WriteNodeId(node);
    }

    public void WriteString(string text) => WriteBlob(Encoding.UTF8.GetBytes(MapText is { } map ? map(text) : text));

    public void WriteStrings(IReadOnlyCollection<string> texts)
    {
        WriteUInt16((ushort)texts.Count);
        foreach (var text in texts) WriteString(text);
    }

    public void WriteBlobs(IReadOnlyCollection<byte[]> blobs)
    {
        WriteUInt16((ushort)blobs.Count);
        foreach (var blob in blobs) WriteBlob(blob);
    }

    public void WriteBlob(ReadOnlySpan<byte> bytes)
    {
        WriteUInt32((uint)bytes.Length);
        _bytes.AddRange(bytes);
    }
}
