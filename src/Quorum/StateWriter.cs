using System.Buffers.Binary;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>Serializes messages between members and records on disk. Numbers are little-endian; strings and lists are prefixed with their length.</summary>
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
    public void Raw(ReadOnlySpan<byte> bytes) => _bytes.AddRange(bytes);

    public void Byte(byte value) => _bytes.Add(value);

    public void Flag(bool value) => _bytes.Add(value ? (byte)1 : (byte)0);

    public void UInt16(ushort value)
    {
        Span<byte> span = stackalloc byte[2];
        BinaryPrimitives.WriteUInt16LittleEndian(span, value);
        _bytes.AddRange(span);
    }

    public void UInt32(uint value)
    {
        Span<byte> span = stackalloc byte[4];
        BinaryPrimitives.WriteUInt32LittleEndian(span, value);
        _bytes.AddRange(span);
    }

    public void UInt64(ulong value)
    {
        Span<byte> span = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64LittleEndian(span, value);
        _bytes.AddRange(span);
    }

    public void Ring(RingId ring)
    {
        Node(ring.Representative);
        UInt64(ring.Sequence);
        UInt64(ring.Incarnation);
    }

    public void Node(NodeId node) => UInt16(node.Value);

    public void Nodes(IReadOnlyCollection<NodeId> nodes)
    {
        UInt16((ushort)nodes.Count);
        foreach (var node in nodes) Node(node);
    }

    public void Text(string text) => Blob(Encoding.UTF8.GetBytes(MapText is { } map ? map(text) : text));

    public void Texts(IReadOnlyCollection<string> texts)
    {
        UInt16((ushort)texts.Count);
        foreach (var text in texts) Text(text);
    }

    public void Blobs(IReadOnlyCollection<byte[]> blobs)
    {
        UInt16((ushort)blobs.Count);
        foreach (var blob in blobs) Blob(blob);
    }

    public void Blob(ReadOnlySpan<byte> bytes)
    {
        UInt32((uint)bytes.Length);
        _bytes.AddRange(bytes);
    }
}
