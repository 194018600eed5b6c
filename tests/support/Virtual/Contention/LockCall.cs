using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>A simulated connection from a client to a daemon for one lock session. Messages in each direction arrive in order, and only while the receiver is not frozen.</summary>
internal sealed class LockCall
{
    private const long Delay = 200_000;

    private readonly World _world;
    private readonly Func<long> _frozenUntil;
    private readonly int _generation;
    private readonly Queue<Action<MembershipNode>> _said = new();
    private readonly Queue<Action> _told = new();
    private bool _isRefused;
    private uint _session;   // 0 until the daemon has opened the session

    /// <param name="world">The simulation.</param>
    /// <param name="daemon">The host whose daemon the client connects to.</param>
    /// <param name="frozenUntil">Returns the time before which the client receives nothing.</param>
    /// <param name="former">The connection whose session is resumed, or null to start a new session.</param>
    public LockCall(World world, Host daemon, Func<long> frozenUntil, LockCall? former)
    {
        (_world, Daemon, Began, _frozenUntil, _generation) = (world, daemon, world.Now, frozenUntil, daemon.Generation);
        Say(node =>
        {
            _session = node.OpenLocks(daemon.Local, daemon);
            Id = node.Locks.IdOf(_session);
            _isRefused = former is not null && !node.ResumeLocks(daemon.Local, _session, former.Id, daemon);
        });
    }

    public Host Daemon { get; }

    public long Began { get; }

    /// <summary>The cluster-wide session ID, or the default value until the daemon has opened the session.</summary>
    public SessionId Id { get; private set; }

    /// <summary>True if the daemon has ended, or was too busy to resume the session.</summary>
    public bool IsBroken => _isRefused || !Daemon.IsRunning || _generation != Daemon.Generation;

    public bool Is(Host daemon, uint session, int generation) => Daemon == daemon && _session == session && _generation == generation;

    public void Say(Action<MembershipNode> word)
    {
        _said.Enqueue(word);
        _world.At(_world.Now + Delay, Arrive);
    }

    /// <summary>Sends a request like <see cref="Say(Action{MembershipNode})"/>, and passes it the session number.</summary>
    public void Say(Action<MembershipNode, uint> word) => Say(node => word(node, _session));

    /// <summary>Sends a message from the daemon to the client.</summary>
    public void Tell(Action heard)
    {
        _told.Enqueue(heard);
        _world.At(_world.Now + Delay, Hear);
    }

    /// <summary>Closes the connection from the client's end, which makes the daemon close the session.</summary>
    public void Drop() => Say((node, session) => node.CloseLocks(Daemon.Local, session, Daemon));

    private void Arrive()
    {
        if (_world.Now < Daemon.BusyUntil) _world.At(Daemon.BusyUntil, Arrive);
        else Daemon.TellNode(_generation, _said.Dequeue());
    }

    private void Hear()
    {
        if (_world.Now < _frozenUntil()) _world.At(Math.Min(_frozenUntil(), _world.Now + Worker.LookEvery), Hear);
        else _told.Dequeue()();
    }
}
