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

    private readonly WakeSignal _wake = new();
    private long _handledExpiryCount = expiryCount;

    /// <summary>
    /// Raised when the lease is expired or has expired since the last check, for work that depends on the lease but is not a resource
    /// (fencing). Handlers must not block.
    /// </summary>
    public event Action? Expired;

    /// <summary>The number of lease expiries that the keeper has handled.</summary>
    public long HandledExpiryCount => Volatile.Read(ref _handledExpiryCount);

    /// <summary>The lock under which the core runs. Its holder must not wait for a disk or a program.</summary>
    public Lock Gate { get; } = new();

    /// <summary>Whether the lease is unlimited, which it stays until a daemon writes a new deadline.</summary>
    public bool IsUnlimited => page.ReadDeadline() == LeasePage.UnlimitedDeadline;

    /// <summary>Returns whether the lease is valid and has not expired since the page showed the given expiry count.</summary>
    public bool IsValidSince(long expiryCount) => Read().HasLeaseSince(expiryCount);

    // Order matters: the writer increments the count before it stores the new deadline.
    public Moment Read() => new(LeasePage.MonotonicNowNs, page.ReadDeadline(), page.ExpiryCount);

    /// <summary>Reads the lease, and passes it to an input of the core, which handles any expiry.</summary>
    /// <remarks>Both happen under one lock. Otherwise a reading from before a renewal could stop a resource started after it.</remarks>
    public void Observe(Action<Moment> input)
    {
        lock (Gate)
        {
            var now = Read();
            input(now);
            if (now.HasLeaseSince(_handledExpiryCount)) return;
            Expired?.Invoke();
            Volatile.Write(ref _handledExpiryCount, now.ExpiryCount);
        }
    }

    /// <summary>Wakes the monitor thread because something now depends on the lease, or the core has an earlier deadline.</summary>
    public void Wake() => _wake.Set();

    /// <summary>Starts the monitor thread.</summary>
    /// <param name="isHolding">
    /// Returns whether anything depends on the lease. If not, the thread sleeps until <see cref="Wake"/> is called.
    /// </param>
    /// <param name="tick">Calls <see cref="Observe"/>, and returns the core's next deadline. Must not block.</param>
    public void Start(Func<bool> isHolding, Func<long> tick) =>
        new Thread(() => Watch(isHolding, tick)) { IsBackground = true, Name = "lease" }.Start();

    private void Watch(Func<bool> isHolding, Func<long> tick)
    {
        while (true)
        {
            // Read before the tick: if the lease expires during or after it, the next tick must follow at once.
            var before = Read();
            if (!isHolding()) _wake.Wait();
            else _wake.Wait(GetSleepMilliseconds(Math.Min(tick(), before.HasLease ? page.ReadDeadline() : Moment.Never)));
        }
    }

    /// <summary>Returns how many milliseconds to sleep so that the thread wakes at most 1 ms after the deadline.</summary>
    private static int GetSleepMilliseconds(long deadline) =>
        (int)Math.Clamp((deadline - LeasePage.MonotonicNowNs) / NanosecondsPerMillisecond, 1, SleepMillisecondsMax);
}
