namespace Membership.Client;

/// <summary>Decides whether and when a stream reconnects after a connection failure. Performs no I/O.</summary>
/// <remarks>Not thread-safe. Deterministic for the same inputs and random numbers.</remarks>
internal sealed class ReconnectPolicy(MembershipClientOptions options, Random random)
{
    private readonly InternalErrorRetryBudget _internalErrors = new(options);
    private bool _wasConnected;
    private int _failures;
    private TimeSpan? _brokenSince;

    /// <summary>Resets the backoff after the server has responded.</summary>
    public void OnConnected()
    {
        _wasConnected = true;
        _failures = 0;
        _brokenSince = null;
    }

    /// <param name="now">Monotonic time since an arbitrary origin.</param>
    /// <returns>The delay before the next attempt, or null if the failure is final.</returns>
    public TimeSpan? OnFailed(TimeSpan now, MembershipReason reason)
    {
        if (IsFinal(reason)) return null;
        if (reason is MembershipReason.Internal)
        {
            _internalErrors.RecordError(now);
            if (_internalErrors.IsExhausted) return null;
            // Keep increasing the delay even though each connection succeeds.
            _failures = Math.Max(_failures, _internalErrors.ErrorCount - 1);
        }

        _brokenSince ??= now;
        var retryWindow = _wasConnected ? options.ReconnectFor : options.ConnectFor;
        bool shouldRetry = retryWindow == Timeout.InfiniteTimeSpan || now - _brokenSince < retryWindow;
        return shouldRetry ? NextDelay() : null;
    }

    /// <summary>Returns true for failures that a retry cannot fix without human intervention.</summary>
    private static bool IsFinal(MembershipReason reason) => reason
        is MembershipReason.Denied
        or MembershipReason.Unsupported
        or MembershipReason.Invalid
        or MembershipReason.NotFound
        or MembershipReason.CutOff;

    private TimeSpan NextDelay()
    {
        var pause = Delays.ComputeBackoff(
            Delays.ClampDelay(options.ReconnectDelayMin), Delays.ClampDelay(options.ReconnectDelayMax), _failures);
        if (_failures < int.MaxValue) _failures++;
        return pause * (1 - (random.NextDouble() / 2));
    }
}
