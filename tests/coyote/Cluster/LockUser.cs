using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>A program that wants the locks that its suite tells it to want, and acts on them for as long as it was told, by its machine's clock.</summary>
/// <remarks>
/// It does what the SDK does: one session, whose time it asks for again and again; what has run out once is lost, and then it begins anew. What it and its daemon say to each other comes in its order. It writes into a
/// <see cref="Ledger"/> under each lock, and looks at its clock only afterwards: a program may be frozen between the two.
/// </remarks>
internal sealed class LockUser : ILockProgram
{
    private const long CallDelay = 200_000;

    /// <summary>An eighth of a lease.</summary>
    private const long TurnEvery = 110_000_000;

    private readonly World _world;
    private readonly List<Wish> _wishes = [];
    private readonly Queue<(int Generation, Action<MembershipNode> Word)> _said = new();
    private readonly Queue<Action> _told = new();
    private uint _session;          // 0: there is none
    private int _generation = -1;   // of the daemon that it speaks with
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

    /// <summary>Its machine, with whose daemon it speaks.</summary>
    public Host Host { get; }

    /// <summary>What it writes into under its locks.</summary>
    public Ledger Ledger { get; }

    /// <inheritdoc/>
    public int Grants { get; private set; }

    /// <summary>Questions that were refused, because waiting would have been waiting for itself.</summary>
    public int Refusals { get; private set; }

    /// <summary>It does nothing, and hears nothing.</summary>
    public bool IsFrozen => _world.Now < _frozenUntil;

    /// <inheritdoc/>
    public LockMode? Holds(string name) => Host.Local < _validUntil && _wishes.Exists(wish => wish.Name == name && wish.IsHeld) ? LockMode.Exclusive : null;

    /// <inheritdoc/>
    public bool Is(Host daemon, uint session, int generation) => Host == daemon && _session == session && _generation == generation;

    /// <summary>It wants to be alone with a name, besides those that it has already, until <see cref="GiveBack"/>.</summary>
    public void Want(string name)
    {
        _wishes.Add(new Wish(name));
        Ask();
    }

    /// <summary>It has done what it wanted the lock for, or wants it no more.</summary>
    public void GiveBack(string name)
    {
        if (_wishes.Find(wish => wish.Name == name) is not { } wish) return;
        _wishes.Remove(wish);
        if (_session == 0 || wish.Request == 0) return;
        var (session, request) = (_session, wish.Request);
        Trace($"gives {name} back");
        Say(node => node.ReleaseLock(Host.Local, session, request, Host));
    }

    /// <summary>The system does not let it run for a while. Its clock goes on.</summary>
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
        if (news.Kind == LockEventKind.Lost) Forget();   // its daemon ends the call, whichever lock it was
        if (_wishes.Find(wish => wish.Request == news.Request && wish.Request != 0) is not { } wish) return;   // given back meanwhile
        if (news.Kind == LockEventKind.Granted)
        {
            wish.Token = news.Token;
            Begin();
        }
        else if (news.Kind == LockEventKind.Deadlock)
        {
            Trace($"is refused {wish.Name}: {news.DeadlockDescription}");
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
        if (isAnother && !_wishes.Exists(static wish => wish.IsHeld)) Open();   // what it has of the daemon before it may use for the rest of its time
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
            Trace($"asks for {wish.Name}");
            Say(node => node.AcquireLocks(Host.Local, session, [asked], Host));
        }
    }

    /// <summary>Acts on all that was granted, as long as there is time for it.</summary>
    private void Begin()
    {
        if (Host.Local >= _validUntil) return;
        foreach (var wish in _wishes.Where(static wish => wish.Token > 0))
        {
            var isNew = !wish.IsHeld;
            wish.IsHeld = true;
            _world.CheckLock(Host, this, wish.Name, LockMode.Exclusive, wish.Token);
            if (!isNew) continue;
            Trace($"has {wish.Name}");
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

    /// <summary>Its session is over. What it wants it will ask for in the next one.</summary>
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

    /// <summary>The first of what is on its way to the daemon arrives, whichever arrival was chosen: one connection keeps its order.</summary>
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

    /// <summary>As <see cref="Deliver"/>, the other way.</summary>
    private void Listen()
    {
        if (IsFrozen) _world.At(_frozenUntil, Listen);
        else _told.Dequeue()();
    }

    private void Trace(string does) => _world.Trace(Host, $"program of session {_session} {does}");

    /// <summary>A name that it wants.</summary>
    private sealed class Wish(string name)
    {
        public string Name { get; } = name;

        /// <summary>0: this session has not asked for it yet.</summary>
        public ulong Request { get; set; }

        /// <summary>0: it was not granted.</summary>
        public ulong Token { get; set; }

        /// <summary>It acts on it.</summary>
        public bool IsHeld { get; set; }
    }
}
