namespace Membership.Grpc.Server.Calls;

/// <summary>Tracks the running streaming calls, so that shutdown can cancel them and wait until they have ended. Thread-safe.</summary>
internal sealed class ActiveStreamTracker : IDisposable
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _allStreamsEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    public ActiveStreamTracker()
    {
        Stopping = _stopping.Token;
    }

    /// <summary>Cancelled when the server is stopping and the streams must end.</summary>
    public CancellationToken Stopping { get; }

    /// <summary>Registers a new stream. Returns false if the server is stopping, in which case the stream must not start.</summary>
    public bool TryRegisterStream()
    {
        lock (_gate)
        {
            if (Stopping.IsCancellationRequested) return false;
            _count++;
            return true;
        }
    }

    public void UnregisterStream()
    {
        lock (_gate)
        {
            if (--_count == 0 && Stopping.IsCancellationRequested) _allStreamsEnded.TrySetResult();
        }
    }

    /// <summary>Cancels all streams and waits until they have ended or <paramref name="limit"/> is cancelled.</summary>
    public async Task CancelAllAndWaitAsync(CancellationToken limit)
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        lock (_gate)
        {
            if (_count == 0) _allStreamsEnded.TrySetResult();
        }
        await _allStreamsEnded.Task.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose() => _stopping.Dispose();
}
