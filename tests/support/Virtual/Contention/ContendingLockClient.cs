using Membership.Dlm;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>
/// A simulated client that runs many jobs under many locks. Like the SDK, it has one session, renews the session's lease repeatedly and can
/// migrate it to another daemon.
/// </summary>
/// <remarks>
/// The client checks its lease against its host's clock. At random it freezes, ends its session in the middle of a job, or cancels a
/// pending request.
/// </remarks>
internal sealed partial class ContendingLockClient : ISimulatedLockClient
{
    private const long StepInterval = 40_000_000;

    /// <summary>The interval in nanoseconds at which a frozen client checks whether it has been woken early.</summary>
    internal const long WakeCheckInterval = 100_000_000;

    private readonly SimulatedCluster _world;
    private readonly SeededRandom _random;
    private readonly LockContentionOptions _contention;
    private readonly LockInvariantChecker _checker;
    private readonly SortedDictionary<ulong, ContendedLock> _locks = [];
    private readonly List<SimulatedLockConnection> _connections = [];     // this session's connections to all daemons that have served it
    private readonly HashSet<string> _written = [];  // the locks to which this session has written values
    private SimulatedLockConnection? _connection;                         // null if there is no session
    // The old connection during a migration; closed once the new daemon has all locks.
    private SimulatedLockConnection? _previousConnection;
    private HashSet<ulong>? _grantsOnNewDaemon;             // during a migration: the requests that the new daemon has confirmed as granted
    private ulong _lastRequest;
    private Instant _validUntil;
    private long _frozenUntil;
    private bool _isStopping;

    public ContendingLockClient(
        SimulatedCluster world, SimulatedHost host, SeededRandom random, LockContentionOptions contention, LockInvariantChecker checker)
    {
        (_world, Host, _random, _contention, _checker) = (world, host, random, contention, checker);
        Step();
    }

    public SimulatedHost Host { get; }

    /// <inheritdoc/>
    public int GrantCount { get; private set; }

    /// <summary>True while the session's lease is valid, so that the client may use its locks.</summary>
    public bool IsLeaseValid => Host.LocalTime < _validUntil;

    /// <summary>All IDs under which nodes know or knew this client's session.</summary>
    public IEnumerable<SessionId> SessionIds => _connections.Select(static connection => connection.Id);

    /// <summary>A description of the locks that the client still holds or waits for; empty if there are none.</summary>
    public string RemainingLocksText => string.Join("; ", _locks.Values);

    /// <inheritdoc/>
    public LockMode? GetHeldMode(string name) =>
        _locks.Values.FirstOrDefault(clientLock => clientLock.Name == name && clientLock.IsInUse)?.HeldMode;

    /// <inheritdoc/>
    public bool OwnsSession(SimulatedHost daemon, uint session, int generation) =>
        _connection?.CarriesSession(daemon, session, generation) == true;

    /// <inheritdoc/>
    public void HandleEvent(LockEvent lockEvent)
    {
        if (_connection is { } connection) connection.SendToClient(() => ProcessEvent(connection, lockEvent));
    }

    /// <summary>
    /// Makes the client release its locks and request no more. Pending requests stay queued and are released once granted.
    /// </summary>
    public void Stop() => _isStopping = true;

    /// <summary>Ends the client's current freeze.</summary>
    public void EndFreeze() => _frozenUntil = 0;

    private void Step()
    {
        if (_world.Now < _frozenUntil)
        {
            _world.ScheduleAt(Math.Min(_frozenUntil, _world.Now + WakeCheckInterval), Step);
            return;
        }

        if (_connection is not null) MaintainSession();
        if (_grantsOnNewDaemon is null) RunJobs();
        if (_checker.AllowsFreezes && _random.Chance(0.002)) _frozenUntil = _world.Now + (long)_random.NextLogUniform(0.05e9, 5e9);
        if (!_isStopping || _connection is not null)
            _world.ScheduleAt(_world.Now + StepInterval + _random.Between(0, StepInterval / 4), Step);
    }

    /// <summary>Maintains the session: renews its lease and reacts to the loss of its daemon.</summary>
    private void MaintainSession()
    {
        if (HasLeaseExpired) LoseLocks("its lease expired");
        else if (_connection!.IsBroken && !TryMigrate()) LoseLocks("its daemon ended");   // not null: there is a session
        else if (_grantsOnNewDaemon is null) RequestLeaseRenewal();
    }

