namespace Membership.Failover.Tests;

/// <summary>Tests resource placement, with one placement rule per test.</summary>
public sealed class PlacementTests
{
    [Fact]
    public void Resource_runs_on_its_first_available_preferred_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=3,2");
        Assert.Equal("web@3 running", cluster.ResourceStatesText);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Failover_does_not_displace_an_anti_colocated_resource(bool isHeld)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "a; b apart=a");
        Assert.Equal("a@1 running; b@2 running", cluster.ResourceStatesText);
        if (isHeld) cluster.ActOnResource("b", ResourceAction.Hold);

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("a@3 running; b@2 running", cluster.ResourceStatesText);
        Assert.Equal(["3 starts a"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Resource_that_fails_everywhere_does_not_keep_moving_its_colocated_resource()
    {
        var cluster = new FailoverTestCluster(2, "ip; web with=ip restarts=0");
        foreach (var node in cluster.Nodes) node.FailingResources.Add("web");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.KeeperActionLog.Clear();

        cluster.RunForSeconds(120);

        Assert.DoesNotContain(cluster.KeeperActionLog, static line => line.EndsWith(" ip", StringComparison.Ordinal));
        Assert.Contains(cluster.KeeperActionLog, static line => line.EndsWith("starts web", StringComparison.Ordinal));
    }

    [Fact]
    public void New_resources_section_takes_effect_once_all_members_have_read_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=3");
        cluster[1].ReloadResources("web prefer=3; mail prefer=2");
        cluster[2].ReloadResources("web prefer=3; mail prefer=2");
        cluster.RunForSeconds(2);
        Assert.Equal("web@3 running", cluster.ResourceStatesText);

        cluster[3].ReloadResources("web prefer=3; mail prefer=2");
        cluster.RunForSeconds(2);

        Assert.Equal("web@3 running; mail@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_moves_after_a_delay_to_a_node_with_fewer_failing_probes_but_not_on_a_tie()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1 failback=always probes=gateway,dns");
        cluster.FormViews([1, 2]);
        cluster[1].FailProbes("gateway");
        cluster.RunForSeconds(4);
        cluster[2].FailProbes("gateway");
        cluster.RunForSeconds(6);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);

        cluster[2].FailProbes();
        cluster.RunForSeconds(4);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
        cluster.RunForSeconds(2);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);

        cluster.FormViews([1], [2]);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);
        cluster[1].FailProbes();
        cluster.RunForSeconds(6);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_runs_only_on_its_allowed_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web only=3");
        Assert.Equal("web@3 running", cluster.ResourceStatesText);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        Assert.Equal(
            "web blocked: no node can run it: node 1 is not in the only: list of web; node 2 is not in the only: list of web",
            cluster.ResourceStatesText);
    }

    [Fact]
    public void Colocated_resources_move_together_and_the_dependent_starts_last_and_stops_first()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "ip prefer=2; web with=ip");
        Assert.Equal("ip@2 running; web@2 running", cluster.ResourceStatesText);

        cluster.SetStandby(2);

        Assert.Equal("ip@1 running; web@1 running", cluster.ResourceStatesText);
        Assert.Equal(["2 stops web", "2 stops ip", "1 starts ip", "1 starts web"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Colocated_resources_run_on_a_node_that_all_of_them_allow() =>
        Assert.Equal(
            "ip@3 running; web@3 running", FailoverTestCluster.CreateFormed(3, "ip prefer=2; web with=ip only=3").ResourceStatesText);

    [Fact]
    public void Failing_dependent_moves_its_colocation_group_and_fails_alone_once_no_node_is_left()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip; web with=ip restarts=0");
        cluster.RunForSeconds(12);
        cluster[1].FailingResources.Add("web");
        cluster[1].FailResource("web");
        cluster.RunForSeconds(2);
        Assert.Equal("ip@2 running; web@2 running", cluster.ResourceStatesText);

        cluster[2].FailingResources.Add("web");
        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.ActOnResource("web", ResourceAction.Start);

        Assert.Equal(
            "ip@2 running; web failed: it runs with ip, but cannot run on that node: web failed 1 time on node 2 (exit status 1); "
            + "it is retried after pauses that grow up to a minute",
            cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_starts_after_its_dependencies_even_on_other_nodes()
    {
        var cluster = new FailoverTestCluster(3, "web prefer=1 after=db; db prefer=2");
        cluster[2].ResourcesThatHangOnStart.Add("db");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal("web blocked: it starts after db, which does not run yet; db@2 starting", cluster.ResourceStatesText);

        cluster[2].ResourcesThatHangOnStart.Clear();
        cluster.SetStandby(2);

        Assert.Equal("web@1 running; db@3 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Anti_colocated_resources_never_share_a_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "a only=1,2; b only=1,2 apart=a");
        Assert.Equal("a@1 running; b@2 running", cluster.ResourceStatesText);

        cluster.SetStandby(2);

        Assert.Equal(
            "a@1 running; b blocked: no node can run it: a is on node 1, and b has to be apart from it; node 2 is in standby; "
            + "node 3 is not in the only: list of b",
            cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("web prefer=3", "web@1 running", "web@1 running")]
    [InlineData("web prefer=3 failback=always", "web@3 running", "web@3 running")]
    [InlineData("web prefer=3 failback=10s", "web@1 running", "web@3 running")]
    public void Failback_happens_never_immediately_or_after_a_delay_as_configured(string resources, string soon, string later)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, resources);
        cluster.SetStandby(3);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);

        cluster.SetStandby(3, isOn: false);
        cluster.RunForSeconds(9.9);
        Assert.Equal(soon, cluster.ResourceStatesText);
        cluster.RunForSeconds(0.2);
        Assert.Equal(later, cluster.ResourceStatesText);
    }

    [Fact]
    public void Leaving_node_hands_over_its_resources_first()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");

        cluster[1].Leave();
        cluster.Settle();

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
        Assert.Equal(["1 stops web", "2 starts web"], cluster.KeeperActionLog);
        Assert.True(cluster[1].Failover.HoldsNothing);
    }

    [Fact]
    public void Resource_of_an_unresponsive_keeper_becomes_unknown_and_does_not_move()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");

        cluster[1].Failover.OnKeeperGone(cluster[1]);
        cluster.RunForSeconds(60);

        Assert.Equal("web@1 unknown", cluster.ResourceStatesText);
        Assert.Contains(
            "the keeper of node 1 does not answer", cluster[2].Failover.State.Resources[0].Reason.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Resource_that_exceeds_its_restart_limit_moves_to_another_node()
    {
        var cluster = new FailoverTestCluster(3, "web restarts=2");
        cluster[1].FailingResources.Add("web");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
        Assert.Equal(["1 starts web", "1 starts web", "1 starts web", "2 starts web"], cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData("a", 1)]
    [InlineData("a b", 2)]
    [InlineData("c", 2)]
    public void Failing_probes_move_a_resource_only_if_their_weights_exceed_the_tolerance(string failing, int owner)
    {
        static string Probe(string name) => new ResourceProbe([name]) { Weight = name == "c" ? 11 : 6, Tolerance = 10 }.ToString();
        var probes = string.Join(',', "a b c".Split(' ').Select(Probe).Select(Uri.EscapeDataString));
        var cluster = FailoverTestCluster.CreateFormed(2, $"web prefer=1 failback=always weighted={probes}");

        cluster[1].FailProbes([.. failing.Split(' ').Select(Probe)]);
        cluster.RunForSeconds(10);

        Assert.Equal($"web@{owner} running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Probe_with_settings_keeps_its_words()
    {
        string[] words = ["/bin/sh", "-c", "test 100% = 5%20", ""];

        var probe = ResourceProbe.Parse(new ResourceProbe(words) { Fall = 7 }.ToString());

        Assert.Equal(words, probe.Command);
        Assert.Equal(new ResourceProbe(probe.Command) { Fall = 7 }, probe);
        Assert.Equal("/bin/echo 100%", new ResourceProbe(["/bin/echo", "100%"]).ToString());
    }

    [Fact]
    public void Corrected_settings_are_tried_at_once_after_a_failure_on_every_node()
    {
        var cluster = new FailoverTestCluster(2, "web restarts=0 run=typo");
        foreach (var node in cluster.Nodes) node.FailingResources.Add("web");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal(ResourceState.Failed, cluster.StatusOf("web").State);
        foreach (var node in cluster.Nodes) node.FailingResources.Clear();

        cluster.ReloadResources("web restarts=0 run=httpd");

        Assert.Empty(cluster.StatusOf("web").Failures);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void A_resource_that_failed_everywhere_is_failed_until_an_operator_clears_it()
    {
        var cluster = new FailoverTestCluster(2, "web restarts=0");
        foreach (var node in cluster.Nodes) node.FailingResources.Add("web");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal(
            "web failed: no node can run it: web failed 1 time on node 1 (exit status 1); web failed 1 time on node 2 (exit status 1); "
            + "it is retried after pauses that grow up to a minute",
            cluster.ResourceStatesText);

        cluster[2].FailingResources.Clear();
        cluster.ActOnResource("web", ResourceAction.Clear, 2);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Manual_move_is_cleared_when_the_target_node_leaves()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1 failback=always");
        cluster.ActOnResource("web", ResourceAction.Move, 3);
        Assert.Equal("web@3 running", cluster.ResourceStatesText);

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_stopped_by_an_operator_stays_stopped_until_started_again()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");

        cluster.ActOnResource("web", ResourceAction.Stop);
        Assert.Equal("web stopped: an operator stopped it", cluster.ResourceStatesText);
        cluster.ActOnResource("web", ResourceAction.Start);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_on_hold_is_neither_moved_nor_stopped_until_released()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");

        cluster.ActOnResource("web", ResourceAction.Hold);
        cluster.SetStandby(1);
        cluster.ActOnResource("web", ResourceAction.Stop);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
        cluster.ActOnResource("web", ResourceAction.Start);
        cluster.ActOnResource("web", ResourceAction.Release);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resources_without_a_preference_go_to_the_least_loaded_node() =>
        Assert.Equal(
            "a@1 running; b@2 running; c@3 running; d@1 running",
            FailoverTestCluster.CreateFormed(3, "a; b; c prefer=3; d").ResourceStatesText);

    [Fact]
    public void Reason_lists_every_node_when_no_node_can_run_the_resource()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web");

        cluster.SetStandby(1);
        cluster.SetStandby(2);

        Assert.Equal("web blocked: no node can run it: node 1 is in standby; node 2 is in standby", cluster.ResourceStatesText);
    }

    [Fact]
    public void Failure_counts_are_cleared_after_the_resource_has_run_for_ten_minutes()
    {
        var cluster = new FailoverTestCluster(2, "web prefer=1 restarts=0 failback=always");
        cluster[1].FailingResources.Add("web");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster[1].FailingResources.Clear();
        Assert.Equal("web@2 running", cluster.ResourceStatesText);

        cluster.RunForSeconds(600);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Node_gets_no_resources_until_its_keeper_has_reported()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1 failback=always");

        cluster[1].Start(hasKeeper: false);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(60);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }
}
