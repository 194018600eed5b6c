using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>A fake clock that shows how code on another thread uses it, so that a test advances it only once that code waits.</summary>
internal sealed class ObservedTimeProvider : FakeTimeProvider
{
    private int _timestampCount;

    /// <summary>The due times of all timers so far.</summary>
    public ConcurrentQueue<TimeSpan> DueTimes { get; } = [];

    /// <summary>How many timestamps have been read.</summary>
    public int TimestampCount => Volatile.Read(ref _timestampCount);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = base.CreateTimer(callback, state, dueTime, period);
        DueTimes.Enqueue(dueTime);
        return timer;
    }

    public override long GetTimestamp()
    {
        var timestamp = base.GetTimestamp();
        Interlocked.Increment(ref _timestampCount);
        return timestamp;
    }
}
