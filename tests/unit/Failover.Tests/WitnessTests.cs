namespace Membership.Failover.Tests;

/// <summary>Tests the lease wait in a two-node cluster in which the witness lets one node continue alone.</summary>
public sealed class WitnessTests
{
    private const string Waits = "web blocked: a node that is gone may still hold it for a moment";

    [Fact]
    public void Who_gets_the_votes_right_after_a_view_with_the_lost_machine_counts_from_its_last_token()
    {
        var cluster = Formed();

        cluster.Views([2]);
        cluster.Run(0.5);
        cluster.Judge(2, isQuorate: true, grant: 6);
        cluster.Run(0.55);
        Assert.Equal(Waits, cluster.Resources);
        cluster.Run(0.05);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Fact]
    public void Who_gets_the_votes_after_another_side_had_them_counts_from_then()
    {
        var cluster = Formed();

        cluster.Views([2]);
        cluster.Run(10);
        cluster.Judge(2, isQuorate: true, grant: 7);   // the lost node was quorate alone with grant 6, possibly until now
        cluster.Run(1.05);
        Assert.Equal(Waits, cluster.Resources);
        cluster.Run(0.05);

        Assert.Equal("web@2 running", cluster.Resources);
    }

    [Fact]
    public void Who_is_quorate_by_changed_votes_counts_from_then()
    {
        var cluster = Formed();

        cluster.Views([2]);
        cluster.Run(10);
        cluster.Judge(2, isQuorate: true);
        cluster.Run(1.05);

        Assert.Equal(Waits, cluster.Resources);
    }

    private static Cluster Formed()
    {
        var cluster = Cluster.Formed(2, "web prefer=1");
        cluster.Judge(1, isQuorate: true, grant: 5);
        Assert.Equal("web@1 running", cluster.Resources);
        return cluster;
    }
}
