namespace Membership.Failover.Tests;

/// <summary>
/// Tests that a node's resources keep running while its daemon restarts. Each <see cref="TestNode"/> throws if it starts a resource that
/// another node still holds.
/// </summary>
public sealed class DaemonRestartTests
{
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    [Theory]
    [InlineData("")]
    [InlineData(" exclusive")]
    public void Resource_keeps_running_until_the_restarted_daemon_adopts_it(string options)
    {
        var cluster = CreateWithDbOnNode2(options);
        Assert.Equal(options.Length > 0, cluster[2].Failover.HoldsExclusive);
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        RestartNode2Daemon(cluster);

        cluster.RunForSeconds(8);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Equal("it stays on node 2 while the daemon restarts", cluster[1].Failover.State.Resources[0].Reason);
        Assert.False(cluster[1].Failover.State.Resources[0].NeedsOperator);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(1);
        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(20);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData("", "db@1 running")]
    [InlineData(" exclusive", "db blocked: it was on node 2, which is absent and may still run it")]
    public void Cluster_waits_for_a_restarting_daemon_until_its_grace_period_ends(string options, string expected)
    {
        var cluster = CreateWithDbOnNode2(options);
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        RestartNode2Daemon(cluster);

        cluster.RunForSeconds(11.9);
        Assert.Empty(cluster.KeeperActionLog);
        cluster.RunForSeconds(0.2);

        Assert.Equal(expected, cluster.ResourceStatesText);
    }

    [Fact]
    public void No_grace_period_is_granted_before_the_keeper_has_reported_its_resources()
    {
        var cluster = CreateWithDbOnNode2("");
        cluster[2].RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(0.1);

        Assert.False(cluster[2].AnnounceRestart(GracePeriod));   // its keeper still runs db but has not reported yet
    }

    [Fact]
    public void Nodes_that_restart_from_disk_still_honor_the_grace_period()
    {
        var cluster = CreateWithDbOnNode2("");
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        RestartNode2Daemon(cluster);
        cluster.FormViews();
        cluster[1].Start();
        cluster[3].Start();

        cluster.FormViews([1, 3]);
        cluster.RunForSeconds(8);
        Assert.Empty(cluster.KeeperActionLog);
        cluster.RunForSeconds(5);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void No_grace_period_is_granted_if_other_nodes_cannot_persist_it()
    {
        var cluster = CreateWithDbOnNode2("");
        cluster[1].HasHungDisk = cluster[3].HasHungDisk = true;
        Assert.False(cluster[2].AnnounceRestart(GracePeriod));

        Assert.False(new FailoverTestCluster(1, "db")[1].AnnounceRestart(GracePeriod));
    }

    [Fact]
    public void No_grace_period_is_granted_while_an_absent_node_can_be_quorate_alone_under_an_earlier_configuration()
    {
        var cluster = new FailoverTestCluster(3, "db", quorateAloneCount: 1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);

        Assert.False(cluster[2].AnnounceRestart(GracePeriod));
    }

    [Fact]
    public void Node_of_a_pair_gets_a_grace_period_without_its_peer_but_no_unlimited_one()
    {
        var pair = new FailoverTestCluster(2, "db", quorateAloneCount: 2);
        pair.FormViews([1], [2]);
        pair.RunForSeconds(2);

        Assert.False(pair[1].AnnounceRestart(null));
        Assert.True(pair[1].AnnounceRestart(GracePeriod));
    }

    [Fact]
    public void Grace_period_survives_a_view_change_before_the_daemon_exits()
    {
        var cluster = CreateWithDbOnNode2("");
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        cluster.FormViews([1, 2]);
        Assert.True(cluster[2].Failover.IsRestartAcknowledged);
        RestartNode2Daemon(cluster);

        cluster.RunForSeconds(8);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Resource_on_hold_stays_on_a_leaving_node_while_the_others_move()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=2; web prefer=2");
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[2].Leave();
        cluster.RunForSeconds(0.1);
        Assert.True(cluster[2].Failover.HasReleasedResources);
        Assert.True(cluster[2].AnnounceRestart(null));
        RestartNode2Daemon(cluster);
        cluster.RunForSeconds(100);
        Assert.Equal(["2 stops web", "1 starts web"], cluster.KeeperActionLog);

        cluster.ActOnResource("db", ResourceAction.Release);
        Assert.StartsWith("db blocked: it was on node 2, which is absent", cluster.ResourceStatesText, StringComparison.Ordinal);
        cluster.FormViews([1, 2, 3]);
        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(2);

        Assert.StartsWith("db@2 running", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.True(cluster[2].HoldsResource("db"));
    }

    [Fact]
    public void Grace_period_no_longer_applies_once_the_daemon_has_rejoined()
    {
        var cluster = CreateWithDbOnNode2("");
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        RestartNode2Daemon(cluster);
        cluster[2].SendKeeperReport();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(1);

        cluster.FormViews([1, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Manually_moved_resource_stays_on_its_node_across_a_daemon_restart()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1 failback=always");
        cluster.ActOnResource("web", ResourceAction.Move, 2);
        cluster.RunForSeconds(1);
        cluster.KeeperActionLog.Clear();
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        RestartNode2Daemon(cluster);
        cluster.RunForSeconds(2);
        cluster.FormViews([1, 2, 3]);
        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Resource_restarts_if_its_settings_changed_while_the_daemon_was_down()
    {
        var cluster = FailoverTestCluster.CreateFormed(1, "web");
        Assert.True(cluster[1].AnnounceRestart(GracePeriod));
        cluster[1].Resources = ResourceSpecParser.Parse("web type=systemd");

        cluster[1].RestartDaemon();
        cluster.FormViews([1]);
        cluster[1].SendKeeperReport();
        cluster.RunForSeconds(2);

        Assert.Equal(["1 stops web", "1 starts web"], cluster.KeeperActionLog);
    }

    private static FailoverTestCluster CreateWithDbOnNode2(string options)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"db prefer=2{options}");
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        return cluster;
    }

    /// <summary>Makes the daemon of node 2 leave the ring and restart, without rejoining yet.</summary>
    private static void RestartNode2Daemon(FailoverTestCluster cluster)
    {
        cluster[2].RestartDaemon();
        cluster.FormViews([1, 3]);
    }

    [Fact]
    public void Grace_period_still_applies_if_the_daemon_is_lost_while_rejoining()
    {
        var cluster = CreateWithDbOnNode2("");
        Assert.True(cluster[2].AnnounceRestart(GracePeriod));
        RestartNode2Daemon(cluster);
        cluster[2].SendKeeperReport();
        cluster.InstallTransitionalViews([1, 2, 3]);
        cluster.InstallRegularViews();
        // Nodes 1 and 3 receive node 2's keeper report, but node 2 receives nothing from them.
        cluster[1].PartitionMembers = cluster[3].PartitionMembers = [cluster[1], cluster[3]];
        cluster.Settle();
        Assert.Equal("db@2 running", cluster.ResourceStatesText);

        cluster.FormViews([1, 3]);
        cluster.RunForSeconds(9);
        Assert.Empty(cluster.KeeperActionLog);
        cluster.RunForSeconds(5);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Keeper_lost_right_after_reporting_to_the_new_daemon_loses_its_extended_lease()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db only=1,2 prefer=2");
        Assert.True(cluster[2].AnnounceRestart(TimeSpan.FromSeconds(12)));
        cluster[2].RestartDaemon();
        cluster[2].SendKeeperReport();
        cluster[2].Failover.OnKeeperLost();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(0.5);

        cluster[2].RestartDaemon();   // the keeper has not reported to this daemon
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(3);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }
}
