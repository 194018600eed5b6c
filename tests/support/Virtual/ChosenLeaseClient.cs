using Membership.Dlm;
using Membership.Links;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>A simulated client with a lease of its choice. It reclaims and restores its locks as the SDK does.</summary>
/// <remarks>
/// It reads its responses only once in each step, so faults can strike between any two messages. Besides I87, it checks I88: the cluster
/// never refuses it a lock that it holds under a valid chosen lease.
/// </remarks>
public sealed class ChosenLeaseClient : ISimulatedLockClient
{
    private const long StepInterval = 40_000_000;
    private const long SilenceTimeout = 1_000_000_000;
    private const long CoverageTimeout = 2_000_000_000;

    private static readonly ClientProfile Profile = new(new ClientDescription("host", 1, "program", "label"), [1]);

    private readonly SimulatedCluster _world;
    private readonly TimeSpan _duration;
    private readonly bool _moves;
    private readonly SortedDictionary<string, WantedLock> _locks = new(StringComparer.Ordinal);
    private readonly List<(NodeId Node, uint Number)> _sessions = [];   // those of the current lease
    private Connection? _connection;
    private SimulatedHost _daemon;
    private SessionId? _lease;
    private Instant _ordinaryUntil;
    private Instant _chosenUntil;
    private ulong _lastRequest;
    private long _frozenUntil;
    private bool _isStopping;

    /// <param name="moves">True if the client tries the daemons of other hosts too.</param>
    public ChosenLeaseClient(SimulatedCluster world, SimulatedHost host, TimeSpan duration, bool moves)
    {
        (_world, Host, _daemon, _duration, _moves) = (world, host, host, duration, moves);
        host.StartLockClients(this);
        world.ScheduleAt(world.Now + StepInterval, Step);
    }

    private enum Phase
    {
        Connected,
        Reclaiming,
        AwaitingLease,
    }

    public SimulatedHost Host { get; }

    /// <inheritdoc/>
    public int GrantCount { get; private set; }

    /// <summary>The number of times that the client has lost locks that it held.</summary>
    public int LossCount { get; private set; }

    /// <summary>The number of times that the client has listed its locks for a cluster that had lost them.</summary>
    public int RestoreCount { get; private set; }

    private bool HasChosenLease => Host.LocalTime < _chosenUntil;

    private bool HasLease => Host.LocalTime < _ordinaryUntil || HasChosenLease;

    private bool HoldsAnyLock => _locks.Values.Any(static wanted => wanted.IsHeld);

    /// <inheritdoc/>
    public LockMode? GetHeldMode(string name) => HasLease && _locks.GetValueOrDefault(name) is { IsHeld: true } held ? held.Mode : null;

    /// <inheritdoc/>
    public bool OwnsSession(SimulatedHost daemon, uint session, int generation) =>
        _connection is { } call && (call.Daemon, call.Session, call.Generation) == (daemon, session, generation);

    /// <summary>Requests a lock, and requests it again after each loss.</summary>
    public void Request(string name, LockMode mode = LockMode.Exclusive)
    {
        if (!_isStopping) _locks.TryAdd(name, new WantedLock(mode) { Request = ++_lastRequest });
    }

    public void Release(string name) => _locks.Remove(name);

    /// <summary>Suspends the client for a while. Its clock keeps running.</summary>
    public void Freeze(long nanoseconds) => _frozenUntil = Math.Max(_frozenUntil, _world.Now + nanoseconds);

    /// <summary>Breaks the client's connection.</summary>
    public void Disconnect()
    {
        if (_connection is not { } call) return;
        Trace("is disconnected");
        _connection = null;
        Send(call, node => node.OnLockClientDisconnected(call.Daemon.LocalTime, call.Session, call.Daemon));
        foreach (var wanted in _locks.Values.Where(static wanted => !wanted.IsHeld)) wanted.Token = null;
        if (!HasChosenLease) LoseLocks();
        if (_moves) _daemon = _world.Hosts[(_daemon.NodeIndex + 1) % _world.Hosts.Count];
    }

    /// <summary>Kills the client's process, which its host's daemon notices if it runs. A new process takes its place.</summary>
    public void Kill()
    {
        var (call, lease) = (_connection, _lease);
        _connection = null;
        LoseLocks();
        if (call is not null && call.Daemon == Host)
            Send(call, node =>
            {
                node.EndLockReservation(Host.LocalTime, call.Session, Host);
                node.CloseLocks(Host.LocalTime, call.Session, Host, isLost: true);
            });
        if (lease is { } id && _world.Now >= Host.BusyUntil)
            Host.DeliverToNode(Host.DaemonGeneration, node => node.EndLockLease(Host.LocalTime, id, Host));
    }

