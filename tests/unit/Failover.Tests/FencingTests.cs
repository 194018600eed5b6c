using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>
/// Tests fencing, which powers a node off so that its exclusive resources can start elsewhere. Each <see cref="TestNode"/> throws if it
/// starts an exclusive resource while another node still has a process of it.
/// </summary>
public sealed class FencingTests
{
    internal const string ExclusiveDb = "db exclusive prefer=1";

    internal static FailoverTestCluster CreateWithFenceDevices(int nodes, string resources, int quorateAloneCount = 0)
    {
        var cluster = new FailoverTestCluster(nodes, resources, quorateAloneCount);
        cluster.FenceDevices.Configure();
        cluster.FormViews([.. Enumerable.Range(1, nodes)]);
        cluster.RunForSeconds(2);
        cluster.KeeperActionLog.Clear();
        return cluster;
    }

    /// <summary>Cuts a node's power and forms a view of the remaining nodes.</summary>
    private static void LosePower(FailoverTestCluster cluster, int node)
    {
        cluster.FenceDevices.PoweredOffNodes.Add(node);
        cluster.FormViews([.. cluster.Nodes.Select(static machine => (int)machine.Id.Value).Where(id => id != node)]);
    }

    [Fact]
    public void Countdown_ends_when_the_node_returns_although_its_fence_device_has_not_answered()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive prefer=3");
        foreach (var node in cluster.Nodes) node.Failover.RideThrough.SetGrace(TimeSpan.FromSeconds(8));
        cluster.FenceDevices.AlwaysTimesOut = true;
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(2);
        Assert.Single(cluster[1].Failover.State.FencingTurns);

        cluster.FormViews([1, 2, 3]);

