using Membership.Dlm;
using Membership.Links;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>A simulated client that uses only its host's daemon, accepts a restart lease and reclaims its locks, as the SDK does.</summary>
/// <remarks>The client reads its responses only once in each step, so faults can strike between any two messages.</remarks>
public sealed class ReclaimingLockClient : ISimulatedLockClient
{
    private const long StepInterval = 40_000_000;

    private readonly SimulatedCluster _world;
    private readonly SortedDictionary<string, WantedLock> _locks = new(StringComparer.Ordinal);
    private readonly SortedSet<ulong> _knownToDaemon = [];
    private readonly Queue<Action> _responses = new();
    private SessionId? _session;
    private SessionId? _reservedFor;   // set while the client relies on a restart lease
    private int _generation;
    private ulong _lastRequest;
    private Instant _validUntil;
    private Phase _phase;
    private bool _isStopping;

    public ReclaimingLockClient(SimulatedCluster world, SimulatedHost host)
    {
        (_world, Host) = (world, host);
        host.StartLockClients(this);
        world.ScheduleAt(world.Now + StepInterval, Step);
    }

    private enum Phase
    {
        Connected,
        Reclaiming,
        AwaitingLease,
        EndingReservation,
    }

    public SimulatedHost Host { get; }

    /// <inheritdoc/>
    public int GrantCount { get; private set; }

    /// <summary>The number of times that the client has returned from a restart lease to an ordinary one.</summary>
    public int ReclaimCount { get; private set; }

    /// <summary>The client's session on the running daemon, or null if it has none.</summary>
    internal uint? SessionNumber => Host.IsRunning && _generation == Host.DaemonGeneration ? _session?.Number : null;

    /// <inheritdoc/>
    public LockMode? GetHeldMode(string name) =>
        Host.LocalTime < _validUntil && _locks.GetValueOrDefault(name) is { IsHeld: true } held ? held.Mode : null;

    /// <inheritdoc/>
    public bool OwnsSession(SimulatedHost daemon, uint session, int generation) => daemon == Host && SessionNumber == session;

    /// <summary>Requests a lock, and requests it again after each loss.</summary>
    public void Request(string name, LockMode mode = LockMode.Exclusive) => _locks.TryAdd(name, new WantedLock(++_lastRequest, mode));

    public void Release(string name) => _locks.Remove(name);

    /// <inheritdoc/>
    public void Stop()
    {
        _isStopping = true;
        _locks.Clear();
    }

    /// <inheritdoc/>
    public void LosePower() => LoseLocks();

    /// <inheritdoc/>
    public void HandleEvent(LockEvent lockEvent) => _responses.Enqueue(() =>
    {
        if (lockEvent.Kind == LockEventKind.Lost) Disconnect();
        else if (lockEvent.Kind == LockEventKind.Resumed) _phase = Phase.AwaitingLease;
        if (lockEvent.Kind != LockEventKind.Granted) return;
        _knownToDaemon.Add(lockEvent.Request);
        foreach (var wanted in _locks.Values.Where(wanted => wanted.Request == lockEvent.Request)) wanted.Token = lockEvent.Token;
    });

    internal void GiveRestartLease(Instant until) => _responses.Enqueue(() =>
    {
        if (_reservedFor is not null) throw new InvariantViolationException("I74", $"a client on node {Host.Id} got two restart leases");
        Trace("has a restart lease");
        (_reservedFor, _validUntil) = (_session, until);
    });

    private void Step()
    {
        if (Host.LocalTime >= _validUntil && (_reservedFor is not null || _locks.Values.Any(static wanted => wanted.IsHeld))) LoseLocks();
        while (_responses.TryDequeue(out var response)) response();
        if (_session is not null && SessionNumber is null) Disconnect();
        UseLocks();
        if (_isStopping && _session is null) return;
        if (_world.Now >= Host.BusyUntil) Host.DeliverToNode(Host.DaemonGeneration, SendRequests);
        _world.ScheduleAt(_world.Now + StepInterval, Step);
    }

    private void UseLocks()
    {
        if (_reservedFor is not null || Host.LocalTime >= _validUntil) return;
        foreach (var (name, wanted) in _locks.Where(static pair => pair.Value is { IsHeld: false, Token: > 0 }))
        {
            Trace($"holds {name}");
            wanted.IsHeld = true;
            GrantCount++;
            _world.CheckLockExclusion(Host, this, name, wanted.Mode, wanted.Token);
        }
    }

    private void SendRequests(MembershipNode node)
    {
        var (now, session) = (Host.LocalTime, _session?.Number ?? Connect(node));
        if (_isStopping)
        {
            node.CloseLocks(now, session, Host);
            LoseLocks();
            return;
        }

        if (_phase == Phase.Reclaiming) return;
        var until = node.ExtendLocks(now, session, Host);
        _responses.Enqueue(() => OnLease(until));
        if (_phase == Phase.AwaitingLease) return;
        if (_phase == Phase.EndingReservation) node.EndLockReservation(now, session, Host);
        _phase = Phase.Connected;
        foreach (var request in _knownToDaemon.Except(_locks.Values.Select(static wanted => wanted.Request)).ToList())
        {
            _knownToDaemon.Remove(request);
            node.ReleaseLock(now, session, request, Host);
        }

        foreach (var (name, wanted) in _locks.Where(pair => !_knownToDaemon.Contains(pair.Value.Request)))
        {
            var acquire = new LockOperation.Acquire(session, wanted.Request, name, wanted.Mode, Waits: true);
            if (node.AcquireLocks(now, session, [acquire], Host) == LockSubmitResult.Accepted) _knownToDaemon.Add(wanted.Request);
        }
    }

    private uint Connect(MembershipNode node)
    {
        var session = node.OpenLocks(Host.LocalTime, Host);
        (_session, _generation) = (node.Locks.GetSessionId(session), Host.DaemonGeneration);
        _phase = _reservedFor is null ? Phase.Connected : Phase.Reclaiming;
        if (_reservedFor is { } former && !node.ReclaimLocks(Host.LocalTime, session, former, Host)) _responses.Enqueue(Disconnect);
        return session;
    }

    private void OnLease(Instant? until)
    {
        if (until is not { } end) Disconnect();
        else if (_reservedFor is null) _validUntil = end;
        else if (_phase != Phase.AwaitingLease || end <= Host.LocalTime) return;
        else if (_locks.Values.Any(wanted => wanted.IsHeld && !_knownToDaemon.Contains(wanted.Request))) LoseLocks();
        else
        {
            Trace("has reclaimed its locks");
            (_reservedFor, _validUntil, _phase) = (null, end, Phase.EndingReservation);
            ReclaimCount++;
        }
    }

    private void LoseLocks()
    {
        _reservedFor = null;
        Disconnect();
    }

    /// <summary>Ends the connection. The held locks remain only under a restart lease.</summary>
    private void Disconnect()
    {
        Trace(_reservedFor is null ? "holds nothing any more" : "is disconnected");
        _session = null;
        _responses.Clear();
        _knownToDaemon.Clear();
        if (_reservedFor is null) _validUntil = default;
        foreach (var wanted in _locks.Values.Where(wanted => _reservedFor is null || !wanted.IsHeld))
            (wanted.IsHeld, wanted.Token) = (false, 0);
    }

    private void Trace(string text) => _world.WriteTraceLine(Host, $"reclaiming client of session {_session?.Number} {text}");

    private sealed record WantedLock(ulong Request, LockMode Mode)
    {
        public ulong Token { get; set; }

        public bool IsHeld { get; set; }
    }
}