    /// <inheritdoc/>
    public void Stop()
    {
        (_isStopping, _frozenUntil) = (true, 0);
        _locks.Clear();
    }

    /// <inheritdoc/>
    public void LosePower()
    {
        _connection = null;
        LoseLocks();
    }

    /// <inheritdoc/>
    public void HandleEvent(LockEvent lockEvent) => _connection?.Responses.Enqueue(() => OnEvent(lockEvent));

    private void Step()
    {
        if (_isStopping && _connection is null && !HasChosenLease) return;
        _world.ScheduleAt(_world.Now + StepInterval, Step);
        if (_world.Now < _frozenUntil) return;
        if (!HasLease && (HoldsAnyLock || _connection is { Phase: not Phase.Connected }))
        {
            Disconnect();
            LoseLocks();
        }

        while (_connection is { } call && call.Responses.TryDequeue(out var response)) response();
        if (_connection is { } open && (!open.IsAlive || (_moves && _world.Now > open.HeardAt + SilenceTimeout))) Disconnect();
        UseLocks();
        if (_world.Now >= _daemon.BusyUntil && _daemon.IsRunning) _daemon.DeliverToNode(_daemon.DaemonGeneration, SendRequests);
        else if (_connection is null && _moves) _daemon = _world.Hosts[(_daemon.NodeIndex + 1) % _world.Hosts.Count];
    }

    private void OnEvent(LockEvent lockEvent)
    {
        var call = _connection!;   // responses are read only from the current connection
        call.HeardAt = _world.Now;
        switch (lockEvent.Kind)
        {
            case LockEventKind.Lost:
                if (lockEvent.ChosenLease != ChosenLeaseState.Valid && call.Phase == Phase.Connected) OnRefused("has ended the session");
                Disconnect();
                break;
            case LockEventKind.Resumed: call.Phase = Phase.AwaitingLease; break;
            case LockEventKind.Unlisted when HasChosenLease:
                Trace("restores its locks");
                RestoreCount++;
                LockClaim[] claims =
                [
                    .. _locks.Where(static pair => pair.Value.IsHeld)
                        .Select(static pair => new LockClaim(pair.Value.Request, pair.Key, pair.Value.Mode, 1, pair.Value.Token ?? 0)),
                ];
                Send(call, node => node.RestoreLocks(call.Daemon.LocalTime, call.Session, claims, call.Daemon));
                break;
            case LockEventKind.Granted:
                call.KnownRequests.Add(lockEvent.Request);
                foreach (var wanted in _locks.Values.Where(wanted => wanted.Request == lockEvent.Request && !wanted.IsHeld))
                    (wanted.Token, wanted.Coverage, wanted.GrantedAt) = (lockEvent.Token, lockEvent.ChosenLease, _world.Now);
                break;
            default: break;
        }
    }

    private void OnRefused(string what)
    {
        // Reserved locks are listed under the node of their last session and the number of their first.
        var mayBeRevoked = _sessions.Any(session => _world.RevokedLockSessions.Contains(session)
            || _world.RevokedLockSessions.Contains((session.Node, _lease?.Number ?? 0)));
        if (HasChosenLease && HoldsAnyLock && !mayBeRevoked && _world.CommandDurabilityChecker is not null
            && !_world.Exemptions.Has(Exemption.StateLost) && !_world.Exemptions.Has(Exemption.QuorumForced))
            throw new InvariantViolationException("I88", $"node {_daemon.Id} {what} of a client on node {Host.Id} with a valid lease");
        LoseLocks();
    }

    private void UseLocks()
    {
        if (_connection is not { Phase: Phase.Connected }) return;
        foreach (var (name, wanted) in _locks.Where(static pair => pair.Value is { IsHeld: false, Token: not null }))
        {
            var isCovered = wanted.Coverage == ChosenLeaseState.Valid;
            if (wanted.Coverage == ChosenLeaseState.Pending && _world.Now < wanted.GrantedAt + CoverageTimeout) continue;
            if (!(isCovered && HasChosenLease) && Host.LocalTime >= _ordinaryUntil) continue;
            if (!isCovered) _chosenUntil = default;
            Trace($"holds {name}");
            wanted.IsHeld = true;
            GrantCount++;
            _world.CheckLockExclusion(Host, this, name, wanted.Mode, wanted.Token ?? 0);
        }
    }

