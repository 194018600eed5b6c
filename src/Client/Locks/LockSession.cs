using Google.Protobuf;
using Membership.V1;

namespace Membership.Client;

/// <summary>All locks of one client, and the single lease that covers them.</summary>
/// <remarks>
/// The lease is renewed while there are locks or pending requests. An expired lease is never revived: the session ends and all its locks are lost. The daemon ends an unused session. A released lock is cached until another client requests it or it has been idle for a while. The next local acquire then needs no message and gets a higher token, as long as the grant allows another acquisition. Migration between daemons is in LockSession.Migration.cs.
/// </remarks>
internal sealed partial class LockSession : IAsyncDisposable
{
    /// <summary>The maximum number of idle cached locks. Further ones are released to the daemon.</summary>
    private const int KeptMax = 1000;

    private static readonly TimeSpan KeptFor = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly MembershipClientOptions _options;
    private readonly TimeProvider _time;
    private readonly LockDaemons _daemons;
    private readonly Dictionary<ulong, AskedLock> _locks = [];
    private readonly Dictionary<(string Name, LockMode Mode), ulong> _kept = [];
    private readonly List<AskedLock> _toTell = [];   // Newly granted requests whose callers must be resumed.
    private readonly RequestNumbers _numbers = new();
    private readonly CancellationTokenSource _alarm;   // Fires when the lease expires.
    private LockCall _call;
    private long _asked;        // The send timestamp of the latest renewal that got a response.
    private TimeSpan _run;      // The lease duration, counted from that timestamp.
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

    /// <summary>Whether the session has ended, so that the next acquire needs a new one.</summary>
    public bool IsOver
    {
        get
        {
            lock (_gate) return _isOver;
        }
    }

    /// <summary>The index of the daemon on which the session was opened. See <see cref="LockDaemons.CurrentIndex"/>.</summary>
    public int Daemon { get; }

    /// <summary>Whether the daemon has responded on the current call.</summary>
    public bool WasConnected => _call.WasConnected;

    /// <summary>The error that ended the call. Null if the call is active or ended without an error.</summary>
    public MembershipException? Failure { get; private set; }

    /// <summary>Requests locks and waits until all are granted. If one is rejected or the wait is canceled, releases all of them, including any granted later.</summary>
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
                if (_kept.TryGetValue((wish.Name, wish.Mode), out var own)) GiveBack(own);   // Release the cached lock first, or the request would wait for itself.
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

        return new LockOutcome(Array.ConvertAll(wanted, static one => one.Entry.Holder!), null);   // The holders are set, because only this caller can release them.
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

    /// <summary>Writes the lock's value. Returns false if the handle no longer holds the lock.</summary>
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

    /// <summary>Returns whether the handle lost its lock without having released it.</summary>
    public bool HasLost(ulong request, HeldLock held)
    {
        lock (_gate) return (_isOver || Left <= TimeSpan.Zero) && IsHolder(request, held);
    }

    /// <summary>Returns the handle's loss token. See <see cref="HeldLock.Lost"/>.</summary>
    public CancellationToken LostOf(ulong request, HeldLock held)
    {
        lock (_gate)
        {
            var known = held.Loss?.Known;
            if (!IsHolder(request, held)) return known ?? CancellationToken.None;   // The lock was released.
            if (!_isOver) return known ?? (held.Loss ??= new LossSignals()).CreateLost();

            // Tokens are cancelled on several threads. A caller that has seen the loss of one lock must see that of all.
            return known is { IsCancellationRequested: true } cancelled ? cancelled : new CancellationToken(true);
        }
    }

    /// <summary>Registers a source to cancel when the lock is lost. See <see cref="HeldLock.TryCancelOnLoss"/>.</summary>
    public bool TryCancelOnLoss(ulong request, HeldLock held, CancellationTokenSource source)
    {
        lock (_gate)
        {
            if (!IsHolder(request, held)) return true;   // A released lock is never lost.
            if (!_isOver) (held.Loss ??= new LossSignals()).Add(source);
            return !_isOver;
        }
    }

    /// <summary>Finds this session's entry in the cluster's lock list by matching fencing tokens, its only identification there. Returns null if it holds none of the locks.</summary>
    public V1.LockPlace? FindIn(IEnumerable<LockStatus> locks)
    {
        lock (_gate)
        {
            var own = _locks.Values.Where(static entry => entry.IsGranted).Select(static entry => (entry.Wish.Name, entry.Token)).ToHashSet();
            return locks.SelectMany(status => status.Holders.Where(holder => own.Contains((status.Name, holder.Token)))).FirstOrDefault();
        }
    }

    /// <summary>Returns the names of the elections in which this session is the leader or a candidate.</summary>
    public HashSet<string> Elections()
    {
        lock (_gate) return [.. _locks.Values.Where(static entry => entry.Wish.IsElection).Select(static entry => entry.Wish.Name)];
    }

