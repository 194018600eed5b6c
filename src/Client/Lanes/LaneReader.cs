namespace Membership.Client;

/// <summary>A part of a program that waits for something, and has it now.</summary>
internal interface IWaitingProgram
{
    /// <summary>It goes on on this thread, or on the pool.</summary>
    void GoOn(bool isHere);
}

/// <summary>What a response has come to.</summary>
/// <param name="End">Not null: it was the last one, and why.</param>
/// <param name="First">Goes on now.</param>
/// <param name="Second">Goes on after that, or beside it where the first one keeps the thread.</param>
internal readonly record struct Taken(MembershipException? End, IWaitingProgram? First, IWaitingProgram? Second = null);

/// <summary>Reads a lane on a thread of its own and lets the programs that wait for little go on there: a lone message then changes threads once less.</summary>
/// <remarks>A program that keeps that thread for longer than <see cref="PatienceMax"/> does not stop its own reading: another thread takes over, and this lane's programs go on on the pool for a second, then for two, and so on.</remarks>
internal sealed class LaneReader : IDisposable
{
    /// <summary>Of a response: one or two small messages, or as many receipts. After more, programs have something to catch up with, and do so beside the reading.</summary>
    private const int LittleBytes = 512;

    private const long Nobody = 0;

    /// <summary>A program may keep the reading thread for so long.</summary>
    private static readonly TimeSpan PatienceMax = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan OnPoolMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan OnPoolMax = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource<MembershipException?> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lane _lane;
    private readonly Func<ReadOnlySpan<byte>, Taken> _take;
    private readonly TimeProvider _time;
    private readonly ITimer _watch;
    private long _since;       // a program has had the thread since then
    private long _keptAt;      // this and the next: of the watch, before it starts another thread, which looks at them
    private TimeSpan _onPool;
    private int _wakes;
    private int _wakesSeen;   // at the last look of the watch
    private int _isWatched;
    private IWaitingProgram? _next;   // after the first, who may keep the thread

    /// <param name="lane">Read by nobody else.</param>
    /// <param name="take">Takes a response, and keeps none of its bytes.</param>
    /// <param name="time">Measures how long programs take.</param>
    public LaneReader(Lane lane, Func<ReadOnlySpan<byte>, Taken> take, TimeProvider time)
    {
        (_lane, _take, _time) = (lane, take, time);
        _watch = time.CreateTimer(static reader => ((LaneReader)reader!).Look(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Reads until the lane is over (null) or a response was the last one.</summary>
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
            _ended.TrySetException(refused);   // the process is at its thread limit, and nobody reads the lane any more
        }
    }

    private void ReadAll()
    {
        try
        {
            MembershipException? end = null;
            Interlocked.Exchange(ref _next, null)?.GoOn(isHere: false);   // a program has kept the thread before this one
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

    // False: another thread reads by now.
    private bool GoOnHere(IWaitingProgram? first, IWaitingProgram? second)
    {
        Volatile.Write(ref _next, second);
        long now = Math.Max(1, _time.GetTimestamp());
        _wakes++;
        Interlocked.Exchange(ref _since, now);   // before the look at the watch, which looks here after it has ended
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
