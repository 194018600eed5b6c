namespace Membership.Client;

/// <summary>Counts internal errors that occur in close succession, to decide when to stop retrying.</summary>
/// <remarks>A successful connection does not end a series, because a bug usually occurs after the daemon has accepted the call.</remarks>
internal sealed class InternalErrorRetryBudget(MembershipClientOptions options)
{
    /// <summary>The number of errors in a series at which the error is thrown to the caller.</summary>
    public const int AttemptsMax = 5;

    /// <summary>The time without an internal error that ends a series, not counting the retry delay.</summary>
    public static readonly TimeSpan QuietPeriod = TimeSpan.FromMinutes(5);

    private TimeSpan _lastErrorAt;

    /// <summary>The number of errors in the current series, at most <see cref="AttemptsMax"/>.</summary>
    public int ErrorCount { get; private set; }

    /// <summary>Whether the retry limit is reached, so that the last error must not be retried.</summary>
    public bool IsExhausted => ErrorCount == AttemptsMax;

    /// <summary>Records an internal error.</summary>
    /// <param name="now">Monotonic time since an arbitrary origin.</param>
    public void RecordError(TimeSpan now)
    {
        bool isNewSeries = now - _lastErrorAt > QuietPeriod + Delays.ClampDelay(options.ReconnectDelayMax);
        (ErrorCount, _lastErrorAt) = (isNewSeries ? 1 : Math.Min(ErrorCount + 1, AttemptsMax), now);
    }
}
