using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>Tests resources for which a keeper reports a problem, and resources that have failed on every node.</summary>
public sealed class ResourceProblemTests
{
    [Theory]
    [InlineData(Trouble.Unknown, "unknown", "its status hangs")]
    [InlineData(Trouble.Starting, "starting", "it is being restarted outside the cluster: its status hangs")]
    [InlineData(Trouble.Stopping, "stopping", "it failed: its status hangs")]
    public void Resource_problem_is_reported_in_every_view_until_the_resource_recovers(Trouble trouble, string state, string reason)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1");

        cluster[1].ReportTrouble("db", trouble, "its status hangs");
        cluster.RunForSeconds(0.1);
        Assert.Equal($"db@1 {state}", cluster.ResourceStatesText);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(0.1);

        var status = cluster[3].Failover.State.Resources[0];
        Assert.Equal(($"db@1 {state}", reason, false), (cluster.ResourceStatesText, status.Reason, status.NeedsOperator));
        cluster[1].ReportResourceRecovered("db");
        cluster.RunForSeconds(0.1);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);   // no resource was started or stopped
    }

    [Fact]
    public void Failed_stop_is_reported_in_every_view_until_the_resource_has_ended()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1");
        cluster[1].ResourcesThatIgnoreStop.Add("db");

        cluster[1].ReportTrouble("db", Trouble.Stuck, "its status hangs");
        cluster.RunForSeconds(0.1);
        Assert.Equal("db@1 stopping", cluster.ResourceStatesText);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(0.1);

        var status = cluster[3].Failover.State.Resources[0];
        Assert.Equal(("db@1 stopping", true), (cluster.ResourceStatesText, status.NeedsOperator));
        Assert.Equal("it failed to stop, and cannot start elsewhere until it has: its status hangs", status.Reason);
        cluster[1].StopByHand("db");
        cluster.RunForSeconds(2);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resources_become_unknown_if_the_keeper_is_unresponsive_but_not_if_it_shuts_down()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1; web prefer=2");
        cluster[2].ResourcesThatIgnoreStop.Add("web");

        cluster[1].TimeOutKeeper();
        cluster[2].StopKeeper();
        cluster.RunForSeconds(0.1);

        Assert.Equal("db@1 unknown; web@2 stopping", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_that_failed_everywhere_is_retried_with_backoff_and_at_once_after_a_repair()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip restarts=0");
        cluster[2].FailingResources.Add("ip");
        cluster[1].FailResource("ip");
        List<int> retryTimes = [];
        for (var second = 1; second <= 200; second++)
        {
            cluster.KeeperActionLog.Clear();
            cluster.RunForSeconds(1);
            if (cluster.KeeperActionLog.Count > 0 && second > 1) retryTimes.Add(second - 1);
        }

        Assert.Equal([2, 6, 14, 30, 62, 122, 182], retryTimes);

        cluster[2].RepairResource("ip");
        cluster.RunForSeconds(0.1);

        Assert.Equal("ip@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Failed_resource_is_retried_on_the_same_node_while_the_other_is_in_standby()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip restarts=0 prefer=1");
        cluster.SetStandby(2);
        cluster[1].FailResource("ip");
        cluster.RunForSeconds(0.1);
        Assert.StartsWith("ip failed", cluster.ResourceStatesText, StringComparison.Ordinal);

        cluster[1].FailingResources.Clear();
        cluster.RunForSeconds(3);

        Assert.Equal("ip@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("", "ip@2 running")]
    [InlineData(" failback=always", "ip@1 running")]
    public void Failures_are_cleared_when_the_missing_prerequisite_is_back_and_failback_decides_the_rest(string failback, string expected)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, $"ip restarts=0 prefer=1{failback}");
        cluster[1].FailResource("ip");
        cluster.RunForSeconds(1);
        Assert.Equal("ip@2 running", cluster.ResourceStatesText);

        cluster[1].RepairResource("ip");
        cluster.RunForSeconds(1);

        Assert.Empty(cluster.StatusOf("ip").Failures);
        Assert.Equal(expected, cluster.ResourceStatesText);
    }

    [Fact]
    public void Manual_move_is_cleared_if_the_target_node_cannot_run_the_resources()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "ip prefer=1; web with=ip restarts=0");
        cluster.RunForSeconds(12);
        cluster[2].FailingResources.Add("web");
        cluster.ActOnResource("ip", ResourceAction.Move, 2);
        cluster.RunForSeconds(0.1);
        Assert.Equal("ip@1 running; web@1 running", cluster.ResourceStatesText);
        cluster[2].FailingResources.Clear();
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("web", ResourceAction.Clear);
        cluster.RunForSeconds(0.1);

        Assert.Empty(cluster.KeeperActionLog);
    }
}
