using Membership.Links;

namespace Membership.Daemon.Streams;

/// <summary>A reader whose offset in a <see cref="CircularRecordLog"/> is visible to the ring thread, for backpressure.</summary>
internal interface IBackpressureReader
{
    /// <summary>
    /// The offset of the first unread record, or <see cref="long.MaxValue"/> if there is none. Can be read on any thread and may be
    /// slightly stale.
    /// </summary>
    long FirstUnreadOffset { get; }
}

/// <summary>
/// Computes how much the ring thread should throttle itself so that it does not overwrite records that active readers still need.
/// </summary>
/// <remarks>
/// The ring thread runs at high priority and can order messages faster than the client threads can consume them. While it pauses, the token
/// waits, so the whole ring slows to the speed of the readers. Only readers that make progress count. A reader that consumes less than
/// 1/<see cref="ChecksPerLogCapacity"/> of the log within <see cref="ProgressTimeout"/> is ignored, and is disconnected once it is overrun
/// or has stalled for too long. While all readers lag by less than <see cref="ThrottleThreshold"/> of the log, the only cost is one check
/// of their offsets per 1/<see cref="ChecksPerLogCapacity"/> of the log.
/// </remarks>
/// <param name="log">The log that the readers consume.</param>
internal sealed class ReaderBackpressure(CircularRecordLog log)
{
    /// <summary>The number of times that the readers' offsets are checked while one full log is written.</summary>
    public const int ChecksPerLogCapacity = 256;

    /// <summary>
    /// The unread fraction of the log above which the writer is throttled. It is small because any backlog adds directly to delivery
    /// latency.
    /// </summary>
    public const double ThrottleThreshold = 1.0 / 64;

    /// <summary>A reader that has not advanced by one step for this long no longer throttles the writer.</summary>
    public static readonly TimeSpan ProgressTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private ReaderProgress[] _readers = [];
    private double _writtenAtLastCheck;
    private bool _isThrottling;

    /// <summary>Tracks a reader until the returned registration is disposed. Thread-safe.</summary>
    public IDisposable TrackReader(IBackpressureReader reader)
    {
        var progress = new ReaderProgress(this, log, reader);
        lock (_gate) Volatile.Write(ref _readers, [.. _readers, progress]);
        return progress;
    }

    /// <summary>
    /// Returns the fraction of the maximum pause that the writer should wait, from 0 (the normal case) to 1 (the whole log is unread). Only
    /// the writer may call it, after each batch.
    /// </summary>
    public double ComputePauseFraction(Instant now)
    {
        var written = log.GetBytesWrittenInCapacities(long.MaxValue);
        if (!_isThrottling && written - _writtenAtLastCheck < 1.0 / ChecksPerLogCapacity) return 0;
        _writtenAtLastCheck = written;
        var lag = 0.0;
        foreach (var progress in Volatile.Read(ref _readers)) lag = Math.Max(lag, progress.ComputeLag(written, now));
        _isThrottling = lag > ThrottleThreshold;
        // Rises gradually, so that the writer settles at a rate that readers can sustain.
        return _isThrottling ? Math.Min((lag - ThrottleThreshold) / (1 - ThrottleThreshold), 1) : 0;
    }

    private void Remove(ReaderProgress progress)
    {
        lock (_gate) Volatile.Write(ref _readers, [.. _readers.Where(other => other != progress)]);
    }

    /// <summary>The writer's record of one reader's progress.</summary>
    private sealed class ReaderProgress(ReaderBackpressure owner, CircularRecordLog log, IBackpressureReader reader) : IDisposable
    {
        private double _lastProgress = double.NegativeInfinity;   // The reader's position when it last advanced by a full step.
        private Instant _lastProgressAt;

        /// <summary>
        /// Returns the fraction of the log that this reader has not read, or 0 if the reader has stalled and must not throttle the writer.
        /// </summary>
        public double ComputeLag(double written, Instant now)
        {
            var unread = reader.FirstUnreadOffset;
            var at = unread == long.MaxValue ? written : log.GetBytesWrittenInCapacities(unread);
            var lag = written - at;
            if (lag <= ThrottleThreshold || at - _lastProgress >= 1.0 / ChecksPerLogCapacity) (_lastProgress, _lastProgressAt) = (at, now);
            return now - _lastProgressAt < ProgressTimeout ? lag : 0;
        }

        public void Dispose() => owner.Remove(this);
    }
}
