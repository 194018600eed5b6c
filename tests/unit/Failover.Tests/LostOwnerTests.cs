namespace Membership.Failover.Tests;

/// <summary>Tests that the cluster takes over a lost node's resources only if that node can no longer run them.</summary>
public sealed class LostOwnerTests
{
    [Fact]
    public void What_was_still_starting_when_its_machine_was_lost_may_run_there()
    {
        var cluster = new Cluster(3, "db prefer=3 exclusive");
        cluster[3].Slow.Add("db");
        cluster.Views([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("db@3 starting", cluster.Resources);

        cluster[3].HasFrozenKeeper = true;
        cluster.Views([1, 2]);
        cluster.Run(5);

        Assert.True(cluster[3].HasProcess("db"));
        Assert.StartsWith("db blocked: it was on node 3, which is gone", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Who_was_down_and_came_back_may_act_alone_again()
    {
        var cluster = new Cluster(2, "web prefer=2", alone: 2);
        cluster.Views([1, 2]);
        cluster.Run(2);
        cluster.Views([1]);      // node 2 loses power
        cluster.ConfirmDown(2);
        cluster.Run(2);
        Assert.Equal("web@1 running", cluster.Resources);

        cluster[2].Start();
        cluster.Views([1, 2]);
        cluster.Act("web", ResourceAction.Move, 2);
        cluster.Run(2);
        Assert.Equal("web@2 running", cluster.Resources);

        cluster.Views([1], [2]);   // a network partition: both nodes keep running
        cluster.Run(5);

        Assert.True(cluster[2].Keeps("web"));
        Assert.False(cluster[1].Keeps("web"));
    }
}
