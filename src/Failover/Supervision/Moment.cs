namespace Membership.Supervision;

/// <summary>The time of an input, and what the lease page showed then. Times are nanoseconds on the lease's clock.</summary>
/// <param name="ExpiryCount">How often the lease had expired before it was renewed. A change reveals an expiry that nobody saw.</param>
public readonly record struct Moment(long Ns, long LeaseDeadlineNs, long ExpiryCount)
{
    /// <summary>The deadline of a timer that is not armed.</summary>
    public const long Never = long.MaxValue;

    internal const long NanosecondsPerMillisecond = 1_000_000;

    public bool HasLease => Ns < LeaseDeadlineNs;

    /// <summary>Returns whether the lease is valid, and has not expired since the page showed the given count.</summary>
    public bool HasLeaseSince(long expiryCount) => HasLease && ExpiryCount == expiryCount;

    internal TimeSpan Since(long earlierNs) => new((Ns - earlierNs) / TimeSpan.NanosecondsPerTick);

    internal long After(TimeSpan delay) => Ns + (delay.Ticks * TimeSpan.NanosecondsPerTick);
}