        Assert.Empty(cluster[1].Failover.State.FencingTurns);
    }

    [Fact]
    public void Node_that_its_fence_device_reports_as_off_counts_as_down_without_fencing()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        LosePower(cluster, 1);
        cluster.RunForSeconds(2);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Node_quorate_alone_under_an_old_voting_configuration_is_fenced_even_if_already_off()
    {
        var cluster = CreateWithFenceDevices(2, "db exclusive prefer=2", quorateAloneCount: 2);
        var previousOverride = cluster.QuorumStateOverride;
        cluster.QuorumStateOverride = state => previousOverride(state) with { Conditions = default };   // two-node mode has ended
        cluster.DeliverQuorumState();
        LosePower(cluster, 2);
        cluster.RunForSeconds(20);
        Assert.StartsWith("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster.RunForSeconds(10);
        Assert.Equal(["1 switches 2 off"], cluster.FenceDevices.PowerCommands);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Partitioned_owner_of_an_exclusive_resource_is_fenced_and_powered_on_again()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.FenceDevices.PowerCommands);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void No_node_is_fenced_for_a_non_exclusive_resource()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Repeated_fence_request_is_executed_if_made_before_a_failed_attempt_expires()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        cluster.RunForSeconds(2);
        cluster.FenceDevices.NodesWithFalseSuccess.Remove(1);
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        cluster.RunForSeconds(60);

        Assert.Equal(["2 switches 1 off", "2 switches 1 off"], cluster.FenceDevices.PowerCommands);
        Assert.Contains(1, cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Power_on_request_is_executed_if_made_before_a_failed_fencing_attempt_expires()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        cluster.RunForSeconds(2);
        cluster.FenceDevices.NodesWithFalseSuccess.Remove(1);
        LosePower(cluster, 1);
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), true));
        cluster.RunForSeconds(60);

        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.FenceDevices.PowerCommands);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Status_query_detects_a_fence_device_that_falsely_reports_success()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(100);

        Assert.StartsWith("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.Equal(3, cluster.FenceDevices.PowerCommands.Count(static each => each.EndsWith("off", StringComparison.Ordinal)));
        Assert.Contains("fencing was attempted 3 times within an hour", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.True(cluster[2].Failover.State.Resources[0].NeedsOperator);
    }

    [Fact]
    public void BMC_that_fails_with_its_host_requires_an_operator_to_confirm_the_node_as_down()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(60);

        Assert.Contains("its fence devices do not answer node", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.Equal(Quorum.RemedyKind.ConfirmDown, Assert.IsType<Quorum.Outlook.Needs>(cluster.StatusOf("db").Outlook).Remedies[^1].Kind);
        cluster.ConfirmDown(1);
        cluster.RunForSeconds(1);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Without_a_responding_fence_device_failover_waits_over_twice_the_watchdog_timeout()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(1);
        cluster[1].ArmWatchdog(10);
        cluster.RunForSeconds(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(24);
        Assert.Contains("its watchdog", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster[1].Start();   // the watchdog has reset node 1
        cluster.RunForSeconds(2);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Watchdog_does_not_count_as_fencing_for_a_node_that_can_be_quorate_alone()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FenceDevices.NodesWithUnreachableDevices.UnionWith([1, 2]);
        cluster[1].ArmWatchdog(10);
        cluster.RunForSeconds(1);
        cluster.FormViews([2]);
        cluster.RunForSeconds(100);

        Assert.StartsWith("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Owner_wins_the_fence_race_in_a_partitioned_pair()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(2);
        Assert.Empty(cluster.FenceDevices.PowerCommands);   // the other daemon may only be restarting

        cluster.RunForSeconds(3);
        Assert.Equal(["1 switches 2 off"], cluster.FenceDevices.PowerCommands.Take(1));

        cluster.RunForSeconds(60);
        Assert.DoesNotContain("2 switches 1 off", cluster.FenceDevices.PowerCommands);
    }

    [Theory]
    [InlineData(1, 2, 12)]
    [InlineData(2, 1, 24)]
    public void Non_owner_of_a_partitioned_pair_fences_only_in_its_own_turn(int owner, int other, double turn)
    {
        var cluster = CreateWithFenceDevices(2, $"db exclusive prefer={owner}", quorateAloneCount: 2);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(other);   // the owner cannot fence its peer
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(turn - 1);
        Assert.Empty(cluster.FenceDevices.PowerCommands);

        cluster.RunForSeconds(3);
        Assert.Equal($"{other} switches {owner} off", cluster.FenceDevices.PowerCommands[0]);
    }

    [Theory]
    [InlineData(ProtocolVersions.V7, 12)]
    [InlineData(ProtocolFeatures.SafeOffWithin, 42)]
    public void Turns_of_a_pair_follow_the_active_protocol_version(uint version, double turn)
    {
        var cluster = new FailoverTestCluster(2, ExclusiveDb, quorateAloneCount: 2)
        {
            QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolVersions.V7 },
        };
        foreach (var (node, peer) in cluster.Nodes.Zip(cluster.Nodes.AsEnumerable().Reverse()))
            node.LoadFencingPlan(CreatePlan(peer, 40, 42) with { Version7 = CreatePlan(peer, 10, 12) });
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.QuorumStateOverride = state => state with { ProtocolVersion = version };
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(2);   // the owner cannot fence its peer

        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(turn - 1);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
        cluster.RunForSeconds(3);
        Assert.Equal("2 switches 1 off", cluster.FenceDevices.PowerCommands[0]);

        static FencingPlan CreatePlan(TestNode peer, double offWithin, double delay) =>
            new([new FenceTarget(peer.Id, TimeSpan.FromSeconds(offWithin), false)], TimeSpan.FromSeconds(delay), false);
    }

    [Fact]
    public void New_primary_view_during_a_partition_does_not_shift_the_fencing_turns()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(2);   // the owner cannot fence its peer
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(8);
        cluster.SetQuorumState(2, isQuorate: false);
        cluster.SetQuorumState(2, isQuorate: true);
        cluster.RunForSeconds(3);
        Assert.Empty(cluster.FenceDevices.PowerCommands);

        cluster.RunForSeconds(3);
        Assert.Equal("2 switches 1 off", cluster.FenceDevices.PowerCommands[0]);
    }

    [Fact]
    public void Merged_pair_blocks_an_exclusive_resource_whose_last_keeper_is_unresponsive()
    {
        var cluster = new FailoverTestCluster(2, "db exclusive prefer=1", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.FormViews([2]);
        cluster.RunForSeconds(2);
        cluster.ConfirmDown(1);
        cluster.RunForSeconds(1);
        Assert.Equal("db@2 running", cluster.ResourceStatesText);

        cluster[1].Start();
        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        cluster[2].TimeOutKeeper();
        cluster.FormViews([1], [2]);
        for (var i = 0; i < 5; i++)
        {
            cluster.SetQuorumState(1, isQuorate: false);
            cluster.SetQuorumState(1, isQuorate: true);   // node 1's table becomes the newer one, but lacks the start on node 2
        }

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        Assert.StartsWith("db blocked", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Node_that_started_during_a_partition_does_not_fence_its_peer()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FormViews([1]);
        cluster[2].Start();
        cluster.FenceDevices.Configure();
        cluster.FormViews([1], [2]);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(2);
        cluster.RunForSeconds(200);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Member_with_a_hung_stop_is_fenced_after_its_other_resources_have_moved()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive fence prefer=1; web prefer=1");
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.SetStandby(1);
        cluster.RunForSeconds(1);
        cluster[1].ReportTrouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.RunForSeconds(1);

        Assert.Equal(["2 switches 1 off"], cluster.FenceDevices.PowerCommands);
        Assert.Contains("1 stops web", cluster.KeeperActionLog);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@2 running; web@3 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Theory]
    [InlineData("share copies=1,2; db exclusive prefer=1 with_copy=share", true)]
    [InlineData("share copies=1; db exclusive prefer=1 with_copy=share", false)]
    [InlineData("db exclusive prefer=1 needs=4/4,2,2", false)]
    public void Member_with_a_hung_stop_is_fenced_only_if_another_has_the_copies_and_the_capacity(string resources, bool isFenced)
    {
        var cluster = CreateWithFenceDevices(3, resources);
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.SetStandby(1);
        cluster.RunForSeconds(1);

        cluster[1].ReportTrouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.RunForSeconds(1);

        Assert.Equal(isFenced ? ["2 switches 1 off"] : [], cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Member_with_a_hung_stop_is_not_fenced_while_quorum_needs_its_votes()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive fence prefer=1; web prefer=1");
        cluster.FormViews([1, 2]);
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.ActOnResource("db", ResourceAction.Move, 2);
        cluster.RunForSeconds(1);
        cluster[1].ReportTrouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.RunForSeconds(1);
        Assert.Empty(cluster.FenceDevices.PowerCommands);
        Assert.DoesNotContain("1 stops web", cluster.KeeperActionLog);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal("2 switches 1 off", cluster.FenceDevices.PowerCommands[0]);
        Assert.Contains("1 stops web", cluster.KeeperActionLog);
    }

    [Fact]
    public void Node_that_rejoins_while_being_fenced_gets_no_resources_until_the_attempt_ends()
    {
        var cluster = CreateWithFenceDevices(3, $"{ExclusiveDb}; own only=1");
        cluster.FenceDevices.UnresponsiveExecutors.UnionWith([2, 3]);   // the outcome of the fencing command stays unknown
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(1.5);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(10);
        Assert.Contains(
            "own blocked: no node can run it: node 1 is about to be fenced", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster.RunForSeconds(15);
        Assert.Contains("own@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Fencing_in_progress_survives_a_merge_even_if_the_target_has_the_newer_table()
    {
        var cluster = CreateWithFenceDevices(2, $"{ExclusiveDb}; own only=2", quorateAloneCount: 2);
        cluster.FenceDevices.UnresponsiveExecutors.Add(1);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(5);
        cluster.SetQuorumState(2, isQuorate: false);
        cluster.SetQuorumState(2, isQuorate: true);   // node 2's table becomes the newer one
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(1);
        Assert.Contains("node 2 is about to be fenced", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster.FormViews([1]);
        cluster.FenceDevices.PoweredOffNodes.Add(2);
        cluster.FenceDevices.UnresponsiveExecutors.Clear();
        cluster.RunForSeconds(60);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Fencing_in_progress_survives_a_merge_with_a_table_that_has_another_operation_at_the_same_position()
    {
        var cluster = CreateWithFenceDevices(2, $"{ExclusiveDb}; own exclusive prefer=2", quorateAloneCount: 2);
        cluster.FenceDevices.UnresponsiveExecutors.UnionWith([1, 2]);
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(13);   // each node has begun to fence the other
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(1);

        cluster.FormViews([2]);
        cluster.FenceDevices.PoweredOffNodes.Add(1);
        cluster.FenceDevices.UnresponsiveExecutors.Clear();
        cluster.RunForSeconds(60);

        Assert.Contains("2 switches 1 on", cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Absent_node_with_an_unmanaged_copy_is_not_fenced_while_the_daemon_of_the_owner_restarts()
    {
        var cluster = CreateWithFenceDevices(5, $"{ExclusiveDb} type=systemd");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(70);   // until the next probe has found the copy
        cluster.FormViews([1, 2, 4, 5]);
        cluster.RunForSeconds(5);
        Assert.True(cluster[1].AnnounceRestart(TimeSpan.FromSeconds(30)));

        cluster[1].RestartDaemon();
        cluster.FormViews([2, 4, 5]);
        cluster.RunForSeconds(20);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Watchdog_does_not_count_as_fencing_for_consumer_resources()
    {
        var cluster = CreateWithFenceDevices(3, "job exclusive type=consumer prefer=1");
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(1);
        cluster[1].ArmWatchdog(10);
        cluster.RunForSeconds(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(100);

        Assert.StartsWith("job blocked", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void No_exclusive_resource_starts_while_other_nodes_rely_on_a_disarmed_watchdog()
    {
        var cluster = CreateWithFenceDevices(3, "web only=1; db exclusive only=1 after=web");
        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster[1].ArmWatchdog(10);
        cluster.RunForSeconds(1);
        cluster.KeeperActionLog.Clear();
        cluster[1].Failover.OnWatchdog(TimeSpan.Zero);   // the other nodes do not know yet that the watchdog is disarmed
        cluster[2].SubmitOperatorCommand(new Operation.ResourceCommand("db", ResourceAction.Start, default));
        cluster[2].Step();
        Assert.Empty(cluster.KeeperActionLog);

        cluster.RunForSeconds(1);
        Assert.Contains("db@1 running", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Operator_can_fence_a_node_after_its_resources_have_moved_and_power_it_on_again()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        cluster.RunForSeconds(3);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(3);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);
        Assert.Equal(["2 switches 1 off"], cluster.FenceDevices.PowerCommands);
        Assert.Equal([1], cluster.FenceDevices.PoweredOffNodes);

        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), true));
        cluster.RunForSeconds(3);
        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Power_on_request_cancels_a_fence_request_that_has_not_started()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        foreach (var machine in cluster.Nodes) machine.HasHungDisk = true;
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        cluster.RunForSeconds(1);
        Assert.NotNull(cluster[2].Failover.State.Fencing.Single(static machine => machine.Node.Value == 1).Executor);

        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), true));
        cluster.RunForSeconds(30);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
        Assert.StartsWith("web@", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Forecast_does_not_count_a_service_as_lost_if_fencing_can_recover_it()
    {
        var withDevices = CreateWithFenceDevices(3, ExclusiveDb);
        var withoutDevices = FailoverTestCluster.CreateFormed(3, ExclusiveDb);
        withDevices.RunForSeconds(30);   // until the devices have been queried

        Assert.Empty(LostServices(withDevices));
        Assert.Equal([new LostService("db", NeedsOperator: true)], LostServices(withoutDevices));

        static IReadOnlyList<LostService> LostServices(FailoverTestCluster cluster) =>
            cluster[2].Failover.Forecast!.Without([new NodeId(1)], cluster.CreateQuorumState(cluster[2], cluster[2].View));
    }

    [Fact]
    public void Failed_operator_fence_request_is_not_retried()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.SubmitOperatorCommand(new Operation.PowerCommand(new NodeId(1), false));
        cluster.RunForSeconds(60);

        Assert.Equal(["2 switches 1 off"], cluster.FenceDevices.PowerCommands);
        var machine = cluster[2].Failover.State.Fencing.Single(static machine => machine.Node.Value == 1);
        Assert.Equal((false, "it is on"), (machine.IsWantedOff, machine.Outcome));
    }

    [Fact]
    public void Watchdog_still_counts_as_fencing_after_a_daemon_restart()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithUnreachableDevices.Add(1);
        cluster[1].ArmWatchdog(10);
        cluster.RunForSeconds(1);
        cluster[1].RestartDaemon();
        cluster.FormViews([1, 2, 3]);   // node 1's keeper has not reported yet
        cluster.RunForSeconds(0.2);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(28);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Keeper_report_without_a_watchdog_clears_the_watchdog_recorded_before_the_restart()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive only=1");
        cluster[1].ArmWatchdog(10);
        cluster.RunForSeconds(1);
        cluster[1].RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        cluster[1].SendKeeperReport();
        cluster.RunForSeconds(3);

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Equal(TimeSpan.Zero, cluster[2].Failover.State.Fencing.Single(static machine => machine.Node.Value == 1).Watchdog);
    }

    [Fact]
    public void Node_powered_off_late_by_its_fence_device_is_powered_on_again()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FenceDevices.NodesWithFalseSuccess.Add(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal(["2 switches 1 off"], cluster.FenceDevices.PowerCommands);

        cluster[1].Start();
        cluster.FormViews([1, 2, 3]);   // node 1 rejoins, and only then does its fence device cut the power
        cluster.RunForSeconds(1);
        cluster.FenceDevices.PoweredOffNodes.Add(1);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(60);

        Assert.Empty(cluster.FenceDevices.PoweredOffNodes);
    }

    [Fact]
    public void Node_that_rejoined_during_a_slow_fencing_action_is_fenced_when_lost_again()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FormViews([1], [2]);
        cluster[2].RestartDaemon();   // restarted during the partition, so node 2 may not fence
        cluster.FenceDevices.Configure();
        cluster[2].SendKeeperReport();
        cluster.FormViews([1], [2]);
        cluster.FenceDevices.AlwaysTimesOut = true;
        cluster.RunForSeconds(3);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(0.5);
        cluster.FormViews([2]);
        cluster.FenceDevices.AlwaysTimesOut = false;
        cluster.RunForSeconds(60);

        Assert.Contains("2 switches 1 off", cluster.FenceDevices.PowerCommands);
    }

    [Fact]
    public void Majority_may_fence_a_node_that_it_has_never_seen_after_two_minutes()
    {
        var cluster = new FailoverTestCluster(3, ExclusiveDb);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        foreach (var id in (int[])[1, 2]) cluster[id].RestartDaemon();
        cluster.FenceDevices.Configure();
        cluster[2].SendKeeperReport();
        cluster[3].SendKeeperReport();
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(100);
        Assert.Empty(cluster.FenceDevices.PowerCommands);

        cluster.RunForSeconds(100);
        Assert.Equal("2 switches 1 off", cluster.FenceDevices.PowerCommands[0]);
    }
}
