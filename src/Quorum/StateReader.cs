using System.Buffers.Binary;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>
/// Reads the format of <see cref="StateWriter"/>. Checks every length against the remaining input, and records a failure instead of
/// throwing.
/// </summary>
public ref struct StateReader(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _unreadBytes = bytes;

    /// <summary>The protocol version that the input was written for. See <see cref="QuorumState.ProtocolVersion"/>.</summary>
    public uint ProtocolVersion { get; set; }

    /// <summary>True if the input was truncated or invalid. Values read after the failure are meaningless.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>True if the whole input has been read without a failure.</summary>
    public readonly bool IsComplete => !HasFailed && _unreadBytes.IsEmpty;

    /// <summary>Marks the input as invalid and discards the rest of it.</summary>
    public void MarkFailed()
    {
        HasFailed = true;
        _unreadBytes = default;
    }

    public byte ReadByte() => ReadBytes(1) is { Length: 1 } span ? span[0] : (byte)0;

    public bool ReadBoolean()
    {
        var value = ReadByte();
        if (value > 1) MarkFailed();
        return value == 1;
    }

    public ushort ReadUInt16() => ReadBytes(2) is { Length: 2 } span ? BinaryPrimitives.ReadUInt16LittleEndian(span) : (ushort)0;

    public uint ReadUInt32() => ReadBytes(4) is { Length: 4 } span ? BinaryPrimitives.ReadUInt32LittleEndian(span) : 0;

    public ulong ReadUInt64() => ReadBytes(8) is { Length: 8 } span ? BinaryPrimitives.ReadUInt64LittleEndian(span) : 0;

    public RingId ReadRingId() => new(ReadNodeId(), ReadUInt64(), ReadUInt64());

    public NodeId ReadNodeId() => new(ReadUInt16());

    public NodeId[] ReadNodeIds()
    {
        var nodes = new NodeId[ReadCount(sizeof(ushort))];
        for (var i = 0; i < nodes.Length; i++) nodes[i] = ReadNodeId();
        return nodes;
    }

    public string ReadString() => Encoding.UTF8.GetString(ReadBlob());

    public string[] ReadStrings()
    {
        var texts = new string[ReadCount(sizeof(uint))];
        for (var i = 0; i < texts.Length; i++) texts[i] = ReadString();
        return texts;
    }

    public byte[][] ReadBlobs()
    {
        var blobs = new byte[ReadCount(sizeof(uint))][];
        for (var i = 0; i < blobs.Length; i++) blobs[i] = ReadBlob().ToArray();
        return blobs;
    }

    public ReadOnlySpan<byte> ReadBlob()
    {
        var length = ReadUInt32();
        if (length <= _unreadBytes.Length) return ReadBytes((int)length);
        MarkFailed();
        return default;
    }

    /// <summary>Reads a 16-bit element count and validates it with <see cref="ValidateCount"/>.</summary>
    public int ReadCount(int bytesEach) => ValidateCount(ReadUInt16(), bytesEach);

    /// <summary>
    /// Returns the count if the remaining input can hold that many elements of the given minimum size; otherwise fails. This stops a
    /// corrupt count from causing a large allocation.
    /// </summary>
    public int ValidateCount(int count, int bytesEach)
    {
        if (count * bytesEach <= _unreadBytes.Length) return count;
        MarkFailed();
        return 0;
    }

    private ReadOnlySpan<byte> ReadBytes(int count)
    {
        if (_unreadBytes.Length < count)
        {
            MarkFailed();
            return default;
        }

        var taken = _unreadBytes[..count];
        _unreadBytes = _unreadBytes[count..];
        return taken;
    }
}
