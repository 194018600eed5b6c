using Membership.Dlm;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>A program with much to do under many locks, as the SDK does it: one session, whose time it asks for again and again, and which it takes along to another daemon.</summary>
/// <remarks>It acts on a lock by its machine's clock. At times it is frozen, ends its session in the middle of its work, or loses interest in what it waits for.</remarks>
internal sealed partial class Worker : ILockProgram
{
    private const long TurnEvery = 40_000_000;

    /// <summary>So often who is frozen looks whether it was woken.</summary>
    internal const long LookEvery = 100_000_000;

    private readonly World _world;
    private readonly SeededRandom _random;
    private readonly Contention _contention;
    private readonly LockReferee _referee;
    private readonly SortedDictionary<ulong, WorkerLock> _locks = [];
    private readonly List<LockCall> _calls = [];     // of this session, to all daemons that had it
    private readonly HashSet<string> _written = [];  // names to which this session has left values
    private LockCall? _call;                         // null: there is no session
    private LockCall? _former;                       // being left; ended when the next daemon has all locks
    private HashSet<ulong>? _foundThere;             // while it is: what the next daemon said that the session has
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

    /// <summary>It may act on what it has.</summary>
    public bool HasTime => Host.Local < _validUntil;

    /// <summary>Its session, as nodes know or knew it.</summary>
    public IEnumerable<SessionId> Ids => _calls.Select(static call => call.Id);

    /// <summary>What it still has or waits for; empty: nothing.</summary>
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

    /// <summary>Gives back what it has as soon as it has it, and wants nothing more. What it waits for it still waits for.</summary>
    public void End() => _isEnding = true;

    /// <summary>Nothing freezes it from here on.</summary>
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

    /// <summary>Looks after the session: its time, and its daemon.</summary>
    private void Go()
    {
        if (HasRunOut) Lose("its time has run out");
        else if (_call!.IsBroken && !TryMove()) Lose("its daemon has ended");   // not null: there is a session
        else if (_foundThere is null) AskForTime();
    }

    private bool HasRunOut => _locks.Values.Any(static one => one.Held is not null) && !HasTime;

    private void AskForTime()
    {
        var (call, sent) = (_call!, Host.Local);   // only asked where there is a session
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
        if (HasRunOut) Lose("its time has run out");
        else if (until is not { } end) Lose("its daemon gives it no more time");
        else
        {
            if (end > _validUntil) _validUntil = end;
            foreach (var one in _locks.Values) Hold(one);
        }
    }

    private void Take(LockCall call, LockEvent news)
    {
        if (call != _call) return;   // what a daemon says that was left does not count
        if (news.Kind == LockEventKind.Lost) Lose("its daemon says so");
        else if (news.Kind == LockEventKind.Resumed) Arrive();
        else if (news.Kind == LockEventKind.Granted) _foundThere?.Add(news.Request);
        if (!_locks.TryGetValue(news.Request, out var one))
        {
            if (news.Kind == LockEventKind.Granted && _foundThere is null) SayRelease(news.Request);   // it was given back to the last daemon, maybe too late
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
        if (one.IsGranted && (_foundThere is not null || (news.Mode == one.Mode && news.Token == one.Token))) return;   // another daemon says so too
        if (one.IsGranted && !one.IsConverting) throw new PromiseBrokenException("I48", $"{this} hears again that it has {one}");
        (one.IsGranted, one.IsConverting, one.Mode, one.Token, one.Found) = (true, false, news.Mode, news.Token, news.IsInDoubt ? null : news.Value);
        Hold(one);
    }

    /// <summary>Acts on what was granted, as soon as there is time for it.</summary>
    private void Hold(WorkerLock one)
    {
        if (!one.IsGranted || one.IsConverting || one.Held == one.Mode || !HasTime) return;
        one.Held = one.Mode;
        Grants++;
        Trace($"has {one}");
        _referee.Begin(one);
    }

    private void Refuse(WorkerLock one, LockEventKind why)
    {
        if (one.IsGranted && !one.IsConverting) throw new PromiseBrokenException("I48", $"{this} is refused {one} ({why}), which it has");
        Trace($"is refused {one}: {why}");
        if (one.IsConverting)
        {
            one.IsConverting = false;
            Hold(one);
        }
        else if (_works.Find(work => work.Locks.Contains(one)) is { } work) GiveUp(work);
    }

    /// <summary>Somebody else wants a lock: what is only kept is his.</summary>
    private void Answer(WorkerLock one)
    {
        one.IsWanted = true;
        if (one.IsKept) GiveBack(one);
        else if (_foundThere is null) Say((node, session, daemon) => node.UseLock(daemon.Local, session, one.Request, daemon));
    }

    /// <summary>Leaves its daemon for good, and goes on at another one. False: it does not do that.</summary>
    private bool TryMove()
    {
        if (!_contention.Moves || (_former ?? _call)!.Id == default) return false;   // there is a session
        var to = _world.Hosts[_random.Next(_world.Hosts.Count)];
        Trace($"goes to node {to.Id}");
        foreach (var name in _written) _referee.Written(name, null);   // what was given back a moment ago may not have been said, and then its value is lost
        _written.Clear();
        if (_former is null) _former = _call;
        else _call!.Drop();
        (_foundThere, _call) = ([], Call(to, _former));
        return true;
    }

    /// <summary>Another daemon has said all that it knows of this session.</summary>
    private void Arrive()
    {
        if (_foundThere is not { } found) return;
        if (_locks.Values.Any(one => one.IsGranted && !found.Contains(one.Request)))
        {
            Lose("the next daemon does not know of all locks");
            return;
        }

        _former!.Drop();   // it was left
        (_former, _foundThere) = (null, null);
        foreach (var request in found.Where(request => !_locks.ContainsKey(request))) SayRelease(request);
        foreach (var one in _locks.Values.Where(static one => one is { Written: not null, IsActing: true, Held: LockMode.Exclusive or LockMode.ProtectedWrite })) Write(one, one.Written!);   // the last daemon may not have said it
        foreach (var one in _locks.Values.ToList())
        {
            if (!_locks.ContainsKey(one.Request)) continue;   // given back with others of its work
            if (one.IsConverting) GiveUp(_works.First(work => work.Locks.Contains(one)));   // it cannot know whether its question still waits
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

    /// <summary>Everything is lost, for a reason that it did not choose.</summary>
    private void Lose(string why)
    {
        Trace($"has lost its locks: {why}");
        if (_locks.Values.Any(static one => one.Held is not null)) _referee.Lost(this, why, _call!, _former is not null);   // there was a session
        Leave();
    }

    /// <summary>Acts on nothing any more, and then tells its daemon.</summary>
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
        var call = _call!;   // only said where there is a session
        call.Say((node, session) => word(node, session, call.Daemon));
    }

    private void Trace(string does)
    {
        if (_world.TraceSink is not null) _world.Trace(Host, $"{this} {does}");
    }

    public override string ToString() => $"program {(_call is { } call ? $"{call.Id.Node}.{call.Id.Number}" : "without a session")} of machine {Host.Id}";
}