    private void SendRequests(MembershipNode node)
    {
        var call = _connection ?? Connect(node);
        var (daemon, now) = (call.Daemon, call.Daemon.LocalTime);
        if (call.Phase == Phase.Reclaiming) return;
        if (_isStopping && call.Phase == Phase.Connected)
        {
            node.CloseLocks(now, call.Session, daemon);
            LosePower();
            return;
        }

        // The lease counts on the client's clock, which may be slower than the daemon's.
        var (sent, left) = (Host.LocalTime, (node.ExtendLocks(now, call.Session, daemon) ?? now) - now);
        var chosen = node.ExtendChosenLease(now, call.Session, daemon);
        call.Responses.Enqueue(() => OnLease(call, sent, left, chosen));
        if (call.Phase != Phase.Connected) return;
        foreach (var request in call.KnownRequests.Except(_locks.Values.Select(static wanted => wanted.Request)).ToList())
        {
            call.KnownRequests.Remove(request);
            node.ReleaseLock(now, call.Session, request, daemon);
        }

        foreach (var (name, wanted) in _locks.Where(pair => !call.KnownRequests.Contains(pair.Value.Request)))
        {
            var acquire = new LockOperation.Acquire(call.Session, wanted.Request, name, wanted.Mode, Waits: true);
            if (node.AcquireLocks(now, call.Session, [acquire], daemon) == LockSubmitResult.Accepted)
                call.KnownRequests.Add(wanted.Request);
        }
    }

    private Connection Connect(MembershipNode node)
    {
        var call = _connection = new Connection(_daemon, _daemon.DaemonGeneration, node.OpenLocks(_daemon.LocalTime, _daemon));
        call.HeardAt = _world.Now;
        node.DescribeLockClient(call.Session, Profile, _duration);
        if (!HasChosenLease) _sessions.Clear();
        _sessions.Add((_daemon.Id, call.Session));
        if (!HasChosenLease || _lease is not { } lease) return call;
        call.Phase = Phase.Reclaiming;
        node.ReclaimChosenLease(_daemon.LocalTime, call.Session, lease, _daemon);
        return call;
    }

    private void OnLease(Connection call, Instant sent, TimeSpan left, ChosenLease chosen)
    {
        if (left > TimeSpan.Zero) call.HeardAt = _world.Now;
        if (call.Phase == Phase.AwaitingLease)
        {
            if (_locks.Values.Any(wanted => wanted.IsHeld && !call.KnownRequests.Contains(wanted.Request)))
            {
                OnRefused("has not returned the locks");
                Disconnect();
                return;
            }

            if (sent + left <= Host.LocalTime) return;
            Trace("has reclaimed its locks");
            call.Phase = Phase.Connected;
        }

        _ordinaryUntil = sent + left;
        if (chosen.State != ChosenLeaseState.Valid) return;
        (_lease, _chosenUntil) = (chosen.Id, sent + chosen.Duration);
        foreach (var wanted in _locks.Values) wanted.Coverage = ChosenLeaseState.Valid;
    }

    private void LoseLocks()
    {
        if (HoldsAnyLock)
        {
            Trace("has lost its locks");
            LossCount++;
        }

        (_lease, _ordinaryUntil, _chosenUntil) = (null, default, default);
        foreach (var wanted in _locks.Values) (wanted.IsHeld, wanted.Token, wanted.Request) = (false, null, ++_lastRequest);
    }

    /// <summary>Delivers a last request on a connection, later if the daemon is busy.</summary>
    private void Send(Connection call, Action<MembershipNode> request)
    {
        if (_world.Now < call.Daemon.BusyUntil) _world.ScheduleAt(call.Daemon.BusyUntil, () => Send(call, request));
        else call.Daemon.DeliverToNode(call.Generation, request);
    }

    private void Trace(string text) =>
        _world.WriteTraceLine(
            Host, $"client with lease {_lease?.Node}/{_lease?.Number} in session {_daemon.Id}/{_connection?.Session} {text}");

    private sealed record Connection(SimulatedHost Daemon, int Generation, uint Session)
    {
        public Queue<Action> Responses { get; } = new();

        public SortedSet<ulong> KnownRequests { get; } = [];

        public Phase Phase { get; set; }

        public long HeardAt { get; set; }

        public bool IsAlive => Daemon.IsRunning && Daemon.DaemonGeneration == Generation;
    }

    private sealed record WantedLock(LockMode Mode)
    {
        public ulong Request { get; set; }

        public ulong? Token { get; set; }

        public ChosenLeaseState Coverage { get; set; }

        public long GrantedAt { get; set; }

        public bool IsHeld { get; set; }
    }
}
