using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that a copy of an exclusive unit which has got past its gate does not keep running beside the cluster's.</summary>
public sealed class SurplusUnitTests
{
    private const string Unit = "db exclusive unit=db prefer=1";

    [Fact]
    public void Each_second_copy_is_stopped_and_the_first_is_left_alone()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Unit);
        for (var round = 0; round < 2; round++)
        {
            cluster[3].StartByHand("db");
            cluster.RunForSeconds(12);

            Assert.Empty(cluster.StatusOf("db").UnmanagedOn);
        }

        Assert.Equal("db@1 running", cluster.ResourceStatesText);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData("db unit=db prefer=1")]
    [InlineData("db exclusive type=script prefer=1")]   // Its status may describe a thing that all nodes share.
    public void Copy_of_another_service_is_only_reported(string resource)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, resource);

        cluster[3].StartByHand("db");
        cluster.RunForSeconds(130);

        Assert.Equal([new NodeId(3)], cluster.StatusOf("db").UnmanagedOn);
    }

    [Fact]
    public void Copies_that_were_started_during_a_hold_stay_until_the_release()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Unit);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[2].StartByHand("db");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(12);
        Assert.Equal([new NodeId(2), new NodeId(3)], cluster.StatusOf("db").UnmanagedOn);

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(2);

        Assert.Empty(cluster.StatusOf("db").UnmanagedOn);
        Assert.Equal("db@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Service_that_was_moved_by_hand_during_a_hold_is_adopted()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, Unit);
        cluster.ActOnResource("db", ResourceAction.Hold);
        cluster[1].StopByHand("db");
        cluster[3].StartByHand("db");
        cluster.RunForSeconds(12);

        cluster.ActOnResource("db", ResourceAction.Release);
        cluster.RunForSeconds(2);

        Assert.Equal("db@3 running", cluster.ResourceStatesText);
    }
}
