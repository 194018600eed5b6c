namespace Membership.Virtual;

/// <summary>The watchdog of a simulated host. It resets the host when the timeout has passed since the last feed, measured on that host's clock.</summary>
internal sealed class Watchdog(World world, Host host, long time)
{
    private long _resetsAt = long.MaxValue;
    private bool _isWatched;

    public TimeSpan Time => TimeSpan.FromMicroseconds(time / 1000);

    public bool IsArmed => _resetsAt != long.MaxValue;

    /// <summary>The interval in nanoseconds at which a healthy keeper feeds the watchdog.</summary>
    public long Pace => time / 4;

    public void Feed()
    {
        _resetsAt = host.In(time);
        if (!_isWatched) Watch();
    }

    /// <summary>Disarms the watchdog when the host loses power.</summary>
    public void Disarm() => _resetsAt = long.MaxValue;

    private void Watch()
    {
        _isWatched = true;
        world.At(_resetsAt, () =>
        {
            _isWatched = false;
            if (!IsArmed) return;
            if (world.Now < _resetsAt) Watch();
            else host.Reset();
        });
    }
}
