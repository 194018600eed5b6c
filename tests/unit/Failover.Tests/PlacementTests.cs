namespace Membership.Failover.Tests;

/// <summary>Tests resource placement, with one placement rule per test.</summary>
public sealed class PlacementTests
{
    [Fact]
    public void A_resource_runs_on_the_first_node_it_prefers_that_is_there()
    {
        var cluster = Cluster.Formed(3, "web prefer=3,2");
        Assert.Equal("web@3 running", cluster.Resources);

        cluster.Views([1, 2]);
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Whoever_has_to_be_apart_from_a_lost_service_is_left_where_it_is(bool isHeld)
    {
        var cluster = Cluster.Formed(3, "a; b apart=a");
        Assert.Equal("a@1 running; b@2 running", cluster.Resources);
        if (isHeld) cluster.Act("b", ResourceAction.Hold);

        cluster.Views([2, 3]);
        cluster.Run(2);

        Assert.Equal("a@3 running; b@2 running", cluster.Resources);
        Assert.Equal(["3 starts a"], cluster.Log);
    }

    [Fact]
    public void What_is_broken_everywhere_does_not_take_what_it_runs_with_from_node_to_node_for_ever()
    {
        var cluster = new Cluster(2, "ip; web with=ip restarts=0");
        foreach (var machine in cluster.Machines) machine.Broken.Add("web");
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Log.Clear();

        cluster.Run(120);

        Assert.DoesNotContain(cluster.Log, static line => line.EndsWith(" ip", StringComparison.Ordinal));
        Assert.Contains(cluster.Log, static line => line.EndsWith("starts web", StringComparison.Ordinal));
    }

    [Fact]
    public void Another_section_takes_effect_when_all_members_have_read_it()
    {
        var cluster = Cluster.Formed(3, "web prefer=3");
        cluster[1].ReadSection("web prefer=3; mail prefer=2");
        cluster[2].ReadSection("web prefer=3; mail prefer=2");
        cluster.Run(2);
        Assert.Equal("web@3 running", cluster.Resources);

        cluster[3].ReadSection("web prefer=3; mail prefer=2");
        cluster.Run(2);

        Assert.Equal("web@3 running; mail@2 running", cluster.Resources);
    }

    [Fact]
    public void A_resource_moves_to_where_fewer_of_its_probes_fail_once_that_has_stood_and_not_when_all_lose_the_same()
    {
        var cluster = Cluster.Formed(2, "web prefer=1 failback=always probes=gateway,dns");
        cluster.Views([1, 2]);
        cluster[1].FailProbes("gateway");
        cluster.Run(4);
        cluster[2].FailProbes("gateway");
        cluster.Run(6);
        Assert.Equal("web@1 running", cluster.Resources);

        cluster[2].FailProbes();
        cluster.Run(4);
        Assert.Equal("web@1 running", cluster.Resources);
        cluster.Run(2);
        Assert.Equal("web@2 running", cluster.Resources);

        cluster.Views([1], [2]);
        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("web@2 running", cluster.Resources);
        cluster[1].FailProbes();
        cluster.Run(6);
        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void A_resource_runs_only_where_it_may()
    {
        var cluster = Cluster.Formed(3, "web only=3");
        Assert.Equal("web@3 running", cluster.Resources);

        cluster.Views([1, 2]);
        cluster.Run(2);

        Assert.Equal("web blocked: it can run nowhere: node 1 is not among those where web may run; node 2 is not among those where web may run", cluster.Resources);
    }

    [Fact]
    public void Resources_tied_together_move_as_one_and_the_follower_starts_last_and_stops_first()
    {
        var cluster = Cluster.Formed(3, "ip prefer=2; web with=ip");
        Assert.Equal("ip@2 running; web@2 running", cluster.Resources);

        cluster.Standby(2);

        Assert.Equal("ip@1 running; web@1 running", cluster.Resources);
        Assert.Equal(["2 stops web", "2 stops ip", "1 starts ip", "1 starts web"], cluster.Log);
    }

    [Fact]
    public void Resources_tied_together_run_where_each_of_them_can() =>
        Assert.Equal("ip@3 running; web@3 running", Cluster.Formed(3, "ip prefer=2; web with=ip only=3").Resources);

    [Fact]
    public void A_follower_that_keeps_failing_takes_the_others_along_and_stays_behind_only_where_no_node_is_left_to_it()
    {
        var cluster = new Cluster(2, "ip; web with=ip restarts=0");
        cluster[1].Broken.Add("web");
        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("ip@2 running; web@2 running", cluster.Resources);

        cluster[2].Broken.Add("web");
        cluster.Act("web", ResourceAction.Stop);
        cluster.Act("web", ResourceAction.Start);

        Assert.Equal("ip@2 running; web failed: it runs with ip, and cannot run there: web failed 1 times on node 2 (exit status 1); it is tried again after pauses that grow up to a minute", cluster.Resources);
    }

    [Fact]
    public void A_resource_starts_after_those_it_needs_wherever_they_run()
    {
        var cluster = new Cluster(3, "web prefer=1 after=db; db prefer=2");
        cluster[2].Slow.Add("db");
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("web blocked: it starts after db, which does not run yet; db@2 starting", cluster.Resources);

        cluster[2].Slow.Clear();
        cluster.Standby(2);

        Assert.Equal("web@1 running; db@3 running", cluster.Resources);
    }

    [Fact]
    public void Resources_that_are_apart_never_share_a_node()
    {
        var cluster = Cluster.Formed(3, "a only=1,2; b only=1,2 apart=a");
        Assert.Equal("a@1 running; b@2 running", cluster.Resources);

        cluster.Standby(2);

        Assert.Equal(
            "a@1 running; b blocked: it can run nowhere: a is on node 1, and b has to be apart from it; node 2 is in standby; node 3 is not among those where b may run",
            cluster.Resources);
    }

    [Theory]
    [InlineData("web prefer=3", "web@1 running", "web@1 running")]
    [InlineData("web prefer=3 failback=always", "web@3 running", "web@3 running")]
    [InlineData("web prefer=3 failback=10s", "web@1 running", "web@3 running")]
    public void A_resource_goes_back_never_or_at_once_or_after_a_time(string resources, string soon, string later)
    {
        var cluster = Cluster.Formed(3, resources);
        cluster.Standby(3);
        Assert.Equal("web@1 running", cluster.Resources);

        cluster.Standby(3, isOn: false);
        cluster.Run(9.9);
        Assert.Equal(soon, cluster.Resources);
        cluster.Run(0.2);
        Assert.Equal(later, cluster.Resources);
    }

    [Fact]
    public void A_node_that_leaves_gives_back_what_it_has_first()
    {
        var cluster = Cluster.Formed(3, "web");

        cluster[1].Leave();
        cluster.Settle();

        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Equal(["1 stops web", "2 starts web"], cluster.Log);
        Assert.True(cluster[1].Failover.HoldsNothing);
    }

    [Fact]
    public void What_a_keeper_had_that_does_not_answer_may_still_run_and_does_not_move()
    {
        var cluster = Cluster.Formed(3, "web");

        cluster[1].Failover.OnKeeperGone(cluster[1]);
        cluster.Run(60);

        Assert.Equal("web@1 unknown", cluster.Resources);
        Assert.Contains("the keeper of node 1 does not answer", cluster[2].Failover.State.Resources[0].Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void A_resource_that_fails_more_often_than_it_may_be_restarted_moves_on()
    {
        var cluster = new Cluster(3, "web restarts=2");
        cluster[1].Broken.Add("web");
        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("web@2 running", cluster.Resources);
        Assert.Equal(["1 starts web", "1 starts web", "1 starts web", "2 starts web"], cluster.Log);
    }

    [Fact]
    public void A_resource_that_failed_everywhere_is_failed_until_an_operator_clears_it()
    {
        var cluster = new Cluster(2, "web restarts=0");
        foreach (var machine in cluster.Machines) machine.Broken.Add("web");
        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("web failed: it can run nowhere: web failed 1 times on node 1 (exit status 1); web failed 1 times on node 2 (exit status 1); it is tried again after pauses that grow up to a minute", cluster.Resources);

        cluster[2].Broken.Clear();
        cluster.Act("web", ResourceAction.Clear, 2);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Fact]
    public void Where_an_operator_moved_a_resource_is_forgotten_when_that_node_goes_away()
    {
        var cluster = Cluster.Formed(3, "web prefer=1 failback=always");
        cluster.Act("web", ResourceAction.Move, 3);
        Assert.Equal("web@3 running", cluster.Resources);

        cluster.Views([1, 2]);
        cluster.Run(2);
        Assert.Equal("web@1 running", cluster.Resources);
        cluster[3].Start();
        cluster.Views([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void What_an_operator_stopped_runs_nowhere_until_it_is_started_again()
    {
        var cluster = Cluster.Formed(3, "web");

        cluster.Act("web", ResourceAction.Stop);
        Assert.Equal("web stopped: an operator stopped it", cluster.Resources);
        cluster.Act("web", ResourceAction.Start);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void What_an_operator_holds_is_left_alone_until_it_is_released()
    {
        var cluster = Cluster.Formed(3, "web");

        cluster.Act("web", ResourceAction.Hold);
        cluster.Standby(1);
        cluster.Act("web", ResourceAction.Stop);
        Assert.Equal("web@1 running", cluster.Resources);
        Assert.Empty(cluster.Log);
        cluster.Act("web", ResourceAction.Start);
        cluster.Act("web", ResourceAction.Release);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Fact]
    public void Resources_without_a_wish_go_where_there_is_least_to_do() =>
        Assert.Equal("a@1 running; b@2 running; c@3 running; d@1 running", Cluster.Formed(3, "a; b; c prefer=3; d").Resources);

    [Fact]
    public void Where_no_node_is_left_the_reason_names_each()
    {
        var cluster = Cluster.Formed(2, "web");

        cluster.Standby(1);
        cluster.Standby(2);

        Assert.Equal("web blocked: it can run nowhere: node 1 is in standby; node 2 is in standby", cluster.Resources);
    }

    [Fact]
    public void Failures_are_forgotten_when_it_has_run_for_ten_minutes()
    {
        var cluster = new Cluster(2, "web prefer=1 restarts=0 failback=always");
        cluster[1].Broken.Add("web");
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster[1].Broken.Clear();
        Assert.Equal("web@2 running", cluster.Resources);

        cluster.Run(600);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void Nothing_is_given_to_a_node_whose_keeper_has_not_answered_since_it_started()
    {
        var cluster = Cluster.Formed(3, "web prefer=1 failback=always");

        cluster[1].Start(hasKeeper: false);
        cluster.Views([1, 2, 3]);
        cluster.Run(60);

        Assert.Equal("web@2 running", cluster.Resources);
    }
}
