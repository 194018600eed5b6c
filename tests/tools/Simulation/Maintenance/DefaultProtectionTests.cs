using Membership.Failover;
using Membership.Quorum;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.Maintenance;

/// <summary>Tests I121: when a service without an <c>exclusive</c> key becomes exclusive.</summary>
public sealed class DefaultProtectionTests
{
    private const string Web = "web";

    private static readonly ResourceSpec Ordinary = new(Web, "systemd", """{"unit":"nginx"}""");

    private static readonly ResourceSpec Protected =
        Ordinary with { Exclusive = true, FencesOnStopFailure = true, IsProtectedByDefault = true };

    [Fact]
    public void New_service_is_exclusive_from_its_first_start()
    {
        var cluster = Create(Protected);
        cluster.World.ResourcesChanged += static (_, state) =>
            Assert.DoesNotContain(state.Resources, static each => each is { Owner: not null, Spec.Exclusive: false });

        cluster.StartAll();

        Assert.True(IsExclusive(cluster));
    }

    [Theory]
    [InlineData("systemd")]
    [InlineData("script")]
    [InlineData("process")]
    public void Existing_service_becomes_exclusive_without_a_restart_and_its_hung_node_is_then_fenced(string type)
    {
        var cluster = Create(Ordinary with { Type = type });
        cluster.StartAll();
        var owner = cluster.GetOwner(Web);

        cluster.Reload(_ => [Protected with { Type = type }]);
        cluster.Settle("the reload");
        Assert.Equal((true, 1), (IsExclusive(cluster), cluster.StartCount));

        cluster.World.IsFaultFree = false;
        owner.PauseHost(60 * Second);
        cluster.Wait(30 * Second);
        Assert.Equal((1, 2), (owner.TimesFenced, cluster.StartCount));
    }

    [Fact]
    public void Surplus_copy_keeps_the_service_ordinary_through_restarts_and_a_rename_until_it_has_stopped()
    {
        var cluster = Create(Ordinary);
        cluster.StartAll();
        var standby = cluster.GetOther(cluster.GetOwner(Web));
        standby.StartServiceByHand(Web);
        standby.StartServiceByHand("site");

        cluster.Reload(static _ => [Protected]);
        cluster.Wait(15 * Second);
        standby.DelayProbes(4 * Second, 20 * Second);
        cluster.RestartDaemon(standby);
        cluster.Wait(25 * Second);
        cluster.Reload(static _ => [Protected with { Name = "site" }]);
        cluster.Wait(15 * Second);
        Assert.False(IsExclusive(cluster));

        standby.StopServiceByHand("site");
        cluster.Wait(15 * Second);
        Assert.Equal((true, 1), (IsExclusive(cluster), cluster.StartCount));
    }

    [Fact]
    public void Absent_node_does_not_block_the_failover_of_a_service_that_awaits_its_probe()
    {
        var cluster = Create(Ordinary);
        cluster.StartAll();
        var owner = cluster.GetOwner(Web);
        var absent = cluster.GetOther(owner);
        cluster.StopDaemon(absent);

        cluster.Reload(static _ => [Protected]);
        cluster.Wait(15 * Second);
        cluster.Submit(Web, ResourceAction.Move, cluster.GetOther(absent).Id);
        cluster.Settle("the move");
        Assert.Equal((false, false), (IsExclusive(cluster), owner.RunsService(Web)));

        absent.Start(hasDisk: true);
        cluster.Settle("the node returned");
        Assert.True(IsExclusive(cluster));
    }

    [Fact]
    public void Upgrade_protects_the_service_only_with_its_last_node_and_a_power_cut_does_not_undo_that()
    {
        var cluster = Create(Protected);
        foreach (var host in cluster.Hosts) host.SupportedProtocolVersion = ProtocolVersions.Oldest;
        cluster.StartAll();

        foreach (var host in cluster.Hosts)
        {
            Assert.False(IsExclusive(cluster));
            Assert.Equal(ResourceSpecCodec.Digest([Ordinary]), cluster.Hosts[0].Node!.Resources.ConfigurationDigest);
            host.SupportedProtocolVersion = ProtocolVersions.Newest;
            cluster.RestartDaemon(host);
            cluster.Settle($"node {host.Id} was upgraded");
        }

        Assert.Equal((true, 1), (IsExclusive(cluster), cluster.StartCount));
        cluster.World.ResourcesChanged += static (_, state) => Assert.All(state.Resources, static each => Assert.True(each.Spec.Exclusive));
        foreach (var host in cluster.Hosts) host.LosePower();
        cluster.StartAll();
    }

    private static MaintainedCluster Create(ResourceSpec spec) => new(QuorumSetup.Majority, true, null, options => options with
    {
        Grace = TimeSpan.FromSeconds(2),
        Resources = [spec],
        Fencing = options.Fencing! with { WatchdogTimeouts = [0, 0, 0], ForLocks = false },
    });

    private static bool IsExclusive(MaintainedCluster cluster) =>
        cluster.Hosts.First(static host => host.IsRunning).Node!.Resources.Resources.Single().Spec.Exclusive;
}
