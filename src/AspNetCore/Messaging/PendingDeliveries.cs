using Membership.Client;

namespace Membership.AspNetCore.Messaging;

/// <summary>The own messages that this instance has not processed yet.</summary>
/// <remarks>One timer looks for failures and timeouts, which saves a continuation and a timer for each message.</remarks>
internal sealed class PendingDeliveries : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly Dictionary<long, PendingDelivery> _pending = [];
    private readonly TimeProvider _time;
    private readonly TimeSpan _timeout;
    private readonly Func<PendingDelivery, GroupSendException> _abandon;
    private readonly ITimer _timer;
    private long _lastNumber;
    private bool _isTimerSet;
    private bool _isDisposed;

    /// <param name="abandon">Withdraws a message that has failed or timed out, and returns the exception for its sender.</param>
    public PendingDeliveries(TimeProvider time, TimeSpan timeout, Func<PendingDelivery, GroupSendException> abandon)
    {
        (_time, _timeout, _abandon) = (time, timeout, abandon);
        _timer = time.CreateTimer(_ => FailOverdue(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public PendingDelivery Add(out bool isAlone)
    {
        var delivery = new PendingDelivery(Interlocked.Increment(ref _lastNumber), _time.GetTimestamp());
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            _pending.Add(delivery.Number, delivery);
            isAlone = _pending.Count == 1;
            if (!_isTimerSet) _isTimerSet = _timer.Change(CheckInterval, Timeout.InfiniteTimeSpan);
        }
        return delivery;
    }

    /// <summary>Returns the delivery for the caller to complete, or null if it has ended.</summary>
    public PendingDelivery? Remove(long number)
    {
        lock (_gate) return _pending.Remove(number, out var delivery) ? delivery : null;
    }

    public void Dispose()
    {
        lock (_gate) _isDisposed = true;
        _timer.Dispose();
        FailOverdue();
    }

    private void FailOverdue()
    {
        List<PendingDelivery> overdue;
        lock (_gate)
        {
            long now = _time.GetTimestamp();
            overdue =
            [
                .. _pending.Values.Where(each =>
                    _isDisposed || each.Send is { Task.IsFaulted: true } || _time.GetElapsedTime(each.StartedAt, now) >= _timeout),
            ];
            foreach (var delivery in overdue) _pending.Remove(delivery.Number);
            _isTimerSet = _pending.Count > 0 && _timer.Change(CheckInterval, Timeout.InfiniteTimeSpan);
        }
        foreach (var delivery in overdue) delivery.Fail(_abandon(delivery));
    }
}

/// <summary>An own message. Its task completes when this instance has processed it.</summary>
internal sealed class PendingDelivery(long number, long startedAt)
    : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
{
    public long Number => number;

    public long StartedAt => startedAt;

    /// <summary>Belongs to <see cref="HeldMessages"/>.</summary>
    public bool IsHeld { get; set; }

    /// <summary>The group message that carries this one, or null while it is held or waits for its batch.</summary>
    public PendingSend? Send { get; set; }

    public void Fail(Exception failure)
    {
        // Reading the exception marks it as observed, because the sender may have stopped waiting.
        if (TrySetException(failure)) _ = Task.Exception;
    }
}
