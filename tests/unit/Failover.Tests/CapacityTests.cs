namespace Membership.Failover.Tests;

/// <summary>Tests placement by capacity. <c>needs=4/8,2</c> needs 4, where node 1 has 8 and node 2 has 2.</summary>
public sealed class CapacityTests
{
    [Fact]
    public void Resources_are_served_in_file_order_and_the_rest_is_explained()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "a needs=6/8,4 prefer=1; b needs=4/8,4 prefer=1; c needs=3/8,4");

        Assert.Equal(
            "a@1 running; b@2 running; c blocked: no node can run it: c needs 3 of memory, but node 1 has 2 of 8 free; "
            + "c needs 3 of memory, but node 2 has 0 of 4 free; c needs 3 of memory, but node 3 has none",
            cluster.ResourceStatesText);
    }

    [Fact]
    public void Running_resource_keeps_its_capacity_against_an_earlier_one_that_fails_over()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "a needs=6/8,8 prefer=1; b needs=6/8,8 prefer=2");

        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(5);
        cluster.AssertBlocked("a", ReasonCodes.NoEligibleNode);
        Assert.Empty(cluster.KeeperActionLog);

        cluster.ActOnResource("b", ResourceAction.Restart);
        cluster.RunForSeconds(1);
        Assert.Equal(["2 stops b", "2 starts b"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Start_waits_until_the_resource_that_frees_the_capacity_has_stopped()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "a needs=6/8; b needs=6/8");
        cluster[1].ResourcesThatIgnoreStop.Add("a");

        cluster.ActOnResource("a", ResourceAction.Stop);
        cluster.RunForSeconds(1);

        cluster.AssertBlocked("b", ReasonCodes.AwaitsCapacity);
        Assert.Equal(["1 stops a"], cluster.KeeperActionLog);
    }

    [Fact]
    public void Group_goes_to_a_node_that_has_room_for_all_of_it()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "db needs=5/8,10 prefer=1; web with=db needs=5/8,10");

        Assert.Equal("db@2 running; web@2 running", cluster.ResourceStatesText);
        Assert.Equal("its group needs 10 of memory, but node 1 has 8 of 8 free", Assert.Single(cluster.StatusOf("db").Obstacles).Reason);
    }

    [Fact]
    public void Restarting_follower_keeps_its_capacity()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip only=1; web with=ip needs=6/8");
        cluster.ReloadResources("batch needs=6/8; ip only=1; web with=ip needs=6/8");

        cluster[1].StopByHand("web");
        cluster.RunForSeconds(1);

        Assert.Equal(ResourceState.Running, cluster.StatusOf("web").State);
        cluster.AssertBlocked("batch", ReasonCodes.NoEligibleNode);
    }

    [Fact]
    public void Lowering_a_capacity_stops_nothing()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "a needs=4/8; b needs=4/8; c with=b needs=0/8");

        cluster.ReloadResources("a needs=4/2; b needs=4/2; c with=b needs=0/2");
        cluster.RunForSeconds(1);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Held_resource_keeps_its_capacity()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "b needs=6/8");
        cluster.ActOnResource("b", ResourceAction.Hold);

        cluster.ReloadResources("a needs=6/8; b needs=6/8");
        cluster.RunForSeconds(1);

        cluster.AssertBlocked("a", ReasonCodes.NoEligibleNode);
    }
}
