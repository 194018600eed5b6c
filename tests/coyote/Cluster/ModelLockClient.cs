using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>
/// A simulated lock client. It requests the locks that its suite names, and uses them for as long as its lease is valid by its own host's
/// clock.
/// </summary>
/// <remarks>
/// The client behaves like the SDK: it has one session and keeps renewing that session's lease. Once the lease has expired, its locks are
/// lost and it opens a new session. Messages between client and daemon stay in order. It writes to a <see cref="Store"/> under each lock
/// and checks its clock only afterwards, because a real client may be frozen between the check and the write.
/// </remarks>
internal sealed class ModelLockClient : ISimulatedLockClient
{
    private const long CallDelay = 200_000;

    /// <summary>The interval of the client's main loop in nanoseconds: one eighth of a lease.</summary>
    private const long TickInterval = 110_000_000;

    private readonly SimulatedCluster _world;
    private readonly List<WantedLock> _wantedLocks = [];
    private readonly Queue<(int Generation, Action<MembershipNode> Word)> _toDaemon = new();
    private readonly Queue<Action> _fromDaemon = new();
    private uint _session;          // 0 if there is no session.
    private int _daemonIncarnation = -1;   // The incarnation of the daemon that the client is connected to.
    private ulong _lastRequest;
    private Instant _leaseValidUntil;
    private long _frozenUntil;
    private bool _isEnding;

    public ModelLockClient(SimulatedCluster world, SimulatedHost host, FencingTokenStore store)
    {
        (_world, Host, Store) = (world, host, store);
        host.StartLockClients(this);
        Tick();
    }

    /// <summary>The host that the client runs on and whose daemon it connects to.</summary>
    public SimulatedHost Host { get; }

    /// <summary>The store that the client writes to while it holds a lock.</summary>
    public FencingTokenStore Store { get; }

    /// <inheritdoc/>
    public int GrantCount { get; private set; }

    /// <summary>The number of lock requests that were rejected because they would have deadlocked.</summary>
    public int DeadlockRejections { get; private set; }

    /// <summary>Whether the client is frozen, so that it neither acts nor receives messages.</summary>
    public bool IsFrozen => _world.Now < _frozenUntil;

    /// <inheritdoc/>
    public LockMode? GetHeldMode(string name) =>
        Host.LocalTime < _leaseValidUntil && _wantedLocks.Exists(wanted => wanted.Name == name && wanted.IsHeld)
            ? LockMode.Exclusive
            : null;

    /// <inheritdoc/>
    public bool OwnsSession(SimulatedHost daemon, uint session, int generation) =>
        Host == daemon && _session == session && _daemonIncarnation == generation;

    /// <summary>
    /// Requests an exclusive lock in addition to those already requested. The client keeps requesting it until <see cref="ReleaseLock"/> is
    /// called.
    /// </summary>
    public void RequestLock(string name)
    {
        _wantedLocks.Add(new WantedLock(name));
        SendLockRequests();
    }

    /// <summary>Releases a lock, or withdraws the request for it.</summary>
    public void ReleaseLock(string name)
    {
        if (_wantedLocks.Find(wanted => wanted.Name == name) is not { } wanted) return;
        _wantedLocks.Remove(wanted);
        if (_session == 0 || wanted.RequestId == 0) return;
        var (session, request) = (_session, wanted.RequestId);
        Trace($"releases {name}");
        SendToDaemon(node => node.ReleaseLock(Host.LocalTime, session, request, Host));
    }

    /// <summary>Suspends the client for a while, as the operating system might. Its clock keeps running.</summary>
    public void Freeze(long nanoseconds)
    {
        Trace($"freezes for {nanoseconds / 1_000_000} ms");
        _frozenUntil = Math.Max(_frozenUntil, _world.Now + nanoseconds);
    }

    /// <inheritdoc/>
    public void Stop()
    {
        (_isEnding, _frozenUntil) = (true, 0);
        foreach (var wanted in _wantedLocks.ToList()) ReleaseLock(wanted.Name);
    }

    /// <inheritdoc/>
    public void LosePower() => ResetSession();

    /// <inheritdoc/>
    public void HandleEvent(LockEvent lockEvent) => SendToClient(() =>
    {
        if (lockEvent.Session.Number != _session) return;
        if (lockEvent.Kind == LockEventKind.Lost) ResetSession();   // The daemon ends the whole session when any lock is lost.
        // The lock was released in the meantime.
        if (_wantedLocks.Find(wanted => wanted.RequestId == lockEvent.Request && wanted.RequestId != 0) is not { } wanted) return;
        if (lockEvent.Kind == LockEventKind.Granted)
        {
            wanted.FencingToken = lockEvent.Token;
            UseGrantedLocks();
        }
        else if (lockEvent.Kind == LockEventKind.Deadlock)
        {
            Trace($"is denied {wanted.Name}: {lockEvent.DeadlockDescription}");
            DeadlockRejections++;
            _wantedLocks.Remove(wanted);
        }
    });

    private void Tick()
    {
        if (IsFrozen)
        {
            _world.ScheduleAt(_frozenUntil, Tick);
            return;
        }

        foreach (var wanted in _wantedLocks.Where(static wanted => wanted.IsHeld)) Store.Write(this, wanted.Name, wanted.FencingToken);
        if (HasLeaseExpired) CloseSession();
        var isDaemonGone = _daemonIncarnation != Host.DaemonGeneration || !Host.IsRunning;
        // Locks from the previous daemon stay usable until their lease expires.
        if (isDaemonGone && !_wantedLocks.Exists(static wanted => wanted.IsHeld)) OpenSession();
        else if (!isDaemonGone && _session != 0 && _isEnding) CloseSession();
        else if (!isDaemonGone && _session != 0) RenewLease();
        if (!_isEnding || _session != 0) _world.ScheduleAt(_world.Now + TickInterval, Tick);
    }

