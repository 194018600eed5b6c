using Google.Protobuf;
using Membership.V1;

namespace Membership.Client;

/// <summary>All locks of a client, and the time for which it may act on them.</summary>
/// <remarks>
/// Time is asked for while there are locks or questions. What has run out once never begins again: the session is over then, with all its locks. One that nobody uses is ended by the daemon.
/// A lock that was given back is kept until somebody else asks for it, or for a while: the next one to want it here gets it without a message, and with a higher token, as long as its grant has room for one.
/// How a session goes from one daemon to the next: LockSession.Moves.cs.
/// </remarks>
internal sealed partial class LockSession : IAsyncDisposable
{
    /// <summary>Locks that are kept and not used; more are given back.</summary>
    private const int KeptMax = 1000;

    private static readonly TimeSpan KeptFor = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly MembershipClientOptions _options;
    private readonly TimeProvider _time;
    private readonly LockDaemons _daemons;
    private readonly Dictionary<ulong, AskedLock> _locks = [];
    private readonly Dictionary<(string Name, LockMode Mode), ulong> _kept = [];
    private readonly List<AskedLock> _toTell = [];   // granted in this moment
    private readonly RequestNumbers _numbers = new();
    private readonly CancellationTokenSource _alarm;   // when the time is over
    private LockCall _call;
    private long _asked;        // the newest question that was answered, as a time stamp
    private TimeSpan _run;      // from then on
    private TimeSpan _askPause = AskPace.Shortest;
    private Task _lostCallbacks = Task.CompletedTask;
    private int _granted;
    private bool _isOver;
    private bool _isClosing;

    public LockSession(LockDaemons daemons, MembershipClientOptions options)
    {
        (_daemons, _options, _time) = (daemons, options, options.TimeProvider);
        _alarm = new CancellationTokenSource(Timeout.InfiniteTimeSpan, TimerThread.ForBlockingCallbacks(_time));
        _internalErrors = new InternalErrorSeries(options);
        _alarm.Token.UnsafeRegister(static session => ((LockSession)session!).End(null), this);
        Daemon = _daemons.CurrentIndex;
        lock (_gate) _call = Open(TimeSpan.Zero);
    }

    /// <summary>Another session has to be opened for the next lock.</summary>
    public bool IsOver
    {
        get
        {
            lock (_gate) return _isOver;
        }
    }

    /// <summary>Where it began, see <see cref="LockDaemons.CurrentIndex"/>.</summary>
    public int Daemon { get; }

    /// <summary>The daemon has answered.</summary>
    public bool WasConnected => _call.WasConnected;

    /// <summary>Why the call ended; null: not yet, or in good order.</summary>
    public MembershipException? Failure { get; private set; }

    /// <summary>Asks for locks and waits until it has all. Refused one of them, or cancelled: it wants none of them any more, and gives back those that come nevertheless.</summary>
    public async Task<LockOutcome> AcquireAsync(IReadOnlyList<LockWish> wishes, CancellationToken cancellationToken)
    {
        var wanted = new (ulong Request, AskedLock Entry)[wishes.Count];
        lock (_gate)
        {
            if (_isOver) return default;
            if (wishes is [var only] && TakeKept(only) is { } kept) return new LockOutcome([kept], null);
            if (wishes[0].FirstOfWork > 0) Use(wishes[0].FirstOfWork);
            for (var i = 0; i < wanted.Length; i++)
            {
                var wish = i == 0 ? wishes[0] : wishes[i] with { FirstOfWork = wanted[0].Request };
                if (_kept.TryGetValue((wish.Name, wish.Mode), out var own)) GiveBack(own);   // else it would wait for itself
                var request = _numbers.Next(wish);
                wanted[i] = (request, _locks[request] = new AskedLock(wish));
            }
        }

        Send(Question(wanted));
        try
        {
            foreach (var (_, entry) in wanted)
            {
                var (isGranted, refused) = await entry.Answer.WaitAsync(cancellationToken).ConfigureAwait(false);
                if (isGranted) continue;
                GiveBack(wanted.Select(static one => one.Request));
                return new LockOutcome(null, refused);
            }
        }
        catch (OperationCanceledException)
        {
            GiveBack(wanted.Select(static one => one.Request));
            throw;
        }

        return new LockOutcome(Array.ConvertAll(wanted, static one => one.Entry.Holder!), null);   // nobody else can give them back
    }

