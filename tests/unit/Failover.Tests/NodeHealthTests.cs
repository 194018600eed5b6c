using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests the replication of transient node attributes, and how red health attributes affect placement.</summary>
public sealed class NodeHealthTests
{
    [Fact]
    public void Resources_leave_a_red_node_after_the_settle_time_and_its_copies_stay()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "smart copies=1,2,3; web prefer=1,2");

        SetAttribute(cluster, 1, "#health-smart", "red");
        Assert.Empty(cluster.KeeperActionLog);
        cluster.RunForSeconds(ResourceSpec.ConnectivitySettleTime.TotalSeconds);

        Assert.Equal(["1 stops web", "2 starts web"], cluster.KeeperActionLog);
        Assert.Equal("node 1 is unhealthy: its attribute #health-smart is red", Assert.Single(cluster.StatusOf("web").Obstacles).Reason);
    }

    [Fact]
    public void Resource_stays_when_every_node_turns_red()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1,2");

        foreach (var node in new[] { 1, 2, 3 }) SetAttribute(cluster, node, "#health-link", "red");
        cluster.RunForSeconds(10);

        Assert.Empty(cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData("#health-smart", "yellow")]
    [InlineData("colour", "red")]
    public void Other_attributes_are_replicated_and_move_nothing(string name, string value)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1");

        SetAttribute(cluster, 1, name, value);
        cluster.RunForSeconds(10);

        Assert.Empty(cluster.KeeperActionLog);
        Assert.Equal([new NodeAttribute(name, value, false)], cluster[3].Failover.State.Attributes[new NodeId(1)]);
    }

    [Fact]
    public void Attributes_vanish_with_their_node_and_count_at_once_when_it_returns()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=1,2 failback=always");
        SetAttribute(cluster, 1, "#health-smart", "red");

        cluster.FormViews([1], [2, 3]);
        cluster.RunForSeconds(5);
        Assert.Empty(cluster[2].Failover.State.Attributes);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(1);
        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Repeated_lease_expiries_mark_a_node_only_if_the_others_had_quorum_meanwhile(bool haveOthersQuorum)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web prefer=2");
        var rideThrough = cluster[1].Failover.RideThrough;
        rideThrough.SetGrace(TimeSpan.FromSeconds(8));
        rideThrough.OnLeaseRenewed(cluster.Now, cluster.Now + FailoverTestCluster.LeaseDuration);

        for (var expiry = 0; expiry < 4; expiry++)
        {
            cluster.FormViews(haveOthersQuorum ? [[1], [2, 3]] : [[1], [2], [3]]);
            cluster.RunForSeconds(6);
            cluster.FormViews([1, 2, 3]);
            rideThrough.OnLeaseRenewed(cluster.Now, cluster.Now + FailoverTestCluster.LeaseDuration);
        }

        cluster.RunForSeconds(2);
        Assert.Equal(haveOthersQuorum, cluster[2].Failover.State.Attributes.ContainsKey(new NodeId(1)));
    }

    private static void SetAttribute(FailoverTestCluster cluster, int node, string name, string value)
    {
        cluster[node].Failover.OnKeeperEvent(
            new KeeperEvent.TransientAttributes(new Dictionary<string, string> { [name] = value }), cluster[node]);
        cluster.RunForSeconds(1);
    }
}
