using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that starts and stops follow what the keepers have observed, and not the grants alone.</summary>
public sealed class ObservationTests
{
    private const string Data = "data exclusive device=/dev/a:/a prefer=1";
    private const string Group = $"{Data}; db exclusive unit=db with=data";
    private const string Restart = "1 starts db, 1 stops db, 1 starts data, 1 starts db";   // the first start is the adoption
    private const string LateRestart = $"1 stops data, {Restart}";   // a grant that preceded the probe is given back

    [Theory]
    [InlineData(Group, "db", Restart)]
    [InlineData("db unit=db with=data; data device=/dev/a:/a prefer=1", "db", LateRestart)]
    [InlineData(Group, "data db", "1 starts data, 1 starts db")]
    [InlineData($"{Group}; web unit=web with=db", "db web", $"1 starts web, 1 stops web, {Restart}, 1 starts web")]
    [InlineData("ip prefer=1; data device=/dev/a:/a with=ip; db unit=db with=ip after=data", "db", $"1 starts ip, {LateRestart}")]
    public void Service_that_runs_when_it_is_added_is_restarted_unless_its_mount_is_active(string resources, string running, string actions)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "other");
        foreach (var name in running.Split(' ')) cluster[1].StartByHand(name);

        cluster.ReloadResources($"other; {resources}");

        Assert.Equal(actions, string.Join(", ", cluster.KeeperActionLog));
    }

    [Fact]
    public void Service_that_started_since_the_last_probe_is_found_before_the_mount()
    {
        var cluster = CreateStopped();
        cluster[1].StartByHand("db");

        cluster.ActOnResource("data", ResourceAction.Start);

        Assert.Equal(LateRestart, string.Join(", ", cluster.KeeperActionLog));
    }

    [Fact]
    public void Copy_that_ended_since_the_last_probe_is_not_started_without_its_mount()
    {
        var cluster = CreateStopped();
        cluster[1].StartByHand("db");
        cluster.RunForSeconds(12);
        cluster[1].StopByHand("db");

        cluster.ActOnResource("data", ResourceAction.Start);

        Assert.Equal(["1 stops db", "1 starts data", "1 starts db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Held_service_blocks_the_mount_and_the_forecast_of_its_release_shows_the_restart()
    {
        var cluster = CreateStopped();
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[1].StartByHand("db");
        cluster.RunForSeconds(12);

        cluster.ActOnResource("data", ResourceAction.Start);

        Assert.Empty(cluster.KeeperActionLog);
        Assert.True(cluster.StatusOf("data") is { State: ResourceState.Blocked, NeedsOperator: true, RootCause: "db" });
        Assert.Equal(StopReason.StartedBeforeMount, PredictRelease(cluster, "db").LastStop?.Reason);
        cluster.ActOnResource("db", ResourceAction.Release);
        Assert.Equal(Restart, string.Join(", ", cluster.KeeperActionLog));
    }

    [Theory]
    [InlineData(Group)]
    [InlineData($"{Data}; ip type=ip with=data; db exclusive unit=db with=ip")]
    public void Service_waits_for_a_held_mount_that_was_unmounted_also_in_a_new_view(string resources)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, resources);
        cluster.ActOnResource("data", ResourceAction.Hold);
        cluster[1].StopByHand("data");
        cluster[1].StopByHand("db");
        cluster.RunForSeconds(1);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(3);

        Assert.DoesNotContain("1 starts db", cluster.KeeperActionLog);
        Assert.True(cluster.StatusOf("db") is { State: ResourceState.Blocked, NeedsOperator: true, RootCause: "data" });
        Assert.Equal(ResourceState.Running, PredictRelease(cluster, "data").State);
        cluster.ActOnResource("data", ResourceAction.Release);
        Assert.Equal(ResourceState.Running, cluster.StatusOf("db").State);
    }

    [Fact]
    public void Follower_waits_for_a_held_leader_that_was_stopped()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db unit=db prefer=1; web unit=web with=db");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster[1].StopByHand("db");
        cluster[1].StopByHand("web");
        cluster.Settle();

        cluster.AssertBlocked("web", ReasonCodes.AwaitsLeader);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Probe_that_begins_to_fail_blocks_a_start_elsewhere_until_it_answers_or_is_overruled(bool isOverruled)
    {
        var cluster = CreateStopped();
        cluster[2].ResourcesWithHangingProbe.Add("data");
        cluster.RunForSeconds(12);

        cluster.ActOnResource("data", ResourceAction.Start);
        cluster.AssertBlocked("data", ReasonCodes.NotProbed);

        if (isOverruled) cluster.SubmitOperatorCommand(new Operation.SkipProbe("data", new NodeId(2)));
        else cluster[2].ResourcesWithHangingProbe.Clear();
        cluster.RunForSeconds(30);
        Assert.Equal("data@1 running; db@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.StatusOf("data").AwaitedProbes);
    }

    [Fact]
    public void Probe_that_hangs_on_a_standby_stops_nothing()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);

        cluster[2].ResourcesWithHangingProbe.UnionWith(["data", "db"]);
        cluster.RunForSeconds(30);
        cluster.ActOnResource("db", ResourceAction.Restart);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Script_whose_status_needs_its_mount_can_still_move()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Data}; db exclusive type=script with=data");
        foreach (var node in cluster.Nodes) node.ResourcesWithHangingProbe.Add("db");
        cluster.RunForSeconds(70);

        cluster.ActOnResource("data", ResourceAction.Move, 2);

        Assert.Equal("data@2 running; db@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Ended_copy_is_not_started_without_a_mount_that_it_only_starts_after()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "ip prefer=1; data device=/dev/a:/a with=ip; db unit=db with=ip after=data");
        cluster.ActOnResource("ip", ResourceAction.Stop);
        cluster[1].StartByHand("db");
        cluster.RunForSeconds(12);
        cluster[1].StopByHand("db");
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("ip", ResourceAction.Start);

        Assert.Equal(["1 starts ip", "1 stops db", "1 starts data", "1 starts db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Failing_probe_of_a_mount_that_is_not_exclusive_does_not_block_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "other");
        cluster[1].StartByHand("db");
        cluster[1].ResourcesWithHangingProbe.Add("data");

        cluster.ReloadResources("other; data type=ocf only=1; db unit=db with=data");
        cluster.RunForSeconds(5);

        Assert.Equal(LateRestart, string.Join(", ", cluster.KeeperActionLog));
    }

    [Fact]
    public void Adoption_for_a_stop_leaves_out_only_the_health_check() => Assert.Equal(
        new ResourceTypes.SystemdSettings("db"),
        new ResourceSpec("db", "systemd", """{"unit":"db","health":{"tcp":"10.0.0.1:5"}}""")
            .WithoutHealthCheck().FindSettings<ResourceTypes.SystemdSettings>());

    private static FailoverTestCluster CreateStopped()
    {
        var cluster = new FailoverTestCluster(3, Group);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster.ActOnResource("data", ResourceAction.Stop);
        cluster.KeeperActionLog.Clear();
        return cluster;
    }

    /// <summary>Returns the status that db would have after a release.</summary>
    private static ResourceStatus PredictRelease(FailoverTestCluster cluster, string name) =>
        Assert.IsType<Forecast>(cluster[1].Failover.Forecast).After(
                [.. cluster.Nodes.Select(static node => node.Id)], cluster.CreateQuorumState(cluster[1], cluster[1].View),
                [new Operation.ResourceCommand(name, ResourceAction.Release, default)])
            .State.Resources.Single(static resource => resource.Spec.Name == "db");
}
