using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests the stop rule and the limits of force. tests/tools/ActivitySearch combines the commands and edits exhaustively.</summary>
public sealed class StopRuleTests
{
    private const string Group = "data exclusive device=/dev/a:/a prefer=1; db exclusive unit=db with=data; web with=db";

    [Fact]
    public void Standby_moves_what_it_can_and_leaves_a_held_resource_with_its_mount()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Group}; mail prefer=1");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.SetStandby(1);

        Assert.DoesNotContain(cluster.KeeperActionLog, static action => action is "1 stops db" or "1 stops data");
        Assert.Equal(("db", new NodeId(2)), (cluster.StatusOf("data").PinnedBy, cluster.StatusOf("mail").Owner));
    }

    [Fact]
    public void Node_that_leaves_a_held_resource_and_its_mount_running_is_not_fenced_after_the_release()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, Group);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[1].Depart();
        cluster.FormViews([2, 3]);

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(60);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
        cluster.AssertBlocked("data", ReasonCodes.LostGrant);
    }

    [Fact]
    public void Restarted_daemon_that_stops_before_it_has_quorum_leaves_a_held_resource_with_its_mount()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        cluster.ActOnResource("db", ResourceAction.Hold);
        Assert.True(cluster[1].AnnounceRestart(null));
        cluster[1].RestartDaemon();
        cluster.FormViews([1], [2, 3]);
        cluster[1].SendKeeperReport();

        cluster[1].Leave();
        cluster.Settle();

        Assert.Equal(["1 stops web"], cluster.KeeperActionLog);
        Assert.True(cluster[1].Failover.HasReleasedResources);
    }

    [Fact]
    public void Address_that_fails_under_a_held_resource_is_retried_only_on_that_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "ip prefer=1; db exclusive unit=db with=ip");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster[1].FailingResources.Add("ip");
        cluster[1].FailResource("ip");
        cluster.RunForSeconds(1);
        Assert.Equal(ResourceState.Failed, cluster.StatusOf("ip").State);
        Assert.Contains("db is on hold on another node than node 2", cluster.StatusOf("ip").Reason.ToString(), StringComparison.Ordinal);

        cluster[1].FailingResources.Clear();
        cluster.RunForSeconds(10);
        Assert.Equal((ResourceState.Running, new NodeId(1)), (cluster.StatusOf("ip").State, cluster.StatusOf("ip").Owner));
    }

    [Fact]
    public void Rename_keeps_the_service_running()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);

        cluster.ReloadResources(Group.Replace("data", "disk", StringComparison.Ordinal));

        Assert.Equal(["1 renames data to disk"], cluster.KeeperActionLog);
        Assert.Equal("disk@1 running; db@1 running; web@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("data exclusive device=/dev/a:/a; db exclusive unit=db with=data", false, "1 stops db, 1 starts data, 1 starts db")]
    [InlineData("db exclusive unit=db with=data; data device=/dev/a:/a", false, "1 stops db, 1 starts data, 1 starts db")]
    [InlineData("data exclusive device=/dev/a:/a; db exclusive unit=db with=data", true, "1 starts data")]
    [InlineData("db exclusive unit=db with=data; data exclusive device=/dev/a:/a", true, "1 starts data")]
    public void New_file_system_is_not_mounted_under_a_running_service(string resources, bool isMounted, string actions)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive unit=db prefer=1");
        if (isMounted) cluster[1].StartByHand("data");

        cluster.ReloadResources(resources);

        Assert.Equal(actions, string.Join(", ", cluster.KeeperActionLog));
    }

    [Theory]
    [InlineData("standby")]
    [InlineData("node stop")]
    [InlineData("resource stop")]
    public void Deferred_removal_yields_to_a_command_that_prepares_no_start(string command)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive run=pg prefer=1");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(30);
        cluster.ReloadResources("db2 exclusive unit=pg prefer=1");
        Assert.Empty(cluster.KeeperActionLog);

        if (command == "standby") cluster.SetStandby(1);
        else if (command == "node stop") cluster[1].Leave();
        else cluster.ActOnResource("db", ResourceAction.Stop);

        cluster.Settle();
        Assert.Equal(["1 stops db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Removed_resource_on_hold_is_forgotten_and_not_stopped()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive unit=db prefer=1; mail prefer=2");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.ReloadResources("mail prefer=2");

        Assert.Equal(["1 abandons db"], cluster.KeeperActionLog);
        Assert.Equal("mail@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("run=pg")]
    [InlineData("run=pg exclusive")]
    [InlineData("unmonitored=pg")]
    [InlineData("unmonitored=pg exclusive")]
    [InlineData("hook=assign")]
    public void Held_resource_that_no_probe_finds_is_not_started_again_after_its_removal(string options)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"db {options} prefer=1; mail prefer=2");
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.ReloadResources("mail prefer=2");
        cluster.ReloadResources($"db {options} prefer=2; mail prefer=2");
        cluster.ActOnResource("db", ResourceAction.Release);

        Assert.Empty(cluster.KeeperActionLog);
        Assert.Equal("db@1 running; mail@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("run=pg", "run=pg")]
    [InlineData("run=pg exclusive", "run=pg exclusive")]
    [InlineData("run=pg exclusive", "unit=pg exclusive")]
    public void Successor_of_a_removed_process_on_hold_waits_for_its_release(string removed, string added)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"db {removed} prefer=1; mail prefer=2");
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster.ReloadResources("mail prefer=2");

        cluster.ReloadResources($"mail prefer=2; db2 {added} prefer=1");

        Assert.Empty(cluster.KeeperActionLog);
        Assert.Equal(("db", true), (cluster.StatusOf("db2").RootCause, cluster.StatusOf("db2").NeedsOperator));
        cluster.ActOnResource("db", ResourceAction.Release);
        Assert.Equal(["1 stops db", "1 starts db2"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Removed_process_on_hold_is_forgotten_while_a_member_has_the_previous_protocol_version()
    {
        var cluster = new FailoverTestCluster(3, "db run=pg prefer=1; mail prefer=2")
        {
            QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolFeatures.KeepsUnfindableResources - 1 },
        };
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(10);
        cluster.ActOnResource("db", ResourceAction.Hold);

        cluster.ReloadResources("mail prefer=2");

        Assert.Equal("1 abandons db", cluster.KeeperActionLog[^1]);
    }

    [Theory]
    [InlineData("db unit=db prefer=1", true)]
    [InlineData("data prefer=1; db unit=db with=data", false)]
    public void Failing_probe_makes_a_standby_unready_unless_it_may_only_lack_the_prerequisites(string resources, bool isReported)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, resources);
        cluster[2].ResourcesWithHangingProbe.Add("db");

        cluster.RunForSeconds(15);

        Assert.Equal(isReported, cluster.StatusOf("db").NotReady.Count > 0);
    }

    [Fact]
    public void Rename_while_a_node_is_absent_needs_no_probe_there()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db exclusive unit=db prefer=1");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(10);

        cluster.ReloadResources("db2 exclusive unit=db prefer=1");
        cluster.SetStandby(1);

        Assert.Equal("db2@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("db exclusive prefer=1; web prefer=1", "web")]
    [InlineData("web prefer=1; db exclusive with=web alone", null)]
    public void Member_is_not_fenced_for_a_failed_stop_at_the_cost_of_a_hold_or_of_a_healthy_group(string resources, string? held)
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, resources);
        cluster.RunForSeconds(12);
        if (held is not null) cluster.ActOnResource(held, ResourceAction.Hold);
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.ActOnResource("db", ResourceAction.Restart);

        cluster[1].ReportTrouble("db", Trouble.Stuck, "it is busy");
        cluster.RunForSeconds(30);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
        Assert.Equal(ResourceState.Running, cluster.StatusOf("web").State);
    }

    [Fact]
    public void Follower_stores_the_reason_of_the_resource_that_had_to_stop()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);

        cluster.ActOnResource("data", ResourceAction.Move, 2);

        Assert.Equal(["1 stops web", "1 stops db", "1 stops data"], cluster.KeeperActionLog.Take(3));
        Assert.Equal(StopCodes.OperatorMove, cluster.StatusOf("data").LastStop?.Code);
        Assert.Equal(
            (StopReason.OperatorMove, "data"), (cluster.StatusOf("web").LastStop?.Reason, cluster.StatusOf("web").LastStop?.Origin));
    }

    [Theory]
    [InlineData("", 12, 2)]
    [InlineData(" alone", 12, 1)]
    [InlineData("", 5, 1)]
    public void Follower_moves_its_group_only_if_it_is_critical_and_has_stayed_up(string option, int seconds, ushort node)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "db prefer=1");
        cluster.ReloadResources($"db prefer=1; exporter with=db restarts=0{option}");
        cluster.RunForSeconds(seconds);

        cluster[1].FailResource("exporter");
        cluster.RunForSeconds(1);

        Assert.Equal(new NodeId(node), cluster.StatusOf("db").Owner);
    }

    [Fact]
    public void Member_is_fenced_only_once_for_a_stop_that_fails_wherever_the_resource_does_not_start()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, "db exclusive prefer=1 only=1,2");
        cluster[1].ResourcesThatHangOnStart.Add("db");
        cluster[2].ResourcesThatHangOnStart.Add("db");
        FailStop(cluster);
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(5);
        cluster.FormViews([1, 2, 3]);
        cluster.ActOnResource("db", ResourceAction.Move, 1);
        cluster.RunForSeconds(5);

        FailStop(cluster);

        Assert.Equal(["2 switches 1 off", "2 switches 1 on"], cluster.FenceDevices.PowerCommands);
        Assert.Equal((ReasonCodes.StopFailed, true), (cluster.StatusOf("db").Code, cluster.StatusOf("db").NeedsOperator));
    }

    [Fact]
    public void Member_is_not_fenced_for_a_failed_stop_that_would_survive_it()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, "db exclusive prefer=1");
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.SetStandby(1);

        var trouble = new Operation.Troubled("db", cluster.StatusOf("db").StartNumber, Trouble.Stuck, "its monitor says that it runs");
        cluster[1].Failover.OnTroubled(trouble with { SurvivesFencing = true });
        cluster.RunForSeconds(30);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
        Assert.Equal((ReasonCodes.StopFailed, true), (cluster.StatusOf("db").Code, cluster.StatusOf("db").NeedsOperator));
    }

    [Fact]
    public void Member_is_not_fenced_for_a_failed_stop_while_no_other_could_start_the_resource()
    {
        var cluster = FencingTests.CreateWithFenceDevices(3, "db exclusive unit=db prefer=1");
        cluster[2].ResourcesWithHangingProbe.Add("db");
        cluster[3].ResourcesWithHangingProbe.Add("db");
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster.ActOnResource("db", ResourceAction.Release);
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.SetStandby(1);

        cluster[1].ReportTrouble("db", Trouble.Stuck, "it is busy");
        cluster.RunForSeconds(30);

        Assert.Empty(cluster.FenceDevices.PowerCommands);
    }

    private static void FailStop(FailoverTestCluster cluster)
    {
        cluster[1].ResourcesThatIgnoreStop.Add("db");
        cluster.ActOnResource("db", ResourceAction.Move, 2);
        cluster[1].ReportTrouble("db", Trouble.Stuck, "it is busy");
        cluster.RunForSeconds(2);
    }
}
