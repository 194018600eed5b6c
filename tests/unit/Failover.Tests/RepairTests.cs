using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests that the retries of a service that has failed everywhere leave a repair on its disk alone (I131).</summary>
public sealed class RepairTests
{
    private const string Disk = "data device=/dev/a:/a prefer=1";
    private const string Group = $"{Disk}; db unit=db with=data; vip type=ip with=db";
    private const int Hour = 3600;

    [Theory]
    [InlineData(Group)]
    [InlineData($"{Disk} failback=always; db unit=db with=data")]
    [InlineData($"{Disk} failback=10s; db unit=db with=data")]
    [InlineData("vip type=ip prefer=1; data device=/dev/a:/a with=vip; db unit=db with=data")]
    [InlineData("vip type=ip prefer=1; data device=/dev/a:/a with=vip; db unit=db with=vip")]
    [InlineData("data filesystem=/a prefer=1; db unit=db with=data")]
    [InlineData("data type=drbd prefer=1; db unit=db with=data")]
    public void Retries_leave_the_disk_where_it_is(string resources)
    {
        var cluster = FailEverywhere(resources);

        cluster.RunForSeconds(Hour);

        AssertDiskStayed(cluster);
        Assert.Contains("2 starts db", cluster.KeeperActionLog);
    }

    [Fact]
    public void Retries_move_the_disk_as_in_the_previous_release_until_the_upgrade_is_complete()
    {
        var cluster = new FailoverTestCluster(2, Group)
        {
            QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolVersions.V7 },
        };
        cluster.FormViews([1, 2]);
        FailEverywhere(cluster);

        cluster.RunForSeconds(120);

        Assert.Contains("2 stops data", cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData(Group)]
    [InlineData("data filesystem=/a prefer=1; db unit=db with=data")]
    [InlineData("data device=/dev/a:/a prefer=1; db unit=db with=data restarts=0")]
    public void Retry_waits_for_a_foreign_process_and_starts_the_service_after_it(string resources)
    {
        var cluster = FailEverywhere(resources);
        cluster[2].UseMount("/a");

        cluster.RunForSeconds(Hour);
        cluster.AssertBlocked("db", ReasonCodes.DiskInUse);
        Assert.Empty(cluster.KeeperActionLog);

        cluster[2].FailingResources.Clear();
        cluster[2].FreeMount("/a");
        cluster.RunForSeconds(1);
        AssertRuns(cluster, node: 2);
    }

    [Fact]
    public void Process_that_begins_during_a_retry_stops_the_restarts_of_that_retry()
    {
        var cluster = FailEverywhere(Group);
        cluster[2].FailingResources.Clear();
        cluster[2].ResourcesThatHangOnStart.Add("db");
        cluster.RunForSeconds(5);

        cluster[2].UseMount("/a");
        cluster[2].FailResource("db");
        cluster.RunForSeconds(Hour);

        cluster.AssertBlocked("db", ReasonCodes.DiskInUse);
        Assert.Equal(["2 starts db"], cluster.KeeperActionLog);
    }

