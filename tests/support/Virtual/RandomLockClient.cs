using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>
/// A simulated client process that uses locks at random. It runs on its host's clock, freezes occasionally, and uses a lock for as long as
/// the daemon's lease allows.
/// </summary>
/// <param name="migrates">
/// Whether the client occasionally abandons its daemon and resumes its session, with its lock, on another node.
/// </param>
internal sealed class RandomLockClient(SimulatedCluster world, SimulatedHost host, SeededRandom random, bool migrates)
    : ISimulatedLockClient
{
    private const long CallDelay = 200_000;
    private const long StepInterval = 40_000_000;
    private const long MaxHoldTime = 800_000_000;
    private const long MigrationTimeout = 2_000_000_000;

    /// <summary>The number of clients that may hold the <see cref="SemaphoreName"/> lock at the same time.</summary>
    internal const int SemaphoreSlotCount = 2;

    private const string SemaphoreName = "workers";

    private static readonly string[] LockNames = ["orders", "invoices", "mail", SemaphoreName];
    private static readonly LockMode[] Modes =
    [
        LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedWrite,
        LockMode.ConcurrentWrite, LockMode.ConcurrentRead, LockMode.Null,
    ];

    private readonly SeededRandom _migrationRandom = random.Fork(1);
    private SimulatedHost? _remoteDaemon;   // null if the client uses its own host's daemon
    private int _generation;
    private uint _sessionNumber;   // 0 if there is no session
    private SessionId _sessionId;
    private ulong _requestNumber;
    private string? _lockName;   // null if no lock is held or requested
    private LockMode? _grantedMode;
    private LockMode? _heldMode;
    private ulong _fencingToken;
    private long _validUntil;
    private long _heldUntil;
    private long _frozenUntil;
    private bool _isOpening;
    private bool _isConverting;
    private bool _isStopping;
    private long? _migrationDeadline;   // null if no migration is in progress
    private bool _isConfirmedByNewDaemon;

    /// <inheritdoc/>
    public int GrantCount { get; private set; }

    /// <summary>Returns true if the named lock is a semaphore, which several clients may hold at the same time.</summary>
    internal static bool IsSemaphore(string name) => name == SemaphoreName;

    /// <inheritdoc/>
    public LockMode? GetHeldMode(string name) => _lockName == name && world.Now < _validUntil ? _heldMode : null;

    private SimulatedHost Daemon => _remoteDaemon ?? host;

    /// <inheritdoc/>
    public bool OwnsSession(SimulatedHost daemon, uint session, int generation) =>
        Daemon == daemon && _sessionNumber == session && _generation == generation;

    /// <inheritdoc/>
    public void Stop() => _isStopping = true;

    /// <inheritdoc/>
    public void LosePower() => DropSession();

    public void Step()
    {
        if (world.Now < _frozenUntil)
        {
            world.ScheduleAt(_frozenUntil, Step);
            return;
        }

        ChooseAction();
        if (!_isStopping && random.Chance(0.002)) _frozenUntil = world.Now + (long)random.NextLogUniform(0.05e9, 5e9);
        if (!_isStopping || _sessionNumber != 0 || _isOpening)
            world.ScheduleAt(world.Now + StepInterval + random.Between(0, StepInterval / 4), Step);
    }

    /// <inheritdoc/>
    public void HandleEvent(LockEvent lockEvent) => RunWhenAwake(() =>
    {
        if (lockEvent.Session != _sessionId) return;
        if (lockEvent.Request != 0 && (lockEvent.Request != _requestNumber || _lockName is null))
        {
            // The release sent to the previous daemon may have arrived too late.
            if (migrates && lockEvent.Kind == LockEventKind.Granted) ReleaseRequest(lockEvent.Request);
            return;
        }

        switch (lockEvent.Kind)
        {
            case LockEventKind.Resumed: CompleteMigration(); break;
            // A pending mode conversion stays pending.
            case LockEventKind.Granted when _migrationDeadline is not null && _heldMode is not null: _isConfirmedByNewDaemon = true; break;
            case LockEventKind.Granted:
                (_grantedMode, _fencingToken, _isConverting, _isConfirmedByNewDaemon) = (lockEvent.Mode, lockEvent.Token, false, true);
                StartUsingLock();
                break;
            case LockEventKind.Busy or LockEventKind.Deadlock when _grantedMode is not null: _isConverting = false; break;
            case LockEventKind.Busy: _lockName = null; break;
            case LockEventKind.Lost: DropSession(); break;
            case LockEventKind.Wanted when _heldMode is not null: HandleLockWanted(); break;
            default: break;
        }
    });

    private void ChooseAction()
    {
        if (_migrationDeadline is { } limit)
        {
            if (world.Now >= limit || (_heldMode is not null && world.Now >= _validUntil)) DropSession();
            return;
        }

        if (migrates && !_isStopping && _sessionNumber != 0 && _migrationRandom.Chance(0.02))
        {
            MigrateSession();
            return;
        }

        if (_generation != Daemon.DaemonGeneration || !Daemon.IsRunning)
        {
            // The daemon has ended, but a held lock stays usable until its lease expires.
            if (_heldMode is null || world.Now >= _validUntil) DropSession();
            if (_sessionNumber != 0 || !Daemon.IsRunning) return;
        }

        if (_heldMode is not null && world.Now >= _validUntil)
        {
            CloseSession();
            return;
        }

        if (_sessionNumber == 0) OpenSession();
        else if (_isStopping && _lockName is null) CloseSession();
        else
        {
            RequestLeaseRenewal();
            if (_lockName is null) Acquire();
            else if (_heldMode is not null && (_isStopping || world.Now >= _heldUntil)) Release();
            else if (_heldMode is not null && !_isConverting && !IsSemaphore(_lockName) && random.Chance(0.03)) ConvertLockMode();
            else if (random.Chance(0.001)) RevokeRandomSession();
            else if (_heldMode is null && (_isStopping ? random.Chance(0.1) : random.Chance(0.01))) Release();   // give up waiting
        }
    }

    private void OpenSession()
    {
        if (_isOpening || _isStopping) return;
        var generation = Daemon.DaemonGeneration;
        _isOpening = true;
        SendToDaemon(generation, (node, daemon) =>
        {
            var session = node.OpenLocks(daemon.LocalTime, daemon);
            var id = node.Locks.GetSessionId(session);
            RunWhenAwake(() =>
            {
                if (Daemon == daemon && _migrationDeadline is null && _sessionNumber == 0)
                    (_sessionNumber, _generation, _sessionId, _isOpening) = (session, generation, id, false);
            });
        });
        // Retry if the daemon is dead or frozen; the first response wins, and an unused session expires.
        RunWhenAwake(() => _isOpening = false);
    }

    private void CloseSession()
    {
        var session = _sessionNumber;
        SendToDaemon((node, daemon) => node.CloseLocks(daemon.LocalTime, session, daemon));
        DropSession();
    }

    /// <summary>
    /// Migrates the session and ignores the old daemon from now on, dead or alive. A held lock stays usable until its lease expires, and
    /// longer only if the new daemon confirms it in time.
    /// </summary>
    private void MigrateSession()
    {
        var (former, to, limit) = (_sessionId, world.Hosts[_migrationRandom.Next(world.Hosts.Count)], world.Now + MigrationTimeout);
        Trace($"migrates to node {to.Id}");
        (_migrationDeadline, _isConfirmedByNewDaemon, _sessionId) = (limit, false, default);
        var generation = to.DaemonGeneration;
        world.ScheduleAt(world.Now + CallDelay, () => to.DeliverToNode(generation, node =>
        {
            var session = node.OpenLocks(to.LocalTime, to);
            if (_migrationDeadline == limit)
                (_remoteDaemon, _sessionNumber, _generation, _sessionId) = (to, session, generation, node.Locks.GetSessionId(session));
            node.ResumeLocks(to.LocalTime, session, former, to);
        }));
    }

    private void CompleteMigration()
    {
        _migrationDeadline = null;

        // Like the daemon, cancel the requests that were waiting on the former node. This client then gives up its session.
        var (session, id) = (_sessionNumber, _sessionId);
        SendToDaemon((node, daemon) =>
        {
            if (node.ForgetAskedElsewhere(daemon.LocalTime, session, daemon).Count > 0)
                RunWhenAwake(() => { if (id == _sessionId) CloseSession(); });
        });
        if (_grantedMode is null || _isConfirmedByNewDaemon) return;
        CloseSession();
    }

    private void ReleaseRequest(ulong request)
    {
        var session = _sessionNumber;
        SendToDaemon((node, daemon) => node.ReleaseLock(daemon.LocalTime, session, request, daemon));
    }

    private void RequestLeaseRenewal()
    {
        var (session, id, sent) = (_sessionNumber, _sessionId, world.Now);
        SendToDaemon((node, daemon) =>
        {
            var now = daemon.LocalTime;
            var until = node.ExtendLocks(now, session, daemon);
            RunWhenAwake(() => HandleLeaseRenewal(id, until is { } end ? sent + (end - now).Ticks * 100 : null));
        });
    }

    private void HandleLeaseRenewal(SessionId session, long? until)
    {
        if (session != _sessionId) return;
        if (until is null || (_heldMode is not null && world.Now >= _validUntil))
        {
            CloseSession();
            return;
        }

        _validUntil = Math.Max(_validUntil, until.Value);
        StartUsingLock();
    }

    private void Acquire()
    {
        if (_isStopping || random.Chance(0.5)) return;
        var (name, mode, waits) = (LockNames[random.Next(LockNames.Length)], Modes[random.Next(Modes.Length)], random.Chance(0.8));
        var keeps = random.Chance(0.5) && !IsSemaphore(name);
        if (IsSemaphore(name)) mode = LockMode.Exclusive;
        (_lockName, _requestNumber, _grantedMode, _heldMode, _isConverting) = (name, _requestNumber + 1, null, null, false);
        var (session, request) = (_sessionNumber, _requestNumber);
        Trace($"requests {name} {mode} (request {request})");
        SendToDaemon((node, daemon) =>
            node.AcquireLocks(
                daemon.LocalTime, session,
                [
                    new LockOperation.Acquire(
                        session, request, name, mode, waits, keeps, (ushort)(IsSemaphore(name) ? SemaphoreSlotCount : 1)),
                ], daemon));
    }

    private void Release()
    {
        var (session, request) = (_sessionNumber, _requestNumber);
        Trace($"releases {_lockName}");
        (_lockName, _grantedMode, _heldMode, _isConverting) = (null, null, null, false);
        SendToDaemon((node, daemon) => node.ReleaseLock(daemon.LocalTime, session, request, daemon));
    }

    /// <summary>
    /// Responds when another client wants the lock: either releases it, as if it were only cached, or reports that it is in use.
    /// </summary>
    private void HandleLockWanted()
    {
        var (session, request) = (_sessionNumber, _requestNumber);
        if (random.Chance(0.3)) Release();
        else SendToDaemon((node, daemon) => node.UseLock(daemon.LocalTime, session, request, daemon));
    }

    private void ConvertLockMode()
    {
        var (session, request, mode, waits) = (_sessionNumber, _requestNumber, Modes[random.Next(Modes.Length)], random.Chance(0.8));
        _isConverting = true;
        // During a conversion only what both modes allow may be used; not null: the lock is held.
        _heldMode = LockModes.ModeDuringConversion(_heldMode!.Value, mode);
        Trace($"converts {_lockName} to {mode}, and uses {_heldMode} meanwhile");
        SendToDaemon((node, daemon) =>
            node.ConvertLock(daemon.LocalTime, session, new LockOperation.Convert(session, request, mode, waits), daemon));
    }

    /// <summary>Revokes the locks of a random session, as an operator would.</summary>
    private void RevokeRandomSession() => SendToDaemon((node, daemon) =>
    {
        var entries = node.Locks.Entries.ToList();
        if (entries.Count == 0) return;
        var session = entries[random.Next(entries.Count)].Session;
        Trace($"revokes session {session.Number} of node {session.Node.Value}");
        world.RevokedLockSessions.Add((session.Node, session.Number));
        node.RevokeLocks(daemon.LocalTime, session, daemon);
    });

    private void StartUsingLock()
    {
        if (_grantedMode is not { } mode || _isConverting || world.Now >= _validUntil) return;
        if (_heldMode is null) _heldUntil = world.Now + random.Between(1, MaxHoldTime);
        Trace($"holds {_lockName} {mode}");
        _heldMode = mode;
        GrantCount++;
        world.CheckLockExclusion(host, this, _lockName!, mode, _fencingToken);   // not null: a lock was requested
    }

    private void DropSession()
    {
        if (_heldMode is not null) Trace($"lost {_lockName}");
        (_sessionNumber, _lockName, _grantedMode, _heldMode, _isConverting, _validUntil) = (0, null, null, null, false, 0);
        (_remoteDaemon, _sessionId, _migrationDeadline) = (null, default, null);
    }

    private void Trace(string text) => world.WriteTraceLine(host, $"client of session {_sessionNumber} {text}");

    private void SendToDaemon(Action<MembershipNode, SimulatedHost> input) => SendToDaemon(_generation, input);

    private void SendToDaemon(int generation, Action<MembershipNode, SimulatedHost> input)
    {
        var daemon = Daemon;
        world.ScheduleAt(world.Now + CallDelay, () => daemon.DeliverToNode(generation, node => input(node, daemon)));
    }

    private void RunWhenAwake(Action act) => world.ScheduleAt(Math.Max(world.Now + CallDelay, _frozenUntil), () =>
    {
        if (world.Now < _frozenUntil) RunWhenAwake(act);
        else act();
    });
}
