using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests resources with copies on several nodes, and the resources that depend on them.</summary>
public sealed class CloneTests
{
    private const string AppOnShare = "app with_copy=share prefer=1,2; share copies=1,2";

    [Fact]
    public void Each_node_runs_its_own_copy_and_a_lost_copy_does_not_move()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "dns copies=1,2,3");
        Assert.Equal("dns@n1@1 running; dns@n2@2 running; dns@n3@3 running", cluster.ResourceStatesText);

        cluster.FormViews([1, 2]);
        Assert.Equal(ResourceState.Unknown, cluster.StatusOf("dns@n3").State);
        cluster.RunForSeconds(5);

        Assert.Equal("dns@n1@1 running; dns@n2@2 running; dns@n3 stopped: node 3 is not a member", cluster.ResourceStatesText);
        Assert.Equal((ReasonCodes.NodeUnavailable, false), (cluster.StatusOf("dns@n3").Code, cluster.StatusOf("dns@n3").NeedsOperator));
    }

    [Fact]
    public void Clone_is_blocked_when_none_of_its_nodes_is_available()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "dns copies=2,3");

        cluster.SetStandby(2);
        Assert.Equal(ResourceState.Stopped, cluster.StatusOf("dns@n2").State);
        cluster.SetStandby(3);

        cluster.AssertBlocked("dns@n2", ReasonCodes.NodeUnavailable);
        Assert.True(cluster.StatusOf("dns@n3").NeedsOperator);
    }

    [Fact]
    public void Command_that_names_the_clone_applies_to_all_copies_and_to_one_that_is_added()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "dns copies=1,2");

        cluster.ActOnResource("dns", ResourceAction.Stop);
        cluster.ReloadResources("dns copies=1,2,3");
        cluster.RunForSeconds(1);
        Assert.Equal(["1 stops dns@n1", "2 stops dns@n2"], cluster.KeeperActionLog.Order());

        cluster.KeeperActionLog.Clear();
        cluster.ActOnResource("dns@n3", ResourceAction.Start);
        Assert.Equal(["3 starts dns@n3"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Adding_a_copy_restarts_no_other()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "dns copies=1,2");

        cluster.ReloadResources("dns copies=1,2,3");
        cluster.RunForSeconds(1);

        Assert.Equal(["3 starts dns@n3"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Dependent_starts_after_its_copy_and_stops_before_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, AppOnShare);

        cluster.ActOnResource("share@n1", ResourceAction.Restart);
        cluster.RunForSeconds(1);

        Assert.Equal(["1 stops app", "1 stops share@n1", "1 starts share@n1", "1 starts app"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Copy_that_needs_another_copy_follows_only_the_one_on_its_own_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web copies=1,2 with_copy=share; share copies=1,2");

        cluster.ActOnResource("share@n2", ResourceAction.Stop);
        cluster.RunForSeconds(1);

        Assert.Equal(["2 stops web@n2", "2 stops share@n2"], cluster.KeeperActionLog);
        Assert.Equal("web@n2 needs a copy of share, and none runs on node 2", cluster.StatusOf("web@n2").Reason);
    }

    [Fact]
    public void Group_leaves_a_node_whose_copy_has_failed_for_good()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "share copies=1,3 restarts=0; ip prefer=1,2,3; app with=ip with_copy=share");

        cluster[1].FailResource("share@n1");
        cluster.RunForSeconds(1);

        Assert.Equal((new NodeId(3), ResourceState.Running), (cluster.StatusOf("app").Owner, cluster.StatusOf("app").State));
        Assert.Equal([ReasonCodes.NoCopy, ReasonCodes.NoCopy], cluster.StatusOf("ip").Obstacles.Select(obstacle => obstacle.Code));
    }

    [Fact]
    public void Failback_waits_until_the_copy_has_started_on_the_preferred_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "share copies=1,2; app with_copy=share prefer=1 failback=always");
        cluster.SetStandby(1);
        cluster[1].ResourcesThatHangOnStart.Add("share@n1");
        cluster.KeeperActionLog.Clear();

        cluster.SetStandby(1, isOn: false);
        cluster.RunForSeconds(1);
        Assert.Equal(["1 starts share@n1"], cluster.KeeperActionLog);

        cluster[1].ReportResourceRecovered("share@n1");
        cluster.RunForSeconds(1);
        Assert.Equal(["1 starts share@n1", "2 stops app", "1 starts app"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Resource_that_starts_after_a_clone_needs_one_running_copy()
    {
        var cluster = new FailoverTestCluster(3, "dns copies=1,2; mail after=dns only=3");
        cluster[1].ResourcesThatHangOnStart.Add("dns@n1");
        cluster[2].ResourcesThatHangOnStart.Add("dns@n2");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster.AssertBlocked("mail", ReasonCodes.AwaitsDependency);

        cluster[2].ReportResourceRecovered("dns@n2");
        cluster.Settle();

        Assert.Equal(ResourceState.Running, cluster.StatusOf("mail").State);
    }

    [Theory]
    [InlineData("web only=1", "web copies=1,2", "web", "web@n2")]
    [InlineData("web copies=1,2", "web only=2", "web@n1", "web")]
    public void Resource_that_gains_or_loses_copies_stops_in_its_old_form_first(string before, string after, string old, string waiting)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, before);
        cluster[1].ResourcesThatIgnoreStop.Add(old);

        cluster.ReloadResources(after);
        cluster.RunForSeconds(1);

        cluster.AssertBlocked(waiting, ReasonCodes.PredecessorActive);
        Assert.DoesNotContain(cluster.KeeperActionLog, action => action.Contains("starts", StringComparison.Ordinal));
    }

    [Fact]
    public void Forecast_counts_a_clone_as_lost_only_with_its_last_copy()
    {
        var cluster = FailoverTestCluster.CreateFormed(5, AppOnShare);
        var (forecast, quorum) = (cluster[5].Failover.Forecast!, cluster.CreateQuorumState(cluster[5], cluster[5].View));

        Assert.Empty(forecast.Without([new NodeId(1)], quorum));
        Assert.Equal(["app", "share"], forecast.Without([new NodeId(1), new NodeId(2)], quorum).Select(lost => lost.Name));
    }

    [Fact]
    public void Copies_and_their_constraints_survive_a_restart_of_all_nodes()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"{AppOnShare}; db needs=4/2,2,8");
        cluster.ActOnResource("share@n1", ResourceAction.Stop);

        foreach (var node in cluster.Nodes) node.Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal(
            "app@2 running; share@n1 stopped: an operator stopped it; share@n2@2 running; db@3 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("dns copies=2", "2 starts dns@n2")]
    [InlineData("db needs=1/0,1,0", "2 starts db")]
    [InlineData("disk type=mount only=2", "2 starts disk")]
    public void Resource_added_by_a_reload_starts_and_disturbs_nothing(string resource, string start)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web only=1");

        cluster.ReloadResources($"web only=1; {resource}");
        cluster.RunForSeconds(1);

        Assert.Equal([start], cluster.KeeperActionLog);
    }
}
