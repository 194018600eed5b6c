using Membership.Daemon.Keeper;
using Membership.Daemon.Ring;
using Membership.Namespaces;
using Membership.Node;
using Membership.Quorum;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests that the departure of a daemon that stops for good reaches the other members before it leaves the ring.</summary>
public sealed class DepartureTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Other_members_know_that_the_node_left_cleanly(bool usesHandover)
    {
        // Without resources, a departure is announced only if a node can act alone.
        await using var cluster = await InProcessCluster.StartAsync(2, quorum: "{ mode: two-node }");
        var (staying, leaving) = (cluster[0].Host, cluster[1].Host);
        await WaitForNodeAsync(leaving, "quorum", static node => node.Quorum.IsQuorate);
        using var keeper = new LocalKeeper(null);

        var driver = new HandoverDriver("n2", leaving, keeper, NullLogger.Instance);
        await (usesHandover
            ? driver.HandOverAsync(isSignal: false, cluster[1].Reload.Offered, [])
            : driver.DepartWithoutResourcesAsync(isSignal: false));
        await cluster[1].LeaveAsync();

        await WaitForNodeAsync(staying, "the clean departure of n2", static node => node.Resources.LeftCleanly is [{ Value: 2 }]);
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public async Task Preview_counts_the_votes_and_a_cluster_stop_reaches_every_member(int nodes, bool endsQuorum)
    {
        await using var cluster = await InProcessCluster.StartAsync(nodes, quorum: "{ mode: majority }");
        await WaitForNodeAsync(
            cluster[0].Host, "quorum", static node => node.Quorum is { IsQuorate: true, ProtocolVersion: ProtocolVersions.Newest });
        using var channel = cluster[0].OpenChannel();
        var admin = new V1.AdminService.AdminServiceClient(channel);

        Assert.Equal(endsQuorum, (await admin.PreviewLeaveAsync(new V1.PreviewLeaveRequest())).EndsQuorum);
        Assert.Equal(nodes, (await admin.StopClusterAsync(new V1.StopClusterRequest())).Members.Count);

        for (var i = 0; i < nodes; i++) await cluster[i].LeaveRequested.Task.WaitAsync(InProcessCluster.WaitTimeout);
    }

    private static Task WaitForNodeAsync(RingHost host, string description, Func<MembershipNode, bool> condition) =>
        Eventually.HoldsAsync(description, () => host.QueryAsync(ring => condition(ring.Node), CancellationToken.None));
}
