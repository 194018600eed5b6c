using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests what happens to the exclusive and non-exclusive resources of a lost node.</summary>
public sealed class ExclusiveResourceTests
{
    private const string OwnerLostReason = "it was on node 3, which is gone and must not run it at the same time; it starts when that node is back, or when an operator confirms that it is down";

    [Fact]
    public void Non_exclusive_resource_fails_over_after_lease_expiry_while_an_exclusive_one_waits()
    {
        var cluster = Cluster.CreateFormed(3, "db prefer=3 exclusive; web prefer=3");

        cluster.FormViews([1, 2]);
        cluster.Run(1.07);
        Assert.Equal($"db blocked: {OwnerLostReason}; web blocked: a node that is gone may still hold it for a moment", cluster.Resources);
        cluster.Run(0.01);

        Assert.Equal($"db blocked: {OwnerLostReason}; web@2 running", cluster.Resources);   // node 1 is reserved for db
    }

    [Fact]
    public void An_exclusive_resource_starts_when_an_operator_confirms_that_its_node_is_down()
    {
        var cluster = Cluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);
        cluster.Run(60);
        Assert.Equal($"db blocked: {OwnerLostReason}", cluster.Resources);

        cluster.Operate(new Operation.ConfirmDown(new NodeId(3)));

        Assert.Equal("db@1 running", cluster.Resources);
    }

    [Fact]
    public void Confirming_a_node_as_down_does_not_shorten_the_wait_for_lease_expiry()
    {
        var cluster = Cluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);

        cluster.Operate(new Operation.ConfirmDown(new NodeId(3)));

        Assert.Equal("db blocked: a node that is gone may still hold it for a moment", cluster.Resources);
    }

    [Fact]
    public void Exclusive_resource_starts_when_its_lost_owner_rejoins()
    {
        var cluster = Cluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);
        cluster.Run(60);

        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.Run(2);

        Assert.Equal("db@3 running", cluster.Resources);
    }

    [Fact]
    public void Resource_stopped_in_an_earlier_view_waits_for_lease_expiry_before_starting()
    {
        var cluster = Cluster.CreateFormed(3, "web");
        cluster.Act("web", ResourceAction.Stop);

        cluster.FormViews([1, 2]);
        cluster.Act("web", ResourceAction.Start);
        Assert.Equal("web blocked: a node that is gone may still hold it for a moment", cluster.Resources);
        cluster.Run(1.08);

        Assert.Equal("web@1 running", cluster.Resources);
    }

    [Fact]
    public void Resource_stopped_in_the_current_view_starts_elsewhere_immediately()
    {
        var cluster = Cluster.CreateFormed(3, "web");
        cluster.FormViews([1, 2]);

        cluster.Standby(1);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Fact]
    public void Keeper_is_notified_when_a_reload_changes_whether_a_running_resource_is_exclusive()
    {
        var cluster = Cluster.CreateFormed(3, "db prefer=3; web prefer=3");
        foreach (var node in cluster.Nodes) node.ReloadResources("db prefer=3 exclusive; web prefer=3");
        cluster.Run(1);
        Assert.Equal(["3 marks db as exclusive"], cluster.Log);

        foreach (var node in cluster.Nodes) node.ReloadResources("db prefer=3; web prefer=3");
        cluster.Run(1);
        Assert.Equal("3 marks db as non-exclusive", cluster.Log[^1]);
    }

    [Fact]
    public void Keeper_is_notified_when_a_resource_became_exclusive_while_the_daemon_was_down()
    {
        var cluster = Cluster.CreateFormed(3, "db prefer=3; web prefer=3");
        foreach (var node in cluster.Nodes) node.Resources = SpecLine.Parse("db prefer=3 exclusive; web prefer=3");
        foreach (var node in cluster.Nodes) node.RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        foreach (var node in cluster.Nodes) node.SendKeeperReport();
        cluster.Run(1);

        Assert.Equal(["3 marks db as exclusive"], cluster.Log);
    }
}
