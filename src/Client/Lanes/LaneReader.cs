namespace Membership.Client;

/// <summary>An application continuation whose awaited result has arrived.</summary>
internal interface IWaitingProgram
{
    /// <summary>Resumes the continuation inline on the calling thread, or on the thread pool.</summary>
    void GoOn(bool isHere);
}

/// <summary>The result of dispatching one response.</summary>
/// <param name="End">The error if the response ended the session, otherwise null.</param>
/// <param name="First">The continuation to resume first.</param>
/// <param name="Second">The continuation to resume next. It runs concurrently if the first one blocks the thread.</param>
internal readonly record struct Taken(MembershipException? End, IWaitingProgram? First, IWaitingProgram? Second = null);

/// <summary>Reads the fast-path socket on a dedicated thread and resumes the application inline after small responses, which saves a thread switch per message.</summary>
/// <remarks>If application code blocks the thread for longer than <see cref="PatienceMax"/>, a new thread takes over reading. Continuations then run on the thread pool for a period that starts at one second and doubles each time.</remarks>
internal sealed class LaneReader : IDisposable
{
    /// <summary>The largest response that is resumed inline: one or two small messages or receipts. After a larger one, the application runs in parallel with reading.</summary>
    private const int LittleBytes = 512;

    private const long Nobody = 0;

    /// <summary>The maximum time for which application code may occupy the reader thread.</summary>
    private static readonly TimeSpan PatienceMax = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan OnPoolMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan OnPoolMax = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource<MembershipException?> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lane _lane;
    private readonly Func<ReadOnlySpan<byte>, Taken> _take;
    private readonly TimeProvider _time;
    private readonly ITimer _watch;
    private long _since;       // The timestamp since which application code has occupied the reader thread.
    private long _keptAt;      // This field and the next are written by the monitor timer before it starts the thread that reads them.
    private TimeSpan _onPool;
    private int _wakes;
    private int _wakesSeen;   // The value of the counter above at the monitor's last check.
    private int _isWatched;
    private IWaitingProgram? _next;   // The second continuation, pending while the first may block the thread.

    /// <param name="lane">The socket to read. No one else may read it.</param>
    /// <param name="take">Dispatches a response. It must not retain the bytes.</param>
    /// <param name="time">The clock that measures how long application code runs.</param>
    public LaneReader(Lane lane, Func<ReadOnlySpan<byte>, Taken> take, TimeProvider time)
    {
        (_lane, _take, _time) = (lane, take, time);
        _watch = time.CreateTimer(static reader => ((LaneReader)reader!).Look(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Reads until a response ends the session and returns the error, or until the socket closes and returns null.</summary>
    public Task<MembershipException?> RunAsync()
    {
        Start();
        return _ended.Task;
    }

    public void Dispose() => _watch.Dispose();

    private void Start()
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
            Interlocked.Exchange(ref _next, null)?.GoOn(isHere: false);   // Resume a continuation left behind by the previous, blocked reader thread.
            while (end is null && _lane.TryRead(out var response))
            {
                (end, var first, var second) = _take(response);
                if (response.Length <= LittleBytes && (_onPool == TimeSpan.Zero || _time.GetElapsedTime(_keptAt) >= _onPool))
                {
                    if (!GoOnHere(first, second)) return;
                    continue;
                }
                first?.GoOn(isHere: false);
                second?.GoOn(isHere: false);
            }
            _ended.TrySetResult(end);
        }
        catch (Exception mistake)
        {
            _ended.TrySetException(mistake);
        }
    }

    // Resumes the continuations inline. Returns false if another thread has taken over reading in the meantime.
    private bool GoOnHere(IWaitingProgram? first, IWaitingProgram? second)
    {
        Volatile.Write(ref _next, second);
        long now = Math.Max(1, _time.GetTimestamp());
        _wakes++;
        Interlocked.Exchange(ref _since, now);   // Set this before checking the monitor, which rechecks it after stopping, so that a blocked thread is never missed.
        if (Volatile.Read(ref _isWatched) == 0) Watch();
        first?.GoOn(isHere: true);
        Interlocked.Exchange(ref _next, null)?.GoOn(isHere: true);
        return Interlocked.CompareExchange(ref _since, Nobody, now) == now;
    }

    private void Watch()
    {
        Volatile.Write(ref _isWatched, 1);
        _watch.Change(PatienceMax, PatienceMax);
    }

    private void Look()
    {
        long since = Volatile.Read(ref _since);
        if (since != Nobody && _time.GetElapsedTime(since) >= PatienceMax && Interlocked.CompareExchange(ref _since, Nobody, since) == since)
        {
            _keptAt = _time.GetTimestamp();
            _onPool = _onPool == TimeSpan.Zero ? OnPoolMin : Delays.Backoff(_onPool, OnPoolMax, earlierFailures: 1);
            Start();
        }
        bool isQuiet = since == Nobody && _wakes == _wakesSeen;
        _wakesSeen = _wakes;
        if (!isQuiet) return;
        _watch.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Interlocked.Exchange(ref _isWatched, 0);
        if (Volatile.Read(ref _since) != Nobody) Watch();
    }
}
