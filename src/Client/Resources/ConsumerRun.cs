using Membership.V1;

namespace Membership.Client;

/// <summary>One start: the user's method, and the clock that cancels it in time.</summary>
/// <remarks>One thread calls its methods; any may read.</remarks>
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

    /// <param name="hold">This start.</param>
    /// <param name="run">The user's method.</param>
    /// <param name="earlier">Ends with an earlier start, which this one must not meet.</param>
    /// <param name="changed">Called when there is something to tell the daemon.</param>
    /// <param name="time">The clock of this program.</param>
    public ConsumerRun(FailoverHold hold, Func<FailoverHold, CancellationToken, Task> run, Task earlier, Action changed, TimeProvider time)
    {
        (Hold, _time) = (hold.Number, time);
        _stop = new CancellationTokenSource(Timeout.InfiniteTimeSpan, TimerThread.ForBlockingCallbacks(time));
        Life = LiveAsync(hold, run, earlier, changed);
    }

    public ulong Hold { get; }

    /// <summary>Ends with the user's method. Never fails.</summary>
    public Task Life { get; }

    /// <summary>No earlier start is left: from here on it asks for time. Behind one that hangs it would otherwise be about to start for ever, where another program could.</summary>
    public bool IsNext => _isNext;

    /// <summary>The user's method was called.</summary>
    public bool HasBegun => _hasBegun;

    /// <summary>How it ended; null: not yet.</summary>
    public ServeEnded? End => _end;

    /// <summary>The daemon was told how it ended.</summary>
    public bool IsTold { get; set; }

    /// <summary>It may go on for a while, counted from when the question was sent: however long the answer took, and whatever stood still meanwhile.</summary>
    public void Extend(ServeTime granted)
    {
        var left = TimeSpan.FromMilliseconds(granted.RunMs) - _time.GetElapsedTime((long)granted.Sent);
        lock (_gate)
        {
            // An answer that comes behind the word to stop would set the clock of that anew.
            if (!_isOver && left > TimeSpan.Zero) _stop.CancelAfter(left);
            else Cancel();
        }

        _hasTime.TrySetResult();
    }

    /// <summary>The cluster wants it to stop.</summary>
    public void Stop()
    {
        _isAsked = true;
        Cancel();
    }

    /// <summary>The program ends.</summary>
    public void Close()
    {
        _isClosing = true;
        Stop();
    }

    /// <summary>After <see cref="Life"/> has ended.</summary>
    public void Dispose() => _stop.Dispose();

    // Through the timer: the application's callbacks on the token must not hold up the thread that reads from the daemon.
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
            return "it returned, though nobody had asked it to stop";
        }
        catch (Exception failure)
        {
            return failure.Message;   // whatever it is, the operator gets to know it
        }
    }
}
