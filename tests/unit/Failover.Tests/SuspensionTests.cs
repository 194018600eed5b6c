using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests that a suspended process resumes only if no other node can have run it in the meantime (I80).</summary>
public sealed class SuspensionTests
{
    [Theory]
    [InlineData("db only=1,2 prefer=1", new[] { "2 starts db", "2 stops db", "1 stops db", "1 starts db" })]
    [InlineData("db only=1", new[] { "1 resumes db" })]
    public void Process_that_a_late_keeper_reports_resumes_only_if_no_other_node_ran_it_in_this_view(string resources, string[] expected)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, resources);
        var startNumber = cluster.StatusOf("db").StartNumber;
        cluster[1].HasFrozenKeeper = true;
        cluster[1].RestartDaemon();
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(0.1);
        var coveredAt = cluster.Now;   // the previous daemon's lease reaches into the view
        cluster.RunForSeconds(3);
        cluster.SetStandby(2);

        cluster[1].SendKeeperReport();
        ReportSuspended(cluster, startNumber, coveredAt);

        Assert.Equal(expected, cluster.KeeperActionLog);
    }

    [Theory]
    [InlineData(false, "1 resumes db")]
    [InlineData(true, "1 stops db")]
    public void Member_that_missed_the_last_primary_view_rules_out_a_successor_unless_it_has_restarted(bool hasRestarted, string expected)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=1");
        var startNumber = cluster.StatusOf("db").StartNumber;
        cluster.FormViews([1, 2], [3]);
        var coveredAt = cluster.Now;
        cluster.RunForSeconds(0.1);
        if (hasRestarted) cluster[3].Start();

        cluster.FormViews([1, 3], [2]);
        ReportSuspended(cluster, startNumber, coveredAt);

        Assert.Equal(expected, cluster.KeeperActionLog.FirstOrDefault());
    }

    /// <summary>Reports that node 1's keeper has suspended the resource, and gives that node a lease under which to decide.</summary>
    private static void ReportSuspended(FailoverTestCluster cluster, ulong startNumber, Instant coveredAt)
    {
        cluster[1].Failover.OnKeeperEvent(new KeeperEvent.Suspended("db", startNumber, coveredAt.Nanoseconds), cluster[1]);
        cluster[1].Failover.RideThrough.OnLeaseRenewed(cluster.Now, cluster.Now + TimeSpan.FromSeconds(10));
        cluster.RunForSeconds(3);
    }
}