    private bool HasLeaseExpired => Host.LocalTime >= _leaseValidUntil && _wantedLocks.Exists(static wanted => wanted.IsHeld);

    private void OpenSession()
    {
        ResetSession();
        if (!Host.IsRunning || _isEnding) return;
        var generation = _daemonIncarnation = Host.DaemonGeneration;
        SendToDaemon(node =>
        {
            var session = node.OpenLocks(Host.LocalTime, Host);
            SendToClient(() =>
            {
                if (_daemonIncarnation != generation) return;
                _session = session;
                RenewLease();
                SendLockRequests();
            });
        });
    }

    private void RenewLease()
    {
        var (session, sent) = (_session, Host.LocalTime);
        SendToDaemon(node =>
        {
            var now = Host.LocalTime;
            TimeSpan? left = node.ExtendLocks(now, session, Host) is { } until ? until - now : null;
            SendToClient(() => ApplyRenewal(session, left is { } time ? sent + time : null));
        });
    }

    private void ApplyRenewal(uint session, Instant? until)
    {
        if (session != _session) return;
        if (until is not { } end || HasLeaseExpired)
        {
            CloseSession();
            return;
        }

        if (end > _leaseValidUntil) _leaseValidUntil = end;
        UseGrantedLocks();
    }

    private void SendLockRequests()
    {
        if (_session == 0) return;
        foreach (var wanted in _wantedLocks.Where(static wanted => wanted.RequestId == 0))
        {
            wanted.RequestId = ++_lastRequest;
            var firstRequestOfWorkUnit = wanted == _wantedLocks[0] ? 0 : _wantedLocks[0].RequestId;
            var (session, acquire) = (_session,
                new LockOperation.Acquire(
                    _session, wanted.RequestId, wanted.Name, LockMode.Exclusive, Waits: true,
                    FirstRequestOfWorkUnit: firstRequestOfWorkUnit));
            Trace($"requests {wanted.Name}");
            SendToDaemon(node => node.AcquireLocks(Host.LocalTime, session, [acquire], Host));
        }
    }

    /// <summary>Starts using every granted lock, provided that the lease is still valid.</summary>
    private void UseGrantedLocks()
    {
        if (Host.LocalTime >= _leaseValidUntil) return;
        foreach (var wanted in _wantedLocks.Where(static wanted => wanted.FencingToken > 0))
        {
            var isNew = !wanted.IsHeld;
            wanted.IsHeld = true;
            _world.CheckLockExclusion(Host, this, wanted.Name, LockMode.Exclusive, wanted.FencingToken);
            if (!isNew) continue;
            Trace($"holds {wanted.Name}");
            GrantCount++;
            Store.Write(this, wanted.Name, wanted.FencingToken);
        }
    }

    private void CloseSession()
    {
        var session = _session;
        if (session != 0) SendToDaemon(node => node.CloseLocks(Host.LocalTime, session, Host));
        ResetSession();
    }

    /// <summary>Discards the session's state. The client requests the locks that it still wants in its next session.</summary>
    private void ResetSession()
    {
        if (_wantedLocks.Exists(static wanted => wanted.IsHeld)) Trace("has lost its locks");
        (_session, _daemonIncarnation, _leaseValidUntil) = (0, -1, default);
        foreach (var wanted in _wantedLocks) (wanted.RequestId, wanted.FencingToken, wanted.IsHeld) = (0, 0, false);
    }

    private void SendToDaemon(Action<MembershipNode> request)
    {
        _toDaemon.Enqueue((_daemonIncarnation, request));
        _world.ScheduleAt(_world.Now + CallDelay, DeliverToDaemon);
    }

    /// <summary>
    /// Delivers the oldest pending request to the daemon, whichever delivery event the explorer chose, because a connection preserves
    /// order.
    /// </summary>
    private void DeliverToDaemon()
    {
        if (_world.Now < Host.BusyUntil)
        {
            _world.ScheduleAt(Host.BusyUntil, DeliverToDaemon);
            return;
        }

        var (generation, request) = _toDaemon.Dequeue();
        Host.DeliverToNode(generation, request);
    }

    private void SendToClient(Action handler)
    {
        _fromDaemon.Enqueue(handler);
        _world.ScheduleAt(Math.Max(_world.Now + CallDelay, _frozenUntil), DeliverToClient);
    }

    /// <summary>
    /// Delivers the oldest pending message from the daemon to the client. This is the counterpart of <see cref="DeliverToDaemon"/>.
    /// </summary>
    private void DeliverToClient()
    {
        if (IsFrozen) _world.ScheduleAt(_frozenUntil, DeliverToClient);
        else _fromDaemon.Dequeue()();
    }

    private void Trace(string text) => _world.WriteTraceLine(Host, $"client of session {_session} {text}");

    /// <summary>A lock that the client wants or holds.</summary>
    private sealed class WantedLock(string name)
    {
        public string Name { get; } = name;

        /// <summary>The request id, or 0 if the current session has not requested the lock yet.</summary>
        public ulong RequestId { get; set; }

        /// <summary>The fencing token, or 0 if the lock has not been granted.</summary>
        public ulong FencingToken { get; set; }

        /// <summary>Whether the client is using the lock.</summary>
        public bool IsHeld { get; set; }
    }
}
