namespace Membership.Virtual;

/// <summary>
/// The watchdog of a simulated host. It resets the host when the timeout has passed since the last feed, measured on that host's clock.
/// </summary>
internal sealed class SimulatedWatchdog(SimulatedCluster world, SimulatedHost host, long timeout)
{
    private long _resetsAt = long.MaxValue;
    private bool _isCheckScheduled;

    public TimeSpan Timeout => TimeSpan.FromMicroseconds(timeout / 1000);

    public bool IsArmed => _resetsAt != long.MaxValue;

    /// <summary>The interval in nanoseconds at which a healthy keeper feeds the watchdog.</summary>
    public long FeedInterval => timeout / 4;

    public void Feed()
    {
        _resetsAt = host.GlobalTimeAfter(timeout);
        if (!_isCheckScheduled) ScheduleExpiryCheck();
    }

    public void SetTimeout(long nanoseconds)
    {
        timeout = nanoseconds;
        if (IsArmed) Feed();
    }

    /// <summary>Disarms the watchdog when the host loses power.</summary>
    public void Disarm() => _resetsAt = long.MaxValue;

    private void ScheduleExpiryCheck()
    {
        _isCheckScheduled = true;
        world.ScheduleAt(_resetsAt, () =>
        {
            _isCheckScheduled = false;
            if (!IsArmed) return;
            if (world.Now < _resetsAt) ScheduleExpiryCheck();
            else host.ResetByWatchdog();
        });
    }
}
