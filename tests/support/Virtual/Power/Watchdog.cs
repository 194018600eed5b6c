namespace Membership.Virtual;

/// <summary>The watchdog of a simulated machine: resets it so long after the last feed, by the clock of that machine.</summary>
internal sealed class Watchdog(World world, Host host, long time)
{
    private long _resetsAt = long.MaxValue;
    private bool _isWatched;

    public TimeSpan Time => TimeSpan.FromMicroseconds(time / 1000);

    public bool IsArmed => _resetsAt != long.MaxValue;

    /// <summary>Fed in time it is fed so often.</summary>
    public long Pace => time / 4;

    public void Feed()
    {
        _resetsAt = host.In(time);
        if (!_isWatched) Watch();
    }

    /// <summary>The machine has no power.</summary>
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