    [Fact]
    public void First_start_restart_and_failover_ignore_a_forgotten_shell()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "other");
        foreach (var node in cluster.Nodes) node.UseMount("/a");

        cluster.ReloadResources(Group);
        cluster.RunForSeconds(30);
        AssertRuns(cluster, node: 1);

        cluster[1].FailResource("db");
        cluster.RunForSeconds(1);
        AssertRuns(cluster, node: 2);
    }

    [Fact]
    public void Service_that_has_stayed_up_after_a_retry_restarts_beside_a_shell_again()
    {
        var cluster = FailEverywhere(Group);
        cluster[2].FailingResources.Clear();
        cluster.RunForSeconds(30);

        cluster[2].UseMount("/a");
        cluster[2].CrashOnce("db");
        cluster.RunForSeconds(1);

        AssertRuns(cluster, node: 2);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(1, true)]
    [InlineData(2, true)]
    public void Restart_of_a_daemon_neither_moves_the_disk_nor_starts_the_service_under_the_repair(int node, bool isWaiting)
    {
        var cluster = FailEverywhere($"{Disk} failback=always; db unit=db with=data");
        cluster[2].UseMount("/a");
        if (isWaiting) cluster.RunForSeconds(5);

        RestartDaemon(cluster, node, [1, 2]);
        cluster.RunForSeconds(120);
        Assert.Empty(cluster.KeeperActionLog);

        cluster[2].FreeMount("/a");
        cluster.RunForSeconds(Hour);
        AssertDiskStayed(cluster);
    }

    [Fact]
    public void Last_daemon_reads_the_repair_from_its_disk()
    {
        var cluster = FailoverTestCluster.CreateFormed(1, Group);
        FailEverywhere(cluster);
        cluster[1].UseMount("/a");

        RestartDaemon(cluster, 1, [1]);
        cluster.RunForSeconds(120);

        cluster.AssertBlocked("db", ReasonCodes.DiskInUse);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Prerequisite_that_returns_on_another_node_does_not_move_the_disk()
    {
        var cluster = FailEverywhere(Group);

        cluster[1].RepairResource("db");
        cluster.RunForSeconds(Hour);

        AssertDiskStayed(cluster);
    }

    [Fact]
    public void Prerequisite_of_an_address_that_returns_on_another_node_moves_the_group()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, $"{Disk}; vip type=ip with=data");
        cluster.RunForSeconds(30);
        foreach (var node in cluster.Nodes) node.FailingResources.Add("vip");
        cluster[1].FailResource("vip");
        cluster.RunForSeconds(10);

        cluster[1].RepairResource("vip");
        cluster.RunForSeconds(1);

        Assert.Equal("data@1 running; vip@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Change_of_the_services_settings_does_not_let_the_disk_fail_back(bool isStopped)
    {
        var cluster = FailEverywhere($"{Disk} failback=always; db unit=db with=data");
        cluster[2].UseMount("/a");
        if (isStopped) cluster.ActOnResource("db", ResourceAction.Stop);

        cluster.ReloadResources($"{Disk} failback=always; db unit=other with=data");
        cluster.RunForSeconds(120);

        AssertDiskStayed(cluster);
    }

    [Fact]
    public void New_member_that_has_failed_does_not_keep_its_group_from_failing_over()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, Group);
        cluster.RunForSeconds(30);
        foreach (var node in cluster.Nodes) node.FailingResources.Add("report");
        cluster.ReloadResources($"{Group}; report with=data");
        cluster.RunForSeconds(30);

        cluster[1].FailResource("db");
        cluster.RunForSeconds(1);

        AssertRuns(cluster, node: 2);
    }

    [Fact]
    public void Node_that_has_not_been_tried_gets_the_group_only_after_a_retry_has_found_the_disk_unused()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Group);
        cluster.SetStandby(3);
        FailEverywhere(cluster);
        cluster[3].FailingResources.Clear();
        cluster[2].UseMount("/a");

        cluster.SetStandby(3, isOn: false);
        cluster.RunForSeconds(Hour);
        Assert.Empty(cluster.KeeperActionLog);

        cluster[2].FreeMount("/a");
        cluster.RunForSeconds(1);
        AssertRuns(cluster, node: 3);
    }

    [Theory]
    [InlineData("loss")]
    [InlineData("standby")]
    [InlineData("move")]
    public void Group_still_leaves_the_node_of_the_repair(string cause)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{Disk} only=1,2; db unit=db with=data");
        FailEverywhere(cluster);
        cluster[1].FailingResources.Clear();
        cluster[2].UseMount("/a");
        cluster.RunForSeconds(120);

        if (cause == "loss") cluster.FormViews([1, 3]);
        else if (cause == "standby") cluster.SetStandby(2);
        else cluster.ActOnResource("data", ResourceAction.Move, 1);
        cluster.RunForSeconds(20);

        AssertRuns(cluster, node: 1);
    }

    [Theory]
    [InlineData(Group, 2)]
    [InlineData($"{Disk} failback=10s; db unit=db with=data", 1)]
    public void Stop_keeps_the_service_down_and_its_disk_in_place_and_start_brings_it_back_beside_a_shell(string resources, int node)
    {
        var cluster = FailEverywhere(resources);

        cluster.ActOnResource("db", ResourceAction.Stop);
        cluster.RunForSeconds(Hour);
        Assert.Empty(cluster.KeeperActionLog);

        foreach (var each in cluster.Nodes) each.FailingResources.Clear();
        cluster[2].UseMount("/a");
        cluster.ActOnResource("db", ResourceAction.Start);
        AssertRuns(cluster, node);
        Assert.Empty(cluster.StatusOf("db").Failures);
    }

    [Fact]
    public void Start_of_a_service_that_was_not_stopped_does_not_end_the_wait()
    {
        var cluster = FailEverywhere(Group);
        cluster[2].UseMount("/a");

        cluster.ActOnResource("db", ResourceAction.Start);
        cluster.RunForSeconds(120);

        cluster.AssertBlocked("db", ReasonCodes.DiskInUse);
    }

    [Fact]
    public void Clear_tries_the_other_nodes_again()
    {
        var cluster = FailEverywhere(Group);
        cluster[1].FailingResources.Clear();

        cluster.ActOnResource("db", ResourceAction.Clear);
        cluster.RunForSeconds(1);

        AssertRuns(cluster, node: 1);
    }

    [Fact]
    public void Failed_member_that_is_not_critical_does_not_keep_its_group_from_failing_over()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, $"{Group}; report with=data alone");
        cluster.RunForSeconds(30);
        cluster[1].FailResource("report");
        cluster.RunForSeconds(30);

        cluster[1].FailResource("db");
        cluster.RunForSeconds(1);

        AssertRuns(cluster, node: 2);
    }

    [Fact]
    public void Group_leaves_a_node_on_which_the_disk_itself_fails()
    {
        var cluster = FailEverywhere("vip type=ip prefer=1; data device=/dev/a:/a with=vip; db unit=db with=data");
        cluster.ActOnResource("db", ResourceAction.Stop);

        cluster[2].FailResource("data");
        cluster.RunForSeconds(1);

        Assert.Equal(cluster[1].Id, cluster.StatusOf("data").Owner);
    }

    private static FailoverTestCluster FailEverywhere(string resources) => FailEverywhere(FailoverTestCluster.CreateFormed(2, resources));

    /// <summary>Lets db fail on node 1 first, so that its group ends up on the next node.</summary>
    private static FailoverTestCluster FailEverywhere(FailoverTestCluster cluster)
    {
        cluster.RunForSeconds(30);
        foreach (var node in cluster.Nodes) node.FailingResources.Add("db");
        cluster[1].FailResource("db");
        cluster.Settle();
        Assert.Equal(ResourceState.Failed, cluster.StatusOf("db").State);
        cluster.KeeperActionLog.Clear();
        return cluster;
    }

    private static void RestartDaemon(FailoverTestCluster cluster, int node, int[] members)
    {
        Assert.True(cluster[node].AnnounceRestart(TimeSpan.FromSeconds(30)));
        cluster[node].RestartDaemon();
        cluster.FormViews(members);
        cluster.RunForSeconds(3);
        Assert.NotEqual(ResourceState.Running, cluster.StatusOf("db").State);
        cluster[node].SendKeeperReport();
    }

    private static void AssertDiskStayed(FailoverTestCluster cluster)
    {
        Assert.DoesNotContain(cluster.KeeperActionLog, static line => line.EndsWith(" data", StringComparison.Ordinal));
        Assert.Equal(cluster[2].Id, cluster.StatusOf("data").Owner);
        Assert.Equal(cluster[2].Id, cluster.StatusOf("db").RepairNode);
    }

    private static void AssertRuns(FailoverTestCluster cluster, int node) =>
        Assert.Contains($"db@{node} running", cluster.ResourceStatesText, StringComparison.Ordinal);
}
