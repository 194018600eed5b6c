namespace Membership.Exploration.Hosts.Steering;

/// <summary>A virtual clock that advances only on request. A timer that is due fires when the explorer schedules it.</summary>
internal sealed class VirtualTimeProvider : TimeProvider
{
    private readonly List<VirtualTimer> _timers = [];
    private long _nanoseconds = 1_000_000_000;   // starts above zero, because some code treats zero as "never"

    /// <summary>The current virtual time, which starts at one second.</summary>
    public TimeSpan Now => TimeSpan.FromTicks(_nanoseconds / 100);

    /// <summary>The timers that are due, ordered by their due times.</summary>
    public IEnumerable<VirtualTimer> DueTimers =>
        _timers.Where(timer => timer.DueAt <= _nanoseconds).OrderBy(timer => timer.DueAt).ToArray();

    /// <summary>The earliest future due time of any timer in nanoseconds, or <see cref="long.MaxValue"/> if there is none.</summary>
    public long NextDue
    {
        get
        {
            var next = long.MaxValue;
            foreach (var timer in _timers)
            {
                if (timer.DueAt > _nanoseconds) next = Math.Min(next, timer.DueAt);
            }

            return next;
        }
    }

    /// <inheritdoc/>
    public override long TimestampFrequency => 1_000_000_000;

    /// <inheritdoc/>
    public override long GetTimestamp() => _nanoseconds;

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddTicks(_nanoseconds / 100);

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new VirtualTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Advances the clock to the given time. The clock never moves backwards.</summary>
    public void AdvanceTo(long nanoseconds) => _nanoseconds = Math.Max(_nanoseconds, nanoseconds);

    /// <summary>Returns a task that completes after the given amount of virtual time.</summary>
    public Task Delay(TimeSpan time, CancellationToken cancellationToken = default) => Task.Delay(time, this, cancellationToken);

    /// <summary>A timer that runs on the virtual clock.</summary>
    internal sealed class VirtualTimer(VirtualTimeProvider time, TimerCallback callback, object? state) : ITimer
    {
        private long _period;

        /// <summary>The virtual time in nanoseconds at which the timer is due.</summary>
        public long DueAt { get; private set; } = long.MaxValue;

        /// <summary>The event id of the timer's next firing, or null until that firing has been offered to the explorer.</summary>
        public int? NextEventId { get; set; }

        /// <summary>Invokes the timer's callback, and reschedules the timer if it is periodic.</summary>
        public void Fire()
        {
            NextEventId = null;
            if (_period > 0) DueAt = time._nanoseconds + _period;
            else Stop();
            callback(state);
        }

        /// <inheritdoc/>
        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Stop();
            _period = period > TimeSpan.Zero ? period.Ticks * 100 : 0;
            if (dueTime == Timeout.InfiniteTimeSpan) return true;
            DueAt = time._nanoseconds + (dueTime.Ticks * 100);
            time._timers.Add(this);
            return true;
        }

        /// <inheritdoc/>
        public void Dispose() => Stop();

        /// <inheritdoc/>
        public ValueTask DisposeAsync()
        {
            Stop();
            return ValueTask.CompletedTask;
        }

        private void Stop()
        {
            DueAt = long.MaxValue;
            time._timers.Remove(this);
        }
    }
}
