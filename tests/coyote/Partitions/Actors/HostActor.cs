namespace Membership.Partitions.Actors;

/// <summary>A host with one daemon. It can be paused, and it restarts the daemon from its disk after a crash or a power loss.</summary>
internal abstract class HostActor : ClusterActor
{
    private readonly List<Event> _received = [];
    private readonly List<Packet> _outgoing = [];
    private Instant _pausedUntil;
    private Instant _startAt;   // never, while the daemon runs
    private bool _isFenced;

    public int Host => Cluster.Hosts.IndexOf(Id);

    public string Name => field ??= Topology.NameOf(Host);

    public bool IsHealed { get; private set; }

    public bool HasCarrier { get; private set; } = true;

    protected sealed override Instant Deadline =>
        _isFenced ? Instant.Never : Now < _pausedUntil ? _pausedUntil : VirtualTime.Earlier(_startAt, NextTimer);

    protected abstract Instant NextTimer { get; }

    public void Transmit(Packet packet) => _outgoing.Add(packet);

    public void Log(string text) => Cluster.History.Add(Now, $"{Name} {text}");

    protected abstract void StartDaemon();

    protected abstract void KillDaemon(bool losesPower);

    /// <summary>Handles the input that has arrived since the last step, and the timers that are due.</summary>
    protected abstract void Step(IReadOnlyList<Event> received);

    protected sealed override void Handle(Event e)
    {
        switch (e)
        {
            case Outage { Kind: OutageKind.Pause } pause:
                _pausedUntil = Now + pause.Duration;
                break;
            case Outage outage:
                Kill(outage.Kind == OutageKind.PowerLoss, outage.Duration);
                break;
            case Outlet outlet:
                if (_isFenced == outlet.IsOn) Log(outlet.IsOn ? "is powered on" : "is fenced");
                _isFenced = !outlet.IsOn;
                if (_isFenced) Kill(losesPower: true, TimeSpan.Zero);
                Send(Cluster.FenceDevices[Host], outlet);
                break;
            case Carrier carrier:
                HasCarrier = carrier.IsPresent;
                break;
            case Heal:
                (IsHealed, HasCarrier, _pausedUntil) = (true, true, Now);
                if (_startAt != Instant.Never) _startAt = Now;
                break;
            case not Alarm when _startAt == Instant.Never:
                _received.Add(e);
                break;
        }

        if (_isFenced || Now < _pausedUntil) return;
        if (_startAt <= Now)
        {
            _startAt = Instant.Never;
            Log("starts");
            StartDaemon();
        }

        Step(_received);
        if (_outgoing.Count > 0) Send(Cluster.Network, new Traffic([.. _outgoing]));
        _received.Clear();
        _outgoing.Clear();
    }

    private void Kill(bool losesPower, TimeSpan downtime)
    {
        (_startAt, _pausedUntil) = (Now + downtime, Now);
        _received.Clear();
        KillDaemon(losesPower);
    }
}
