using Membership.Links;

namespace Membership.Daemon.Streams;

/// <summary>A reader whose offset in a <see cref="RecordRing"/> is visible to the ring thread, for backpressure.</summary>
internal interface IPacedReader
{
    /// <summary>The offset of the first unread record, or <see cref="long.MaxValue"/> if there is none. Can be read on any thread and may be slightly stale.</summary>
    long Unread { get; }
}

/// <summary>Computes how much the ring thread should throttle itself so that it does not overwrite records that active readers still need.</summary>
/// <remarks>
/// The ring thread runs at high priority and can order messages faster than the client threads can consume them. While it pauses, the token waits, so the whole ring slows to the speed of the readers.
/// Only readers that make progress count. A reader that consumes less than 1/<see cref="StepsPerLog"/> of the log within <see cref="Patience"/> is ignored, and is disconnected once it is overrun or has stalled for too long.
/// While all readers lag by less than <see cref="HoldFrom"/> of the log, the only cost is one check of their offsets per 1/<see cref="StepsPerLog"/> of the log.
/// </remarks>
/// <param name="log">The log that the readers consume.</param>
internal sealed class ReaderPace(RecordRing log)
{
    /// <summary>The number of times that the readers' offsets are checked while one full log is written.</summary>
    public const int StepsPerLog = 256;

    /// <summary>The unread fraction of the log above which the writer is throttled. It is small because any backlog adds directly to delivery latency.</summary>
    public const double HoldFrom = 1.0 / 64;

    /// <summary>A reader that has not advanced by one step for this long no longer throttles the writer.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    private readonly Lock _changing = new();
    private Place[] _places = [];
    private double _lookedAt;
    private bool _isHolding;

    /// <summary>Tracks a reader until the returned registration is disposed. Thread-safe.</summary>
    public IDisposable Add(IPacedReader reader)
    {
        var place = new Place(this, log, reader);
        lock (_changing) Volatile.Write(ref _places, [.. _places, place]);
        return place;
    }

    /// <summary>Returns the fraction of the maximum pause that the writer should wait, from 0 (the normal case) to 1 (the whole log is unread). Only the writer may call it, after each batch.</summary>
    public double Pressure(Instant now)
    {
        var written = log.Spent(long.MaxValue);
        if (!_isHolding && written - _lookedAt < 1.0 / StepsPerLog) return 0;
        _lookedAt = written;
        var behind = 0.0;
        foreach (var place in Volatile.Read(ref _places)) behind = Math.Max(behind, place.Behind(written, now));
        _isHolding = behind > HoldFrom;
        return _isHolding ? Math.Min((behind - HoldFrom) / (1 - HoldFrom), 1) : 0;   // Rises gradually, so that the writer settles at a rate that readers can sustain.
    }

    private void Remove(Place place)
    {
        lock (_changing) Volatile.Write(ref _places, [.. _places.Where(other => other != place)]);
    }

    /// <summary>The writer's record of one reader's progress.</summary>
    private sealed class Place(ReaderPace pace, RecordRing log, IPacedReader reader) : IDisposable
    {
        private double _step = double.NegativeInfinity;   // The reader's position when it last advanced by a full step.
        private Instant _steppedAt;

        /// <summary>Returns the fraction of the log that this reader has not read, or 0 if the reader has stalled and must not throttle the writer.</summary>
        public double Behind(double written, Instant now)
        {
            var unread = reader.Unread;
            var at = unread == long.MaxValue ? written : log.Spent(unread);
            var behind = written - at;
            if (behind <= HoldFrom || at - _step >= 1.0 / StepsPerLog) (_step, _steppedAt) = (at, now);
            return now - _steppedAt < Patience ? behind : 0;
        }

        public void Dispose() => pace.Remove(this);
    }
}
