using Membership.Partitions.Hosting;
using Membership.Partitions.Monitors;

namespace Membership.Partitions.Actors;

/// <summary>A cluster node. Its disk outlasts everything, and its keeper outlasts a crash of the daemon.</summary>
internal sealed class NodeActor : HostActor
{
    private uint _incarnation;
    private NodeStatus? _status;

    public Disk Disk { get; } = new();

    public KeeperDriver Keeper { get => field ??= new KeeperDriver(this); private set; }

    public ReplicaClient? Replica => field ??= Topology.HasReplicas ? new ReplicaClient(this) : null;

    /// <summary>The running daemon, if any.</summary>
    public NodeDriver? Daemon { get; private set; }

    protected override Instant NextTimer => VirtualTime.Earlier(Daemon?.Deadline ?? Instant.Never, Keeper.Deadline);

    public void Notify<T>(Monitor.Event e) where T : Monitor => Monitor<T>(e);

    protected override void StartDaemon()
    {
        Daemon = new NodeDriver(this, ++_incarnation, seed: RandomInteger(1000));
        Daemon.Start();
    }

    protected override void KillDaemon(bool losesPower)
    {
        Daemon?.Dispose();
        Daemon = null;
        Replica?.Disconnect();
        if (losesPower)
        {
            Replica?.Kill();
            Keeper = new KeeperDriver(this);
            Notify<LockHolderMonitor>(new ExclusionMonitor.PoweredOff(Name));
            Notify<ResourceOwnerMonitor>(new ExclusionMonitor.PoweredOff(Name));
        }

        ReportStatus();
    }

    protected override void Step(IReadOnlyList<Event> received)
    {
        Keeper.Step();
        Daemon?.Step(received);
        ReportStatus();
    }

    private void ReportStatus()
    {
        var status = Daemon?.Status ?? NodeStatus.Down;
        if (status != _status) Send(Cluster.Faults, new StatusChanged(Host, _status = status));
    }
}
