using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>A simulated client process that uses locks at random. It runs on its host's clock, freezes occasionally, and uses a lock for as long as the daemon's lease allows.</summary>
/// <param name="moves">Whether the client occasionally abandons its daemon and resumes its session, with its lock, on another node.</param>
internal sealed class LockProgram(World world, Host host, SeededRandom random, bool moves) : ILockProgram
{
    private const long CallDelay = 200_000;
    private const long TurnEvery = 40_000_000;
    private const long HeldMax = 800_000_000;
    private const long MoveMax = 2_000_000_000;

    /// <summary>The number of clients that may hold the <see cref="Semaphore"/> lock at the same time.</summary>
    internal const int Slots = 2;

    private const string Semaphore = "workers";

    private static readonly string[] Names = ["orders", "invoices", "mail", Semaphore];
    private static readonly LockMode[] Modes = [LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedWrite, LockMode.ConcurrentWrite, LockMode.ConcurrentRead, LockMode.Null];

    private readonly SeededRandom _moves = random.Fork(1);
    private Host? _elsewhere;   // null if the client uses its own host's daemon
    private int _generation;
    private uint _session;   // 0 if there is no session
    private SessionId _id;
    private ulong _request;
    private string? _name;   // null if no lock is held or requested
    private LockMode? _granted;
    private LockMode? _held;
    private ulong _token;
    private long _validUntil;
    private long _heldUntil;
    private long _frozenUntil;
    private bool _isOpening;
    private bool _isConverting;
    private bool _isEnding;
    private long? _movesUntil;   // null if no migration is in progress
    private bool _isKnownThere;

    /// <inheritdoc/>
    public int Grants { get; private set; }

    /// <summary>Returns true if the named lock is a semaphore, which several clients may hold at the same time.</summary>
    internal static bool HasSlots(string name) => name == Semaphore;

    /// <inheritdoc/>
    public LockMode? Holds(string name) => _name == name && world.Now < _validUntil ? _held : null;

    private Host Daemon => _elsewhere ?? host;

    /// <inheritdoc/>
    public bool Is(Host daemon, uint session, int generation) => Daemon == daemon && _session == session && _generation == generation;

    /// <inheritdoc/>
    public void End() => _isEnding = true;

    /// <inheritdoc/>
    public void LosePower() => Forget();

    public void Turn()
    {
        if (world.Now < _frozenUntil)
        {
            world.At(_frozenUntil, Turn);
            return;
        }

        Act();
        if (!_isEnding && random.Chance(0.002)) _frozenUntil = world.Now + (long)random.LogBetween(0.05e9, 5e9);
        if (!_isEnding || _session != 0 || _isOpening) world.At(world.Now + TurnEvery + random.Between(0, TurnEvery / 4), Turn);
    }

    /// <inheritdoc/>
    public void Hear(LockEvent news) => Later(() =>
    {
        if (news.Session != _id) return;
        if (news.Request != 0 && (news.Request != _request || _name is null))
        {
            if (moves && news.Kind == LockEventKind.Granted) GiveBack(news.Request);   // the release sent to the previous daemon may have arrived too late
            return;
        }

        switch (news.Kind)
        {
            case LockEventKind.Resumed: Arrive(); break;
            case LockEventKind.Granted when _movesUntil is not null && _held is not null: _isKnownThere = true; break;   // a pending mode conversion stays pending
            case LockEventKind.Granted:
                (_granted, _token, _isConverting, _isKnownThere) = (news.Mode, news.Token, false, true);
                Begin();
                break;
            case LockEventKind.Busy or LockEventKind.Deadlock when _granted is not null: _isConverting = false; break;
            case LockEventKind.Busy: _name = null; break;
            case LockEventKind.Lost: Forget(); break;
            case LockEventKind.Wanted when _held is not null: Answer(); break;
            default: break;
        }
    });

    private void Act()
    {
        if (_movesUntil is { } limit)
        {
            if (world.Now >= limit || (_held is not null && world.Now >= _validUntil)) Forget();
            return;
        }

        if (moves && !_isEnding && _session != 0 && _moves.Chance(0.02))
        {
            Move();
            return;
        }

        if (_generation != Daemon.Generation || !Daemon.IsRunning)
        {
            if (_held is null || world.Now >= _validUntil) Forget();   // the daemon has ended, but a held lock stays usable until its lease expires
            if (_session != 0 || !Daemon.IsRunning) return;
        }

        if (_held is not null && world.Now >= _validUntil)
        {
            Close();
            return;
        }

        if (_session == 0) Open();
        else if (_isEnding && _name is null) Close();
        else
        {
            Ask();
            if (_name is null) Acquire();
            else if (_held is not null && (_isEnding || world.Now >= _heldUntil)) Release();
            else if (_held is not null && !_isConverting && !HasSlots(_name) && random.Chance(0.03)) Convert();
            else if (random.Chance(0.001)) Revoke();
            else if (_held is null && (_isEnding ? random.Chance(0.1) : random.Chance(0.01))) Release();   // give up waiting
        }
    }

    private void Open()
    {
        if (_isOpening || _isEnding) return;
        var generation = Daemon.Generation;
        _isOpening = true;
        Tell(generation, (node, daemon) =>
        {
            var session = node.OpenLocks(daemon.Local, daemon);
            var id = node.Locks.IdOf(session);
            Later(() =>
            {
                if (Daemon == daemon && _movesUntil is null && _session == 0) (_session, _generation, _id, _isOpening) = (session, generation, id, false);
            });
        });
        Later(() => _isOpening = false);   // retry if the daemon is dead or frozen; the first response wins, and an unused session expires
    }

