using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>
/// A simulated connection from a client to a daemon for one lock session. Messages in each direction arrive in order, and only while the
/// receiver is not frozen.
/// </summary>
internal sealed class SimulatedLockConnection
{
    private const long MessageDelayNanoseconds = 200_000;

    private readonly SimulatedCluster _world;
    private readonly Func<long> _frozenUntil;
    private readonly int _generation;
    private readonly Queue<Action<MembershipNode>> _toDaemon = new();
    private readonly Queue<Action> _toClient = new();
    private bool _isRefused;
    private uint _session;   // 0 until the daemon has opened the session

    /// <param name="world">The simulation.</param>
    /// <param name="daemon">The host whose daemon the client connects to.</param>
    /// <param name="frozenUntil">Returns the time before which the client receives nothing.</param>
    /// <param name="previous">The connection whose session is resumed, or null to start a new session.</param>
    public SimulatedLockConnection(SimulatedCluster world, SimulatedHost daemon, Func<long> frozenUntil, SimulatedLockConnection? previous)
    {
        (_world, Daemon, OpenedAt, _frozenUntil, _generation) = (world, daemon, world.Now, frozenUntil, daemon.DaemonGeneration);
        SendToDaemon(node =>
        {
            _session = node.OpenLocks(daemon.LocalTime, daemon);
            Id = node.Locks.GetSessionId(_session);
            _isRefused = previous is not null && !node.ResumeLocks(daemon.LocalTime, _session, previous.Id, daemon);
        });
    }

    public SimulatedHost Daemon { get; }

    public long OpenedAt { get; }

    /// <summary>The cluster-wide session ID, or the default value until the daemon has opened the session.</summary>
    public SessionId Id { get; private set; }

    /// <summary>True if the daemon has ended, or was too busy to resume the session.</summary>
    public bool IsBroken => _isRefused || !Daemon.IsRunning || _generation != Daemon.DaemonGeneration;

    public bool CarriesSession(SimulatedHost daemon, uint session, int generation) =>
        Daemon == daemon && _session == session && _generation == generation;

    public void SendToDaemon(Action<MembershipNode> request)
    {
        _toDaemon.Enqueue(request);
        _world.ScheduleAt(_world.Now + MessageDelayNanoseconds, DeliverToDaemon);
    }

    /// <summary>Sends a request like <see cref="SendToDaemon(Action{MembershipNode})"/>, and passes it the session number.</summary>
    public void SendToDaemon(Action<MembershipNode, uint> request) => SendToDaemon(node => request(node, _session));

    /// <summary>Sends a message from the daemon to the client.</summary>
    public void SendToClient(Action handler)
    {
        _toClient.Enqueue(handler);
        _world.ScheduleAt(_world.Now + MessageDelayNanoseconds, DeliverToClient);
    }

    /// <summary>Closes the connection from the client's end, which makes the daemon close the session.</summary>
    public void Close() => SendToDaemon((node, session) => node.CloseLocks(Daemon.LocalTime, session, Daemon));

    private void DeliverToDaemon()
    {
        if (_world.Now < Daemon.BusyUntil) _world.ScheduleAt(Daemon.BusyUntil, DeliverToDaemon);
        else Daemon.DeliverToNode(_generation, _toDaemon.Dequeue());
    }

    private void DeliverToClient()
    {
        if (_world.Now < _frozenUntil())
            _world.ScheduleAt(Math.Min(_frozenUntil(), _world.Now + ContendingLockClient.WakeCheckInterval), DeliverToClient);
        else _toClient.Dequeue()();
    }
}
