namespace Membership.Failover.Tests;

/// <summary>Tests the routine queries of the fence devices.</summary>
public sealed class FenceDeviceCheckTests
{
    [Theory]
    [InlineData(0, 2)]
    [InlineData(40, 0)]
    public void Returning_keeper_repeats_only_the_checks_that_failed_without_it(double secondsWithKeeper, int repeatedChecks)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db");
        cluster.FenceDevices.Configure();
        cluster.RunForSeconds(secondsWithKeeper);
        cluster[2].Failover.OnKeeperLost();
        cluster.RunForSeconds(40);
        var before = cluster.FenceDevices.StatusQueryCount;

        cluster[2].SendKeeperReport();
        cluster.RunForSeconds(1);

        Assert.Equal(before + repeatedChecks, cluster.FenceDevices.StatusQueryCount);
    }
}
