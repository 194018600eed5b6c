using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>A call of a program to a daemon, for one session of locks. What each of them says arrives in its order, and not before the other one is awake.</summary>
internal sealed class LockCall
{
    private const long Delay = 200_000;

    private readonly World _world;
    private readonly Func<long> _frozenUntil;
    private readonly int _generation;
    private readonly Queue<Action<MembershipNode>> _said = new();
    private readonly Queue<Action> _told = new();
    private bool _isRefused;
    private uint _session;   // 0: the daemon has not heard of it yet

    /// <param name="world">Where it happens.</param>
    /// <param name="daemon">Who is called.</param>
    /// <param name="frozenUntil">The program hears nothing before this time.</param>
    /// <param name="former">Its locks are gone on with; null: the session begins.</param>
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

    /// <summary>As other nodes know it; default: the daemon has not heard of it yet.</summary>
    public SessionId Id { get; private set; }

    /// <summary>The process that was called has ended, or has too much to do for one more.</summary>
    public bool IsBroken => _isRefused || !Daemon.IsRunning || _generation != Daemon.Generation;

    public bool Is(Host daemon, uint session, int generation) => Daemon == daemon && _session == session && _generation == generation;

    public void Say(Action<MembershipNode> word)
    {
        _said.Enqueue(word);
        _world.At(_world.Now + Delay, Arrive);
    }

    /// <summary>As <see cref="Say(Action{MembershipNode})"/>, for what names the session.</summary>
    public void Say(Action<MembershipNode, uint> word) => Say(node => word(node, _session));

    /// <summary>The daemon says something to the program.</summary>
    public void Tell(Action heard)
    {
        _told.Enqueue(heard);
        _world.At(_world.Now + Delay, Hear);
    }

    /// <summary>The program is done with this daemon, which notices.</summary>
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
