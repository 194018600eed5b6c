using Membership.Client;

namespace Membership.AspNetCore.Caching;

/// <summary>Cancels calls after a timeout. Calls that start together share a token, so that a local read needs no timer.</summary>
/// <remarks>The timers need no thread of the pool, which blocking calls may have exhausted. Thread-safe.</remarks>
internal sealed class CallDeadlines(TimeSpan timeout, TimeProvider time)
{
    private const int CohortsPerTimeout = 20;

    private readonly Lock _gate = new();
    private readonly List<Cohort> _running = [];
    private readonly TimeSpan _interval = timeout / CohortsPerTimeout;
    private volatile Cohort? _latest;

    /// <summary>Returns a token that is canceled after the timeout, or up to a twentieth later.</summary>
    public CancellationToken Begin()
    {
        if (_latest is { } latest && time.GetElapsedTime(latest.StartedAt) < _interval) return latest.Source.Token;
        using var detached = ExecutionContext.IsFlowSuppressed() ? (AsyncFlowControl?)null : ExecutionContext.SuppressFlow();
        lock (_gate)
        {
            var next = new Cohort(time.GetTimestamp(), new(timeout + _interval, TimerThread.ForBlockingCallbacks(time)));
            _running.RemoveAll(static cohort => cohort.Source.IsCancellationRequested);
            _running.Add(_latest = next);
            return next.Source.Token;
        }
    }

    /// <summary>Cancels the calls that have begun, without waiting for their callbacks.</summary>
    public void ExpireAll()
    {
        lock (_gate)
        {
            _latest = null;
            foreach (var cohort in _running) cohort.Source.CancelAfter(TimeSpan.Zero);
        }
    }

    /// <param name="Source">Releases its timer when it is canceled, so it needs no disposal.</param>
    private sealed record Cohort(long StartedAt, CancellationTokenSource Source);
}
