using Membership.Daemon.Streams;

namespace Membership.Daemon.Views;

/// <summary>One subscriber's place in the <see cref="DeliveryLog"/>. Used by one task at a time.</summary>
/// <param name="log">What is read.</param>
/// <param name="offset">Of the first record to read.</param>
/// <param name="position">Events up to this one are left out.</param>
internal sealed class DeliveryReader(DeliveryLog log, long offset, long position) : IPacedReader
{
    private byte[] _payload = GC.AllocateUninitializedArray<byte>(RecordRing.InlineBytesMax);
    private long _next = offset;

    /// <summary>Position of the last event read, or the one it began after.</summary>
    public long Position { get; private set; } = position;

    public long Unread => Volatile.Read(ref _next);

    /// <summary>The next event; the payload is valid until the next call.</summary>
    public ReadResult Next(out DeliveryRecord record, out ReadOnlySpan<byte> payload)
    {
        payload = default;
        while (true)
        {
            var found = log.Read(ref _next, log.Published, out record, out var at);
            if (found != ReadResult.Event) return found;
            if (record.Position <= Position) continue;   // from the index to the place a resumed reader asked for
            if (!TryPayload(at, record.Prefix, out payload)) return ReadResult.Overwritten;
            Position = record.Position;
            return ReadResult.Event;
        }
    }

    /// <summary>Waits until there is more to read, or the log has ended (false).</summary>
    public async ValueTask<bool> WaitAsync(CancellationToken cancellationToken)
    {
        while (log.LastPosition <= Position)
        {
            var armed = log.Arm();
            if (log.LastPosition > Position) return true;
            if (log.HasEnded) return false;
            await armed.WaitAsync(cancellationToken);
        }
        return true;
    }

    private bool TryPayload(long at, RecordPrefix record, out ReadOnlySpan<byte> payload)
    {
        if (!log.TryPayload(at, record, out payload)) return false;
        if (record.Size > RecordRing.ReusedBytesMax) return true;
        if (record.Size > _payload.Length) _payload = GC.AllocateUninitializedArray<byte>(RecordRing.ReusedBytesMax);
        payload.CopyTo(_payload);   // in the log it may be overwritten at any moment
        payload = _payload.AsSpan(0, payload.Length);
        return log.IsIntact(at, record);
    }
}
