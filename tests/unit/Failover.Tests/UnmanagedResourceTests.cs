namespace Membership.Failover.Tests;

/// <summary>Tests resources that were started outside the cluster's control, at boot or manually.</summary>
public sealed class UnmanagedResourceTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Unmanaged_instance_on_one_node_is_adopted_on_that_node(bool isFirstStart)
    {
        var cluster = new FailoverTestCluster(3, "db type=systemd prefer=1 exclusive");
        cluster[2].StartByHand("db");
        if (!isFirstStart)
        {
            cluster.FormViews([1, 3]);
            cluster.RunForSeconds(0.1);
            cluster.FormViews();
        }

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("db@2 running", cluster.ResourceStatesText);
        Assert.Equal(["2 starts db"], cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData("db")]
    [InlineData("app")]
    public void Failback_waits_until_the_unmanaged_copy_in_its_group_has_been_adopted(string unmanaged)
    {
        var cluster = new FailoverTestCluster(
            3, "db type=systemd prefer=1 failback=always exclusive; app type=systemd with=db exclusive");
        cluster[2].StartByHand(unmanaged);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(3);

        Assert.Equal("db@1 running; app@1 running", cluster.ResourceStatesText);
        Assert.Single(cluster.KeeperActionLog, $"2 starts {unmanaged}");
    }

    [Fact]
    public void Exclusive_resource_is_blocked_while_unmanaged_instances_run_on_two_nodes()
    {
        var cluster = new FailoverTestCluster(3, "db type=systemd prefer=1 exclusive");
        cluster[2].StartByHand("db");
        cluster[3].StartByHand("db");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        Assert.Equal(
            "db blocked: an unmanaged copy is active on node 2 and node 3, and it must not run twice; "
            + "it starts when that copy is stopped",
            cluster.ResourceStatesText);

        cluster[2].StopByHand("db");
        cluster.RunForSeconds(11);

        Assert.Equal("db@3 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Unmanaged_duplicate_of_a_running_resource_is_reported_until_it_stops()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=systemd prefer=1");
        cluster[2].StartByHand("db");
        cluster.RunForSeconds(11);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.EndsWith(
            "an unmanaged copy also runs on node 2: stop it and disable its start at boot",
            cluster[3].Failover.State.Resources[0].Reason.ToString(), StringComparison.Ordinal);

        cluster[2].StopByHand("db");
        cluster.RunForSeconds(11);

        Assert.DoesNotContain("also runs", cluster[3].Failover.State.Resources[0].Reason.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Non_exclusive_resource_starts_despite_unmanaged_instances()
    {
        var cluster = new FailoverTestCluster(3, "web type=systemd prefer=1");
        cluster[2].StartByHand("web");
        cluster[3].StartByHand("web");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Assert.Equal("web@1 running", cluster.ResourceStatesText);
    }
}
