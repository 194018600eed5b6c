namespace Membership.Daemon.Tests;

/// <summary>
/// The system clock with timers that fire faster by the given factor. Timeouts of several seconds expire quickly in a test, while measured
/// durations stay real.
/// </summary>
internal sealed class FastTimerTimeProvider(int factor) : TimeProvider
{
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        System.CreateTimer(callback, state, Shorten(dueTime), Shorten(period));

    private TimeSpan Shorten(TimeSpan time) => time > TimeSpan.Zero ? time / factor : time;   // a negative value means infinite
}