    private void Close()
    {
        var session = _session;
        Tell((node, daemon) => node.CloseLocks(daemon.Local, session, daemon));
        Forget();
    }

    /// <summary>Migrates the session and ignores the old daemon from now on, dead or alive. A held lock stays usable until its lease expires, and longer only if the new daemon confirms it in time.</summary>
    private void Move()
    {
        var (former, to, limit) = (_id, world.Hosts[_moves.Next(world.Hosts.Count)], world.Now + MoveMax);
        Trace($"migrates to node {to.Id}");
        (_movesUntil, _isKnownThere, _id) = (limit, false, default);
        var generation = to.Generation;
        world.At(world.Now + CallDelay, () => to.TellNode(generation, node =>
        {
            var session = node.OpenLocks(to.Local, to);
            if (_movesUntil == limit) (_elsewhere, _session, _generation, _id) = (to, session, generation, node.Locks.IdOf(session));
            node.ResumeLocks(to.Local, session, former, to);
        }));
    }

    private void Arrive()
    {
        _movesUntil = null;
        if (_granted is null || _isKnownThere) return;
        Close();
    }

    private void GiveBack(ulong request)
    {
        var session = _session;
        Tell((node, daemon) => node.ReleaseLock(daemon.Local, session, request, daemon));
    }

    private void Ask()
    {
        var (session, id, sent) = (_session, _id, world.Now);
        Tell((node, daemon) =>
        {
            var now = daemon.Local;
            var until = node.ExtendLocks(now, session, daemon);
            Later(() => Extend(id, until is { } end ? sent + (end - now).Ticks * 100 : null));
        });
    }

    private void Extend(SessionId session, long? until)
    {
        if (session != _id) return;
        if (until is null || (_held is not null && world.Now >= _validUntil))
        {
            Close();
            return;
        }

        _validUntil = Math.Max(_validUntil, until.Value);
        Begin();
    }

    private void Acquire()
    {
        if (_isEnding || random.Chance(0.5)) return;
        var (name, mode, waits) = (Names[random.Next(Names.Length)], Modes[random.Next(Modes.Length)], random.Chance(0.8));
        var keeps = random.Chance(0.5) && !HasSlots(name);
        if (HasSlots(name)) mode = LockMode.Exclusive;
        (_name, _request, _granted, _held, _isConverting) = (name, _request + 1, null, null, false);
        var (session, request) = (_session, _request);
        Trace($"requests {name} {mode} (request {request})");
        Tell((node, daemon) => node.AcquireLocks(daemon.Local, session, [new LockOperation.Acquire(session, request, name, mode, waits, keeps, (ushort)(HasSlots(name) ? Slots : 1))], daemon));
    }

    private void Release()
    {
        var (session, request) = (_session, _request);
        Trace($"releases {_name}");
        (_name, _granted, _held, _isConverting) = (null, null, null, false);
        Tell((node, daemon) => node.ReleaseLock(daemon.Local, session, request, daemon));
    }

    /// <summary>Responds when another client wants the lock: either releases it, as if it were only cached, or reports that it is in use.</summary>
    private void Answer()
    {
        var (session, request) = (_session, _request);
        if (random.Chance(0.3)) Release();
        else Tell((node, daemon) => node.UseLock(daemon.Local, session, request, daemon));
    }

    private void Convert()
    {
        var (session, request, mode, waits) = (_session, _request, Modes[random.Next(Modes.Length)], random.Chance(0.8));
        _isConverting = true;
        _held = LockModes.ModeDuringConversion(_held!.Value, mode);   // during a conversion only what both modes allow may be used; not null: the lock is held
        Trace($"converts {_name} to {mode}, and uses {_held} meanwhile");
        Tell((node, daemon) => node.ConvertLock(daemon.Local, session, new LockOperation.Convert(session, request, mode, waits), daemon));
    }

    /// <summary>Revokes the locks of a random session, as an operator would.</summary>
    private void Revoke() => Tell((node, daemon) =>
    {
        var lines = node.Locks.Entries.ToList();
        if (lines.Count == 0) return;
        var session = lines[random.Next(lines.Count)].Session;
        Trace($"revokes session {session.Number} of node {session.Node.Value}");
        node.RevokeLocks(daemon.Local, session, daemon);
    });

    private void Begin()
    {
        if (_granted is not { } mode || _isConverting || world.Now >= _validUntil) return;
        if (_held is null) _heldUntil = world.Now + random.Between(1, HeldMax);
        Trace($"holds {_name} {mode}");
        _held = mode;
        Grants++;
        world.CheckLock(host, this, _name!, mode, _token);   // not null: a lock was requested
    }

    private void Forget()
    {
        if (_held is not null) Trace($"lost {_name}");
        (_session, _name, _granted, _held, _isConverting, _validUntil) = (0, null, null, null, false, 0);
        (_elsewhere, _id, _movesUntil) = (null, default, null);
    }

    private void Trace(string does) => world.Trace(host, $"client of session {_session} {does}");

    private void Tell(Action<MembershipNode, Host> tell) => Tell(_generation, tell);

    private void Tell(int generation, Action<MembershipNode, Host> tell)
    {
        var daemon = Daemon;
        world.At(world.Now + CallDelay, () => daemon.TellNode(generation, node => tell(node, daemon)));
    }

    private void Later(Action act) => world.At(Math.Max(world.Now + CallDelay, _frozenUntil), () =>
    {
        if (world.Now < _frozenUntil) Later(act);
        else act();
    });
}
