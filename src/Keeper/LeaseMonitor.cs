using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>One expiry of the lease. The times are on the <see cref="LeasePage.MonotonicNowNs"/> clock.</summary>
/// <param name="LastValidAt">The last time at which this keeper saw the lease valid; 0 if it never did.</param>
/// <param name="ExpiredAt">The deadline, or the present time if the lease has been renewed since.</param>
internal readonly record struct LeaseExpiry(long LastValidAt, long ExpiredAt);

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
    private long _lastValidAt;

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

    /// <summary>Returns whether the lease is valid, or expired less than the given number of milliseconds ago.</summary>
    public bool IsValidOrExpiredWithin(long milliseconds) =>
        LeasePage.MonotonicNowNs - (milliseconds * NanosecondsPerMillisecond) < page.ReadDeadline();

    /// <summary>Calls the handler if the lease is expired or has expired since the last call. Returns true if it did.</summary>
    /// <remarks>
    /// The check and the handler run under one lock. Otherwise a check made before a renewal could stop a resource started after it.
    /// </remarks>
    /// <param name="onExpired">Stops or suspends all resources.</param>
    /// <param name="then">Runs afterwards under the same lock, so that the next expiry is handled after it. Must not block.</param>
    public bool HandleExpiry(Action<LeaseExpiry> onExpired, Action? then = null)
    {
        lock (_gate)
        {
            var now = LeasePage.MonotonicNowNs;
            var deadline = page.ReadDeadline();   // Read first: the writer increments the count before it stores the new deadline.
            var currentCount = page.ExpiryCount;
            var hasExpired = currentCount != _handledExpiryCount || now >= deadline;
            if (hasExpired)
            {
                onExpired(new LeaseExpiry(_lastValidAt, Math.Min(now, deadline)));
                Expired?.Invoke();
                Volatile.Write(ref _handledExpiryCount, currentCount);
            }

            if (now < deadline) _lastValidAt = now;
            then?.Invoke();
            return hasExpired;
        }
    }

    /// <summary>Wakes the monitor thread because a resource or fencing operation now depends on the lease.</summary>
    public void Wake() => _wake.Set();

    /// <summary>Starts the monitor thread.</summary>
    /// <param name="isHolding">
    /// Returns whether anything depends on the lease. If not, the thread sleeps until <see cref="Wake"/> is called.
    /// </param>
    /// <param name="onExpired">Stops or suspends all resources immediately.</param>
    /// <param name="onTick">Called after each check, under the lock. Must not block.</param>
    public void Start(Func<bool> isHolding, Action<LeaseExpiry> onExpired, Action onTick) =>
        new Thread(() => Run(isHolding, onExpired, onTick)) { IsBackground = true, Name = "lease" }.Start();

    private void Run(Func<bool> isHolding, Action<LeaseExpiry> onExpired, Action onTick)
    {
        while (true)
        {
            if (!isHolding()) _wake.Wait();
            else _wake.Wait(HandleExpiry(onExpired, onTick) ? SleepMillisecondsMax : GetSleepMilliseconds());
        }
    }

    /// <summary>Returns how many milliseconds to sleep so that the thread wakes at most 1 ms after the lease expires.</summary>
    private int GetSleepMilliseconds() =>
        (int)Math.Clamp((page.ReadDeadline() - LeasePage.MonotonicNowNs) / NanosecondsPerMillisecond, 1, SleepMillisecondsMax);
}
