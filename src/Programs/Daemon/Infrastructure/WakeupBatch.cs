using Membership.Requests;

namespace Membership.Daemon.Infrastructure;

/// <summary>
/// Collects the waiters to wake at the end of a ring thread iteration. A few waiters with little work run inline, so that a single message
/// reaches its client without a thread switch. The rest run on the thread pool. Used only on the ring thread.
/// </summary>
internal sealed class WakeupBatch
{
    /// <summary>The maximum number of waiters run inline per iteration. More would delay the token.</summary>
    private const int MaxInlineWakeups = 16;

    private readonly List<BatchSignal> _deferred = [];

    /// <summary>Wakes the signal's waiters, either immediately or in the next <see cref="WakeDeferred"/>.</summary>
    public void RaiseOrDefer(BatchSignal signal)
    {
        if (signal.CanRunInline is null) signal.Raise();
        else if (!signal.IsQueued)
        {
            signal.IsQueued = true;
            _deferred.Add(signal);
        }
    }

    /// <summary>Wakes the deferred waiters. Call this after all of the iteration's events have been published.</summary>
    public void WakeDeferred()
    {
        for (var i = 0; i < _deferred.Count; i++)
        {
            var signal = _deferred[i];
            signal.IsQueued = false;
            if (i < MaxInlineWakeups && signal.CanRunInline is { } canRunInline && canRunInline()) signal.RaiseInline();
            else signal.Raise();
        }
        _deferred.Clear();
    }
}
