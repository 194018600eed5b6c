namespace Membership.Failover.Tests;

/// <summary>Tests that the cluster takes over a lost node's resources only if that node can no longer run them.</summary>
public sealed class LostOwnerTests
{
    [Fact]
    public void Exclusive_resource_that_was_starting_on_a_lost_node_stays_blocked()
    {
        var cluster = new FailoverTestCluster(3, "db prefer=3 exclusive");
        cluster[3].ResourcesThatHangOnStart.Add("db");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal("db@3 starting", cluster.ResourceStatesText);

        cluster[3].HasFrozenKeeper = true;
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);

        Assert.True(cluster[3].HasProcess("db"));
        Assert.StartsWith("db blocked: it was on node 3, which is absent", cluster.ResourceStatesText, StringComparison.Ordinal);
    }

    [Fact]
    public void Down_confirmation_no_longer_applies_after_the_node_has_rejoined()
    {
        var cluster = new FailoverTestCluster(2, "web prefer=2", quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        cluster.FormViews([1]);      // node 2 loses power
        cluster.ConfirmDown(2);
        cluster.RunForSeconds(2);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);

        cluster[2].Start();
        cluster.FormViews([1, 2]);
        cluster.ActOnResource("web", ResourceAction.Move, 2);
        cluster.RunForSeconds(2);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);

        cluster.FormViews([1], [2]);   // a network partition: both nodes keep running
        cluster.RunForSeconds(5);

        Assert.True(cluster[2].HoldsResource("web"));
        Assert.False(cluster[1].HoldsResource("web"));
    }
}