    /// <summary>Cancels all work under the locks, releases them, and waits for the daemon to acknowledge.</summary>
    public async ValueTask DisposeAsync()
    {
        LockCall last;
        TimeSpan left;
        bool isInUse;
        lock (_gate) (last, left, isInUse, _isClosing) = (_call, Left, _locks.Values.Any(static entry => entry.Holder is not null), true);
        if (left > Delays.AsPause(_options.CallTimeout)) left = Delays.AsPause(_options.CallTimeout);

        // No other client may get the locks until all local loss callbacks have finished or the lease has expired.
        var hearing = Stop(null);
        if (left > TimeSpan.Zero) await hearing.WaitAsync(left, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (isInUse && left > Notice) await Task.Delay(Notice, TimeProvider.System).ConfigureAwait(false);
        if (hearing.IsCompleted) last.Complete();
        else last.Drop();   // A callback is still running. Abort the call, so that the locks are freed only when the lease expires.
        await last.Reading.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Drop();
        await last.Writing.ConfigureAwait(false);
        if (_preparing is { } preparing) await preparing.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _alarm.Dispose();
    }

    /// <summary>A real-time grace period before the release, for code that checked its lock just before the session ended and acts just after.</summary>
    private static readonly TimeSpan Notice = TimeSpan.FromMilliseconds(20);

    private TimeSpan Left => _run - _time.GetElapsedTime(_asked);

    /// <summary>Handles a response from the daemon. Returns a newly granted request that the caller must resume, or null.</summary>
    public IWaitingProgram? Take(LockCall call, HoldResponse told)
    {
        lock (_gate)
        {
            if (call == _former && told.Time is { } time) TakeFromFormer(time);
            if (call != _call) return null;   // Ignore all other responses from a previous daemon.
        }

        switch (told.MessageCase)
        {
            case HoldResponse.MessageOneofCase.Time: Extend(told.Time); break;
            case HoldResponse.MessageOneofCase.Granted: Begin(told.Granted); break;
            case HoldResponse.MessageOneofCase.Refused: Refuse(told.Refused); break;
            case HoldResponse.MessageOneofCase.Wanted: Answer(told.Wanted.Request); break;
            case HoldResponse.MessageOneofCase.Resumed: Arrive(); break;
            case HoldResponse.MessageOneofCase.Leaving: PrepareToMove(); break;
            default: break;   // An unknown response from a newer daemon.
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

    /// <summary>Handles a call that ended because the connection was lost or the daemon ended the session.</summary>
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

    /// <summary>Returns the time until the next lease renewal: zero if it is due now, or infinite if no lease is needed.</summary>
    public TimeSpan UntilAsk(LockCall call, long asked)
    {
        lock (_gate)
        {
            if (call != _call || _isOver || _locks.Count == 0 || _foundThere is not null) return Timeout.InfiniteTimeSpan;
            var left = _askPause - _time.GetElapsedTime(asked);
            if (asked != 0 && left > TimeSpan.Zero) return left;
            GiveOldBack();
        }

        // Half the lease has passed without a response, so the daemon is frozen or unreachable. Try to migrate.
        if (asked != 0 && _granted > 0 && Left > TimeSpan.Zero && Left < _run / 2 && TryMove()) return Timeout.InfiniteTimeSpan;
        return TimeSpan.Zero;
    }

    /// <summary>Sends a request, except during a migration, after which <see cref="Arrive"/> resends the whole state.</summary>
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
            var hasRunOut = _granted > 0 && Left <= TimeSpan.Zero;   // After an expiry, other clients may hold the locks, so a late renewal must not revive them.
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
                SendRelease(granted.Request);   // The lock was released while the grant was in flight, and this daemon may have missed the release.
                return;
            }

            if (entry.IsGranted) return;   // A new daemon is confirming an existing grant.
            entry.Take(granted, _time.GetTimestamp());
            Hold(granted.Request, entry);
        }
    }

    /// <summary>Hands a granted lock to its caller once the lease has enough time left. With the remainder of an old lease, after a slow client or daemon, the lock would be lost immediately.</summary>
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
                entry.IsUnheard = entry.IsWritten;   // The lock is already granted, so the rejection is for a later request about it, such as a value write.
                return;
            }

            _locks.Remove(refused.Request);
        }

        entry.Refuse(refused);
    }

    /// <summary>Ends the session and loses all locks. The daemon is not notified, and frees the locks once it is sure that the lease has expired.</summary>
    private void End(MembershipException? failure)
    {
        _ = Stop(failure);   // Not awaited: application callbacks must not block this thread.
        Drop();
    }

    /// <summary>Marks all locks as lost. The returned task completes when all loss callbacks have finished.</summary>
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

        CallbackThreads.WaitUntilCancelled(lost);   // Wait outside the lock, because the callbacks take it.
        foreach (var entry in waiting) entry.Refuse(null);
        return _lostCallbacks;
    }
}