    private bool HasLeaseExpired => _locks.Values.Any(static clientLock => clientLock.HeldMode is not null) && !IsLeaseValid;

    private void RequestLeaseRenewal()
    {
        var (connection, sent) = (_connection!, Host.LocalTime);   // not null: only called with a session
        connection.SendToDaemon((node, session) =>
        {
            var now = connection.Daemon.LocalTime;
            TimeSpan? remaining = node.ExtendLocks(now, session, connection.Daemon) is { } until ? until - now : null;
            connection.SendToClient(() => HandleLeaseRenewal(connection, remaining is { } time ? sent + time : null));
        });
    }

    private void HandleLeaseRenewal(SimulatedLockConnection connection, Instant? until)
    {
        if (connection != _connection || _grantsOnNewDaemon is not null) return;
        if (HasLeaseExpired) LoseLocks("its lease expired");
        else if (until is not { } end) LoseLocks("its daemon refused to renew the lease");
        else
        {
            if (end > _validUntil) _validUntil = end;
            foreach (var clientLock in _locks.Values) StartUsingLock(clientLock);
        }
    }

    private void ProcessEvent(SimulatedLockConnection connection, LockEvent lockEvent)
    {
        if (connection != _connection) return;   // ignore events from an abandoned daemon
        if (lockEvent.Kind == LockEventKind.Lost) LoseLocks("its daemon reported the loss");
        else if (lockEvent.Kind == LockEventKind.Resumed) CompleteMigration();
        else if (lockEvent.Kind == LockEventKind.Granted) _grantsOnNewDaemon?.Add(lockEvent.Request);
        if (!_locks.TryGetValue(lockEvent.Request, out var clientLock))
        {
            // The release sent to the previous daemon may have arrived too late.
            if (lockEvent.Kind == LockEventKind.Granted && _grantsOnNewDaemon is null) SendRelease(lockEvent.Request);
            return;
        }

        switch (lockEvent.Kind)
        {
            case LockEventKind.Granted: HandleGrant(clientLock, lockEvent); break;
            case LockEventKind.Busy or LockEventKind.Deadlock: HandleRefusal(clientLock, lockEvent.Kind); break;
            case LockEventKind.Wanted: HandleLockWanted(clientLock); break;
            default: break;
        }
    }

    private void HandleGrant(ContendedLock clientLock, LockEvent lockEvent)
    {
        // The new daemon repeats the grant.
        if (clientLock.IsGranted
            && (_grantsOnNewDaemon is not null || (lockEvent.Mode == clientLock.Mode && lockEvent.Token == clientLock.FencingToken)))
            return;
        if (clientLock.IsGranted && !clientLock.IsConverting)
            throw new InvariantViolationException("I48", $"{this} received a duplicate grant for {clientLock}");
        (clientLock.IsGranted, clientLock.IsConverting, clientLock.Mode, clientLock.FencingToken, clientLock.ReceivedValue) =
            (true, false, lockEvent.Mode, lockEvent.Token, lockEvent.IsInDoubt ? null : lockEvent.Value);
        StartUsingLock(clientLock);
    }

    /// <summary>Starts to use a granted lock, provided that the lease is valid.</summary>
    private void StartUsingLock(ContendedLock clientLock)
    {
        if (!clientLock.IsGranted || clientLock.IsConverting || clientLock.HeldMode == clientLock.Mode || !IsLeaseValid) return;
        clientLock.HeldMode = clientLock.Mode;
        GrantCount++;
        Trace($"holds {clientLock}");
        _checker.OnUseStarted(clientLock);
    }

    private void HandleRefusal(ContendedLock clientLock, LockEventKind reason)
    {
        if (clientLock.IsGranted && !clientLock.IsConverting)
            throw new InvariantViolationException("I48", $"{this} was refused {clientLock} ({reason}), which it already holds");
        Trace($"is refused {clientLock}: {reason}");
        if (clientLock.IsConverting)
        {
            clientLock.IsConverting = false;
            StartUsingLock(clientLock);
        }
        else if (_jobs.Find(job => job.Locks.Contains(clientLock)) is { } job) AbandonJob(job);
    }

    /// <summary>
    /// Responds when another client wants a lock: releases it if it is only cached, and otherwise reports that it is in use.
    /// </summary>
    private void HandleLockWanted(ContendedLock clientLock)
    {
        clientLock.IsWantedByOtherClient = true;
        if (clientLock.IsCached) ReleaseLock(clientLock);
        else if (_grantsOnNewDaemon is null)
            SendToDaemon((node, session, daemon) => node.UseLock(daemon.LocalTime, session, clientLock.RequestId, daemon));
    }

