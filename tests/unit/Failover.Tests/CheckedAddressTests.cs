using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests a virtual IP whose health check fails. Restarting the address cannot repair the service behind it.</summary>
public sealed class CheckedAddressTests
{
    [Theory]
    [InlineData("type=ip", RunFailureKind.CheckFailed, 2)]
    [InlineData("type=ip", RunFailureKind.StartTimedOut, 2)]
    [InlineData("type=ip", RunFailureKind.Exited, 1)]
    [InlineData("type=ip restarts=1", RunFailureKind.CheckFailed, 1)]
    [InlineData("type=ip restarts=3", RunFailureKind.CheckFailed, 1)]
    [InlineData("type=process", RunFailureKind.CheckFailed, 1)]
    public void Only_an_address_with_the_default_restarts_moves_at_its_first_failed_check(string options, RunFailureKind kind, int owner)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"front {options} prefer=1,2; report with=front");

        Fail(cluster, node: 1, kind);

        Assert.Equal($"front@{owner} running; report@{owner} running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("with=db", RunFailureKind.CheckFailed, 1)]
    [InlineData("with=db", RunFailureKind.StartTimedOut, 2)]
    [InlineData("with=db restarts=0", RunFailureKind.CheckFailed, 2)]
    [InlineData("with_copy=web prefer=1,2", RunFailureKind.CheckFailed, 1)]
    [InlineData("with=v4; v4 type=ip prefer=1,2", RunFailureKind.CheckFailed, 2)]
    [InlineData("with=v4; v4 type=ip with=db", RunFailureKind.CheckFailed, 1)]
    public void Address_that_runs_with_a_service_gives_it_one_start_timeout(string options, RunFailureKind kind, int owner)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"db prefer=1,2; web copies=1,2; front type=ip {options}");
        cluster.RunForSeconds(15);   // A new follower fails alone.

        Fail(cluster, node: 1, kind);

        var front = cluster.StatusOf("front");
        Assert.Equal((ResourceState.Running, new NodeId((ushort)owner)), (front.State, front.Owner));
    }

    [Theory]
    [InlineData("db prefer=1,2; front type=ip with=db", "db@2 running; front@2 running")]
    [InlineData("front type=ip restarts=3 prefer=1,2", "front@2 running")]
    public void Version_7_moves_every_address_with_three_restarts_at_once(string resources, string expected)
    {
        var cluster = new FailoverTestCluster(3, resources)
        {
            QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolVersions.V7 },
        };
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(20);

        Fail(cluster, node: 1, RunFailureKind.CheckFailed);

        Assert.Equal(expected, cluster.ResourceStatesText);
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
