namespace Membership.Failover.Tests;

/// <summary>Tests resources for which a keeper reports a problem, and resources that have failed on every node.</summary>
public sealed class TroubleTests
{
    [Theory]
    [InlineData(Trouble.Unknown, "unknown", "its status hangs", false)]
    [InlineData(Trouble.Starting, "starting", "somebody else stops or starts it: its status hangs", false)]
    [InlineData(Trouble.Stopping, "stopping", "it failed: its status hangs", false)]
    [InlineData(Trouble.Stuck, "stopping", "it does not end, and starts nowhere else meanwhile: its status hangs", true)]
    public void What_does_not_simply_run_is_told_to_each_view_until_it_does(Trouble trouble, string state, string reason, bool needsOperator)
    {
        var cluster = Cluster.Formed(3, "db prefer=1");

        cluster[1].Trouble("db", trouble, "its status hangs");
        cluster.Run(0.1);
        Assert.Equal($"db@1 {state}", cluster.Resources);
        cluster.Views([1, 2, 3]);
        cluster.Run(0.1);

        var status = cluster[3].Failover.State.Resources[0];
        Assert.Equal(($"db@1 {state}", reason, needsOperator), (cluster.Resources, status.Reason, status.NeedsOperator));
        cluster[1].Recover("db");
        cluster.Run(0.1);
        Assert.Equal("db@1 running", cluster.Resources);
        Assert.Empty(cluster.Log);   // no resource was started or stopped
    }

    [Fact]
    public void A_keeper_that_is_silent_makes_its_resources_unknown_and_one_that_ends_in_order_does_not()
    {
        var cluster = Cluster.Formed(3, "db prefer=1; web prefer=2");
        cluster[2].SlowToStop.Add("web");

        cluster[1].KeeperIsGone();
        cluster[2].StopKeeper();
        cluster.Run(0.1);

        Assert.Equal("db@1 unknown; web@2 stopping", cluster.Resources);
    }

    [Fact]
    public void What_failed_everywhere_is_tried_again_after_growing_pauses_and_on_a_node_that_has_again_what_it_lacked_at_once()
    {
        var cluster = Cluster.Formed(2, "ip restarts=0");
        cluster[2].Broken.Add("ip");
        cluster[1].Fail("ip");
        List<int> tries = [];
        for (var second = 1; second <= 200; second++)
        {
            cluster.Log.Clear();
            cluster.Run(1);
            if (cluster.Log.Count > 0 && second > 1) tries.Add(second - 1);
        }

        Assert.Equal([2, 6, 14, 30, 62, 122, 182], tries);

        cluster[2].Mend("ip");
        cluster.Run(0.1);

        Assert.Equal("ip@2 running", cluster.Resources);
    }

    [Fact]
    public void What_failed_where_it_could_run_is_tried_again_there_while_the_other_node_is_in_standby()
    {
        var cluster = Cluster.Formed(2, "ip restarts=0 prefer=1");
        cluster.Standby(2);
        cluster[1].Fail("ip");
        cluster.Run(0.1);
        Assert.StartsWith("ip failed", cluster.Resources, StringComparison.Ordinal);

        cluster[1].Broken.Clear();
        cluster.Run(3);

        Assert.Equal("ip@1 running", cluster.Resources);
    }

    [Fact]
    public void What_a_node_has_again_changes_nothing_while_the_resource_runs_elsewhere_and_counts_when_it_fails_there()
    {
        var cluster = Cluster.Formed(2, "ip restarts=0 prefer=1 failback=always");
        cluster[1].Fail("ip");
        cluster[1].Mend("ip");
        cluster.Run(1);
        Assert.Equal("ip@2 running", cluster.Resources);

        cluster[2].Fail("ip");
        cluster.Run(0.1);

        Assert.Equal("ip@1 running", cluster.Resources);
    }

    [Fact]
    public void A_move_to_a_node_that_could_not_run_it_is_forgotten()
    {
        var cluster = Cluster.Formed(3, "ip prefer=1; web with=ip restarts=0");
        cluster[2].Broken.Add("web");
        cluster.Act("ip", ResourceAction.Move, 2);
        cluster.Run(0.1);
        Assert.Equal("ip@1 running; web@1 running", cluster.Resources);
        cluster[2].Broken.Clear();
        cluster.Log.Clear();

        cluster.Act("web", ResourceAction.Clear);
        cluster.Run(0.1);

        Assert.Empty(cluster.Log);
    }
}
