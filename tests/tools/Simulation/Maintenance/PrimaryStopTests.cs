using Membership.Failover;
using Membership.Virtual;
using Membership.Virtual.Witness;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Maintenance;

/// <summary>Tests that the secondaries of a database can start without its primary after the cluster has stopped in order.</summary>
public sealed class PrimaryStopTests
{
    private const long Millisecond = Second / 1000;

    private readonly MaintainedCluster _cluster = new(QuorumSetup.Majority, hasFenceDevices: false, trace: null, static options =>
        options with { Resources = ReplicatedDatabase.CreateResources(3, isExclusive: false, new ReplicationSpec()) });

    private readonly ReplicatedDatabase _database;
    private readonly SimulatedHost _primary;
    private readonly SimulatedHost[] _secondaries;

    public PrimaryStopTests()
    {
        var world = _cluster.World;
        var scenario =
            new CopyScenario(world, static _ => 0, (time, until) => world.RunTo(world.Now + time, until), static action => action());
        scenario.Boot();
        _database = scenario.Database;
        _primary = _database.Copies.Single(static copy => copy.IsPrimary).Host;
        _secondaries = [.. _cluster.Hosts.Where(host => host != _primary)];
    }

    [Fact]
    public void Hosts_shut_down_one_by_one_with_the_primary_last()
    {
        foreach (var host in _secondaries) _cluster.StopDaemon(host);
        _cluster.StopDaemon(_primary);

        AssertSecondariesServeAlone();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Millisecond)]
    [InlineData(20 * Millisecond)]
    [InlineData(300 * Millisecond)]
    public void Secondaries_shut_down_together(long pause)
    {
        _secondaries[0].StopCleanly();
        _cluster.Wait(pause);
        _cluster.StopDaemon(_secondaries[1]);

        AssertSecondariesServeAlone();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Millisecond)]
    [InlineData(5 * Millisecond)]
    public void Second_host_shuts_down_during_the_view_change_after_the_first(long pause)
    {
        _secondaries[0].StopCleanly();
        _cluster.World.RunTo(_cluster.World.Now + (30 * Second), () => _secondaries[1].Node is { Resources.IsPrimary: false });
        _cluster.Wait(pause);
        _cluster.StopDaemon(_secondaries[1]);

        AssertSecondariesServeAlone();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Cluster_stop_stops_the_primary_before_any_copy(int asked)
    {
        _cluster.Hosts[asked].StopCluster();

        _cluster.World.RunTo(_cluster.World.Now + (30 * Second), () => _database.Copies.Any(IsStopping));

        Assert.False(_primary.RunsService(ReplicatedDatabase.Name));
        _cluster.Await("the stop", () => _cluster.Hosts.Any(static host => host.IsRunning) ? "a daemon still runs" : null);
        AssertSecondariesServeAlone();

        static bool IsStopping(VirtualCopy copy) =>
            copy.Host.Node?.Resources.Resources[0].CopySet?.FindCopy(copy.Host.Id) is { IsStopping: true };
    }

    [Fact]
    public void Primary_that_cannot_stop_neither_delays_nor_drops_the_last_secondary()
    {
        _cluster.StopDaemon(_secondaries[0]);
        _primary.Keeper.InjectDefect("address", new ProgramDefect(FailsAfter: 100_000 * Second, RunsFirst: true, NeverStops: true));
        var began = _cluster.World.Now;

        _cluster.StopDaemon(_secondaries[1]);

        Assert.InRange(_cluster.World.Now - began, 0, 20 * Second);
        AssertSecondariesServeAlone();
    }

    private void AssertSecondariesServeAlone()
    {
        _cluster.Await("the stop", () => _secondaries.Any(static host => host.IsRunning) ? "a daemon still runs" : null);
        foreach (var host in _cluster.Hosts) host.LosePower();
        _cluster.Wait(20 * Second);
        var before = _database.AcknowledgedCount;

        foreach (var host in _secondaries) host.Start(hasDisk: true);

        _cluster.Await("the secondaries booted", () => _database.AcknowledgedCount > before ? null : "no write is acknowledged");
    }
}
