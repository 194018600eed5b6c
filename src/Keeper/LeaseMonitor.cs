using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Detects expiry of the node's lease, on a dedicated thread that does not depend on any other work.</summary>
/// <param name="expiryCount">
/// The number of lease expiries already handled. A different count in the lease page means that an expiry was missed.
/// </param>
internal sealed class LeaseMonitor(LeasePage page, long expiryCount)
{
    private const long NanosecondsPerMillisecond = 1_000_000;

    /// <summary>
    /// The longest sleep while resources are held. It bounds how late a shortened lease is noticed, and sets how often a forced stop is
    /// repeated.
    /// </summary>
    private const int SleepMillisecondsMax = 100;

    private readonly Lock _gate = new();
    private readonly WakeSignal _wake = new();
    private long _handledExpiryCount = expiryCount;

    /// <summary>
    /// Raised when the lease is expired or has expired since the last check, for work that depends on the lease but is not a resource
    /// (fencing). Handlers must not block.
    /// </summary>
    public event Action? Expired;

    /// <summary>The number of lease expiries that the keeper has handled.</summary>
    public long HandledExpiryCount => Volatile.Read(ref _handledExpiryCount);

    /// <summary>Whether the lease is currently expired, so that no resource may run.</summary>
    public bool IsExpired => LeasePage.MonotonicNowNs >= page.ReadDeadline();

    /// <summary>Whether the lease is unlimited, which it stays until a daemon writes a new deadline.</summary>
    public bool IsUnlimited => page.ReadDeadline() == LeasePage.UnlimitedDeadline;

    /// <summary>Returns whether the lease is valid and has not expired since the page showed the given expiry count.</summary>
    // Order matters: the writer increments the count before it stores the new deadline.
    public bool IsValidSince(long expiryCount) => !IsExpired && page.ExpiryCount == expiryCount;

    /// <summary>Force-stops all resources if the lease is expired or has expired since the last call. Returns true if it did.</summary>
    /// <remarks>
    /// The check and the stop happen under one lock. Otherwise a check made before a renewal could stop a resource started after it.
    /// </remarks>
    public bool StopAllIfExpired(Action forceStopAll)
    {
        lock (_gate)
        {
            var isExpired = IsExpired;   // Read first: the writer increments the count before it stores the new deadline.
            var currentCount = page.ExpiryCount;
            if (currentCount == _handledExpiryCount && !isExpired) return false;
            forceStopAll();
            Expired?.Invoke();
            Volatile.Write(ref _handledExpiryCount, currentCount);
            return true;
        }
    }

    /// <summary>Wakes the monitor thread because a resource or fencing operation now depends on the lease.</summary>
    public void Wake() => _wake.Set();

    /// <summary>Starts the monitor thread.</summary>
    /// <param name="isHolding">
    /// Returns whether anything depends on the lease. If not, the thread sleeps until <see cref="Wake"/> is called.
    /// </param>
    /// <param name="forceStopAll">Force-stops all resources immediately.</param>
    public void Start(Func<bool> isHolding, Action forceStopAll) =>
        new Thread(() => Run(isHolding, forceStopAll)) { IsBackground = true, Name = "lease" }.Start();

    private void Run(Func<bool> isHolding, Action forceStopAll)
    {
        while (true)
        {
            if (!isHolding()) _wake.Wait();
            else _wake.Wait(StopAllIfExpired(forceStopAll) ? SleepMillisecondsMax : GetSleepMilliseconds());
        }
    }

    /// <summary>Returns how many milliseconds to sleep so that the thread wakes at most 1 ms after the lease expires.</summary>
    private int GetSleepMilliseconds() =>
        (int)Math.Clamp((page.ReadDeadline() - LeasePage.MonotonicNowNs) / NanosecondsPerMillisecond, 1, SleepMillisecondsMax);
}
