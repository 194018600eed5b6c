namespace Membership.Failover.Tests;

/// <summary>Tests that the cluster takes over a lost node's resources only if that node can no longer run them.</summary>
public sealed class LostOwnerTests
{
    [Fact]
    public void Exclusive_resource_that_was_starting_on_a_lost_node_stays_blocked()
    {
        var cluster = new Cluster(3, "db prefer=3 exclusive");
        cluster[3].SlowToStart.Add("db");
        cluster.FormViews([1, 2, 3]);
        cluster.Run(2);
        Assert.Equal("db@3 starting", cluster.Resources);

        cluster[3].HasFrozenKeeper = true;
        cluster.FormViews([1, 2]);
        cluster.Run(5);

        Assert.True(cluster[3].HasProcess("db"));
        Assert.StartsWith("db blocked: it was on node 3, which is gone", cluster.Resources, StringComparison.Ordinal);
    }

    [Fact]
    public void Down_confirmation_no_longer_applies_after_the_node_has_rejoined()
    {
        var cluster = new Cluster(2, "web prefer=2", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.Run(2);
        cluster.FormViews([1]);      // node 2 loses power
        cluster.ConfirmDown(2);
        cluster.Run(2);
        Assert.Equal("web@1 running", cluster.Resources);

        cluster[2].Start();
        cluster.FormViews([1, 2]);
        cluster.Act("web", ResourceAction.Move, 2);
        cluster.Run(2);
        Assert.Equal("web@2 running", cluster.Resources);

        cluster.FormViews([1], [2]);   // a network partition: both nodes keep running
        cluster.Run(5);

        Assert.True(cluster[2].Holds("web"));
        Assert.False(cluster[1].Holds("web"));
    }
}
