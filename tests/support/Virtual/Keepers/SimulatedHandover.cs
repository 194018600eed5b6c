using Membership.Links;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>Runs the daemon's <see cref="ShutdownHandover"/> on a simulated host, and then has the node leave.</summary>
internal sealed class SimulatedHandover : IHandoverHost
{
    private const long PollInterval = 250_000_000;

    private readonly SimulatedCluster _world;
    private readonly SimulatedHost _host;
    private readonly ShutdownHandover _handover;
    private readonly int _daemonGeneration;

    public SimulatedHandover(SimulatedCluster world, SimulatedHost host, MembershipNode node, ShutdownKind kind)
    {
        (_world, _host, _daemonGeneration, Kind) = (world, host, host.DaemonGeneration, kind);
        _handover = new ShutdownHandover(node, this, kind, host.ResourceFile);
        SchedulePoll();
    }

    public ShutdownKind Kind { get; }

    public bool IsKeeperResponding => !_host.Keeper.IsUnavailable;

    /// <summary>Called after each input of the node.</summary>
    public void Advance()
    {
        if (_handover.IsComplete) return;
        _handover.Advance(_host.LocalTime, _host);
        if (_handover.IsComplete) _host.LeaveCluster();
    }

    public void WriteFinalLease(Instant until) =>
        _host.WriteFinalLease(until == Instant.Never ? VirtualKeeper.UnlimitedLease : _host.ToGlobalTime(until));

    public void Report(HandoverEvent handoverEvent)
    {
        _world.WriteTraceLine(_host, $"handover: {handoverEvent}");
        if (handoverEvent == HandoverEvent.Departing) _host.LastDepartureAt = _world.Now;
    }

    /// <summary>Any input makes the host call <see cref="Advance"/>.</summary>
    private void SchedulePoll() =>
        _world.ScheduleAt(_world.Now + PollInterval, () => _host.DeliverToNode(_daemonGeneration, _ => SchedulePoll()));
}
