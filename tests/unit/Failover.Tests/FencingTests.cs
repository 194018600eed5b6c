using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests fencing, which powers a node off so that its exclusive resources can start elsewhere. Each <see cref="TestNode"/> throws if it starts an exclusive resource while another node still has a process of it.</summary>
public sealed class FencingTests
{
    internal const string ExclusiveDb = "db exclusive prefer=1";

    internal static Cluster CreateWithFenceDevices(int nodes, string resources, int quorateAloneCount = 0)
    {
        var cluster = new Cluster(nodes, resources, quorateAloneCount);
        cluster.Devices.Configure();
        cluster.FormViews([.. Enumerable.Range(1, nodes)]);
        cluster.Run(2);
        cluster.Log.Clear();
        return cluster;
    }

    /// <summary>Cuts a node's power and forms a view of the remaining nodes.</summary>
    private static void LosePower(Cluster cluster, int node)
    {
        cluster.Devices.PoweredOff.Add(node);
        cluster.FormViews([.. cluster.Nodes.Select(static machine => (int)machine.Id.Value).Where(id => id != node)]);
    }

    [Fact]
    public void Node_that_its_fence_device_reports_as_off_counts_as_down_without_fencing()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        LosePower(cluster, 1);
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Empty(cluster.Devices.PowerCommands);
    }

    [Fact]
    public void Node_quorate_alone_under_an_old_voting_configuration_is_fenced_even_if_already_off()
    {
        var cluster = CreateWithFenceDevices(2, "db exclusive prefer=2", quorateAloneCount: 2);
        var previousOverride = cluster.QuorumStateOverride;
        cluster.QuorumStateOverride = state => previousOverride(state) with { Flags = [] };   // the cluster has left two-node mode
        cluster.DeliverQuorumState();
        LosePower(cluster, 2);
        cluster.Run(20);
        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);

        cluster.Run(10);
        Assert.Equal(["1 switches 2 off"], cluster.Devices.PowerCommands);
        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void Partitioned_owner_of_an_exclusive_resource_is_fenced_and_powered_on_again()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.FormViews([2, 3]);
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.Devices.PowerCommands);
        Assert.Empty(cluster.Devices.PoweredOff);
    }

    [Fact]
    public void No_node_is_fenced_for_a_non_exclusive_resource()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        cluster.FormViews([2, 3]);
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Empty(cluster.Devices.PowerCommands);
    }

    [Fact]
    public void Repeated_fence_request_is_executed_if_made_before_a_failed_attempt_expires()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.ReportingFalseSuccess.Add(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(2);
        cluster.Devices.ReportingFalseSuccess.Remove(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(60);

        Assert.Equal(["2 switches 1 off", "2 switches 1 off"], cluster.Devices.PowerCommands);
        Assert.Contains(1, cluster.Devices.PoweredOff);
    }

    [Fact]
    public void Power_on_request_is_executed_if_made_before_a_failed_fencing_attempt_expires()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.ReportingFalseSuccess.Add(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(2);
        cluster.Devices.ReportingFalseSuccess.Remove(1);
        LosePower(cluster, 1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), true));
        cluster.Run(60);

        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.Devices.PowerCommands);
        Assert.Empty(cluster.Devices.PoweredOff);
    }

    [Fact]
    public void Status_query_detects_a_fence_device_that_falsely_reports_success()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.ReportingFalseSuccess.Add(1);
        cluster.FormViews([2, 3]);
        cluster.Run(100);

        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
        Assert.Equal(3, cluster.Devices.PowerCommands.Count(static each => each.EndsWith("off", StringComparison.Ordinal)));
        Assert.Contains("switched off, or should have been, 3 times within an hour", cluster.Resources, StringComparison.Ordinal);
        Assert.True(cluster[2].Failover.State.Resources[0].NeedsOperator);
    }

    [Fact]
    public void BMC_that_fails_with_its_host_requires_an_operator_to_confirm_the_node_as_down()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.Unreachable.Add(1);
        cluster.FormViews([2, 3]);
        cluster.Run(60);

        Assert.Contains("its power devices do not answer node", cluster.Resources, StringComparison.Ordinal);
        Assert.Contains("an operator confirms that it is down", cluster.Resources, StringComparison.Ordinal);
        cluster.ConfirmDown(1);
        cluster.Run(1);
        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void Without_a_responding_fence_device_failover_waits_over_twice_the_watchdog_timeout()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.Unreachable.Add(1);
        cluster[1].ArmWatchdog(10);
        cluster.Run(1);
        cluster.FormViews([2, 3]);
        cluster.Run(24);
        Assert.Contains("its watchdog", cluster.Resources, StringComparison.Ordinal);

        cluster[1].Start();   // the watchdog has reset node 1
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void Watchdog_does_not_count_as_fencing_for_a_node_that_can_be_quorate_alone()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.Devices.Unreachable.UnionWith([1, 2]);
        cluster[1].ArmWatchdog(10);
        cluster.Run(1);
        cluster.FormViews([2]);
        cluster.Run(100);

        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Owner_wins_the_fence_race_in_a_partitioned_pair()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FormViews([1], [2]);
        cluster.Run(2);
        Assert.Empty(cluster.Devices.PowerCommands);   // the other daemon may only be restarting

        cluster.Run(3);
        Assert.Equal(["1 switches 2 off"], cluster.Devices.PowerCommands.Take(1));

        cluster.Run(60);
        Assert.DoesNotContain("2 switches 1 off", cluster.Devices.PowerCommands);
    }

    [Theory]
    [InlineData(1, 2, 12)]
    [InlineData(2, 1, 24)]
    public void Non_owner_of_a_partitioned_pair_fences_only_in_its_own_turn(int owner, int other, double turn)
    {
        var cluster = CreateWithFenceDevices(2, $"db exclusive prefer={owner}", quorateAloneCount: 2);
        cluster.Devices.Unreachable.Add(other);   // the owner cannot fence its peer
        cluster.FormViews([1], [2]);
        cluster.Run(turn - 1);
        Assert.Empty(cluster.Devices.PowerCommands);

        cluster.Run(3);
        Assert.Equal($"{other} switches {owner} off", cluster.Devices.PowerCommands[0]);
    }

    [Fact]
    public void New_primary_view_during_a_partition_does_not_shift_the_fencing_turns()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.Devices.Unreachable.Add(2);   // the owner cannot fence its peer
        cluster.FormViews([1], [2]);
        cluster.Run(8);
        cluster.SetQuorumState(2, isQuorate: false);
        cluster.SetQuorumState(2, isQuorate: true);
        cluster.Run(3);
        Assert.Empty(cluster.Devices.PowerCommands);

        cluster.Run(3);
        Assert.Equal("2 switches 1 off", cluster.Devices.PowerCommands[0]);
    }

    [Fact]
    public void Merged_pair_blocks_an_exclusive_resource_whose_last_keeper_is_unresponsive()
    {
        var cluster = new Cluster(2, "db exclusive prefer=1", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.Run(2);
        cluster.FormViews([2]);
        cluster.Run(2);
        cluster.ConfirmDown(1);
        cluster.Run(1);
        Assert.Equal("db@2 running", cluster.Resources);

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
        cluster.Run(5);
        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Node_that_started_during_a_partition_does_not_fence_its_peer()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FormViews([1]);
        cluster[2].Start();
        cluster.Devices.Configure();
        cluster.FormViews([1], [2]);
        cluster.Devices.Unreachable.Add(2);
        cluster.Run(200);

        Assert.Empty(cluster.Devices.PowerCommands);
    }

    [Fact]
    public void Member_with_a_hung_stop_is_fenced_after_its_other_resources_have_moved()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive fence prefer=1; web prefer=1");
        cluster[1].SlowToStop.Add("db");
        cluster.Standby(1);
        cluster.Run(1);
        cluster[1].ReportTrouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.Run(1);

        Assert.Equal(["2 switches 1 off"], cluster.Devices.PowerCommands);
        Assert.Contains("1 stops web", cluster.Log);
        cluster.FormViews([2, 3]);
        cluster.Run(2);
        Assert.Equal("db@2 running; web@3 running", cluster.Resources);
        Assert.Empty(cluster.Devices.PoweredOff);
    }

    [Fact]
    public void Member_with_a_hung_stop_is_not_fenced_while_quorum_needs_its_votes()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive fence prefer=1; web prefer=1");
        cluster.FormViews([1, 2]);
        cluster[1].SlowToStop.Add("db");
        cluster.Act("db", ResourceAction.Move, 2);
        cluster.Run(1);
        cluster[1].ReportTrouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.Run(1);
        Assert.Empty(cluster.Devices.PowerCommands);
        Assert.DoesNotContain("1 stops web", cluster.Log);

        cluster.FormViews([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("2 switches 1 off", cluster.Devices.PowerCommands[0]);
        Assert.Contains("1 stops web", cluster.Log);
    }

    [Fact]
    public void Node_that_rejoins_while_being_fenced_gets_no_resources_until_the_attempt_ends()
    {
        var cluster = CreateWithFenceDevices(3, $"{ExclusiveDb}; own only=1");
        cluster.Devices.UnresponsiveExecutors.UnionWith([2, 3]);   // the outcome of the fencing command stays unknown
        cluster.FormViews([2, 3]);
        cluster.Run(1.5);
        cluster.FormViews([1, 2, 3]);
        cluster.Run(10);
        Assert.Contains("own blocked: it can run nowhere: node 1 is about to be switched off", cluster.Resources, StringComparison.Ordinal);

        cluster.Run(15);
        Assert.Contains("own@1 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Fencing_in_progress_survives_a_merge_even_if_the_target_has_the_newer_table()
    {
        var cluster = CreateWithFenceDevices(2, $"{ExclusiveDb}; own only=2", quorateAloneCount: 2);
        cluster.Devices.UnresponsiveExecutors.Add(1);
        cluster.FormViews([1], [2]);
        cluster.Run(5);
        cluster.SetQuorumState(2, isQuorate: false);
        cluster.SetQuorumState(2, isQuorate: true);   // node 2's table becomes the newer one
        cluster.FormViews([1, 2]);
        cluster.Run(1);
        Assert.Contains("node 2 is about to be switched off", cluster.Resources, StringComparison.Ordinal);

        cluster.FormViews([1]);
        cluster.Devices.PoweredOff.Add(2);
        cluster.Devices.UnresponsiveExecutors.Clear();
        cluster.Run(60);
        Assert.Empty(cluster.Devices.PoweredOff);
    }

    [Fact]
    public void Watchdog_does_not_count_as_fencing_for_consumer_resources()
    {
        var cluster = CreateWithFenceDevices(3, "job exclusive type=consumer prefer=1");
        cluster.Devices.Unreachable.Add(1);
        cluster[1].ArmWatchdog(10);
        cluster.Run(1);
        cluster.FormViews([2, 3]);
        cluster.Run(100);

        Assert.StartsWith("job blocked", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void No_exclusive_resource_starts_while_other_nodes_rely_on_a_disarmed_watchdog()
    {
        var cluster = CreateWithFenceDevices(3, "web only=1; db exclusive only=1 after=web");
        cluster.Act("db", ResourceAction.Stop);
        cluster[1].ArmWatchdog(10);
        cluster.Run(1);
        cluster.Log.Clear();
        cluster[1].Failover.OnWatchdog(TimeSpan.Zero);   // the other nodes do not know yet that the watchdog is disarmed
        cluster[2].Operate(new Operation.Act("db", ResourceAction.Start, default));
        cluster[2].Step();
        Assert.Empty(cluster.Log);

        cluster.Run(1);
        Assert.Contains("db@1 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Operator_can_fence_a_node_after_its_resources_have_moved_and_power_it_on_again()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(3);
        cluster.FormViews([2, 3]);
        cluster.Run(3);
        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Equal(["2 switches 1 off"], cluster.Devices.PowerCommands);
        Assert.Equal([1], cluster.Devices.PoweredOff);

        cluster.Operate(new Operation.SwitchPower(new NodeId(1), true));
        cluster.Run(3);
        Assert.Empty(cluster.Devices.PoweredOff);
    }

    [Fact]
    public void Power_on_request_cancels_a_fence_request_that_has_not_started()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        foreach (var machine in cluster.Nodes) machine.HasHungDisk = true;
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(1);
        Assert.NotNull(cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).Shooter);

        cluster.Operate(new Operation.SwitchPower(new NodeId(1), true));
        cluster.Run(30);

        Assert.Empty(cluster.Devices.PowerCommands);
        Assert.StartsWith("web@", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Forecast_does_not_count_a_service_as_lost_if_fencing_can_recover_it()
    {
        var withDevices = CreateWithFenceDevices(3, ExclusiveDb);
        var withoutDevices = Cluster.CreateFormed(3, ExclusiveDb);
        withDevices.Run(30);   // until the devices have been queried

        Assert.Empty(LostServices(withDevices));
        Assert.Equal([new LostService("db", NeedsOperator: true)], LostServices(withoutDevices));

        static IReadOnlyList<LostService> LostServices(Cluster cluster) => cluster[2].Failover.Forecast!.Without([new NodeId(1)], cluster.CreateQuorumState(cluster[2], cluster[2].View));
    }

    [Fact]
    public void Failed_operator_fence_request_is_not_retried()
    {
        var cluster = CreateWithFenceDevices(3, "web prefer=1");
        cluster.Devices.ReportingFalseSuccess.Add(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(60);

        Assert.Equal(["2 switches 1 off"], cluster.Devices.PowerCommands);
        var machine = cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1);
        Assert.Equal((false, "it is on"), (machine.IsWantedOff, machine.Outcome));
    }

    [Fact]
    public void Watchdog_still_counts_as_fencing_after_a_daemon_restart()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.Unreachable.Add(1);
        cluster[1].ArmWatchdog(10);
        cluster.Run(1);
        cluster[1].RestartDaemon();
        cluster.FormViews([1, 2, 3]);   // node 1's keeper has not reported yet
        cluster.Run(0.2);
        cluster.FormViews([2, 3]);
        cluster.Run(28);

        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void Keeper_report_without_a_watchdog_clears_the_watchdog_recorded_before_the_restart()
    {
        var cluster = CreateWithFenceDevices(3, "db exclusive only=1");
        cluster[1].ArmWatchdog(10);
        cluster.Run(1);
        cluster[1].RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        cluster[1].SendKeeperReport();
        cluster.Run(3);

        Assert.Equal("db@1 running", cluster.Resources);
        Assert.Equal(TimeSpan.Zero, cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).Watchdog);
    }

    [Fact]
    public void Node_powered_off_late_by_its_fence_device_is_powered_on_again()
    {
        var cluster = CreateWithFenceDevices(3, ExclusiveDb);
        cluster.Devices.ReportingFalseSuccess.Add(1);
        cluster.FormViews([2, 3]);
        cluster.Run(2);
        Assert.Equal(["2 switches 1 off"], cluster.Devices.PowerCommands);

        cluster[1].Start();
        cluster.FormViews([1, 2, 3]);   // node 1 rejoins, and only then does its fence device cut the power
        cluster.Run(1);
        cluster.Devices.PoweredOff.Add(1);
        cluster.FormViews([2, 3]);
        cluster.Run(60);

        Assert.Empty(cluster.Devices.PoweredOff);
    }

    [Fact]
    public void Node_that_rejoined_during_a_slow_fencing_action_is_fenced_when_lost_again()
    {
        var cluster = CreateWithFenceDevices(2, ExclusiveDb, quorateAloneCount: 2);
        cluster.FormViews([1], [2]);
        cluster[2].RestartDaemon();   // restarted during the partition, so node 2 may not fence
        cluster.Devices.Configure();
        cluster[2].SendKeeperReport();
        cluster.FormViews([1], [2]);
        cluster.Devices.IsSlow = true;
        cluster.Run(3);
        cluster.FormViews([1, 2]);
        cluster.Run(0.5);
        cluster.FormViews([2]);
        cluster.Devices.IsSlow = false;
        cluster.Run(60);

        Assert.Contains("2 switches 1 off", cluster.Devices.PowerCommands);
    }

    [Fact]
    public void Majority_may_fence_a_node_that_it_has_never_seen_after_two_minutes()
    {
        var cluster = new Cluster(3, ExclusiveDb);
        cluster.FormViews([1, 2]);
        cluster.Run(2);
        foreach (var id in (int[])[1, 2]) cluster[id].RestartDaemon();
        cluster.Devices.Configure();
        cluster[2].SendKeeperReport();
        cluster[3].SendKeeperReport();
        cluster.FormViews([2, 3]);
        cluster.Run(100);
        Assert.Empty(cluster.Devices.PowerCommands);

        cluster.Run(100);
        Assert.Equal("2 switches 1 off", cluster.Devices.PowerCommands[0]);
    }
}
