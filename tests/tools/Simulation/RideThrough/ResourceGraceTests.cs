using Membership.Failover;
using Membership.Simulation.Maintenance;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests a resource's own grace. The simulated cluster checks I96 at each start.</summary>
public sealed class ResourceGraceTests
{
    private const string Script = "script";

    private readonly MaintainedCluster _cluster = new(QuorumSetup.Majority, false, null, static options => options with
    {
        Grace = TimeSpan.FromSeconds(2),
        Resources = [new("address", "ip", "{}"), new(Script, "script", "{}") { With = "address", Grace = TimeSpan.FromSeconds(20) }],
    });

    [Fact]
    public void Group_stays_on_a_node_that_is_back_within_the_grace()
    {
        var owner = Start();

        _cluster.Isolate(owner);
        _cluster.Wait(15 * Second);
        _cluster.World.Network.HealAll();

        _cluster.Settle("the owner returned");
        Assert.Equal(2, _cluster.StartCount);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Successor_waits_until_a_slow_owner_has_killed_the_resource(bool othersRestart)
    {
        foreach (var host in _cluster.Hosts) host.ClockDriftPpm = host.NodeIndex == 0 ? -90_000 : 90_000;
        var owner = Start();
        var others = _cluster.Hosts.Where(host => host != owner).ToList();

        _cluster.Isolate(owner);
        if (othersRestart)
        {
            others.ForEach(static host => host.LosePower());
            others.ForEach(static host => host.Start(hasDisk: true));
        }

        _cluster.Wait(30 * Second);
        Assert.Equal((0, 1), (owner.NodeIndex, owner.KilledProcessCount));
        Assert.Contains(_cluster.GetOwner(Script), others);
    }

    [Fact]
    public void Grace_follows_the_restart_lease_of_a_daemon_that_does_not_return()
    {
        var owner = Start();

        owner.StopForRestart();
        _cluster.Wait(65 * Second);

        Assert.NotSame(owner, _cluster.GetOwner(Script));
    }

    [Fact]
    public void Grace_does_not_apply_before_its_terms_are_on_enough_disks()
    {
        var owner = Start();
        foreach (var host in _cluster.Hosts.Where(host => host != owner)) host.DiskLatency = 1000 * Second;
        _cluster.Submit(Script, ResourceAction.Restart);
        _cluster.Settle("the restart");

        AssertKilledWithLease(owner);
    }

    private SimulatedHost Start()
    {
        _cluster.StartAll();
        return _cluster.GetOwner(Script);
    }

    private void AssertKilledWithLease(SimulatedHost owner)
    {
        Assert.True(owner.RunsService(Script));
        _cluster.Isolate(owner);
        _cluster.Wait(2 * Second);
        Assert.False(owner.RunsService(Script));
    }
}
