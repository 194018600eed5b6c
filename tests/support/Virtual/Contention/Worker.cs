using Membership.Dlm;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>A simulated client that runs many jobs under many locks. Like the SDK, it has one session, renews the session's lease repeatedly and can migrate it to another daemon.</summary>
/// <remarks>The client checks its lease against its host's clock. At random it freezes, ends its session in the middle of a job, or cancels a pending request.</remarks>
internal sealed partial class Worker : ILockProgram
{
    private const long TurnEvery = 40_000_000;

    /// <summary>The interval in nanoseconds at which a frozen client checks whether it has been woken early.</summary>
    internal const long LookEvery = 100_000_000;

    private readonly World _world;
    private readonly SeededRandom _random;
    private readonly Contention _contention;
    private readonly LockReferee _referee;
    private readonly SortedDictionary<ulong, WorkerLock> _locks = [];
    private readonly List<LockCall> _calls = [];     // this session's connections to all daemons that have served it
    private readonly HashSet<string> _written = [];  // the locks to which this session has written values
    private LockCall? _call;                         // null if there is no session
    private LockCall? _former;                       // the old connection during a migration; closed once the new daemon has all locks
    private HashSet<ulong>? _foundThere;             // during a migration: the requests that the new daemon has confirmed as granted
    private ulong _lastRequest;
    private Instant _validUntil;
    private long _frozenUntil;
    private bool _isEnding;

    public Worker(World world, Host host, SeededRandom random, Contention contention, LockReferee referee)
    {
        (_world, Host, _random, _contention, _referee) = (world, host, random, contention, referee);
        Turn();
    }

    public Host Host { get; }

    /// <inheritdoc/>
    public int Grants { get; private set; }

    /// <summary>True while the session's lease is valid, so that the client may use its locks.</summary>
    public bool HasTime => Host.Local < _validUntil;

    /// <summary>All IDs under which nodes know or knew this client's session.</summary>
    public IEnumerable<SessionId> Ids => _calls.Select(static call => call.Id);

    /// <summary>A description of the locks that the client still holds or waits for; empty if there are none.</summary>
    public string Left => string.Join("; ", _locks.Values);

    /// <inheritdoc/>
    public LockMode? Holds(string name) => _locks.Values.FirstOrDefault(one => one.Name == name && one.IsActing)?.Held;

    /// <inheritdoc/>
    public bool Is(Host daemon, uint session, int generation) => _call?.Is(daemon, session, generation) == true;

    /// <inheritdoc/>
    public void Hear(LockEvent news)
    {
        if (_call is { } call) call.Tell(() => Take(call, news));
    }

    /// <summary>Makes the client release its locks and request no more. Pending requests stay queued and are released once granted.</summary>
    public void End() => _isEnding = true;

    /// <summary>Ends the client's current freeze.</summary>
    public void Wake() => _frozenUntil = 0;

    private void Turn()
    {
        if (_world.Now < _frozenUntil)
        {
            _world.At(Math.Min(_frozenUntil, _world.Now + LookEvery), Turn);
            return;
        }

        if (_call is not null) Go();
        if (_foundThere is null) Work();
        if (_referee.Freezes && _random.Chance(0.002)) _frozenUntil = _world.Now + (long)_random.LogBetween(0.05e9, 5e9);
        if (!_isEnding || _call is not null) _world.At(_world.Now + TurnEvery + _random.Between(0, TurnEvery / 4), Turn);
    }

    /// <summary>Maintains the session: renews its lease and reacts to the loss of its daemon.</summary>
    private void Go()
    {
        if (HasRunOut) Lose("its lease expired");
        else if (_call!.IsBroken && !TryMove()) Lose("its daemon ended");   // not null: there is a session
        else if (_foundThere is null) AskForTime();
    }

    private bool HasRunOut => _locks.Values.Any(static one => one.Held is not null) && !HasTime;

    private void AskForTime()
    {
        var (call, sent) = (_call!, Host.Local);   // not null: only called with a session
        call.Say((node, session) =>
        {
            var now = call.Daemon.Local;
            TimeSpan? run = node.ExtendLocks(now, session, call.Daemon) is { } until ? until - now : null;
            call.Tell(() => Extend(call, run is { } time ? sent + time : null));
        });
    }

    private void Extend(LockCall call, Instant? until)
    {
        if (call != _call || _foundThere is not null) return;
        if (HasRunOut) Lose("its lease expired");
        else if (until is not { } end) Lose("its daemon refused to renew the lease");
        else
        {
            if (end > _validUntil) _validUntil = end;
            foreach (var one in _locks.Values) Hold(one);
        }
    }

    private void Take(LockCall call, LockEvent news)
    {
        if (call != _call) return;   // ignore events from an abandoned daemon
        if (news.Kind == LockEventKind.Lost) Lose("its daemon reported the loss");
        else if (news.Kind == LockEventKind.Resumed) Arrive();
        else if (news.Kind == LockEventKind.Granted) _foundThere?.Add(news.Request);
        if (!_locks.TryGetValue(news.Request, out var one))
        {
            if (news.Kind == LockEventKind.Granted && _foundThere is null) SayRelease(news.Request);   // the release sent to the previous daemon may have arrived too late
            return;
        }

        switch (news.Kind)
        {
            case LockEventKind.Granted: Grant(one, news); break;
            case LockEventKind.Busy or LockEventKind.Deadlock: Refuse(one, news.Kind); break;
            case LockEventKind.Wanted: Answer(one); break;
            default: break;
        }
    }

