using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Membership.Daemon.Streams;

/// <summary>
/// A circular buffer of records with one writer and any number of independent readers. The base class of the delivery log and the group
/// log.
/// </summary>
/// <remarks>
/// The writer never waits for a reader and does not allocate for small records. Before it overwrites data, it raises the floor
/// (<c>_floor</c>), the lowest valid offset. A reader reads first and checks the floor afterwards, as with a seqlock: data from below the
/// floor may be torn and is discarded. Payloads larger than <see cref="InlineBytesMax"/> are stored outside the buffer, up to a total
/// limit. Each record starts with a <see cref="RecordPrefix"/>. If a record does not fit before the end of the buffer, a negative length
/// there marks the wraparound. A sparse index maps positions to offsets, so that a disconnected reader can resume.
/// </remarks>
internal abstract class CircularRecordLog
{
    /// <summary>
    /// The default buffer size. It holds more than 110,000 messages of 64 bytes, or 0.1 s of 1 KiB messages at full throughput.
    /// </summary>
    public const int DefaultBytes = 16 * 1024 * 1024;

    /// <summary>
    /// The limit on the total size of payloads stored outside the buffer. Evicting the oldest one also invalidates all earlier records.
    /// </summary>
    public const long LargePayloadTotalBytesMax = 48L * 1024 * 1024;

    /// <summary>The largest payload that is stored inside the circular buffer. Larger payloads get their own arrays.</summary>
    public const int InlineBytesMax = 16 * 1024;

    /// <summary>
    /// The largest external payload array that is reused for a later payload of the same length. Reuse avoids garbage collections, which
    /// pause the ring.
    /// </summary>
    public const int ReusablePayloadBytesMax = 128 * 1024;

    // The index, which maps positions to offsets, has one entry per this many records.
    private const int IndexStride = 64;

    // The floor rises in steps of this size, so that its memory barrier is needed only once per step.
    private const int FloorStepBytes = 64 * 1024;

    private readonly byte[] _buffer;
    private readonly int _mask;
    private readonly LargePayload?[] _largePayloads = new LargePayload?[(int)(LargePayloadTotalBytesMax / InlineBytesMax) + 1];
    private readonly IndexEntry[] _index;
    private readonly int _headerBytes;

    // Only the writer thread modifies these fields. Readers use the ones that are accessed through Volatile.
    private long _writeOffset;
    private long _nextPosition = 1;
    private long _lastIndexedStride = -1;   // The number of the last stride that has an index entry.
    private long _largeBytes;
    private long _largeFirst;
    private long _largeNext;
    private long _largeWritten;
    private long _lowestValidOffset;
    private long _publishedOffset;
    private long _publishedPosition;
    private bool _ended;

