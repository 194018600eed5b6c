using Membership.Daemon.Streams;

namespace Membership.Daemon.Views;

/// <summary>One subscriber's cursor in the <see cref="DeliveryLog"/>. Only one task may use it at a time.</summary>
/// <param name="log">The log to read.</param>
/// <param name="offset">The offset of the first record to read.</param>
/// <param name="position">The position to start after. Events up to and including it are skipped.</param>
internal sealed class DeliveryReader(DeliveryLog log, long offset, long position) : IBackpressureReader
{
    private byte[] _payload = GC.AllocateUninitializedArray<byte>(CircularRecordLog.InlineBytesMax);
    private long _nextOffset = offset;

    /// <summary>The position of the last event read, or the start position if no event has been read yet.</summary>
    public long Position { get; private set; } = position;

    public long FirstUnreadOffset => Volatile.Read(ref _nextOffset);

    /// <summary>Reads the next event. The payload is valid until the next call.</summary>
    public LogReadResult ReadNext(out DeliveryRecord record, out ReadOnlySpan<byte> payload)
    {
        payload = default;
        while (true)
        {
            var found = log.Read(ref _nextOffset, log.PublishedOffset, out record, out var recordOffset);
            if (found != LogReadResult.Event) return found;
            if (record.Position <= Position) continue;   // A resumed reader starts at an index entry and skips ahead to its position.
            if (!TryCopyPayload(recordOffset, record.Prefix, out payload)) return LogReadResult.Overwritten;
            Position = record.Position;
            return LogReadResult.Event;
        }
    }

    /// <summary>Waits until more events are available. Returns false if the log has ended.</summary>
    public async ValueTask<bool> WaitAsync(CancellationToken cancellationToken)
    {
        while (log.LastPosition <= Position)
        {
            var armed = log.WhenNextPublished();
            if (log.LastPosition > Position) return true;
            if (log.HasEnded) return false;
            await armed.WaitAsync(cancellationToken);
        }
        return true;
    }

    private bool TryCopyPayload(long recordOffset, RecordPrefix record, out ReadOnlySpan<byte> payload)
    {
        if (!log.TryGetPayload(recordOffset, record, out payload)) return false;
        if (record.Size > CircularRecordLog.ReusablePayloadBytesMax) return true;
        if (record.Size > _payload.Length) _payload = GC.AllocateUninitializedArray<byte>(CircularRecordLog.ReusablePayloadBytesMax);
        payload.CopyTo(_payload);   // Copy first, because the writer may overwrite the log at any moment.
        payload = _payload.AsSpan(0, payload.Length);
        return log.IsIntact(recordOffset, record);
    }
}
