using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that a placement that cannot be carried out stops nothing.</summary>
public sealed class DeferredChangeTests
{
    [Theory]
    [InlineData("move")]
    [InlineData("failback")]
    [InlineData("settings")]
    public void Voluntary_change_waits_until_the_new_start_would_be_allowed(string change)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=1");
        cluster[3].ResourcesWithHangingProbe.Add("db");
        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        if (change == "move") cluster.ActOnResource("db", ResourceAction.Move, 2);
        else if (change == "failback") cluster.ReloadResources("db type=script exclusive prefer=2 failback=always");
        else cluster.ReloadResources("db type=systemd exclusive prefer=1");
        cluster.RunForSeconds(30);
        Assert.Empty(cluster.KeeperActionLog);
        Assert.Equal((ResourceState.Running, ReasonCodes.ChangeDeferred), (cluster.StatusOf("db").State, cluster.StatusOf("db").Code));
        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").AwaitedProbes);

        cluster[3].ResourcesWithHangingProbe.Clear();
        cluster.RunForSeconds(11);

        Assert.Equal(["1 stops db", change == "settings" ? "1 starts db" : "2 starts db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Stop_command_is_never_deferred()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=systemd exclusive prefer=1");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(11);

        cluster.ActOnResource("db", ResourceAction.Stop);

        Assert.Equal(["1 stops db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Daemon_restart_does_not_evict_a_resource_from_another_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1,2 apart=db; db prefer=2 failback=always");
        Assert.True(cluster[1].AnnounceRestart(TimeSpan.FromSeconds(10)));

        cluster[1].RestartDaemon();
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(3);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(1);
        cluster[1].SendKeeperReport();
        cluster.RunForSeconds(5);

        Assert.Equal("web@1 running; db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Blocked_resource_evicts_another_only_once_it_can_start()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive prefer=1,2 apart=web; web prefer=2");
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(30);
        Assert.Empty(cluster.KeeperActionLog);

        cluster.ConfirmDown(1);

        Assert.Equal("db@2 running; web@3 running", cluster.ResourceStatesText);
    }
}
