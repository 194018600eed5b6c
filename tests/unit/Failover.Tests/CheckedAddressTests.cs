using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>Tests a virtual IP whose health check fails. Restarting the address cannot repair the service behind it.</summary>
public sealed class CheckedAddressTests
{
    [Theory]
    [InlineData("type=ip", RunFailureKind.CheckFailed, 2)]
    [InlineData("type=ip", RunFailureKind.StartTimedOut, 2)]
    [InlineData("type=ip", RunFailureKind.Exited, 1)]
    [InlineData("type=ip restarts=1", RunFailureKind.CheckFailed, 1)]
    [InlineData("type=process", RunFailureKind.CheckFailed, 1)]
    public void Only_an_address_with_the_default_restarts_moves_at_its_first_failed_check(string options, RunFailureKind kind, int owner)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"front {options} prefer=1,2; report with=front");

        Fail(cluster, node: 1, kind);

        Assert.Equal($"front@{owner} running; report@{owner} running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Node_that_joins_later_also_knows_that_the_address_has_left_for_good()
    {
        var cluster = new FailoverTestCluster(3, "front type=ip prefer=1,2 failback=always");
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);
        Fail(cluster, node: 1, RunFailureKind.CheckFailed);

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(5);

        Assert.Equal("front@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Address_without_another_node_is_retried_within_seconds()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "front type=ip only=1; report with=front");

        Fail(cluster, node: 1, RunFailureKind.CheckFailed);
        cluster.RunForSeconds(3);

        Assert.Equal("front@1 running; report@1 running", cluster.ResourceStatesText);
    }

    private static void Fail(FailoverTestCluster cluster, int node, RunFailureKind kind)
    {
        cluster[node].CrashOnce("front", kind);
        cluster.Settle();
    }
}
