namespace Membership.Client;

/// <summary>An application continuation whose awaited result has arrived.</summary>
internal interface IResumableWaiter
{
    /// <summary>Resumes the continuation inline on the calling thread, or on the thread pool.</summary>
    void Resume(bool inline);

    /// <summary>Called on another thread if the application has blocked the one that <see cref="Resume"/> was given.</summary>
    void OnThreadBlocked()
    {
    }
}

/// <summary>The result of dispatching one response.</summary>
/// <param name="End">The error if the response ended the session, otherwise null.</param>
/// <param name="First">The continuation to resume first.</param>
/// <param name="Second">The continuation to resume next. It runs concurrently if the first one blocks the thread.</param>
internal readonly record struct DispatchResult(MembershipException? End, IResumableWaiter? First, IResumableWaiter? Second = null);

/// <summary>Dispatches one response. The bytes are valid only during the call.</summary>
internal delegate DispatchResult FastPathDispatch(ReadOnlySpan<byte> response);

/// <summary>
/// Reads the fast-path socket on a dedicated thread and resumes the application inline after small responses, which saves a thread switch
/// per message.
/// </summary>
/// <remarks>
/// If application code blocks the thread for longer than <see cref="InlineTimeMax"/>, a new thread takes over reading. Continuations then
/// run on the thread pool for a period that starts at one second and doubles each time.
/// </remarks>
internal sealed class FastPathReader : IDisposable
{
    /// <summary>
    /// The largest response that is resumed inline: one or two small messages or receipts. After a larger one, the application runs in
    /// parallel with reading.
    /// </summary>
    private const int InlineResponseBytesMax = 512;

    private const long NotOccupied = 0;

    /// <summary>The maximum time for which application code may occupy the reader thread.</summary>
    private static readonly TimeSpan InlineTimeMax = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan PoolFallbackMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PoolFallbackMax = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource<MembershipException?> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly FastPathSocket _socket;
    private readonly FastPathDispatch _dispatch;
    private readonly TimeProvider _time;
    private readonly ITimer _monitorTimer;
    private long _occupiedSince;       // The timestamp since which application code has occupied the reader thread.
    // This field and the next are written by the monitor timer before it starts the thread that reads them.
    private long _lastBlockedAt;
    private TimeSpan _poolFallbackDuration;
    private int _wakeCount;
    private int _wakeCountAtLastCheck;   // The value of the counter above at the monitor's last check.
    private int _isMonitored;
    private IResumableWaiter? _pendingContinuation;   // The second continuation, pending while the first may block the thread.
    private IResumableWaiter? _lastSecondContinuation;

    /// <param name="socket">The socket to read. No one else may read it.</param>
    /// <param name="dispatch">Dispatches a response. It must not retain the bytes.</param>
    /// <param name="time">The clock that measures how long application code runs.</param>
    public FastPathReader(FastPathSocket socket, FastPathDispatch dispatch, TimeProvider time)
    {
        (_socket, _dispatch, _time) = (socket, dispatch, time);
        _monitorTimer = time.CreateTimer(
            static reader => ((FastPathReader)reader!).CheckForBlockedReader(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Reads until a response ends the session and returns the error, or until the socket closes and returns null.</summary>
    public Task<MembershipException?> RunAsync()
    {
        StartReaderThread();
        return _ended.Task;
    }

    public void Dispose() => _monitorTimer.Dispose();

    private void StartReaderThread()
    {
        try
        {
            new Thread(ReadAll) { IsBackground = true, Name = "membership read" }.Start();
        }
        catch (Exception refused) when (refused is OutOfMemoryException or ThreadStartException)
        {
            _ended.TrySetException(refused);   // The process is at its thread limit, so the socket can no longer be read.
        }
    }

    private void ReadAll()
    {
        try
        {
            MembershipException? end = null;
            // Resume a continuation left behind by the previous, blocked reader thread.
            Interlocked.Exchange(ref _pendingContinuation, null)?.Resume(inline: false);
            _lastSecondContinuation?.OnThreadBlocked();
            while (end is null && _socket.TryRead(out var response))
            {
                (end, var first, var second) = _dispatch(response);
                if (response.Length <= InlineResponseBytesMax
                    && (_poolFallbackDuration == TimeSpan.Zero || _time.GetElapsedTime(_lastBlockedAt) >= _poolFallbackDuration))
                {
                    if (!ResumeInline(first, second)) return;
                    continue;
                }
                first?.Resume(inline: false);
                second?.Resume(inline: false);
            }
            _ended.TrySetResult(end);
        }
        catch (Exception exception)
        {
            _ended.TrySetException(exception);
        }
    }

    // Resumes the continuations inline. Returns false if another thread has taken over reading in the meantime.
    private bool ResumeInline(IResumableWaiter? first, IResumableWaiter? second)
    {
        _lastSecondContinuation = second;
        Volatile.Write(ref _pendingContinuation, second);
        long now = Math.Max(1, _time.GetTimestamp());
        _wakeCount++;
        // Set this before checking the monitor, which rechecks it after stopping, so that a blocked thread is never missed.
        Interlocked.Exchange(ref _occupiedSince, now);
        if (Volatile.Read(ref _isMonitored) == 0) StartMonitor();
        first?.Resume(inline: true);
        Interlocked.Exchange(ref _pendingContinuation, null)?.Resume(inline: true);
        return Interlocked.CompareExchange(ref _occupiedSince, NotOccupied, now) == now;
    }

    private void StartMonitor()
    {
        Volatile.Write(ref _isMonitored, 1);
        _monitorTimer.Change(InlineTimeMax, InlineTimeMax);
    }

    private void CheckForBlockedReader()
    {
        long since = Volatile.Read(ref _occupiedSince);
        if (since != NotOccupied && _time.GetElapsedTime(since) >= InlineTimeMax
            && Interlocked.CompareExchange(ref _occupiedSince, NotOccupied, since) == since)
        {
            _lastBlockedAt = _time.GetTimestamp();
            _poolFallbackDuration = _poolFallbackDuration == TimeSpan.Zero
                ? PoolFallbackMin
                : Delays.ComputeBackoff(_poolFallbackDuration, PoolFallbackMax, earlierFailures: 1);
            StartReaderThread();
        }
        bool isQuiet = since == NotOccupied && _wakeCount == _wakeCountAtLastCheck;
        _wakeCountAtLastCheck = _wakeCount;
        if (!isQuiet) return;
        _monitorTimer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Interlocked.Exchange(ref _isMonitored, 0);
        if (Volatile.Read(ref _occupiedSince) != NotOccupied) StartMonitor();
    }
}
