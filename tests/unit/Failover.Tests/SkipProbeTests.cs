using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests <c>mbr resource start NAME --without NODE</c>, which ends the wait for one node's probe.</summary>
public sealed class SkipProbeTests
{
    [Fact]
    public void Skipping_a_probe_starts_the_resource_and_its_followers_but_no_other()
    {
        var cluster = new FailoverTestCluster(
            3, "disk type=script exclusive prefer=1; db type=script exclusive with=disk; mail type=script exclusive");
        cluster[3].ResourcesWithHangingProbe.UnionWith(["disk", "db", "mail"]);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Skip(cluster, "disk", 3);

        Assert.Equal(["1 starts disk", "1 starts db"], cluster.KeeperActionLog);
        cluster.AssertBlocked("mail", ReasonCodes.NotProbed);
    }

    [Fact]
    public void Skipping_a_probe_applies_only_to_the_named_node()
    {
        var cluster = new FailoverTestCluster(3, "db type=script exclusive prefer=1");
        cluster[2].ResourcesWithHangingProbe.Add("db");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        Assert.Equal([new NodeId(2), new NodeId(3)], cluster.StatusOf("db").AwaitedProbes);

        Skip(cluster, "db", 3);

        Assert.Equal([new NodeId(2)], cluster.StatusOf("db").AwaitedProbes);
        Assert.Empty(cluster.KeeperActionLog);
    }

    [Fact]
    public void Skipping_a_probe_does_not_end_a_lost_grant()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db type=script exclusive prefer=3");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);

        Skip(cluster, "db", 3);

        cluster.AssertBlocked("db", ReasonCodes.LostGrant);
    }

    [Fact]
    public void Skipping_a_probe_does_not_dismiss_copies_that_a_probe_found()
    {
        var cluster = new FailoverTestCluster(3, "db type=script exclusive prefer=1");
        cluster[2].StartByHand("db");
        cluster[3].StartByHand("db");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        Skip(cluster, "db", 3);

        cluster.AssertBlocked("db", ReasonCodes.Unmanaged);
    }

    private static void Skip(FailoverTestCluster cluster, string name, ushort node) =>
        cluster.SubmitOperatorCommand(new Operation.SkipProbe(name, new NodeId(node)));
}
