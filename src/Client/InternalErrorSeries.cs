namespace Membership.Client;

/// <summary>Counts internal errors that follow each other closely, to decide when retrying is pointless.</summary>
/// <remarks>A successful connection does not end a series: a defect usually strikes after the daemon has accepted the call.</remarks>
internal sealed class InternalErrorSeries(MembershipClientOptions options)
{
    /// <summary>The error with this number in a series is thrown to the caller.</summary>
    public const int AttemptsMax = 5;

    /// <summary>This much time without an internal error, not counting the pause before a retry, ends a series.</summary>
    public static readonly TimeSpan QuietPeriod = TimeSpan.FromMinutes(5);

    private TimeSpan _last;

    /// <summary>Errors in the current series; at most <see cref="AttemptsMax"/>.</summary>
    public int Count { get; private set; }

    /// <summary>The last error must not be retried.</summary>
    public bool IsExhausted => Count == AttemptsMax;

    /// <summary>Records an internal error.</summary>
    /// <param name="now">Monotonic time since any fixed moment.</param>
    public void Add(TimeSpan now)
    {
        bool isNewSeries = now - _last > QuietPeriod + Delays.AsPause(options.ReconnectDelayMax);
        (Count, _last) = (isNewSeries ? 1 : Math.Min(Count + 1, AttemptsMax), now);
    }
}