    public void Release(ulong request, HeldLock held)
    {
        lock (_gate)
        {
            if (_isOver || !IsHolder(request, held)) return;
            var entry = held.Asked;
            entry.End(_time.GetTimestamp());
            if (entry.IsWanted || !Keeps(entry.Wish) || !entry.HasAnotherTaking || _kept.Count >= KeptMax || !_kept.TryAdd((entry.Wish.Name, entry.Wish.Mode), request)) GiveBack(request);
        }
    }

    /// <summary>False: this holder does not have the lock any more.</summary>
    public bool Write(ulong request, HeldLock held, byte[] value)
    {
        lock (_gate)
        {
            if (!Has(request, held)) return false;
            (held.Asked.Value, held.Asked.IsInDoubt, held.Asked.IsWritten) = (value, false, true);
            Write(request, held.Asked);
            return true;
        }
    }

    public bool Has(ulong request, HeldLock held)
    {
        lock (_gate) return !_isOver && Left > TimeSpan.Zero && IsHolder(request, held);
    }

    public TimeSpan LeftOf(ulong request, HeldLock held)
    {
        lock (_gate) return Has(request, held) ? Left : TimeSpan.Zero;
    }

    /// <summary>This holder has not given the lock back, and does not have it any more.</summary>
    public bool HasLost(ulong request, HeldLock held)
    {
        lock (_gate) return (_isOver || Left <= TimeSpan.Zero) && IsHolder(request, held);
    }

    /// <summary>See <see cref="HeldLock.Lost"/>.</summary>
    public CancellationToken LostOf(ulong request, HeldLock held)
    {
        lock (_gate)
        {
            var known = held.Loss?.Known;
            if (!IsHolder(request, held)) return known ?? CancellationToken.None;   // it was given back
            if (!_isOver) return known ?? (held.Loss ??= new LossSignals()).CreateLost();

            // Tokens are cancelled on several threads. A caller that has seen the loss of one lock must see that of all.
            return known is { IsCancellationRequested: true } cancelled ? cancelled : new CancellationToken(true);
        }
    }

    /// <summary>See <see cref="HeldLock.TryCancelOnLoss"/>.</summary>
    public bool TryCancelOnLoss(ulong request, HeldLock held, CancellationTokenSource source)
    {
        lock (_gate)
        {
            if (!IsHolder(request, held)) return true;   // a released lock is never lost
            if (!_isOver) (held.Loss ??= new LossSignals()).Add(source);
            return !_isOver;
        }
    }

    /// <summary>As which program the cluster lists this session, which only its tokens tell; null: it has none of these locks.</summary>
    public V1.LockPlace? FindIn(IEnumerable<LockStatus> locks)
    {
        lock (_gate)
        {
            var own = _locks.Values.Where(static entry => entry.IsGranted).Select(static entry => (entry.Wish.Name, entry.Token)).ToHashSet();
            return locks.SelectMany(status => status.Holders.Where(holder => own.Contains((status.Name, holder.Token)))).FirstOrDefault();
        }
    }

    /// <summary>Names for which this session leads or is a candidate in an election.</summary>
    public HashSet<string> Elections()
    {
        lock (_gate) return [.. _locks.Values.Where(static entry => entry.Wish.IsElection).Select(static entry => entry.Wish.Name)];
    }