    /// <param name="bytes">The size of the circular buffer. Must be a power of two and at least 256 KiB.</param>
    /// <param name="headerBytes">The size of each record's header, including the prefix.</param>
    protected CircularRecordLog(int bytes, int headerBytes)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytes, 256 * 1024);
        if (!BitOperations.IsPow2(bytes)) throw new ArgumentException("the buffer size must be a power of two", nameof(bytes));
        _buffer = GC.AllocateUninitializedArray<byte>(bytes, pinned: true);   // compaction would make its unused pages resident
        _mask = bytes - 1;
        _headerBytes = headerBytes;
        _index = new IndexEntry[bytes / headerBytes / IndexStride + 2];
        Backpressure = new ReaderBackpressure(this);
    }

    /// <summary>Throttles the writer so that it does not overrun active readers.</summary>
    public ReaderBackpressure Backpressure { get; }

    /// <summary>The position of the last event that is visible to readers, or 0 if there is none yet.</summary>
    public long LastPosition => Volatile.Read(ref _publishedPosition);

    /// <summary>The position that the next appended event will get. For the writer only.</summary>
    public long NextPosition => _nextPosition;

    /// <summary>True once no more events will be published.</summary>
    public bool HasEnded => Volatile.Read(ref _ended);

    /// <summary>The offset just past the last record that is visible to readers.</summary>
    internal long PublishedOffset => Volatile.Read(ref _publishedOffset);

    /// <summary>The lowest valid offset. Data below it has been overwritten or may be overwritten at any moment.</summary>
    internal long LowestValidOffset => Volatile.Read(ref _lowestValidOffset);

    /// <summary>The offset at which the next record will be written. For the writer only.</summary>
    protected long WriteOffset => _writeOffset;

    /// <summary>
    /// Returns the data written before an offset (or in total, for <see cref="long.MaxValue"/>) as a multiple of the log's capacity. Data
    /// that lags by 1 or more is overwritten. For the writer only.
    /// </summary>
    /// <remarks>
    /// The buffer and the external payload store fill up independently. Adding their fill levels overestimates, which is the safe
    /// direction.
    /// </remarks>
    internal double GetBytesWrittenInCapacities(long offset) =>
        Math.Min(offset, _writeOffset) / (double)_buffer.Length + LargeBytesBefore(offset) / (double)LargePayloadTotalBytesMax;

    /// <summary>Marks the log as complete. Call it on the writer thread, or on any thread after the writer has stopped.</summary>
    protected void MarkEnded() => Volatile.Write(ref _ended, true);

    /// <summary>Makes the appended records visible to readers. For the writer only.</summary>
    protected void MarkPublished()
    {
        Volatile.Write(ref _publishedOffset, _writeOffset);
        Volatile.Write(ref _publishedPosition, _nextPosition - 1);
    }

    /// <summary>Reads the header of the next record and advances past the record.</summary>
    /// <param name="next">The offset to read at. On return, the offset just past the record.</param>
    /// <param name="limit">The offset at which reading stops. Must not exceed <see cref="PublishedOffset"/>.</param>
    /// <param name="record">Receives the record's header.</param>
    /// <param name="at">Receives the record's offset.</param>
    internal LogReadResult Read<T>(ref long next, long limit, out T record, out long at)
        where T : unmanaged
    {
        (record, at) = (default, next);
        while (next < limit)
        {
            at = next;
            var bytes = MemoryMarshal.Read<int>(Slice(at, sizeof(int)));
            var header = Slice(at, _headerBytes);
            // The span is shorter only at the end of the buffer.
            if (bytes > 0 && header.Length == _headerBytes) record = MemoryMarshal.Read<T>(header);
            if (!IsIntact(at)) return LogReadResult.Overwritten;
            next += Math.Abs(bytes);
            if (bytes > 0) return LogReadResult.Event;   // A negative length is the wraparound marker, so keep reading.
        }
        return LogReadResult.NoData;
    }

    /// <summary>
    /// Returns a record's payload without copying it, or false if it has been evicted. The caller must copy the data and then validate it
    /// with <see cref="IsIntact(long, RecordPrefix)"/> before trusting it.
    /// </summary>
    internal bool TryGetPayload(long at, RecordPrefix record, out ReadOnlySpan<byte> payload)
    {
        payload = Slice(at + _headerBytes, record.IsLarge ? sizeof(int) : record.Size);
        if (!record.IsLarge) return true;
        var slot = MemoryMarshal.Read<int>(payload);
        var large = IsIntact(at) ? Volatile.Read(ref _largePayloads[slot]) : null;
        payload = large?.Bytes;
        return large?.Position == record.Position;
    }

    /// <summary>
    /// Returns true if the payload was not overwritten while the caller was reading it. Payloads larger than
    /// <see cref="ReusablePayloadBytesMax"/> are never overwritten.
    /// </summary>
    internal bool IsIntact(long at, RecordPrefix record) => record.Size > ReusablePayloadBytesMax || IsIntact(at);

    /// <summary>Returns true if none of the data read so far from this offset onward has been overwritten.</summary>
    private bool IsIntact(long offset)
    {
        Volatile.ReadBarrier();   // The data reads must not be reordered after the read of the floor.
        return Volatile.Read(ref _lowestValidOffset) <= offset;
    }

    private ReadOnlySpan<byte> Slice(long offset, int bytes)
    {
        var at = (int)(offset & _mask);
        return _buffer.AsSpan(at, Math.Min(bytes, _buffer.Length - at));
    }

    /// <summary>
    /// Returns the lowest position after which a reader can resume, because all later records are still stored and indexed.
    /// </summary>
    public virtual long GetOldestResumablePosition()
    {
        var floor = LowestValidOffset;
        var oldest = long.MaxValue;
        for (var i = 0; i < _index.Length; i++)
        {
            var entry = ReadIndex(i);
            if (entry.Position > 0 && entry.Offset >= floor) oldest = Math.Min(oldest, entry.Position);
        }
        return oldest == long.MaxValue ? LastPosition : oldest - 1;
    }

    /// <summary>
    /// Returns the offset of an intact record at or before the given position, from which a scan finds that position and all later ones.
    /// Returns null if there is none.
    /// </summary>
    protected long? FindOffset(long position)
    {
        var entry = ReadIndex(GetIndexSlot(position));
        return entry.Position > 0 && GetStride(entry.Position) == GetStride(position) && entry.Offset >= LowestValidOffset
            ? entry.Offset
            : null;
    }

    /// <summary>Consumes a position without writing a record for it. For the writer only.</summary>
    protected long SkipPosition()
    {
        IndexNext(_writeOffset);
        return _nextPosition++;
    }

    /// <summary>
    /// Appends a record with its payload and returns its header. The caller must fill in the header fields after the prefix. For the writer
    /// only.
    /// </summary>
    /// <param name="payload">The payload, which is copied into the log.</param>
    /// <param name="at">Receives the record's offset.</param>
    /// <param name="suffix">Bytes that are stored as the end of the payload.</param>
    protected ref T Add<T>(ReadOnlySpan<byte> payload, out long at, ReadOnlySpan<byte> suffix = default)
        where T : unmanaged
    {
        var size = payload.Length + suffix.Length;
        var isLarge = size > InlineBytesMax;
        ref var record = ref AllocateRecord(isLarge ? sizeof(int) : size, out at);
        Unsafe.As<byte, RecordPrefix>(ref record).Size = size;
        var payloadArea = _buffer.AsSpan((int)(at & _mask) + _headerBytes);
        if (isLarge) MemoryMarshal.Write(payloadArea, StoreLargePayload(at, suffix.IsEmpty ? payload : (byte[])[.. payload, .. suffix]));
        else
        {
            payload.CopyTo(payloadArea);
            suffix.CopyTo(payloadArea[payload.Length..]);
        }
        return ref Unsafe.As<byte, T>(ref record);
    }

    // Allocates space for the next record and fills in its length and position.
    private ref byte AllocateRecord(int payloadBytes, out long at)
    {
        var bytes = (_headerBytes + payloadBytes + 7) & ~7;
        at = _writeOffset;
        var rest = _buffer.Length - (int)(at & _mask);
        if (rest < bytes)
        {
            RaiseLowestValidOffset(at + rest);
            // At least 8 bytes remain for the marker, because record sizes are multiples of 8.
            MemoryMarshal.Write(_buffer.AsSpan((int)(at & _mask)), -rest);
            at += rest;
        }
        RaiseLowestValidOffset(at + bytes);
        _writeOffset = at + bytes;
        ref var record = ref _buffer[(int)(at & _mask)];
        Unsafe.As<byte, RecordPrefix>(ref record) = new RecordPrefix { RecordBytes = bytes, Position = _nextPosition };
        IndexNext(at);
        _nextPosition++;
        return ref record;
    }

    // Stores the payload of the record that was just allocated outside the buffer, and returns its slot number.
    private int StoreLargePayload(long at, ReadOnlySpan<byte> payload)
    {
        byte[]? bytes = null;
        while (_largeFirst < _largeNext)
        {
            ref var slot = ref _largePayloads[_largeFirst % _largePayloads.Length];
            var oldest = slot!;   // Every slot from _largeFirst up to _largeNext is occupied.
            if (oldest.Offset >= _lowestValidOffset && _largeBytes + payload.Length <= LargePayloadTotalBytesMax
                && _largeNext - _largeFirst < _largePayloads.Length)
                break;
            if (oldest.Offset >= _lowestValidOffset) Volatile.Write(ref _lowestValidOffset, oldest.Offset + 1);
            _largeBytes -= oldest.Bytes.Length;
            Volatile.Write(ref slot, null);
            _largeFirst++;
            if (oldest.Bytes.Length == payload.Length && payload.Length <= ReusablePayloadBytesMax) bytes = oldest.Bytes;
        }
        Interlocked.MemoryBarrier();   // Readers must see the new floor before any data below it changes.
        payload.CopyTo(bytes ??= GC.AllocateUninitializedArray<byte>(payload.Length));
        var free = (int)(_largeNext % _largePayloads.Length);
        Volatile.Write(ref _largePayloads[free], new LargePayload(at, _nextPosition - 1, _largeWritten, bytes));
        _largeNext++;
        _largeBytes += payload.Length;
        _largeWritten += payload.Length;
        return free;
    }

    private void IndexNext(long offset)
    {
        if (GetStride(_nextPosition) != _lastIndexedStride) WriteIndex(_nextPosition, offset);
    }

    // An entry has two fields, so it cannot be written atomically. Its position is cleared first and set last, which lets a reader detect
    // and ignore a half-written entry.
    private void WriteIndex(long position, long offset)
    {
        ref var entry = ref _index[GetIndexSlot(position)];
        Volatile.Write(ref entry.Position, 0);
        Volatile.Write(ref entry.Offset, offset);
        Volatile.Write(ref entry.Position, position);
        _lastIndexedStride = GetStride(position);
    }

    private static long GetStride(long position) => (position - 1) / IndexStride;

    private int GetIndexSlot(long position) => (int)(GetStride(position) % _index.Length);

    private IndexEntry ReadIndex(int i)
    {
        ref var entry = ref _index[i];
        var position = Volatile.Read(ref entry.Position);
        var offset = Volatile.Read(ref entry.Offset);
        return Volatile.Read(ref entry.Position) == position ? new IndexEntry { Position = position, Offset = offset } : default;
    }

    private void RaiseLowestValidOffset(long end)
    {
        if (end - _buffer.Length <= _lowestValidOffset) return;
        Volatile.Write(ref _lowestValidOffset, end - _buffer.Length + FloorStepBytes);
        Interlocked.MemoryBarrier();   // Readers must see the new floor before any data below it changes.
    }

    // Returns the cumulative bytes of external payloads written before an offset. Offsets older than the oldest retained payload count as
    // that payload's offset.
    private long LargeBytesBefore(long offset)
    {
        var (low, high) = (_largeFirst, _largeNext);
        while (low < high)
        {
            var middle = low + (high - low) / 2;
            // Every slot from _largeFirst up to _largeNext is occupied.
            if (_largePayloads[middle % _largePayloads.Length]!.Offset < offset) low = middle + 1;
            else high = middle;
        }
        return low == _largeNext ? _largeWritten : _largePayloads[low % _largePayloads.Length]!.CumulativeBytesBefore;
    }

    private struct IndexEntry
    {
        public long Position;
        public long Offset;
    }

    /// <param name="Offset">The offset of the record that owns the payload.</param>
    /// <param name="Position">The log position of the record that owns the payload.</param>
    /// <param name="CumulativeBytesBefore">The cumulative bytes of all external payloads written before this one.</param>
    /// <param name="Bytes">The payload data.</param>
    private sealed record LargePayload(long Offset, long Position, long CumulativeBytesBefore, byte[] Bytes);
}

/// <summary>The fields at the start of every log record.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 8)]
internal struct RecordPrefix
{
    /// <summary>
    /// The total size of header and payload, rounded up to a multiple of 8. A negative value marks that many bytes to skip.
    /// </summary>
    public int RecordBytes;

    /// <summary>The payload size in bytes.</summary>
    public int Size;

    /// <summary>The record's position in the log, starting at 1.</summary>
    public long Position;

    /// <summary>
    /// True if the payload is stored outside the buffer. The header is then followed by the payload's 4-byte slot number instead.
    /// </summary>
    public readonly bool IsLarge => Size > CircularRecordLog.InlineBytesMax;
}

/// <summary>The result of reading the next record from a log.</summary>
internal enum LogReadResult
{
    /// <summary>An event was read.</summary>
    Event,

    /// <summary>No new event is available yet.</summary>
    NoData,

    /// <summary>The reader was too slow, and the record that it needs next has been overwritten.</summary>
    Overwritten,
}
