namespace Membership.Client;

/// <summary>Runs application callbacks outside the thread pool. A callback that blocks does not hold up the others.</summary>
/// <remarks>Threads exist only while there is work. More are started whenever callbacks are queued and too few threads are free.</remarks>
internal sealed class CallbackThreads
{
    /// <summary>
    /// The maximum number of spare threads started in advance, so that many blocking callbacks do not wait for sequential thread starts.
    /// </summary>
    private const int SpareThreadsMax = 4;

    private readonly Lock _gate = new();
    private readonly Queue<Action> _queuedCallbacks;
    private int _freeThreadCount = 1;   // Threads that are starting or are between two callbacks.
    private int _busyThreadCount;

    private CallbackThreads(IEnumerable<Action> callbacks) => _queuedCallbacks = new Queue<Action>(callbacks);

    /// <summary>Runs a callback on a dedicated thread. Exceptions are reported to <see cref="BackgroundWork"/>.</summary>
    public static void Run(Action callback) => new CallbackThreads([callback]).StartThread();

    /// <summary>
    /// Blocks until every source passed to <see cref="BeginCancel"/> is canceled. The caller must not hold a lock that a callback could
    /// need.
    /// </summary>
    public static void WaitUntilCancelled(IEnumerable<CancellationTokenSource> sources)
    {
        foreach (var source in sources) SpinWait.SpinUntil(() => source.IsCancellationRequested);
    }

    /// <summary>Starts canceling the sources. The returned task completes when all their callbacks have returned.</summary>
    /// <remarks>
    /// <see cref="CancellationTokenSource.CancelAsync"/> is not used because it runs callbacks, and so cancels linked tokens, on the thread
    /// pool.
    /// </remarks>
    public static Task BeginCancel(IReadOnlyCollection<CancellationTokenSource> sources)
    {
        if (sources.Count == 0) return Task.CompletedTask;
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var running = sources.Count;
        new CallbackThreads(sources.Select(CreateCancelAction)).StartThread();
        return finished.Task;

        Action CreateCancelAction(CancellationTokenSource source) => () =>
        {
            BackgroundWork.RunAndReportFailure(source.Cancel);
            if (Interlocked.Decrement(ref running) == 0) finished.SetResult();
        };
    }

    /// <summary>
    /// Starts a worker thread. At the process's thread limit it runs the callbacks on the calling thread, because a lost lease must always
    /// be reported.
    /// </summary>
    private void StartThread()
    {
        if (!TryStartThread()) RunCallbacks();
    }

    private bool TryStartThread()
    {
        try
        {
            new Thread(RunCallbacks) { IsBackground = true, Name = "membership callback" }.UnsafeStart();
            return true;
        }
        catch (Exception refused) when (refused is OutOfMemoryException or ThreadStartException)
        {
            BackgroundWork.ReportFailure(refused);
            return false;
        }
    }

    private void RunCallbacks()
    {
        while (TakeNextCallback(out var spares) is { } callback)
        {
            while (spares > 0 && TryStartThread()) spares--;
            lock (_gate) _freeThreadCount -= spares;   // Subtract the spare threads that could not be started.
            BackgroundWork.RunAndReportFailure(callback);
            lock (_gate) (_busyThreadCount, _freeThreadCount) = (_busyThreadCount - 1, _freeThreadCount + 1);
        }
    }

    private Action? TakeNextCallback(out int spares)
    {
        lock (_gate)
        {
            (_freeThreadCount, spares) = (_freeThreadCount - 1, 0);
            if (!_queuedCallbacks.TryDequeue(out var callback)) return null;
            _busyThreadCount++;
            spares = Math.Max(0, Math.Min(Math.Min(_busyThreadCount, SpareThreadsMax), _queuedCallbacks.Count) - _freeThreadCount);
            _freeThreadCount += spares;
            return callback;
        }
    }
}
