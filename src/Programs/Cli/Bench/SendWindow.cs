namespace Membership.Cli.Bench;

/// <summary>
/// Flow control for a benchmark sender. Limits the messages that were sent but not yet read back, and enforces the send rate.
/// </summary>
/// <remarks>
/// With a fixed rate, a message carries its scheduled send time. A stalled daemon therefore cannot hide the stall by slowing the sender
/// down (coordinated omission). Messages that are due within the same millisecond are sent together, because timing each one separately
/// would occupy a CPU that the daemons need. With only one outstanding message, the actual send time is used, because no other message can
/// queue behind it.
/// </remarks>
internal sealed class SendWindow(BenchOptions options) : IDisposable
{
    /// <summary>The maximum number of messages in one batch.</summary>
    public const int BatchMax = 256;

    /// <summary>The maximum payload bytes in one batch, unless a single message is larger.</summary>
    public const int BatchBytesMax = 256 * 1024;

    private readonly SendRateTicker? _ticker = options is { Rate: > 0, ReceiveOnly: false } ? new SendRateTicker() : null;
    private readonly Lock _gate = new();
    private readonly int _batchMax = Math.Clamp(BatchBytesMax / Math.Max(1, options.Size), 1, BatchMax);
    private long _startedNs;
    private uint _firstSequenceNumber;
    private uint _sent;
    private uint _completedUpTo;                    // This field and the next are written under the lock.
    private TaskCompletionSource? _progressSignal;   // Completed when more messages are settled.
    private bool _isCaughtUp;                 // The last batch included all due messages, so the next waits for a tick.

    /// <summary>The number of messages sent so far, which is also the next sequence number.</summary>
    public uint SentCount => Volatile.Read(ref _sent);

    /// <summary>Whether the limit on outstanding messages has been reached, so that the next message must wait.</summary>
    public bool IsFull => FreeCapacity <= 0;

    private int FreeCapacity => options.Outstanding - (int)(_sent - Volatile.Read(ref _completedUpTo));

    /// <summary>Starts the send schedule at the current time and sequence number.</summary>
    public void StartSchedule() => (_startedNs, _firstSequenceNumber) = (options.Clock.GetTimestamp(), _sent);

    /// <summary>Waits until at least one message may be sent, and returns how many may be sent now.</summary>
    public async ValueTask<int> WaitForNextBatchAsync(CancellationToken stop)
    {
        await WaitForCapacityAsync(stop);
        if (options.Rate <= 0) return Math.Min(FreeCapacity, _batchMax);
        while (_isCaughtUp || GetDueTimeNs(0) > options.Clock.GetTimestamp())
        {
            await _ticker!.WaitForTickAsync(stop);   // Not null when a rate is set.
            _isCaughtUp = false;
        }
        var (batch, max) = (1, Math.Min(FreeCapacity, _batchMax));
        while (batch < max && GetDueTimeNs((uint)batch) <= options.Clock.GetTimestamp()) batch++;
        _isCaughtUp = batch < max;
        return batch;
    }

    /// <summary>Waits until the window has capacity for one message, ignoring the send rate.</summary>
    public async ValueTask WaitForCapacityAsync(CancellationToken cancellationToken)
    {
        while (IsFull) await WaitForProgressAsync(_sent - (uint)options.Outstanding, cancellationToken);
    }

    /// <summary>Returns the send timestamp for the message that comes <paramref name="offset"/> positions after the next one.</summary>
    public long GetSendTimestampNs(uint offset) =>
        options.Rate > 0 && options.Outstanding > 1 ? GetDueTimeNs(offset) : options.Clock.GetTimestamp();

    /// <summary>Reserves window capacity for messages that are about to be sent.</summary>
    public void Reserve(int count) => Volatile.Write(ref _sent, _sent + (uint)count);

    /// <summary>
    /// Marks all messages numbered below <paramref name="upTo"/> as no longer outstanding: delivered, failed, or missed by a disconnected
    /// reader.
    /// </summary>
    public void MarkCompletedUpTo(uint upTo)
    {
        TaskCompletionSource? waiting;
        lock (_gate)   // Both the message reader and the receipt reader call this method.
        {
            if (upTo <= _completedUpTo) return;
            Volatile.Write(ref _completedUpTo, upTo);
            (waiting, _progressSignal) = (_progressSignal, null);
        }
        waiting?.SetResult();   // The sender resumes inline, like a client that replies to a message it has just read.
    }

    /// <summary>Waits until no messages are outstanding.</summary>
    public async Task WaitUntilNoneOutstandingAsync(CancellationToken cancellationToken)
    {
        while (Volatile.Read(ref _completedUpTo) is var settled && settled < _sent) await WaitForProgressAsync(settled, cancellationToken);
    }

    public void Dispose() => _ticker?.Dispose();

    private Task WaitForProgressAsync(uint settled, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_completedUpTo > settled) return Task.CompletedTask;
            _progressSignal ??= new TaskCompletionSource();
            return _progressSignal.Task.WaitAsync(cancellationToken);
        }
    }

    private long GetDueTimeNs(uint offset) => _startedNs + (long)((_sent - _firstSequenceNumber + offset) * 1e9 / options.Rate);
}
