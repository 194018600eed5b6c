using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests what happens to the exclusive and non-exclusive resources of a lost node.</summary>
public sealed class ExclusiveResourceTests
{
    private const string OwnerLostReason = "it was on node 3, which is absent and may still run it";

    [Fact]
    public void Non_exclusive_resource_fails_over_after_lease_expiry_while_an_exclusive_one_waits()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive; web prefer=3");

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(1.07);
        Assert.Equal(
            $"db blocked: {OwnerLostReason}; web blocked: waiting for the leases of absent nodes to expire", cluster.ResourceStatesText);
        cluster.RunForSeconds(0.01);

        Assert.Equal($"db blocked: {OwnerLostReason}; web@2 running", cluster.ResourceStatesText);   // node 1 is reserved for db
    }

    [Fact]
    public void An_exclusive_resource_starts_when_an_operator_confirms_that_its_node_is_down()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(60);
        Assert.Equal($"db blocked: {OwnerLostReason}", cluster.ResourceStatesText);

        cluster.SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(3)));

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Confirming_a_node_as_down_does_not_shorten_the_wait_for_lease_expiry()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);

        cluster.SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(3)));

        Assert.Equal("db blocked: waiting for the leases of absent nodes to expire", cluster.ResourceStatesText);
    }

    [Fact]
    public void Exclusive_resource_starts_when_its_lost_owner_rejoins()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(60);

        cluster[3].Start();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("db@3 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_stopped_in_an_earlier_view_waits_for_lease_expiry_before_starting()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster.ActOnResource("web", ResourceAction.Stop);

        cluster.FormViews([1, 2]);
        cluster.ActOnResource("web", ResourceAction.Start);
        Assert.Equal("web blocked: waiting for the leases of absent nodes to expire", cluster.ResourceStatesText);
        cluster.RunForSeconds(1.08);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Resource_stopped_in_the_current_view_starts_elsewhere_immediately()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster.FormViews([1, 2]);

        cluster.SetStandby(1);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Keeper_is_notified_when_a_reload_changes_whether_a_running_resource_is_exclusive()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3; web prefer=3");
        foreach (var node in cluster.Nodes) node.ReloadResources("db prefer=3 exclusive; web prefer=3");
        cluster.RunForSeconds(1);
        Assert.Equal(["3 marks db as exclusive"], cluster.KeeperActionLog);

        foreach (var node in cluster.Nodes) node.ReloadResources("db prefer=3; web prefer=3");
        cluster.RunForSeconds(1);
        Assert.Equal("3 marks db as non-exclusive", cluster.KeeperActionLog[^1]);
    }

    [Fact]
    public void Keeper_is_notified_when_a_resource_became_exclusive_while_the_daemon_was_down()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3; web prefer=3");
        foreach (var node in cluster.Nodes) node.Resources = ResourceSpecParser.Parse("db prefer=3 exclusive; web prefer=3");
        foreach (var node in cluster.Nodes) node.RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        foreach (var node in cluster.Nodes) node.SendKeeperReport();
        cluster.RunForSeconds(1);

        Assert.Equal(["3 marks db as exclusive"], cluster.KeeperActionLog);
    }
}
