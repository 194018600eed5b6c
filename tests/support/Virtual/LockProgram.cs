using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>A program of a simulated machine that uses locks: a process of its own with the machine's clock, which freezes at times and acts on a lock for as long as it was told.</summary>
/// <param name="moves">It leaves its daemon at times, for good, and goes on with its lock at another one.</param>
internal sealed class LockProgram(World world, Host host, SeededRandom random, bool moves) : ILockProgram
{
    private const long CallDelay = 200_000;
    private const long TurnEvery = 40_000_000;
    private const long HeldMax = 800_000_000;
    private const long MoveMax = 2_000_000_000;

    /// <summary>So many programs may have the lock of <see cref="Semaphore"/>.</summary>
    internal const int Slots = 2;

    private const string Semaphore = "workers";

    private static readonly string[] Names = ["orders", "invoices", "mail", Semaphore];
    private static readonly LockMode[] Modes = [LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedWrite, LockMode.ConcurrentWrite, LockMode.ConcurrentRead, LockMode.Null];

    private readonly SeededRandom _moves = random.Fork(1);
    private Host? _elsewhere;   // null: it is at the daemon of its machine
    private int _generation;
    private uint _session;   // 0: there is none
    private SessionId _id;
    private ulong _request;
    private string? _name;   // null: it wants nothing
    private LockMode? _granted;
    private LockMode? _held;
    private ulong _token;
    private long _validUntil;
    private long _heldUntil;
    private long _frozenUntil;
    private bool _isOpening;
    private bool _isConverting;
    private bool _isEnding;
    private long? _movesUntil;   // null: it is at one daemon
    private bool _isKnownThere;

    /// <inheritdoc/>
    public int Grants { get; private set; }

    /// <summary>Whether several programs may have it at a time.</summary>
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
            if (moves && news.Kind == LockEventKind.Granted) GiveBack(news.Request);   // it was given back to the last daemon, maybe too late
            return;
        }

        switch (news.Kind)
        {
            case LockEventKind.Resumed: Arrive(); break;
            case LockEventKind.Granted when _movesUntil is not null && _held is not null: _isKnownThere = true; break;   // what it was changing into another mode it is changing still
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
            if (_held is null || world.Now >= _validUntil) Forget();   // the daemon is another one: what it has it may use for the rest of its time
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
            else if (_held is null && (_isEnding ? random.Chance(0.1) : random.Chance(0.01))) Release();   // it has waited for long enough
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
        Later(() => _isOpening = false);   // it is asked again where the daemon is dead or frozen; the first answer counts, and a session that nobody uses ends by itself
    }

    private void Close()
    {
        var session = _session;
        Tell((node, daemon) => node.CloseLocks(daemon.Local, session, daemon));
        Forget();
    }

    /// <summary>Hears no more of its daemon, dead or alive. What it has it may use for the rest of its time; then only if another one said in time that it has it still.</summary>
    private void Move()
    {
        var (former, to, limit) = (_id, world.Hosts[_moves.Next(world.Hosts.Count)], world.Now + MoveMax);
        Trace($"goes to node {to.Id}");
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
        Trace($"asks for {name} {mode} by {request}");
        Tell((node, daemon) => node.AcquireLocks(daemon.Local, session, [new LockOperation.Acquire(session, request, name, mode, waits, keeps, (ushort)(HasSlots(name) ? Slots : 1))], daemon));
    }

    private void Release()
    {
        var (session, request) = (_session, _request);
        Trace($"gives {_name} back");
        (_name, _granted, _held, _isConverting) = (null, null, null, false);
        Tell((node, daemon) => node.ReleaseLock(daemon.Local, session, request, daemon));
    }

    /// <summary>Somebody else wants the lock: it gives it back as if it had only kept it, or says that it uses it.</summary>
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
        _held = LockModes.ModeDuringConversion(_held!.Value, mode);   // from asking on it may act only on what both allow; it holds something
        Trace($"wants {mode} of {_name}, and acts on {_held}");
        Tell((node, daemon) => node.ConvertLock(daemon.Local, session, new LockOperation.Convert(session, request, mode, waits), daemon));
    }

    /// <summary>An operator takes a lock from somebody.</summary>
    private void Revoke() => Tell((node, daemon) =>
    {
        var lines = node.Locks.Entries.ToList();
        if (lines.Count == 0) return;
        var session = lines[random.Next(lines.Count)].Session;
        Trace($"ends session {session.Number} of {session.Node.Value}");
        node.RevokeLocks(daemon.Local, session, daemon);
    });

    private void Begin()
    {
        if (_granted is not { } mode || _isConverting || world.Now >= _validUntil) return;
        if (_held is null) _heldUntil = world.Now + random.Between(1, HeldMax);
        Trace($"has {_name} {mode}");
        _held = mode;
        Grants++;
        world.CheckLock(host, this, _name!, mode, _token);   // it has asked for a name
    }

    private void Forget()
    {
        if (_held is not null) Trace($"has lost {_name}");
        (_session, _name, _granted, _held, _isConverting, _validUntil) = (0, null, null, null, false, 0);
        (_elsewhere, _id, _movesUntil) = (null, default, null);
    }

    private void Trace(string does) => world.Trace(host, $"program of session {_session} {does}");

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