    /// <summary>
    /// Abandons the current daemon and resumes the session on a random node. Returns false if the client does not migrate.
    /// </summary>
    private bool TryMigrate()
    {
        // Not null: there is a session.
        if (!_contention.ClientsMigrate || (_previousConnection ?? _connection)!.Id == default) return false;
        var to = _world.Hosts[_random.Next(_world.Hosts.Count)];
        Trace($"migrates to node {to.Id}");
        // A recent release may not have been submitted, in which case its value is lost.
        foreach (var name in _written) _checker.OnValueWritten(name, null);
        _written.Clear();
        if (_previousConnection is null) _previousConnection = _connection;
        else _connection!.Close();
        (_grantsOnNewDaemon, _connection) = ([], Connect(to, _previousConnection));
        return true;
    }

    /// <summary>Completes a migration after the new daemon has reported all locks of this session.</summary>
    private void CompleteMigration()
    {
        if (_grantsOnNewDaemon is not { } found) return;
        if (_locks.Values.Any(clientLock => clientLock.IsGranted && !found.Contains(clientLock.RequestId)))
        {
            LoseLocks("the new daemon does not know all of its locks");
            return;
        }

        _previousConnection!.Close();   // not null: a migration is in progress
        (_previousConnection, _grantsOnNewDaemon) = (null, null);
        foreach (var request in found.Where(request => !_locks.ContainsKey(request))) SendRelease(request);
        // The previous daemon may not have submitted the write.
        foreach (var clientLock in _locks.Values.Where(static clientLock =>
            clientLock is { WrittenValue: not null, IsInUse: true, HeldMode: LockMode.Exclusive or LockMode.ProtectedWrite }))
            WriteValue(clientLock, clientLock.WrittenValue!);
        foreach (var clientLock in _locks.Values.ToList())
        {
            if (!_locks.ContainsKey(clientLock.RequestId)) continue;   // already released with the other locks of its job
            // The client cannot know whether its conversion is still pending.
            if (clientLock.IsConverting) AbandonJob(_jobs.First(job => job.Locks.Contains(clientLock)));
            else if (!found.Contains(clientLock.RequestId)) RequestLocks([clientLock]);
            else if (clientLock.IsWantedByOtherClient) HandleLockWanted(clientLock);
        }

        RequestLeaseRenewal();
    }

    private SimulatedLockConnection Connect(SimulatedHost daemon, SimulatedLockConnection? previous)
    {
        var connection = new SimulatedLockConnection(_world, daemon, () => _frozenUntil, previous);
        _connections.Add(connection);
        return connection;
    }

    /// <summary>Handles the involuntary loss of all locks.</summary>
    private void LoseLocks(string reason)
    {
        Trace($"lost its locks: {reason}");
        // Not null: there was a session.
        if (_locks.Values.Any(static clientLock => clientLock.HeldMode is not null))
            _checker.OnLocksLost(this, reason, _connection!, _previousConnection is not null);
        CloseSession();
    }

    /// <summary>Stops using all locks, and then closes the connections to the daemons.</summary>
    private void CloseSession()
    {
        var (previous, last) = (_previousConnection, _connection);
        LosePower();
        previous?.Close();
        last?.Close();
    }

    /// <inheritdoc/>
    public void LosePower()
    {
        foreach (var clientLock in _locks.Values)
        {
            clientLock.HeldMode = null;
            _checker.OnUseEnded(clientLock);
        }

        _locks.Clear();
        _jobs.Clear();
        _connections.Clear();
        (_connection, _previousConnection, _grantsOnNewDaemon, _validUntil) = (null, null, null, default);
    }

    private void SendRelease(ulong request) =>
        SendToDaemon((node, session, daemon) => node.ReleaseLock(daemon.LocalTime, session, request, daemon));

    private void SendToDaemon(Action<Node.MembershipNode, uint, SimulatedHost> request)
    {
        var connection = _connection!;   // not null: only called with a session
        connection.SendToDaemon((node, session) => request(node, session, connection.Daemon));
    }

    private void Trace(string text)
    {
        if (_world.TraceSink is not null) _world.WriteTraceLine(Host, $"{this} {text}");
    }

    public override string ToString() =>
        $"client {(_connection is { } connection ? $"{connection.Id.Node}.{connection.Id.Number}" : "without a session")} on host "
        + $"{Host.Id}";
}