    private void Grant(WorkerLock one, LockEvent news)
    {
        if (one.IsGranted && (_foundThere is not null || (news.Mode == one.Mode && news.Token == one.Token))) return;   // the new daemon repeats the grant
        if (one.IsGranted && !one.IsConverting) throw new PromiseBrokenException("I48", $"{this} received a duplicate grant for {one}");
        (one.IsGranted, one.IsConverting, one.Mode, one.Token, one.Found) = (true, false, news.Mode, news.Token, news.IsInDoubt ? null : news.Value);
        Hold(one);
    }

    /// <summary>Starts to use a granted lock, provided that the lease is valid.</summary>
    private void Hold(WorkerLock one)
    {
        if (!one.IsGranted || one.IsConverting || one.Held == one.Mode || !HasTime) return;
        one.Held = one.Mode;
        Grants++;
        Trace($"holds {one}");
        _referee.Begin(one);
    }

    private void Refuse(WorkerLock one, LockEventKind why)
    {
        if (one.IsGranted && !one.IsConverting) throw new PromiseBrokenException("I48", $"{this} was refused {one} ({why}), which it already holds");
        Trace($"is refused {one}: {why}");
        if (one.IsConverting)
        {
            one.IsConverting = false;
            Hold(one);
        }
        else if (_works.Find(work => work.Locks.Contains(one)) is { } work) GiveUp(work);
    }

    /// <summary>Responds when another client wants a lock: releases it if it is only cached, and otherwise reports that it is in use.</summary>
    private void Answer(WorkerLock one)
    {
        one.IsWanted = true;
        if (one.IsKept) GiveBack(one);
        else if (_foundThere is null) Say((node, session, daemon) => node.UseLock(daemon.Local, session, one.Request, daemon));
    }

    /// <summary>Abandons the current daemon and resumes the session on a random node. Returns false if the client does not migrate.</summary>
    private bool TryMove()
    {
        if (!_contention.Moves || (_former ?? _call)!.Id == default) return false;   // not null: there is a session
        var to = _world.Hosts[_random.Next(_world.Hosts.Count)];
        Trace($"migrates to node {to.Id}");
        foreach (var name in _written) _referee.Written(name, null);   // a recent release may not have been submitted, in which case its value is lost
        _written.Clear();
        if (_former is null) _former = _call;
        else _call!.Drop();
        (_foundThere, _call) = ([], Call(to, _former));
        return true;
    }

    /// <summary>Completes a migration after the new daemon has reported all locks of this session.</summary>
    private void Arrive()
    {
        if (_foundThere is not { } found) return;
        if (_locks.Values.Any(one => one.IsGranted && !found.Contains(one.Request)))
        {
            Lose("the new daemon does not know all of its locks");
            return;
        }

        _former!.Drop();   // not null: a migration is in progress
        (_former, _foundThere) = (null, null);
        foreach (var request in found.Where(request => !_locks.ContainsKey(request))) SayRelease(request);
        foreach (var one in _locks.Values.Where(static one => one is { Written: not null, IsActing: true, Held: LockMode.Exclusive or LockMode.ProtectedWrite })) Write(one, one.Written!);   // the previous daemon may not have submitted the write
        foreach (var one in _locks.Values.ToList())
        {
            if (!_locks.ContainsKey(one.Request)) continue;   // already released with the other locks of its job
            if (one.IsConverting) GiveUp(_works.First(work => work.Locks.Contains(one)));   // the client cannot know whether its conversion is still pending
            else if (!found.Contains(one.Request)) Ask([one]);
            else if (one.IsWanted) Answer(one);
        }

        AskForTime();
    }

    private LockCall Call(Host daemon, LockCall? former)
    {
        var call = new LockCall(_world, daemon, () => _frozenUntil, former);
        _calls.Add(call);
        return call;
    }

    /// <summary>Handles the involuntary loss of all locks.</summary>
    private void Lose(string why)
    {
        Trace($"lost its locks: {why}");
        if (_locks.Values.Any(static one => one.Held is not null)) _referee.Lost(this, why, _call!, _former is not null);   // not null: there was a session
        Leave();
    }

    /// <summary>Stops using all locks, and then closes the connections to the daemons.</summary>
    private void Leave()
    {
        var (former, last) = (_former, _call);
        LosePower();
        former?.Drop();
        last?.Drop();
    }

    /// <inheritdoc/>
    public void LosePower()
    {
        foreach (var one in _locks.Values)
        {
            one.Held = null;
            _referee.End(one);
        }

        _locks.Clear();
        _works.Clear();
        _calls.Clear();
        (_call, _former, _foundThere, _validUntil) = (null, null, null, default);
    }

    private void SayRelease(ulong request) => Say((node, session, daemon) => node.ReleaseLock(daemon.Local, session, request, daemon));

    private void Say(Action<Node.MembershipNode, uint, Host> word)
    {
        var call = _call!;   // not null: only called with a session
        call.Say((node, session) => word(node, session, call.Daemon));
    }

    private void Trace(string does)
    {
        if (_world.TraceSink is not null) _world.Trace(Host, $"{this} {does}");
    }

    public override string ToString() => $"client {(_call is { } call ? $"{call.Id.Node}.{call.Id.Number}" : "without a session")} on host {Host.Id}";
}
