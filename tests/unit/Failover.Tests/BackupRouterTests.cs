using Membership.KeeperContract;

namespace Membership.Failover.Tests;

public sealed class BackupRouterTests
{
    [Fact]
    public void Backup_keeps_its_grant_stops_its_followers_and_is_no_failure()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "gw type=ip prefer=1; web with=gw; app with=web");

        cluster[1].ReportTrouble("gw", Trouble.Backup, "the router 10.0.0.9 is the master");
        cluster.RunForSeconds(60);

        Assert.Equal(["1 stops app", "1 stops web"], cluster.KeeperActionLog);
        Assert.Equal((ResourceState.Backup, ResourceState.Backup), (cluster.StatusOf("gw").State, cluster.StatusOf("app").State));
        Assert.Equal("the router 10.0.0.9 is the master", cluster.StatusOf("gw").Reason);
        Assert.Empty(cluster.StatusOf("gw").Failures);
    }

    [Fact]
    public void Backup_is_stopped_before_it_starts_on_another_node()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "gw type=ip prefer=1");
        cluster[1].ReportTrouble("gw", Trouble.Backup, "the router 10.0.0.9 is the master");

        cluster.SetStandby(1);
        cluster.RunForSeconds(1);

        Assert.Equal(["1 stops gw", "2 starts gw"], cluster.KeeperActionLog);
    }
}
