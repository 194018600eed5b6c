namespace Membership.Daemon.Groups;

/// <summary>Detects a group member that has sent nothing for as long as its lease. Thread-safe.</summary>
/// <remarks>It counts periodic checks instead of reading the clock, so a pause of the daemon is not charged to its clients.</remarks>
internal sealed class GroupSessionLease(uint milliseconds)
{
    private const uint MillisecondsMin = 1000;

    private long _silentChecks;

    public TimeSpan Duration { get; } = TimeSpan.FromMilliseconds(Math.Max(milliseconds, MillisecondsMin));

    /// <summary>Stops the lease while the daemon handles a request, because it reads no renewal during that time.</summary>
    public void Suspend() => Volatile.Write(ref _silentChecks, long.MinValue);

    public void Renew() => Volatile.Write(ref _silentChecks, 0);

    /// <summary>Counts one check, and returns true if the lease has expired. The first check may directly follow a renewal.</summary>
    public bool CheckExpired() => Interlocked.Increment(ref _silentChecks) - 1 >= Duration / GroupClientRegistry.StallCheckInterval;
}
