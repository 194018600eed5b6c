using Membership.V1;

namespace Membership.Client;

/// <summary>One run of a consumer resource: the application's method, and the timer that cancels it when the lease expires.</summary>
/// <remarks>One thread calls the methods. The properties may be read from any thread.</remarks>
internal sealed class ConsumerRun : IDisposable
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stop;
    private readonly TimeProvider _time;
    private readonly TaskCompletionSource _hasTime = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isOver;
    private volatile bool _isAsked;
    private volatile bool _isClosing;
    private volatile bool _isNext;
    private volatile bool _hasBegun;
    private volatile ServeEnded? _end;

    /// <param name="hold">The resource name and fencing token of this run.</param>
    /// <param name="run">The application's method.</param>
    /// <param name="earlier">Completes when the previous run has ended. The two runs must not overlap.</param>
    /// <param name="changed">Called when there is a state change to report to the daemon.</param>
    /// <param name="time">The client's clock.</param>
    public ConsumerRun(FailoverHold hold, Func<FailoverHold, CancellationToken, Task> run, Task earlier, Action changed, TimeProvider time)
    {
        (Hold, _time) = (hold.Number, time);
        _stop = new CancellationTokenSource(Timeout.InfiniteTimeSpan, TimerThread.ForBlockingCallbacks(time));
        Life = LiveAsync(hold, run, earlier, changed);
    }

    public ulong Hold { get; }

    /// <summary>Completes when the application's method has ended. Never faults.</summary>
    public Task Life { get; }

    /// <summary>Whether the previous run has ended, so that this one may request a lease. Otherwise a run behind a hung one would appear to be starting forever, although another client could take over.</summary>
    public bool IsNext => _isNext;

    /// <summary>Whether the application's method has been called.</summary>
    public bool HasBegun => _hasBegun;

    /// <summary>The outcome of the run, or null if it has not ended.</summary>
    public ServeEnded? End => _end;

    /// <summary>Whether the outcome has been reported to the daemon.</summary>
    public bool IsTold { get; set; }

    /// <summary>Renews the lease. It counts from when the request was sent, so a slow response or a process pause cannot lengthen it.</summary>
    public void Extend(ServeTime granted)
    {
        var left = TimeSpan.FromMilliseconds(granted.RunMs) - _time.GetElapsedTime((long)granted.Sent);
        lock (_gate)
        {
            // A renewal that arrives after a stop request must not rearm the timer.
            if (!_isOver && left > TimeSpan.Zero) _stop.CancelAfter(left);
            else Cancel();
        }

        _hasTime.TrySetResult();
    }

    /// <summary>Cancels the run because the cluster requested a stop.</summary>
    public void Stop()
    {
        _isAsked = true;
        Cancel();
    }

    /// <summary>Cancels the run because the client is shutting down.</summary>
    public void Close()
    {
        _isClosing = true;
        Stop();
    }

    /// <summary>Releases the timer. Call only after <see cref="Life"/> has completed.</summary>
    public void Dispose() => _stop.Dispose();

    // Cancels through the timer, so that the application's token callbacks cannot block the thread that reads from the daemon.
    private void Cancel()
    {
        lock (_gate)
        {
            _isOver = true;
            _stop.CancelAfter(TimeSpan.Zero);
        }

        _hasTime.TrySetResult();
    }

    private bool IsCancelled => _isOver || _stop.IsCancellationRequested;

    private async Task LiveAsync(FailoverHold hold, Func<FailoverHold, CancellationToken, Task> run, Task earlier, Action changed)
    {
        await earlier.ConfigureAwait(false);
        _isNext = true;
        changed();
        await _hasTime.Task.ConfigureAwait(false);
        string? failure = null;
        if (!IsCancelled)
        {
            _hasBegun = true;
            changed();
            failure = await FailureOfAsync(run, hold).ConfigureAwait(false);
        }

        var isCancelled = IsCancelled;
        _end = new ServeEnded { Hold = Hold, Failed = !isCancelled, Reason = isCancelled ? "" : failure ?? "", OutOfTime = isCancelled && !_isAsked, Withdraws = _isClosing };
        changed();
    }

    private async Task<string> FailureOfAsync(Func<FailoverHold, CancellationToken, Task> run, FailoverHold hold)
    {
        try
        {
            await run(hold, _stop.Token).ConfigureAwait(false);
            return "it returned without being asked to stop";
        }
        catch (Exception failure)
        {
            return failure.Message;   // The message of any exception is shown to the operator.
        }
    }
}
