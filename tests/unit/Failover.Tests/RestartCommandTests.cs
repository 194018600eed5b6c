using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>Tests the operator's restart of a resource.</summary>
public sealed class RestartCommandTests
{
    [Fact]
    public void Restart_stops_the_followers_first_and_starts_all_again_on_the_same_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1 exclusive; web with=db");
        cluster.SetStandby(1);
        cluster.SetStandby(1, isOn: false);
        cluster.RunForSeconds(1);
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("db", ResourceAction.Restart);
        cluster.RunForSeconds(1);

        Assert.Equal(["2 stops web", "2 stops db", "2 starts db", "2 starts web"], cluster.KeeperActionLog);
        Assert.Empty(cluster.StatusOf("db").Failures);
    }

    [Fact]
    public void Restart_finishes_before_a_failback()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "db prefer=1 failback=always exclusive");
        cluster.SetStandby(1);
        cluster.RunForSeconds(1);
        cluster.KeeperActionLog.Clear();
        cluster[2].ResourcesThatHangOnStart.Add("db");
        cluster.ActOnResource("db", ResourceAction.Restart);

        cluster.SetStandby(1, isOn: false);
        cluster.RunForSeconds(1);
        Assert.Equal(["2 stops db", "2 starts db"], cluster.KeeperActionLog);

        cluster[2].ReportResourceRecovered("db");
        cluster.RunForSeconds(1);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Follower_that_precedes_its_leader_in_the_file_does_not_start_before_the_leader_has_restarted()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web with=db; db prefer=1");

        cluster.ActOnResource("db", ResourceAction.Restart);
        cluster.RunForSeconds(1);

        Assert.Equal(["1 stops web", "1 stops db", "1 starts db", "1 starts web"], cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData("web")]
    [InlineData("web prefer=1")]
    public void Failed_resource_is_restarted_on_its_node_although_another_would_be_chosen_now(string resource)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, resource);
        cluster.SetStandby(1);
        cluster.SetStandby(1, isOn: false);
        cluster.KeeperActionLog.Clear();

        cluster[2].StopByHand("web");
        cluster.RunForSeconds(1);

        Assert.Equal(["2 starts web"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Failed_agent_is_stopped_after_its_followers_and_all_start_again()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "vg type=ocf prefer=1; fs type=mount with=vg; web with=fs");

        cluster[1].ReportTrouble("vg", Trouble.Stopping, "its monitor failed");
        cluster.RunForSeconds(1);

        Assert.Equal(["1 stops web", "1 stops fs", "1 stops vg", "1 starts vg", "1 starts fs", "1 starts web"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Restart_of_a_follower_leaves_its_leader_running()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip prefer=1; web with=ip");
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("web", ResourceAction.Restart);
        cluster.RunForSeconds(1);

        Assert.Equal(["1 stops web", "1 starts web"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Restart_during_a_hold_has_no_effect_even_after_the_release()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1");
        cluster.KeeperActionLog.Clear();

        cluster.ActOnResource("web", ResourceAction.Hold);
        cluster.ActOnResource("web", ResourceAction.Restart);
        cluster.ActOnResource("web", ResourceAction.Release);
        cluster.RunForSeconds(1);

        Assert.Empty(cluster.KeeperActionLog);
    }
}