    /// <summary>Ends all work under the locks, gives them back, and returns when the daemon has heard it.</summary>
    public async ValueTask DisposeAsync()
    {
        LockCall last;
        TimeSpan left;
        bool isInUse;
        lock (_gate) (last, left, isInUse, _isClosing) = (_call, Left, _locks.Values.Any(static entry => entry.Holder is not null), true);
        if (left > Delays.AsPause(_options.CallTimeout)) left = Delays.AsPause(_options.CallTimeout);

        // Nobody else gets them before all here have heard it, or their time is over.
        var hearing = Stop(null);
        if (left > TimeSpan.Zero) await hearing.WaitAsync(left, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (isInUse && left > Notice) await Task.Delay(Notice, TimeProvider.System).ConfigureAwait(false);
        if (hearing.IsCompleted) last.Complete();
        else last.Drop();   // somebody still works: without a last word the locks are free when their time is over
        await last.Reading.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Drop();
        await last.Writing.ConfigureAwait(false);
        if (_preparing is { } preparing) await preparing.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _alarm.Dispose();
    }

    /// <summary>Who asked a moment before the end whether he has his lock acts on the answer a moment after it, by the clock on the wall.</summary>
    private static readonly TimeSpan Notice = TimeSpan.FromMilliseconds(20);

    private TimeSpan Left => _run - _time.GetElapsedTime(_asked);

    /// <summary>The daemon says something. Not null: a program that has its lock now, and waits for the caller to let it go on.</summary>
    public IWaitingProgram? Take(LockCall call, HoldResponse told)
    {
        lock (_gate)
        {
            if (call == _former && told.Time is { } time) TakeFromFormer(time);
            if (call != _call) return null;   // what else a daemon says that was left does not count
        }

        switch (told.MessageCase)
        {
            case HoldResponse.MessageOneofCase.Time: Extend(told.Time); break;
            case HoldResponse.MessageOneofCase.Granted: Begin(told.Granted); break;
            case HoldResponse.MessageOneofCase.Refused: Refuse(told.Refused); break;
            case HoldResponse.MessageOneofCase.Wanted: Answer(told.Wanted.Request); break;
            case HoldResponse.MessageOneofCase.Resumed: Arrive(); break;
            case HoldResponse.MessageOneofCase.Leaving: PrepareToMove(); break;
            default: break;   // the daemon is a newer one
        }

        lock (_gate)
        {
            if (_toTell.Count == 0) return null;
            var first = _toTell[0];
            foreach (var other in _toTell.Skip(1)) other.GoOn(isHere: false);
            _toTell.Clear();
            return first;
        }
    }

    /// <summary>The connection is gone, or the daemon says that the session is over.</summary>
    public void OnEnded(LockCall call, MembershipException failure)
    {
        lock (_gate)
        {
            if (call == _next)
            {
                OpenNext(_othersLeft);
                return;
            }

            if (call != _call) return;
        }

        if (failure.Word == ServerWords.LocksLost || GivesUpOn(failure) || !TryMove()) End(failure);
    }

    /// <summary>Until time is to be asked for again; zero: now; infinite: there is nothing to have time for.</summary>
    public TimeSpan UntilAsk(LockCall call, long asked)
    {
        lock (_gate)
        {
            if (call != _call || _isOver || _locks.Count == 0 || _foundThere is not null) return Timeout.InfiniteTimeSpan;
            var left = _askPause - _time.GetElapsedTime(asked);
            if (asked != 0 && left > TimeSpan.Zero) return left;
            GiveOldBack();
        }

        // A daemon that owes so many answers is frozen, or the way to it is cut.
        if (asked != 0 && _granted > 0 && Left > TimeSpan.Zero && Left < _run / 2 && TryMove()) return Timeout.InfiniteTimeSpan;
        return TimeSpan.Zero;
    }

    /// <summary>While the session changes its daemon nothing is said: <see cref="Arrive"/> says it all.</summary>
    private void Send(HoldRequest request)
    {
        lock (_gate)
        {
            if (_foundThere is null) _call.Send(request);
        }
    }

    private void SendUse(ulong request) => Send(new HoldRequest { Use = new LockUse { Request = request } });

    private void SendRelease(ulong request) => Send(new HoldRequest { Release = new LockRelease { Request = request } });

    private void Write(ulong request, AskedLock entry)
    {
        entry.IsUnheard = false;
        Send(new HoldRequest { Write = new LockWrite { Request = request, Value = ByteString.CopyFrom(entry.Value.Span) } });
    }

    private void Extend(LockTime time)
    {
        lock (_gate)
        {
            if (_isOver) return;
            var hasRunOut = _granted > 0 && Left <= TimeSpan.Zero;   // then all may be another one's by now, whatever the daemon says
            if (!hasRunOut)
            {
                (_asked, _run) = ((long)time.Sent, TimeSpan.FromMilliseconds(time.RunMs));
                _askPause = AskPace.Of(_run);
                foreach (var (request, entry) in _locks)
                {
                    Hold(request, entry);
                    if (entry.IsUnheard) Write(request, entry);
                }

                if (_granted > 0) _alarm.CancelAfter(Left > TimeSpan.Zero ? Left : TimeSpan.Zero);
                return;
            }
        }

        End(null);
    }

    private void Begin(LockGranted granted)
    {
        lock (_gate)
        {
            _foundThere?.Add(granted.Request);
            if (!_locks.TryGetValue(granted.Request, out var entry))
            {
                SendRelease(granted.Request);   // it was given back while this came, and another daemon of the cluster may not have heard that
                return;
            }

            if (entry.IsGranted) return;   // another daemon says so too
            entry.Take(granted, _time.GetTimestamp());
            Hold(granted.Request, entry);
        }
    }

    /// <summary>Hands a granted lock to whoever asked for it, as soon as there is time to act on it. With what an old answer has left, from when this program or its daemon was slow, the lock would be lost as soon as it begins.</summary>
    private void Hold(ulong request, AskedLock entry)
    {
        if (_isOver || _alarm.IsCancellationRequested || entry.IsGranted || entry.Token is null) return;
        if (Left <= _askPause || (Left < _run / 2 && _asked < entry.GrantedAt)) return;
        entry.IsGranted = true;
        entry.Begin(this, request);
        if (_granted++ == 0) _alarm.CancelAfter(Left);
        _preparing ??= BackgroundWork.Start(_daemons.PrepareNextAsync);
        _toTell.Add(entry);
    }

    private bool IsHolder(ulong request, HeldLock held) => _locks.TryGetValue(request, out var entry) && entry.Holder == held;

    private HoldRequest Question((ulong Request, AskedLock Entry)[] wanted) =>
        wanted is [var only] ? new HoldRequest { Acquire = Asked(only) } : new HoldRequest { AcquireAll = new LockAcquireAll { Locks = { wanted.Select(Asked) } } };

    private LockAcquire Asked((ulong Request, AskedLock Entry) one) => one.Entry.Wish.ToRequest(one.Request, Keeps(one.Entry.Wish));

    private void Refuse(LockRefused refused)
    {
        AskedLock? entry;
        lock (_gate)
        {
            if (!_locks.TryGetValue(refused.Request, out entry)) return;
            if (entry.Token is not null)
            {
                entry.IsUnheard = entry.IsWritten;   // not the lock was refused, but what was said of it
                return;
            }

            _locks.Remove(refused.Request);
        }

        entry.Refuse(refused);
    }

    /// <summary>All locks are lost. The daemon hears nothing, and frees them when it is sure that nobody acts on them any more.</summary>
    private void End(MembershipException? failure)
    {
        _ = Stop(failure);   // what users have registered must not hold up anybody here
        Drop();
    }

    /// <summary>From here on nobody in this program has a lock. Completes when all that wanted to know have heard it.</summary>
    private Task Stop(MembershipException? failure)
    {
        List<AskedLock> waiting;
        HashSet<CancellationTokenSource> lost;
        lock (_gate)
        {
            if (_isOver) return _lostCallbacks;
            (_isOver, Failure) = (true, failure);
            waiting = [.. _locks.Values.Where(static entry => !entry.IsGranted)];
            lost = [.. _locks.Values.SelectMany(static entry => entry.Holder?.Loss?.Sources ?? [])];
            _lostCallbacks = CallbackThreads.BeginCancel(lost);
        }

        CallbackThreads.WaitUntilCancelled(lost);   // outside the lock, which callbacks take
        foreach (var entry in waiting) entry.Refuse(null);
        return _lostCallbacks;
    }
}
