using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests fencing, which powers a node off so that its exclusive resources can start elsewhere. Each <see cref="Machine"/> throws if it starts an exclusive resource while another node still has a process of it.</summary>
public sealed class PowerTests
{
    internal const string Exclusive = "db exclusive prefer=1";

    internal static Cluster WithDevices(int nodes, string resources, int alone = 0)
    {
        var cluster = new Cluster(nodes, resources, alone);
        cluster.Devices.Install();
        cluster.Views([.. Enumerable.Range(1, nodes)]);
        cluster.Run(2);
        cluster.Log.Clear();
        return cluster;
    }

    /// <summary>Cuts a node's power and forms a view of the remaining nodes.</summary>
    private static void LosePower(Cluster cluster, int node)
    {
        cluster.Devices.Off.Add(node);
        cluster.Views([.. cluster.Machines.Select(static machine => (int)machine.Id.Value).Where(id => id != node)]);
    }

    [Fact]
    public void A_device_that_says_off_by_itself_is_the_word_and_nobody_is_switched()
    {
        var cluster = WithDevices(3, Exclusive);
        LosePower(cluster, 1);
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Empty(cluster.Devices.Switched);
    }

    [Fact]
    public void Who_can_act_alone_by_earlier_terms_only_is_held_off_though_it_is_off_already()
    {
        var cluster = WithDevices(2, "db exclusive prefer=2", alone: 2);
        var rules = cluster.Rules;
        cluster.Rules = state => rules(state) with { Flags = [] };   // the cluster has left two-node mode
        cluster.JudgeAll();
        LosePower(cluster, 2);
        cluster.Run(20);
        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);

