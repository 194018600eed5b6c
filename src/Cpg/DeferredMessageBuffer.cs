using Membership.Totem;

namespace Membership.Cpg;

/// <summary>Buffers delivered messages, in order, until the join list exchange of a new view ends.</summary>
/// <remarks>
/// Payloads are copied into chunks. The size is bounded, because all nodes reject new sends above
/// <see cref="CpgOptions.BufferedBytesMax"/>; only messages already queued can follow.
/// </remarks>
internal sealed class DeferredMessageBuffer
{
    private const int ChunkBytes = 64 * 1024;
    private const int EntryBytes = 96;

    private readonly List<Entry> _entries = [];
    private byte[] _chunk = [];
    private int _chunkBytesUsed;

    private readonly record struct Entry(Delivery Delivery, byte[] Chunk, int Offset, int Length);

    /// <summary>The memory in use, in bytes.</summary>
    public long BytesInUse { get; private set; }

    public int Count => _entries.Count;

    public void Add(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        if (_chunk.Length - _chunkBytesUsed < payload.Length)
            (_chunk, _chunkBytesUsed) = (new byte[Math.Max(ChunkBytes, payload.Length)], 0);
        payload.CopyTo(_chunk.AsSpan(_chunkBytesUsed));
        _entries.Add(new Entry(delivery, _chunk, _chunkBytesUsed, payload.Length));
        _chunkBytesUsed += payload.Length;
        BytesInUse += payload.Length + EntryBytes;
    }

    /// <summary>Returns the message at an index. The payload is valid until <see cref="Clear"/>.</summary>
    public ReadOnlySpan<byte> Read(int index, out Delivery delivery)
    {
        var entry = _entries[index];
        delivery = entry.Delivery;
        return entry.Chunk.AsSpan(entry.Offset, entry.Length);
    }

    public void Clear()
    {
        _entries.Clear();
        _entries.TrimExcess();
        (_chunk, _chunkBytesUsed, BytesInUse) = ([], 0, 0);
    }
}
