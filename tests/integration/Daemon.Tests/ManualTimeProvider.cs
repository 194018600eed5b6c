namespace Membership.Daemon.Tests;

/// <summary>A fake clock whose time and timers advance only when the test advances them. Thread-safe.</summary>
internal sealed class ManualTimeProvider : TimeProvider
{
    private readonly Lock _gate = new();
    private readonly List<ManualTimer> _armed = [];
    private long _now = TimeSpan.TicksPerSecond;   // starts above zero, because some code uses zero to mean "never"

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => Volatile.Read(ref _now);

    public override DateTimeOffset GetUtcNow() =>
        new(GetTimestamp() + new DateTime(2026, 1, 1).Ticks + WallClockOffset.Ticks, TimeSpan.Zero);

    /// <summary>The offset added to the wall clock, to simulate a host whose clock is set ahead.</summary>
    public TimeSpan WallClockOffset { get; set; }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new ManualTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Advances the clock. Before this method returns, due timers fire in order, each with the clock at its due time.</summary>
    public void Advance(TimeSpan time)
    {
        var end = _now + time.Ticks;
        while (TakeNextDueTimer(end) is { } timer) timer.Fire();
        Volatile.Write(ref _now, end);
    }

    private ManualTimer? TakeNextDueTimer(long end)
    {
        lock (_gate)
        {
            if (_armed.Where(timer => timer.DueAt <= end).MinBy(timer => timer.DueAt) is not { } next) return null;
            if (next.DueAt > _now) Volatile.Write(ref _now, next.DueAt);
            _armed.Remove(next);
            if (next.Period > TimeSpan.Zero) Arm(next, next.Period, next.Period);
            return next;
        }
    }

    private void Arm(ManualTimer timer, TimeSpan dueTime, TimeSpan period)
    {
        (timer.DueAt, timer.Period) = (_now + dueTime.Ticks, period);
        _armed.Add(timer);
    }

    private sealed class ManualTimer(ManualTimeProvider time, TimerCallback callback, object? state) : ITimer
    {
        public long DueAt { get; set; }

        /// <summary>The repeat interval. Zero or less means that the timer fires once.</summary>
        public TimeSpan Period { get; set; }

        public void Fire() => callback(state);

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (time._gate)
            {
                time._armed.Remove(this);
                if (dueTime >= TimeSpan.Zero) time.Arm(this, dueTime, period);   // a negative due time disables the timer
                return true;
            }
        }

        public void Dispose()
        {
            lock (time._gate) time._armed.Remove(this);
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
