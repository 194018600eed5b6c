using Membership.V1;

namespace Membership.Client;

/// <summary>One run of a consumer resource: the application's method, and the timer that cancels it when the lease expires.</summary>
/// <remarks>One thread calls the methods. The properties may be read from any thread.</remarks>
internal sealed class ConsumerResourceRun : IDisposable
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopSource;
    private readonly TimeProvider _time;
    private readonly TaskCompletionSource _firstLease = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isCancelRequested;
    private volatile bool _isStopRequested;
    private volatile bool _isClosing;
    private volatile bool _isReadyToStart;
    private volatile bool _hasBegun;
    private volatile ServeEnded? _outcome;

    /// <param name="hold">The resource name and fencing token of this run.</param>
    /// <param name="run">The application's method.</param>
    /// <param name="previousRun">Completes when the previous run has ended. The two runs must not overlap.</param>
    /// <param name="changed">Called when there is a state change to report to the daemon.</param>
    /// <param name="time">The client's clock.</param>
    public ConsumerResourceRun(
        FailoverHold hold, Func<FailoverHold, CancellationToken, Task> run, Task previousRun, Action changed, TimeProvider time)
    {
        (FencingToken, _time) = (hold.Number, time);
        _stopSource = new CancellationTokenSource(Timeout.InfiniteTimeSpan, TimerThread.ForBlockingCallbacks(time));
        Completion = ExecuteAsync(hold, run, previousRun, changed);
    }

    public ulong FencingToken { get; }

    /// <summary>Completes when the application's method has ended. Never faults.</summary>
    public Task Completion { get; }

    /// <summary>
    /// Whether the previous run has ended, so that this one may request a lease. Otherwise a run behind a hung one would appear to be
    /// starting forever, although another client could take over.
    /// </summary>
    public bool IsReadyToStart => _isReadyToStart;

    /// <summary>Whether the application's method has been called.</summary>
    public bool HasBegun => _hasBegun;

    /// <summary>The outcome of the run, or null if it has not ended.</summary>
    public ServeEnded? Outcome => _outcome;

    /// <summary>Whether the outcome has been reported to the daemon.</summary>
    public bool IsOutcomeReported { get; set; }

    /// <summary>
    /// Renews the lease. It counts from when the request was sent, so a slow response or a process pause cannot lengthen it.
    /// </summary>
    public void RenewLease(ServeTime granted)
    {
        var left = TimeSpan.FromMilliseconds(granted.RunMs) - _time.GetElapsedTime((long)granted.Sent);
        lock (_gate)
        {
            // A renewal that arrives after a stop request must not rearm the timer.
            if (!_isCancelRequested && left > TimeSpan.Zero) _stopSource.CancelAfter(left);
            else Cancel();
        }

        _firstLease.TrySetResult();
    }

    /// <summary>Cancels the run because the cluster requested a stop.</summary>
    public void CancelForStopRequest()
    {
        _isStopRequested = true;
        Cancel();
    }

    /// <summary>Cancels the run because the client is shutting down.</summary>
    public void CancelForShutdown()
    {
        _isClosing = true;
        CancelForStopRequest();
    }

    /// <summary>Releases the timer. Call only after <see cref="Completion"/> has completed.</summary>
    public void Dispose() => _stopSource.Dispose();

    // Cancels through the timer, so that the application's token callbacks cannot block the thread that reads from the daemon.
    private void Cancel()
    {
        lock (_gate)
        {
            _isCancelRequested = true;
            _stopSource.CancelAfter(TimeSpan.Zero);
        }

        _firstLease.TrySetResult();
    }

    private bool IsCancelled => _isCancelRequested || _stopSource.IsCancellationRequested;

    private async Task ExecuteAsync(FailoverHold hold, Func<FailoverHold, CancellationToken, Task> run, Task previousRun, Action changed)
    {
        await previousRun.ConfigureAwait(false);
        _isReadyToStart = true;
        changed();
        await _firstLease.Task.ConfigureAwait(false);
        string? failure = null;
        if (!IsCancelled)
        {
            _hasBegun = true;
            changed();
            failure = await InvokeAndGetFailureAsync(run, hold).ConfigureAwait(false);
        }

        var isCancelled = IsCancelled;
        _outcome = new ServeEnded
        {
            Hold = FencingToken,
            Failed = !isCancelled,
            Reason = isCancelled ? "" : failure ?? "",
            OutOfTime = isCancelled && !_isStopRequested,
            Withdraws = _isClosing,
        };
        changed();
    }

    private async Task<string> InvokeAndGetFailureAsync(Func<FailoverHold, CancellationToken, Task> run, FailoverHold hold)
    {
        try
        {
            await run(hold, _stopSource.Token).ConfigureAwait(false);
            return "it returned without being asked to stop";
        }
        catch (Exception failure)
        {
            return failure.Message;   // The message of any exception is shown to the operator.
        }
    }
}
