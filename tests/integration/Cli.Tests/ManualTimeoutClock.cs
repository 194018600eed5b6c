namespace Membership.Cli.Tests;

/// <summary>A clock on which the timer with the given duration expires only on request. Other timers run in real time.</summary>
internal sealed class ManualTimeoutClock(TimeSpan timeout) : TimeProvider
{
    private ITimer? _timer;

    public void Expire() => _timer?.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => dueTime == timeout
        ? _timer = base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, period)
        : base.CreateTimer(callback, state, dueTime, period);
}
