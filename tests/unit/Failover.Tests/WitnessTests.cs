namespace Membership.Failover.Tests;

/// <summary>Tests the lease wait in a two-node cluster in which the witness lets one node continue alone.</summary>
public sealed class WitnessTests
{
    private const string WaitingForLeases = "web blocked: waiting for the leases of absent nodes to expire";

    [Fact]
    public void Lease_wait_counts_from_the_last_token_if_the_node_gets_the_next_witness_grant()
    {
        var cluster = CreatePairWithGrant();

        cluster.FormViews([2]);
        cluster.RunForSeconds(0.5);
        cluster.SetQuorumState(2, isQuorate: true, grant: 6);
        cluster.RunForSeconds(0.55);
        Assert.Equal(WaitingForLeases, cluster.ResourceStatesText);
        cluster.RunForSeconds(0.05);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Lease_wait_counts_from_the_grant_if_another_partition_had_the_previous_grant()
    {
        var cluster = CreatePairWithGrant();

        cluster.FormViews([2]);
        cluster.RunForSeconds(10);
        cluster.SetQuorumState(2, isQuorate: true, grant: 7);   // the lost node was quorate alone with grant 6, possibly until now
        cluster.RunForSeconds(1.05);
        Assert.Equal(WaitingForLeases, cluster.ResourceStatesText);
        cluster.RunForSeconds(0.05);

        Assert.Equal("web@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Lease_wait_counts_from_gaining_quorum_if_a_vote_change_caused_it()
    {
        var cluster = CreatePairWithGrant();

        cluster.FormViews([2]);
        cluster.RunForSeconds(10);
        cluster.SetQuorumState(2, isQuorate: true);
        cluster.RunForSeconds(1.05);

        Assert.Equal(WaitingForLeases, cluster.ResourceStatesText);
    }

    private static FailoverTestCluster CreatePairWithGrant()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1");
        cluster.SetQuorumState(1, isQuorate: true, grant: 5);
        Assert.Equal("web@1 running", cluster.ResourceStatesText);
        return cluster;
    }
}
