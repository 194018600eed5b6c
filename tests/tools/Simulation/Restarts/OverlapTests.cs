using Membership.Simulation.Maintenance;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Restarts;

/// <summary>Tests a pair in which one daemon is slow to restart. The simulator forbids any fencing (I60).</summary>
public sealed class OverlapTests
{
    private readonly MaintainedCluster _cluster = new(QuorumSetup.TwoNode, hasFenceDevices: true, null, static options => options with
    {
        Grace = TimeSpan.FromSeconds(8),
        Fencing = CreateFencingOptions(2) with { ForLocks = false },
    });

    public OverlapTests() => _cluster.StartAll();

    public static TheoryData<int, int> Overlaps => new() { { 0, 0 }, { 0, 4 }, { 0, 15 }, { 0, 6000 }, { 1, 0 }, { 1, 15 }, { 1, 6000 } };

    [Theory]
    [MemberData(nameof(Overlaps))]
    public void Peer_restarts_too(int first, int millisecondsLater)
    {
        var (host, starts) = (_cluster.Hosts[first], _cluster.StartCount);
        List<InsertedRestart> restarts =
            [new(_cluster.World, host, 12 * Second), new(_cluster.World, _cluster.GetOther(host), 22 * Second)];

        restarts[0].ScheduleAfter(0);
        restarts[1].ScheduleAfter(millisecondsLater * (Second / 1000));
        _cluster.Await("both restarts", () => restarts.Exists(static each => each.IsPending) ? "one is under way" : null);

        _cluster.Settle("both restarts");
        Assert.Equal(starts, _cluster.StartCount);
    }

    [Theory]
    [MemberData(nameof(Overlaps))]
    public void Peer_stops_cleanly(int first, int millisecondsLater)
    {
        var host = _cluster.Hosts[first];
        new InsertedRestart(_cluster.World, host, 10 * Second).ScheduleAfter(Second / 100);
        _cluster.Wait(millisecondsLater * (Second / 1000));

        _cluster.StopDaemon(_cluster.GetOther(host));

        _cluster.Wait(60 * Second);
        _cluster.Settle("the stop");
    }

    [Theory]
    [InlineData(0, 9)]
    [InlineData(0, 13)]
    [InlineData(0, 19)]
    [InlineData(1, 11)]
    public void Network_fails_for_less_than_the_grace_as_the_next_daemon_starts(int position, int seconds)
    {
        var host = _cluster.Hosts[position];
        host.StopForRestart();
        _cluster.Wait(seconds * Second);

        SetCut(host, 1);
        host.Start(hasDisk: true);
        _cluster.Wait(6 * Second);
        SetCut(host, -1);

        _cluster.Settle("the network returned");
    }

    private void SetCut(SimulatedHost host, int change)
    {
        _cluster.World.Network.ChangeLinkBlockCount(host.NodeIndex, _cluster.GetOther(host).NodeIndex, 0, change);
        _cluster.World.Network.ChangeLinkBlockCount(_cluster.GetOther(host).NodeIndex, host.NodeIndex, 0, change);
    }
}
