using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that what one node observes about a resource reaches the other members.</summary>
public sealed class ReportedEvidenceTests
{
    [Fact]
    public void Status_has_the_failed_weighted_probes_of_each_member_and_none_without_a_result()
    {
        var cluster = new FailoverTestCluster(2, "web");
        foreach (var id in (int[])[1, 2])
        {
            cluster[id].Resources = [cluster[id].Resources[0] with { Probes = ["/bin/alive", "/bin/gateway"] }];
            cluster[id].Start();
        }

        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        Assert.Empty(cluster.StatusOf("web").FailedWeightedProbes);

        cluster[2].Failover.OnConnectivityProbes(["/bin/gateway", "/bin/of-another-resource"], cluster[2]);
        cluster.RunForSeconds(1);

        Assert.Equal([(new NodeId(2), "/bin/gateway")], cluster.StatusOf("web").FailedWeightedProbes);
    }

    [Fact]
    public void Wait_for_a_package_upgrade_is_replicated()
    {
        var cluster = new FailoverTestCluster(2, "web only=1");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);

        cluster[1].Failover.OnKeeperEvent(
            new KeeperEvent.Troubled("web", cluster.StatusOf("web").StartNumber, Trouble.Starting, "waits") { AwaitsPackageUpgrade = true },
            cluster[1]);
        cluster.RunForSeconds(1);

        Assert.True(cluster[2].Failover.Table.State.Catalog.Find("web")?.Record.Trouble?.AwaitsPackageUpgrade);
    }
}
