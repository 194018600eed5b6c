using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>A simulated lock client. It requests the locks that its suite names, and uses them for as long as its lease is valid by its own host's clock.</summary>
/// <remarks>
/// The client behaves like the SDK: it has one session and keeps renewing that session's lease. Once the lease has expired, its locks are lost and it opens a new session. Messages between client and daemon stay in order.
/// It writes to a <see cref="Ledger"/> under each lock and checks its clock only afterwards, because a real client may be frozen between the check and the write.
/// </remarks>
internal sealed class LockUser : ILockProgram
{
    private const long CallDelay = 200_000;

    /// <summary>The interval of the client's main loop in nanoseconds: one eighth of a lease.</summary>
    private const long TurnEvery = 110_000_000;

    private readonly World _world;
    private readonly List<Wish> _wishes = [];
    private readonly Queue<(int Generation, Action<MembershipNode> Word)> _said = new();
    private readonly Queue<Action> _told = new();
    private uint _session;          // 0 if there is no session.
    private int _generation = -1;   // The incarnation of the daemon that the client is connected to.
    private ulong _lastRequest;
    private Instant _validUntil;
    private long _frozenUntil;
    private bool _isEnding;

    public LockUser(World world, Host host, Ledger ledger)
    {
        (_world, Host, Ledger) = (world, host, ledger);
        host.UseLocks(this);
        Turn();
    }

    /// <summary>The host that the client runs on and whose daemon it connects to.</summary>
    public Host Host { get; }

    /// <summary>The store that the client writes to while it holds a lock.</summary>
    public Ledger Ledger { get; }

    /// <inheritdoc/>
    public int Grants { get; private set; }

    /// <summary>The number of lock requests that were rejected because they would have deadlocked.</summary>
    public int Refusals { get; private set; }

    /// <summary>Whether the client is frozen, so that it neither acts nor receives messages.</summary>
    public bool IsFrozen => _world.Now < _frozenUntil;

    /// <inheritdoc/>
    public LockMode? Holds(string name) => Host.Local < _validUntil && _wishes.Exists(wish => wish.Name == name && wish.IsHeld) ? LockMode.Exclusive : null;

    /// <inheritdoc/>
    public bool Is(Host daemon, uint session, int generation) => Host == daemon && _session == session && _generation == generation;

    /// <summary>Requests an exclusive lock in addition to those already requested. The client keeps requesting it until <see cref="GiveBack"/> is called.</summary>
    public void Want(string name)
    {
        _wishes.Add(new Wish(name));
        Ask();
    }

    /// <summary>Releases a lock, or withdraws the request for it.</summary>
    public void GiveBack(string name)
    {
        if (_wishes.Find(wish => wish.Name == name) is not { } wish) return;
        _wishes.Remove(wish);
        if (_session == 0 || wish.Request == 0) return;
        var (session, request) = (_session, wish.Request);
        Trace($"releases {name}");
        Say(node => node.ReleaseLock(Host.Local, session, request, Host));
    }

    /// <summary>Suspends the client for a while, as the operating system might. Its clock keeps running.</summary>
    public void Freeze(long nanoseconds)
    {
        Trace($"freezes for {nanoseconds / 1_000_000} ms");
        _frozenUntil = Math.Max(_frozenUntil, _world.Now + nanoseconds);
    }

    /// <inheritdoc/>
    public void End()
    {
        (_isEnding, _frozenUntil) = (true, 0);
        foreach (var wish in _wishes.ToList()) GiveBack(wish.Name);
    }

    /// <inheritdoc/>
    public void LosePower() => Forget();

    /// <inheritdoc/>
    public void Hear(LockEvent news) => Take(() =>
    {
        if (news.Session.Number != _session) return;
        if (news.Kind == LockEventKind.Lost) Forget();   // The daemon ends the whole session when any lock is lost.
        if (_wishes.Find(wish => wish.Request == news.Request && wish.Request != 0) is not { } wish) return;   // The lock was released in the meantime.
        if (news.Kind == LockEventKind.Granted)
        {
            wish.Token = news.Token;
            Begin();
        }
        else if (news.Kind == LockEventKind.Deadlock)
        {
            Trace($"is denied {wish.Name}: {news.DeadlockDescription}");
            Refusals++;
            _wishes.Remove(wish);
        }
    });

