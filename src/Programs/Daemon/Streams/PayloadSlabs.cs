namespace Membership.Daemon.Streams;

/// <summary>Memory for payloads that are freed in the order of their allocation. Not thread-safe.</summary>
/// <remarks>
/// An array for each payload would live long enough to be promoted, and the collections and page faults would pause the ring. Payloads of
/// any length therefore share slabs, and a slab is reused once its last payload is freed.
/// </remarks>
internal sealed class PayloadSlabs
{
    /// <summary>A larger payload gets an array of its own, which is never reused.</summary>
    public const int SharedBytesMax = 128 * 1024;

    private const int SlabBytes = 8 * SharedBytesMax;

    private byte[] _filling = [];
    private int _filledBytes;
    private byte[]? _draining;
    private byte[]? _spare;

    public ArraySegment<byte> Allocate(int bytes)
    {
        if (bytes > SharedBytesMax) return GC.AllocateUninitializedArray<byte>(bytes);
        if (_filling.Length - _filledBytes < bytes)
            (_filling, _filledBytes, _spare) = (_spare ?? GC.AllocateUninitializedArray<byte>(SlabBytes), 0, null);
        _filledBytes += bytes;
        return new ArraySegment<byte>(_filling, _filledBytes - bytes, bytes);
    }

    public void Free(ArraySegment<byte> oldest)
    {
        if (oldest.Count <= SharedBytesMax && oldest.Array != _draining) (_spare, _draining) = (_draining, oldest.Array);
    }
}
