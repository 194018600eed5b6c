using System.Buffers.Binary;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>Reads the format of <see cref="StateWriter"/>. Checks every length against the remaining input, and records a failure instead of throwing.</summary>
public ref struct StateReader(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;

    /// <summary>The protocol version that the input was written for. See <see cref="QuorumState.ProtocolVersion"/>.</summary>
    public uint ProtocolVersion { get; set; }

    /// <summary>True if the input was truncated or invalid. Values read after the failure are meaningless.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>True if the whole input has been read without a failure.</summary>
    public readonly bool IsComplete => !HasFailed && _rest.IsEmpty;

    /// <summary>Marks the input as invalid and discards the rest of it.</summary>
    public void Fail()
    {
        HasFailed = true;
        _rest = default;
    }

    public byte Byte() => Take(1) is { Length: 1 } span ? span[0] : (byte)0;

    public bool Flag()
    {
        var value = Byte();
        if (value > 1) Fail();
        return value == 1;
    }

    public ushort UInt16() => Take(2) is { Length: 2 } span ? BinaryPrimitives.ReadUInt16LittleEndian(span) : (ushort)0;

    public uint UInt32() => Take(4) is { Length: 4 } span ? BinaryPrimitives.ReadUInt32LittleEndian(span) : 0;

    public ulong UInt64() => Take(8) is { Length: 8 } span ? BinaryPrimitives.ReadUInt64LittleEndian(span) : 0;

    public RingId Ring() => new(Node(), UInt64(), UInt64());

    public NodeId Node() => new(UInt16());

    public NodeId[] Nodes()
    {
        var nodes = new NodeId[Count(sizeof(ushort))];
        for (var i = 0; i < nodes.Length; i++) nodes[i] = Node();
        return nodes;
    }

    public string Text() => Encoding.UTF8.GetString(Blob());

    public string[] Texts()
    {
        var texts = new string[Count(sizeof(uint))];
        for (var i = 0; i < texts.Length; i++) texts[i] = Text();
        return texts;
    }

    public byte[][] Blobs()
    {
        var blobs = new byte[Count(sizeof(uint))][];
        for (var i = 0; i < blobs.Length; i++) blobs[i] = Blob().ToArray();
        return blobs;
    }

    public ReadOnlySpan<byte> Blob()
    {
        var length = UInt32();
        if (length <= _rest.Length) return Take((int)length);
        Fail();
        return default;
    }

    /// <summary>Reads a 16-bit element count and validates it with <see cref="ValidateCount"/>.</summary>
    public int Count(int bytesEach) => ValidateCount(UInt16(), bytesEach);

    /// <summary>Returns the count if the remaining input can hold that many elements of the given minimum size; otherwise fails. This stops a corrupt count from causing a large allocation.</summary>
    public int ValidateCount(int count, int bytesEach)
    {
        if (count * bytesEach <= _rest.Length) return count;
        Fail();
        return 0;
    }

    private ReadOnlySpan<byte> Take(int count)
    {
        if (_rest.Length < count)
        {
            Fail();
            return default;
        }

        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }
}
