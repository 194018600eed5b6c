using System.Diagnostics;

namespace Membership.Client;

/// <summary>A system clock whose timers do not depend on the thread pool, which the application may have starved.</summary>
/// <remarks>
/// The process has two instances, each with its own thread, so that work in a short callback cannot delay the expiry of a lease.
/// </remarks>
internal sealed class TimerThread : TimeProvider
{
    private const long Never = long.MaxValue;

    private static readonly TimerThread InlineCallbackProvider = new(static callback => callback());
    private static readonly TimerThread DetachedCallbackProvider = new(CallbackThreads.Run);

    private readonly Action<Action> _invoke;
    private TimerSchedule? _schedule;   // Not a Lazy, which would cache a failed thread start forever.
    private object? _scheduleGate;

    private TimerThread(Action<Action> invoke) => _invoke = invoke;

    /// <summary>
    /// Returns a provider for non-blocking SDK callbacks, which run on the timer thread. A custom provider is returned unchanged.
    /// </summary>
    public static TimeProvider ForShortCallbacks(TimeProvider time) => time == System ? InlineCallbackProvider : time;

    /// <summary>
    /// Returns a provider for callbacks that may block, which run on <see cref="CallbackThreads"/>. A custom provider is returned
    /// unchanged.
    /// </summary>
    public static TimeProvider ForBlockingCallbacks(TimeProvider time) => time == System ? DetachedCallbackProvider : time;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Action run = () => callback(state);
        var schedule = LazyInitializer.EnsureInitialized(ref _schedule, ref _scheduleGate, static () => new TimerSchedule());
        var timer = new ScheduledTimer(schedule, () => _invoke(run));
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>One timer. Its state is guarded by the schedule's lock.</summary>
    private sealed class ScheduledTimer(TimerSchedule schedule, Action fire) : ITimer
    {
        public Action Fire { get; } = fire;

        /// <summary>The due time in ticks since the schedule was created.</summary>
        public long DueAt { get; set; }

        /// <summary>The repeat interval. If it is zero or less, the timer fires once.</summary>
        public TimeSpan Period { get; set; }

        public bool IsDisposed { get; set; }

        public bool Change(TimeSpan dueTime, TimeSpan period) => schedule.Change(this, dueTime, period);

        public void Dispose() => schedule.Remove(this);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }

    /// <summary>
    /// The set of armed timers. Every distributed lock operation changes a timer, so changes take constant time and rarely wake the thread.
    /// </summary>
    private sealed class TimerSchedule
    {
        private readonly object _gate = new();
        private readonly HashSet<ScheduledTimer> _armedTimers = [];
        private readonly long _originTimestamp = Stopwatch.GetTimestamp();
        private long _wakeAt = Never;

        public TimerSchedule() => new Thread(Run) { IsBackground = true, Name = "membership timer" }.UnsafeStart();

        private long Now => Stopwatch.GetElapsedTime(_originTimestamp).Ticks;

        public bool Change(ScheduledTimer timer, TimeSpan dueTime, TimeSpan period)
        {
            lock (_gate)
            {
                if (timer.IsDisposed) return false;
                if (dueTime == Timeout.InfiniteTimeSpan)
                {
                    _armedTimers.Remove(timer);
                    return true;
                }

                (timer.DueAt, timer.Period) = (AddSaturating(Now, dueTime), period);
                _armedTimers.Add(timer);
                if (timer.DueAt >= _wakeAt) return true;
                _wakeAt = timer.DueAt;
                Monitor.Pulse(_gate);
                return true;
            }
        }

        public void Remove(ScheduledTimer timer)
        {
            lock (_gate)
            {
                timer.IsDisposed = true;
                _armedTimers.Remove(timer);
            }
        }

        private static long AddSaturating(long now, TimeSpan delay) => now + Math.Min(delay.Ticks, Never - now);

        private void Run()
        {
            List<ScheduledTimer> due = [];
            while (true)
            {
                WaitForDueTimers(due);
                FireAll(due);
            }
        }

        private static void FireAll(List<ScheduledTimer> due)
        {
            foreach (var timer in due) BackgroundWork.RunAndReportFailure(timer.Fire);
            due.Clear();
        }

        private void WaitForDueTimers(List<ScheduledTimer> due)
        {
            lock (_gate)
            {
                while (due.Count == 0)
                {
                    var now = Now;
                    if (now >= _wakeAt) TakeDueTimers(now, due);
                    else Monitor.Wait(_gate, (int)Math.Min(((_wakeAt - now) / TimeSpan.TicksPerMillisecond) + 1, int.MaxValue));
                }
            }
        }

        private void TakeDueTimers(long now, List<ScheduledTimer> due)
        {
            _wakeAt = Never;
            foreach (var timer in _armedTimers)
            {
                if (timer.DueAt <= now)
                {
                    due.Add(timer);
                    timer.DueAt = timer.Period > TimeSpan.Zero ? AddSaturating(now, timer.Period) : Never;
                }

                _wakeAt = Math.Min(_wakeAt, timer.DueAt);
            }

            foreach (var timer in due)
            {
                if (timer.DueAt == Never) _armedTimers.Remove(timer);
            }
        }
    }
}
