using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>
/// Scenarios in which a second node could start an exclusive resource; each <see cref="TestNode"/> throws if one does. The non-exclusive
/// variants check that the service recovers automatically.
/// </summary>
public sealed class MutualExclusionTests
{
    /// <summary>Creates a cluster in which db runs on node 2 although it prefers node 1.</summary>
    private static FailoverTestCluster CreateWithDbOnNode2(string options)
    {
        var cluster = new FailoverTestCluster(3, $"db prefer=1 {options}".Trim());
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        cluster.KeeperActionLog.Clear();
        return cluster;
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("", false)]
    [InlineData("exclusive", true)]
    [InlineData("exclusive", false)]
    public void Daemon_restarted_within_the_lease_adopts_the_resources_of_its_keeper(string options, bool isNoticed)
    {
        var cluster = CreateWithDbOnNode2(options);
        cluster[2].ResourcesThatIgnoreStop.Add("db");
        cluster[2].RestartDaemon();
        if (isNoticed) cluster.FormViews([1, 3]);
        cluster.RunForSeconds(0.3);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(0.2);

        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(3);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Resource_from_a_previous_daemon_stops_at_lease_expiry_unless_the_cluster_knows_of_it()
    {
        var cluster = CreateWithDbOnNode2("");
        cluster[2].RestartDaemon();
        cluster.FormViews([1, 3], [2]);
        cluster.RunForSeconds(0.5);
        cluster[2].SendKeeperReport();   // no other node receives the report
        cluster.RunForSeconds(0.4);

        Assert.False(cluster[2].HasProcess("db"));
        cluster.RunForSeconds(0.2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Exclusive_resource_stays_blocked_until_an_unresponsive_keeper_reports(bool isNoticed)
    {
        var cluster = CreateWithDbOnNode2("exclusive");
        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        if (isNoticed) cluster.FormViews([1, 3]);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);
        Assert.False(cluster[1].Failover.State.Resources[0].NeedsOperator, cluster.ResourceStatesText);   // every boot passes this state
        Assert.Equal(
            "db blocked: it was on node 2, whose keeper is starting; it starts when that keeper answers", cluster.ResourceStatesText);

        cluster[2].TimeOutKeeper();
        cluster.RunForSeconds(5);
        Assert.True(cluster[1].Failover.State.Resources[0].NeedsOperator);
        Assert.Equal(
            "db blocked: it was on node 2, whose keeper does not answer, so it may still be active there", cluster.ResourceStatesText);

        cluster.ConfirmDown(2);   // has no effect, because node 2 is a member
        Assert.StartsWith("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);
        cluster[2].HasFrozenKeeper = false;
        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(0.1);
        Assert.EndsWith("running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Exclusive_resource_of_an_unresponsive_keeper_fails_over_after_one_down_confirmation()
    {
        var cluster = CreateWithDbOnNode2("exclusive");
        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);
        cluster[2].Start();
        cluster.FormViews([1, 3]);
        cluster.RunForSeconds(2);
        Assert.StartsWith("db blocked: it was on node 2, which is absent", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster.ConfirmDown(2);
        cluster.RunForSeconds(0.1);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Node_that_alone_saw_the_last_lease_expiry_confirmation_starts_no_exclusive_resource()
    {
        var cluster = new FailoverTestCluster(3, "db prefer=2 exclusive");
        cluster.FormViews([1, 2, 3]);
        BreakRingAtLastConfirmation(
            cluster, static cluster => cluster[1].Replication.NextDeadline <= cluster.Now + TimeSpan.FromMilliseconds(10));

        cluster[2].HasFrozenKeeper = true;   // node 2 only appears to be dead
        cluster.RunForSeconds(5);

        Assert.StartsWith("db ", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.False(cluster[2].HasProcess("db"));
    }

    /// <summary>
    /// Delivers the last of three lease-expiry confirmations as safe on node 2 only. The ring breaks before the other nodes know that all
    /// have received it, so they deliver it in the transitional view.
    /// </summary>
    private static void BreakRingAtLastConfirmation(FailoverTestCluster cluster, Func<FailoverTestCluster, bool> isNext)
    {
        while (!isNext(cluster)) cluster.RunForSeconds(0.01);
        cluster.RotateToken();
        cluster[1].Step();
        cluster[2].Step();
        cluster[3].PartitionMembers = [cluster[2]];
        cluster[3].Step();
        var last = cluster[3].LastSentMessage;
        cluster[2].PartitionMembers = [cluster[2]];
        while (cluster[2].Step())
        {
            // Node 2's later messages reach no other node.
        }

        cluster.InstallTransitionalViews([1, 3]);
        foreach (var id in new[] { 1, 3 }) cluster[id].DeliverLate(cluster[3], last);
        cluster.InstallRegularViews();
        cluster.Settle();
    }

    [Fact]
    public void Exclusive_resource_starts_only_after_another_node_has_persisted_its_owner()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=2 exclusive; web with=db exclusive");
        Assert.Equal("db@2 running; web@2 running", cluster.ResourceStatesText);
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster[1].HasHungDisk = true;   // a single hung disk does not block the start
        cluster.ActOnResource("db", ResourceAction.Start);
        Assert.Equal("db@2 running; web@2 running", cluster.ResourceStatesText);

        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster[3].HasHungDisk = true;
        cluster.ActOnResource("db", ResourceAction.Start);

        Assert.Equal("db@2 starting; web blocked: it starts after db, which does not run on node 2 yet", cluster.ResourceStatesText);
        Assert.Equal(
            "it starts when node 1 or node 3 has written its placement to disk", cluster[1].Failover.State.Resources[0].Reason);
        cluster.FormViews([2, 3]);   // the daemon of node 1 is stopped
        cluster[3].HasHungDisk = false;
        cluster[3].Start();
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@2 running; web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Grant_that_is_withdrawn_before_its_start_is_reported_as_ended()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive prefer=1");
        cluster.ActOnResource("db", ResourceAction.Stop);
        foreach (var node in cluster.Nodes) node.HasHungDisk = true;   // the start waits for the disks
        cluster.KeeperActionLog.Clear();
        cluster.ActOnResource("db", ResourceAction.Start);

        cluster.ActOnResource("db", ResourceAction.Stop);

        Assert.Equal(["1 stops db"], cluster.KeeperActionLog);
        Assert.Equal(ResourceState.Stopped, cluster.StatusOf("db").State);
    }

    [Fact]
    public void Withdrawn_down_confirmation_has_no_later_effect()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);   // node 3 is powered off
        cluster.RunForSeconds(2);
        cluster.InstallTransitionalViews([1], [2]);  // node 1's view ends just as the operator submits the command there
        var operationNumber = cluster[1].SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(3)));
        cluster.InstallRegularViews();
        cluster.RunForSeconds(30);
        cluster[1].Replication.CancelPendingOperation(operationNumber);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        Assert.StartsWith("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.DoesNotContain(operationNumber, cluster[1].AcknowledgedOperations);
    }

    [Fact]
    public void Pending_down_confirmation_is_ignored_once_the_node_has_rejoined()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.InstallTransitionalViews([1], [2]);
        cluster[1].SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(3)));
        cluster.InstallRegularViews();
        cluster.RunForSeconds(60);

        cluster[3].Start();      // repaired and powered on
        cluster.FormViews([1], [2, 3]);
        cluster.RunForSeconds(5);
        Assert.True(cluster[3].HasProcess("db"));

        cluster[3].HasFrozenKeeper = true;   // now node 3 only appears to be dead, and no operator has confirmed this absence
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(5);
        Assert.StartsWith("db blocked: it was on node 3", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster[3].Start();
        cluster.FormViews([1, 2]);
        cluster.ConfirmDown(3);
        cluster.RunForSeconds(2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);   // a confirmation for the current absence is accepted
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Restarted_node_of_a_pair_ignores_down_confirmations_from_before_its_power_loss(bool isConfirmedDown)
    {
        var cluster = new FailoverTestCluster(2, "db prefer=1 exclusive", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        cluster.FormViews([2]);      // node 1 loses power
        cluster.RunForSeconds(2);
        if (isConfirmedDown) cluster.ConfirmDown(1);
        cluster.RunForSeconds(2);

        cluster[1].Start();      // node 2 is powered off, then node 1 is powered on
        cluster.FormViews([1]);
        cluster.RunForSeconds(2);
        cluster.ConfirmDown(2);
        cluster.RunForSeconds(2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);

        cluster[2].Start();      // node 2 is powered on with its network still disconnected
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(10);

        Assert.True(cluster[1].HasProcess("db"));
        Assert.StartsWith(
            isConfirmedDown ? "node 1 can act alone and may have it" : "it was on node 1, which is absent",
            cluster[2].Failover.State.Resources[0].Reason.ToString(), StringComparison.Ordinal);
        Assert.Equal(
            (new NodeId(1), true), (cluster[2].Failover.State.Resources[0].LostWith, cluster[2].Failover.State.Resources[0].NeedsOperator));
        Assert.Equal([new NodeId(1)], cluster[2].Failover.State.Awaited.Select(static absence => absence.Node));

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Exclusive_resource_that_is_removed_and_added_again_still_waits_for_its_lost_owner()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive; web");
        cluster[3].HasFrozenKeeper = true;
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        ReloadResources(cluster, "web", 1, 2);
        Assert.Contains(
            "db unknown: it was removed from the configuration; it was on node 3, which is absent", cluster.ResourceStatesText,
            StringComparison.Ordinal);
        foreach (var id in new[] { 1, 2 }) cluster[id].Start();   // the wait must also survive a restart from disk
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        ReloadResources(cluster, "db prefer=3 exclusive; web", 1, 2);
        cluster.RunForSeconds(2);

        Assert.StartsWith("db blocked: it was on node 3, which is absent", cluster.ResourceStatesText, StringComparison.Ordinal);
        cluster[3].Start();
        cluster.ConfirmDown(3);
        Assert.Equal("db@2 running; web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Removed_exclusive_resource_is_dropped_once_its_owner_is_confirmed_down()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive; web");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        ReloadResources(cluster, "web", 1, 2);

        cluster.ConfirmDown(3);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Renamed_exclusive_resource_waits_until_the_old_one_has_stopped()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1 exclusive; web");
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        ReloadResources(cluster, "data prefer=2 exclusive; web", 1, 2, 3);
        Assert.Contains(
            "data blocked: the removed resource db may be the same service under another name: "
            + "it has not stopped on node 1 yet",
            cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster[1].HasFrozenKeeper = true;
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        Assert.Contains(
            "data blocked: the removed resource db may be the same service under another name: "
            + "it was on node 1, which is absent",
            cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster[1].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        Assert.Contains("data@2 running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void New_consumer_resource_does_not_wait_for_a_removed_one_with_another_name()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "db prefer=1 exclusive type=consumer");
        cluster[1].ResourcesThatIgnoreStop.Add("db");

        ReloadResources(cluster, "data prefer=2 exclusive type=consumer", 1, 2);

        Assert.Contains("data@2 running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Resources_keep_running_when_all_disks_are_lost_but_the_keepers_survive()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=2 exclusive; web prefer=1");
        for (var i = 0; i < 3; i++) cluster.FormViews([1, 2, 3]);
        cluster.ActOnResource("web", ResourceAction.Stop);
        foreach (var node in cluster.Nodes)
        {
            node.LoseDisk();
            node.RestartDaemon();
        }

        cluster.RingSequence = 0;   // ring sequences start over
        cluster.FormViews([1, 2, 3]);
        foreach (var node in cluster.Nodes) node.SendKeeperReport();
        cluster.RunForSeconds(2);
        Assert.Equal("db@2 running; web@1 running", cluster.ResourceStatesText);

        cluster.SetStandby(2);
        cluster.SetStandby(2, isOn: false);
        cluster.ActOnResource("db", ResourceAction.Move, 2);
        cluster.RunForSeconds(2);
        Assert.Equal("db@2 running; web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Exclusive_resource_waits_for_an_absent_node_that_may_have_been_quorate_last()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1 exclusive; log only=1,2 exclusive; web");
        foreach (var node in cluster.Nodes) node.Start();
        var previousOverride = cluster.QuorumStateOverride;
        cluster.QuorumStateOverride = state => previousOverride(state) with { PossiblyActiveAbsentNodes = [new NodeId(3)] };
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        cluster.AssertBlocked("db", ReasonCodes.MayHaveActed);
        Assert.Equal(new NodeId(3), cluster.StatusOf("db").LostWith);
        Assert.All(cluster[1].Failover.State.Resources.Skip(1), static resource => Assert.Equal(ResourceState.Running, resource.State));
        cluster.ConfirmDown(3);
        Assert.StartsWith("db@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Disconnected_keeper_receives_commands_only_after_reporting_its_resources()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db only=2");
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster.KeeperActionLog.Clear();

        cluster[2].Failover.OnKeeperLost();
        cluster.ActOnResource("db", ResourceAction.Start);
        cluster.RunForSeconds(1);
        Assert.Empty(cluster.KeeperActionLog);
        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(0.1);

        Assert.Equal(["2 starts db"], cluster.KeeperActionLog);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Merged_pair_waits_out_a_lease_that_the_restarted_daemon_held_during_the_partition()
    {
        var cluster = new FailoverTestCluster(2, "db prefer=1", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(0.9);
        cluster[1].RestartDaemon();   // its keeper keeps db for one lease and has not reported yet
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(0.3);
        Assert.Equal("db blocked: waiting for the leases of absent nodes to expire", cluster.ResourceStatesText);

        cluster.RunForSeconds(0.8);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Merged_pair_waits_out_the_old_lease_even_if_the_voting_configuration_changes()
    {
        var cluster = new FailoverTestCluster(2, "db prefer=1", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(0.9);
        cluster[1].RestartDaemon();
        var previousOverride = cluster.QuorumStateOverride;
        // Quorum has not finished the change yet.
        cluster.QuorumStateOverride = state => previousOverride(state) with { IsProtocolUpgradePending = true };
        cluster.FormViews([1, 2]);

        cluster.QuorumStateOverride = state => previousOverride(state) with { NodesQuorateAlone = [], Conditions = default };
        cluster.DeliverQuorumState();
        cluster.RunForSeconds(0.3);

        Assert.Equal("db blocked: waiting for the leases of absent nodes to expire", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("")]
    [InlineData("exclusive")]
    public void Partitioned_pair_starts_nothing_for_commands_delivered_in_the_transitional_view(string options)
    {
        var cluster = new FailoverTestCluster(2, $"db {options}".Trim(), quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster.KeeperActionLog.Clear();
        foreach (var node in cluster.Nodes)
        {
            node.SubmitOperatorCommand(new Operation.ResourceCommand("db", ResourceAction.Move, node.Id));
            node.SubmitOperatorCommand(new Operation.ResourceCommand("db", ResourceAction.Start, default));
        }

        cluster.InstallTransitionalViews([1], [2]);
        cluster.Settle();
        cluster.InstallRegularViews();
        cluster.RunForSeconds(3);
        Assert.Empty(cluster.KeeperActionLog);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.EndsWith("running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Resource_assigned_before_an_upgrade_still_starts_after_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "ip prefer=1; db prefer=1 with=ip exclusive");
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster[1].Failover.OnKeeperLost();
        cluster.ActOnResource("db", ResourceAction.Start);

        cluster.QuorumStateOverride = static state => state with { ProtocolVersion = TestNode.NextProtocolVersion };
        cluster.DeliverQuorumState();
        cluster.Settle();
        cluster[1].SendKeeperReport();
        cluster.RunForSeconds(0.1);

        Assert.Equal("ip@1 running; db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Running_resource_survives_a_daemon_restart_although_an_absent_node_may_have_acted()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=2 exclusive");
        var previousOverride = cluster.QuorumStateOverride;
        cluster.QuorumStateOverride = state => previousOverride(state) with { PossiblyActiveAbsentNodes = [new NodeId(1)] };
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        cluster.KeeperActionLog.Clear();
        cluster[2].RestartDaemon();
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(0.1);

        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(2);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Restarted_daemon_may_repeat_a_down_confirmation_until_the_absent_node_rejoins()
    {
        var cluster = new FailoverTestCluster(2, "db prefer=1 exclusive; web prefer=2", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.FormViews([2]);
        cluster.RunForSeconds(2);
        cluster.ConfirmDown(1);
        cluster.RunForSeconds(2);
        var confirmation = Assert.Single(cluster[2].Failover.State.Confirmed);

        cluster[2].RestartDaemon();
        cluster[2].SendKeeperReport();
        cluster.FormViews([2]);
        cluster.RunForSeconds(2);
        Assert.False(cluster[2].Failover.State.IsClear);
        cluster.SubmitOperatorCommand(new Operation.ConfirmAbsence(confirmation.Node, confirmation.Id, false));
        cluster.RunForSeconds(2);
        Assert.True(cluster[2].Failover.State.IsClear);
        Assert.Equal("db@2 running; web@2 running", cluster.ResourceStatesText);

        cluster[1].Start();
        cluster.FormViews([1, 2]);
        cluster.FormViews([2]);
        cluster.SubmitOperatorCommand(new Operation.ConfirmAbsence(confirmation.Node, confirmation.Id, false));
        cluster.RunForSeconds(2);
        Assert.False(cluster[2].Failover.State.IsClear);   // the old confirmation is stale, because node 1 rejoined meanwhile
    }

    private static void ReloadResources(FailoverTestCluster cluster, string section, params int[] nodes)
    {
        foreach (var id in nodes)
        {
            cluster[id].Resources = ResourceSpecParser.Parse(section);
            cluster[id].ReloadResources(section);
        }

        cluster.Settle();
    }

    [Fact]
    public void Merge_does_not_forget_an_exclusive_resource_whose_keeper_is_unresponsive()
    {
        var cluster = new FailoverTestCluster(2, "db exclusive", quorateAloneCount: 2);
        cluster.FormViews([2]);
        cluster.RunForSeconds(2);
        cluster.ConfirmDown(1);   // node 1 is powered off
        cluster.RunForSeconds(2);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);

        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        cluster[2].TimeOutKeeper();
        // Node 1 is powered on in its own partition, and its table reaches the later era.
        for (var times = 0; times < 5; times++) cluster.FormViews([1], [2]);
        cluster.FormViews([1], []);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);

        Assert.Contains("whose keeper does not answer", cluster.ResourceStatesText, StringComparison.Ordinal);
    }
}