        cluster.Run(10);
        Assert.Equal(["1 switches 2 off"], cluster.Devices.Switched);
        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void A_machine_that_is_cut_off_and_had_something_exclusive_is_switched_off_and_on_again()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Views([2, 3]);
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.Devices.Switched);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void Nobody_is_switched_off_for_what_is_not_exclusive()
    {
        var cluster = WithDevices(3, "web prefer=1");
        cluster.Views([2, 3]);
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Empty(cluster.Devices.Switched);
    }

    [Fact]
    public void An_operator_who_asks_again_before_a_failed_try_has_run_out_is_heard()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Lying.Add(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(2);
        cluster.Devices.Lying.Remove(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(60);

        Assert.Equal(["2 switches 1 off", "2 switches 1 off"], cluster.Devices.Switched);
        Assert.Contains(1, cluster.Devices.Off);
    }

    [Fact]
    public void An_operator_who_wants_a_machine_back_before_a_failed_try_has_run_out_is_heard()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Lying.Add(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(2);
        cluster.Devices.Lying.Remove(1);
        LosePower(cluster, 1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), true));
        cluster.Run(60);

        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.Devices.Switched);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void A_device_that_lies_is_caught_by_its_status()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Lying.Add(1);
        cluster.Views([2, 3]);
        cluster.Run(100);

        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
        Assert.Equal(3, cluster.Devices.Switched.Count(static each => each.EndsWith("off", StringComparison.Ordinal)));
        Assert.Contains("switched off, or should have been, 3 times within an hour", cluster.Resources, StringComparison.Ordinal);
        Assert.True(cluster[2].Failover.State.Resources[0].NeedsOperator);
    }

    [Fact]
    public void A_management_board_that_dies_with_its_machine_leaves_the_word_to_an_operator()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Dead.Add(1);
        cluster.Views([2, 3]);
        cluster.Run(60);

        Assert.Contains("its power devices do not answer node", cluster.Resources, StringComparison.Ordinal);
        Assert.Contains("an operator confirms that it is down", cluster.Resources, StringComparison.Ordinal);
        cluster.ConfirmDown(1);
        cluster.Run(1);
        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void A_watchdog_is_proof_where_no_device_answers_when_its_time_is_over_more_than_twice()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Dead.Add(1);
        cluster[1].Guard(10);
        cluster.Run(1);
        cluster.Views([2, 3]);
        cluster.Run(24);
        Assert.Contains("its watchdog", cluster.Resources, StringComparison.Ordinal);

        cluster[1].Start();   // the watchdog has reset node 1
        cluster.Run(2);

        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void A_watchdog_proves_nothing_of_a_machine_that_can_act_alone()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Devices.Dead.UnionWith([1, 2]);
        cluster[1].Guard(10);
        cluster.Run(1);
        cluster.Views([2]);
        cluster.Run(100);

        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Of_a_pair_that_is_cut_the_owner_acts_first_and_the_other_one_waits_for_longer_than_that_takes()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Views([1], [2]);
        cluster.Run(2);
        Assert.Empty(cluster.Devices.Switched);   // the other daemon may only be restarting

        cluster.Run(3);
        Assert.Equal(["1 switches 2 off"], cluster.Devices.Switched.Take(1));

        cluster.Run(60);
        Assert.DoesNotContain("2 switches 1 off", cluster.Devices.Switched);
    }

    [Theory]
    [InlineData(1, 2, 12)]
    [InlineData(2, 1, 24)]
    public void Both_of_a_cut_pair_never_have_their_turn_at_the_same_time(int owner, int other, double turn)
    {
        var cluster = WithDevices(2, $"db exclusive prefer={owner}", alone: 2);
        cluster.Devices.Dead.Add(other);   // the owner cannot fence its peer
        cluster.Views([1], [2]);
        cluster.Run(turn - 1);
        Assert.Empty(cluster.Devices.Switched);

        cluster.Run(3);
        Assert.Equal($"{other} switches {owner} off", cluster.Devices.Switched[0]);
    }

    [Fact]
    public void A_view_that_begins_anew_behind_the_cut_does_not_move_the_turns()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Devices.Dead.Add(2);   // the owner cannot fence its peer
        cluster.Views([1], [2]);
        cluster.Run(8);
        cluster.Judge(2, isQuorate: false);
        cluster.Judge(2, isQuorate: true);
        cluster.Run(3);
        Assert.Empty(cluster.Devices.Switched);

        cluster.Run(3);
        Assert.Equal("2 switches 1 off", cluster.Devices.Switched[0]);
    }

    [Fact]
    public void What_the_other_one_of_a_pair_has_started_is_waited_for_until_its_keeper_answers()
    {
        var cluster = new Cluster(2, "db exclusive prefer=1", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Views([2]);
        cluster.Run(2);
        cluster.ConfirmDown(1);
        cluster.Run(1);
        Assert.Equal("db@2 running", cluster.Resources);

        cluster[1].Start();
        cluster[2].HasFrozenKeeper = true;
        cluster[2].RestartDaemon();
        cluster[2].KeeperIsGone();
        cluster.Views([1], [2]);
        for (var i = 0; i < 5; i++)
        {
            cluster.Judge(1, isQuorate: false);
            cluster.Judge(1, isQuorate: true);   // node 1's table becomes the newer one, but lacks the start on node 2
        }

        cluster.Views([1, 2]);
        cluster.Run(5);
        Assert.StartsWith("db blocked", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Who_was_started_behind_a_cut_does_not_shoot()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Views([1]);
        cluster[2].Start();
        cluster.Devices.Install();
        cluster.Views([1], [2]);
        cluster.Devices.Dead.Add(2);
        cluster.Run(200);

        Assert.Empty(cluster.Devices.Switched);
    }

    [Fact]
    public void A_member_that_cannot_end_something_is_switched_off_when_all_else_has_left_it()
    {
        var cluster = WithDevices(3, "db exclusive fence prefer=1; web prefer=1");
        cluster[1].SlowToStop.Add("db");
        cluster.Standby(1);
        cluster.Run(1);
        cluster[1].Trouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.Run(1);

        Assert.Equal(["2 switches 1 off"], cluster.Devices.Switched);
        Assert.Contains("1 stops web", cluster.Log);
        cluster.Views([2, 3]);
        cluster.Run(2);
        Assert.Equal("db@2 running; web@3 running", cluster.Resources);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void A_member_whose_votes_the_others_need_keeps_what_it_runs()
    {
        var cluster = WithDevices(3, "db exclusive fence prefer=1; web prefer=1");
        cluster.Views([1, 2]);
        cluster[1].SlowToStop.Add("db");
        cluster.Act("db", ResourceAction.Move, 2);
        cluster.Run(1);
        cluster[1].Trouble("db", Trouble.Stuck, "umount: target is busy");
        cluster.Run(1);
        Assert.Empty(cluster.Devices.Switched);
        Assert.DoesNotContain("1 stops web", cluster.Log);

        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("2 switches 1 off", cluster.Devices.Switched[0]);
        Assert.Contains("1 stops web", cluster.Log);
    }

    [Fact]
    public void Who_comes_back_while_it_is_switched_off_gets_nothing_until_that_has_ended()
    {
        var cluster = WithDevices(3, $"{Exclusive}; own only=1");
        cluster.Devices.Silent.UnionWith([2, 3]);   // the outcome of the fencing command stays unknown
        cluster.Views([2, 3]);
        cluster.Run(1.5);
        cluster.Views([1, 2, 3]);
        cluster.Run(10);
        Assert.Contains("own blocked: it can run nowhere: node 1 is about to be switched off", cluster.Resources, StringComparison.Ordinal);

        cluster.Run(15);
        Assert.Contains("own@1 running", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Of_two_sides_that_meet_while_one_switches_off_the_other_both_know_it_whichever_table_goes_on()
    {
        var cluster = WithDevices(2, $"{Exclusive}; own only=2", alone: 2);
        cluster.Devices.Silent.Add(1);
        cluster.Views([1], [2]);
        cluster.Run(5);
        cluster.Judge(2, isQuorate: false);
        cluster.Judge(2, isQuorate: true);   // node 2's table becomes the newer one
        cluster.Views([1, 2]);
        cluster.Run(1);
        Assert.Contains("node 2 is about to be switched off", cluster.Resources, StringComparison.Ordinal);

        cluster.Views([1]);
        cluster.Devices.Off.Add(2);
        cluster.Devices.Silent.Clear();
        cluster.Run(60);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void A_watchdog_says_nothing_of_users_own_programs()
    {
        var cluster = WithDevices(3, "job exclusive type=consumer prefer=1");
        cluster.Devices.Dead.Add(1);
        cluster[1].Guard(10);
        cluster.Run(1);
        cluster.Views([2, 3]);
        cluster.Run(100);

        Assert.StartsWith("job blocked", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Nothing_exclusive_starts_while_others_count_on_a_watchdog_that_is_not_armed()
    {
        var cluster = WithDevices(3, "web only=1; db exclusive only=1 after=web");
        cluster.Act("db", ResourceAction.Stop);
        cluster[1].Guard(10);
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
    public void An_operator_has_a_machine_switched_off_when_all_has_left_it_and_on_again()
    {
        var cluster = WithDevices(3, "web prefer=1");
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(3);
        cluster.Views([2, 3]);
        cluster.Run(3);
        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Equal(["2 switches 1 off"], cluster.Devices.Switched);
        Assert.Equal([1], cluster.Devices.Off);

        cluster.Operate(new Operation.SwitchPower(new NodeId(1), true));
        cluster.Run(3);
        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void An_operator_who_changes_his_mind_before_it_has_begun_spares_the_machine()
    {
        var cluster = WithDevices(3, "web prefer=1");
        foreach (var machine in cluster.Machines) machine.HasSilentDisk = true;
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(1);
        Assert.NotNull(cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).Shooter);

        cluster.Operate(new Operation.SwitchPower(new NodeId(1), true));
        cluster.Run(30);

        Assert.Empty(cluster.Devices.Switched);
        Assert.StartsWith("web@", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void A_service_that_a_device_brings_back_is_not_lost_with_its_machine()
    {
        var with = WithDevices(3, Exclusive);
        var without = Cluster.Formed(3, Exclusive);
        with.Run(30);   // until the devices have been queried

        Assert.Empty(Lost(with));
        Assert.Equal([new LostService("db", NeedsOperator: true)], Lost(without));

        static IReadOnlyList<LostService> Lost(Cluster cluster) => cluster[2].Failover.Forecast!.Without([new NodeId(1)], cluster.Verdict(cluster[2], cluster[2].View));
    }

    [Fact]
    public void An_operators_wish_that_fails_is_not_tried_for_ever()
    {
        var cluster = WithDevices(3, "web prefer=1");
        cluster.Devices.Lying.Add(1);
        cluster.Operate(new Operation.SwitchPower(new NodeId(1), false));
        cluster.Run(60);

        Assert.Equal(["2 switches 1 off"], cluster.Devices.Switched);
        var machine = cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1);
        Assert.Equal((false, "it is on"), (machine.IsWantedOff, machine.Outcome));
    }

    [Fact]
    public void A_watchdog_outlives_the_restart_of_its_daemon()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Dead.Add(1);
        cluster[1].Guard(10);
        cluster.Run(1);
        cluster[1].RestartDaemon();
        cluster.Views([1, 2, 3]);   // node 1's keeper has not reported yet
        cluster.Run(0.2);
        cluster.Views([2, 3]);
        cluster.Run(28);

        Assert.Equal("db@2 running", cluster.Resources);
    }

    [Fact]
    public void A_keeper_without_a_watchdog_after_the_restart_of_its_daemon_says_so_before_anything_exclusive_starts()
    {
        var cluster = WithDevices(3, "db exclusive only=1");
        cluster[1].Guard(10);
        cluster.Run(1);
        cluster[1].RestartDaemon();
        cluster.Views([1, 2, 3]);
        cluster[1].KeeperAnswers();
        cluster.Run(3);

        Assert.Equal("db@1 running", cluster.Resources);
        Assert.Equal(TimeSpan.Zero, cluster[2].Failover.State.Machines.Single(static machine => machine.Node.Value == 1).Watchdog);
    }

    [Fact]
    public void A_device_that_does_late_what_it_was_told_costs_nobody_his_machine_for_good()
    {
        var cluster = WithDevices(3, Exclusive);
        cluster.Devices.Lying.Add(1);
        cluster.Views([2, 3]);
        cluster.Run(2);
        Assert.Equal(["2 switches 1 off"], cluster.Devices.Switched);

        cluster[1].Start();
        cluster.Views([1, 2, 3]);   // node 1 rejoins, and only then does its fence device cut the power
        cluster.Run(1);
        cluster.Devices.Off.Add(1);
        cluster.Views([2, 3]);
        cluster.Run(60);

        Assert.Empty(cluster.Devices.Off);
    }

    [Fact]
    public void A_machine_that_was_back_while_its_device_was_slow_is_missing_anew()
    {
        var cluster = WithDevices(2, Exclusive, alone: 2);
        cluster.Views([1], [2]);
        cluster[2].RestartDaemon();   // restarted during the partition, so node 2 may not fence
        cluster.Devices.Install();
        cluster[2].KeeperAnswers();
        cluster.Views([1], [2]);
        cluster.Devices.IsSlow = true;
        cluster.Run(3);
        cluster.Views([1, 2]);
        cluster.Run(0.5);
        cluster.Views([2]);
        cluster.Devices.IsSlow = false;
        cluster.Run(60);

        Assert.Contains("2 switches 1 off", cluster.Devices.Switched);
    }

    [Fact]
    public void A_side_with_most_of_the_votes_may_switch_off_whom_it_never_met_after_two_minutes()
    {
        var cluster = new Cluster(3, Exclusive);
        cluster.Views([1, 2]);
        cluster.Run(2);
        foreach (var id in (int[])[1, 2]) cluster[id].RestartDaemon();
        cluster.Devices.Install();
        cluster[2].KeeperAnswers();
        cluster[3].KeeperAnswers();
        cluster.Views([2, 3]);
        cluster.Run(100);
        Assert.Empty(cluster.Devices.Switched);

        cluster.Run(100);
        Assert.Equal("2 switches 1 off", cluster.Devices.Switched[0]);
    }
}