    private void Turn()
    {
        if (IsFrozen)
        {
            _world.At(_frozenUntil, Turn);
            return;
        }

        foreach (var wish in _wishes.Where(static wish => wish.IsHeld)) Ledger.Write(this, wish.Name, wish.Token);
        if (HasRunOut) Close();
        var isAnother = _generation != Host.Generation || !Host.IsRunning;
        if (isAnother && !_wishes.Exists(static wish => wish.IsHeld)) Open();   // Locks from the previous daemon stay usable until their lease expires.
        else if (!isAnother && _session != 0 && _isEnding) Close();
        else if (!isAnother && _session != 0) AskForTime();
        if (!_isEnding || _session != 0) _world.At(_world.Now + TurnEvery, Turn);
    }

    private bool HasRunOut => Host.Local >= _validUntil && _wishes.Exists(static wish => wish.IsHeld);

    private void Open()
    {
        Forget();
        if (!Host.IsRunning || _isEnding) return;
        var generation = _generation = Host.Generation;
        Say(node =>
        {
            var session = node.OpenLocks(Host.Local, Host);
            Take(() =>
            {
                if (_generation != generation) return;
                _session = session;
                AskForTime();
                Ask();
            });
        });
    }

    private void AskForTime()
    {
        var (session, sent) = (_session, Host.Local);
        Say(node =>
        {
            var now = Host.Local;
            TimeSpan? left = node.ExtendLocks(now, session, Host) is { } until ? until - now : null;
            Take(() => Extend(session, left is { } time ? sent + time : null));
        });
    }

    private void Extend(uint session, Instant? until)
    {
        if (session != _session) return;
        if (until is not { } end || HasRunOut)
        {
            Close();
            return;
        }

        if (end > _validUntil) _validUntil = end;
        Begin();
    }

    private void Ask()
    {
        if (_session == 0) return;
        foreach (var wish in _wishes.Where(static wish => wish.Request == 0))
        {
            wish.Request = ++_lastRequest;
            var firstOfWork = wish == _wishes[0] ? 0 : _wishes[0].Request;
            var (session, asked) = (_session, new LockOperation.Acquire(_session, wish.Request, wish.Name, LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: firstOfWork));
            Trace($"requests {wish.Name}");
            Say(node => node.AcquireLocks(Host.Local, session, [asked], Host));
        }
    }

    /// <summary>Starts using every granted lock, provided that the lease is still valid.</summary>
    private void Begin()
    {
        if (Host.Local >= _validUntil) return;
        foreach (var wish in _wishes.Where(static wish => wish.Token > 0))
        {
            var isNew = !wish.IsHeld;
            wish.IsHeld = true;
            _world.CheckLock(Host, this, wish.Name, LockMode.Exclusive, wish.Token);
            if (!isNew) continue;
            Trace($"holds {wish.Name}");
            Grants++;
            Ledger.Write(this, wish.Name, wish.Token);
        }
    }

    private void Close()
    {
        var session = _session;
        if (session != 0) Say(node => node.CloseLocks(Host.Local, session, Host));
        Forget();
    }

    /// <summary>Discards the session's state. The client requests the locks that it still wants in its next session.</summary>
    private void Forget()
    {
        if (_wishes.Exists(static wish => wish.IsHeld)) Trace("has lost its locks");
        (_session, _generation, _validUntil) = (0, -1, default);
        foreach (var wish in _wishes) (wish.Request, wish.Token, wish.IsHeld) = (0, 0, false);
    }

    private void Say(Action<MembershipNode> word)
    {
        _said.Enqueue((_generation, word));
        _world.At(_world.Now + CallDelay, Deliver);
    }

    /// <summary>Delivers the oldest pending request to the daemon, whichever delivery event the explorer chose, because a connection preserves order.</summary>
    private void Deliver()
    {
        if (_world.Now < Host.BusyUntil)
        {
            _world.At(Host.BusyUntil, Deliver);
            return;
        }

        var (generation, word) = _said.Dequeue();
        Host.TellNode(generation, word);
    }

    private void Take(Action heard)
    {
        _told.Enqueue(heard);
        _world.At(Math.Max(_world.Now + CallDelay, _frozenUntil), Listen);
    }

    /// <summary>Delivers the oldest pending message from the daemon to the client. This is the counterpart of <see cref="Deliver"/>.</summary>
    private void Listen()
    {
        if (IsFrozen) _world.At(_frozenUntil, Listen);
        else _told.Dequeue()();
    }

    private void Trace(string does) => _world.Trace(Host, $"client of session {_session} {does}");

    /// <summary>A lock that the client wants or holds.</summary>
    private sealed class Wish(string name)
    {
        public string Name { get; } = name;

        /// <summary>The request id, or 0 if the current session has not requested the lock yet.</summary>
        public ulong Request { get; set; }

        /// <summary>The fencing token, or 0 if the lock has not been granted.</summary>
        public ulong Token { get; set; }

        /// <summary>Whether the client is using the lock.</summary>
        public bool IsHeld { get; set; }
    }
}
