using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>
/// Tests daemons whose configuration files list different nodes. Whatever the files contain, at most one partition may have quorum.
/// </summary>
public sealed class NodeListChangeTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(20);

    /// <summary>
    /// Only some nodes use the new configuration file: the added nodes, and the first <c>restarted</c> of the existing nodes.
    /// </summary>
    [Trait("Depth", "system")]
    [Theory]
    [InlineData(1, 3, 0, 1)]
    [InlineData(3, 5, 1, 1)]
    [InlineData(5, 3, 2, 1)]
    [InlineData(3, 3, 1, 3)]
    public async Task Partly_deployed_node_list_leaves_one_quorate_partition_and_a_reload_completes_the_change(
        int before, int after, int restarted, int firstNodeVotes)
    {
        await using var cluster = new LoopbackCluster(nodes: Math.Max(before, after), timing: "wan");
        cluster.RewriteConfiguration([.. Enumerable.Range(1, before)]);
        foreach (var node in Enumerable.Range(1, before)) cluster.Start(node);
        await cluster.WaitForQuorateViewAsync();

        cluster.RewriteConfiguration(Enumerable.Range(1, after), firstNodeVotes);
        foreach (var node in Enumerable.Range(1, restarted)) cluster.Kill(node);
        foreach (var node in Enumerable.Range(before + 1, Math.Max(0, after - before)).Concat(Enumerable.Range(1, restarted)))
            cluster.Start(node);
        await WaitForSingleQuorumAsync(cluster, before);

        await ReloadAsync(cluster, before);
        await WaitForSingleQuorumAsync(cluster, after);
    }

    /// <summary>
    /// All nodes have the new file and restart one at a time. The cluster regains quorum after each restart and delivers every accepted
    /// message.
    /// </summary>
    [Fact]
    [Trait("Depth", "system")]
    public async Task Rolling_restart_adds_a_fourth_node_without_losing_messages()
    {
        await using var cluster = new LoopbackCluster(nodes: 4, timing: "wan");
        cluster.RewriteConfiguration(1, 2, 3);
        foreach (var node in new[] { 1, 2, 3 }) cluster.Start(node);
        await cluster.WaitForQuorateViewAsync();
        cluster.RewriteConfiguration(1, 2, 3, 4);

        await using (var load = cluster.StartLoad(2, perSecond: 200))
        {
            await RestartAsync(cluster, 1);
            await RestartAsync(cluster, 3);
            await load.StopAsync();
            Assert.Equal((load.SentCount, 0, null), (load.DeliveredCount, load.RejectedCount, load.Error));
        }

        await using (var load = cluster.StartLoad(1, perSecond: 200))
        {
            await RestartAsync(cluster, 2);
            cluster.Start(4);
            await cluster.WaitForQuorateViewAsync();
            await load.StopAsync();
            Assert.Equal((load.SentCount, 0, null), (load.DeliveredCount, load.RejectedCount, load.Error));
        }

        // Not null, because all nodes are in the view.
        Assert.All(
            await cluster.GetAllStatusesAsync(), status => Assert.Equal((4UL, ""), (status!.VotesExpected, status.ConfigurationWaits)));
    }

    private static async Task RestartAsync(LoopbackCluster cluster, int node)
    {
        cluster.Daemon(node).Terminate();
        Assert.Equal(0, await cluster.Daemon(node).WaitForExitAsync(StopTimeout));
        cluster.Kill(node);
        cluster.Start(node);
        await cluster.WaitForQuorateViewAsync();
    }

    /// <summary>
    /// Waits until nodes 1 to <paramref name="nodes"/> have quorum together. Fails if two disjoint views ever have quorum at the same time.
    /// </summary>
    private static Task WaitForSingleQuorumAsync(LoopbackCluster cluster, int nodes) =>
        Eventually.HoldsAsync($"the first {nodes} nodes have quorum together", WaitTimeout, async () =>
        {
            var views = (await cluster.GetAllStatusesAsync())
                .OfType<GetStatusResponse>()
                .Where(static status => status.Quorate)
                .Select(static status => status.View.Members.Select(static member => (int)member.Node).ToHashSet())
                .ToList();
            Assert.True(views.All(one => views.All(one.Overlaps)), $"split brain: two partitions have quorum\n{cluster.Log}");
            return views.Count >= nodes && views.All(view => view.IsSupersetOf(Enumerable.Range(1, nodes)));
        }, () => cluster.Log);

    private static async Task ReloadAsync(LoopbackCluster cluster, int node)
    {
        using var channel = Grpc.Unix.UnixChannel.Open(cluster.GetSocketPath(node));
        var response = await new AdminService.AdminServiceClient(channel)
            .ReloadAsync(new ReloadRequest { Apply = true, Everywhere = true });
        Assert.Empty(response.Mistakes);
    }
}
