namespace Membership.Client;

/// <summary>Decides whether and when a stream reconnects after a connection failure. Performs no I/O.</summary>
/// <remarks>Not thread-safe. Deterministic for the same inputs and random numbers.</remarks>
internal sealed class Reconnect(MembershipClientOptions options, Random random)
{
    private readonly InternalErrorSeries _internalErrors = new(options);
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
            _internalErrors.Add(now);
            if (_internalErrors.IsExhausted) return null;
            _failures = Math.Max(_failures, _internalErrors.Count - 1);   // Keep increasing the delay even though each connection succeeds.
        }

        _brokenSince ??= now;
        var patience = _wasConnected ? options.ReconnectFor : options.ConnectFor;
        bool isPatient = patience == Timeout.InfiniteTimeSpan || now - _brokenSince < patience;
        return isPatient ? NextPause() : null;
    }

    /// <summary>Returns true for failures that a retry cannot fix without human intervention.</summary>
    private static bool IsFinal(MembershipReason reason) => reason
        is MembershipReason.Denied
        or MembershipReason.Unsupported
        or MembershipReason.Invalid
        or MembershipReason.NotFound
        or MembershipReason.CutOff;

    private TimeSpan NextPause()
    {
        var pause = Delays.Backoff(Delays.AsPause(options.ReconnectDelayMin), Delays.AsPause(options.ReconnectDelayMax), _failures);
        if (_failures < int.MaxValue) _failures++;
        return pause * (1 - (random.NextDouble() / 2));
    }
}
