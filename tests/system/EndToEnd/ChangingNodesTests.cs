using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Tests daemons whose configuration files list different nodes. Whatever the files contain, at most one partition may have quorum.</summary>
public sealed class ChangingNodesTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(20);

    /// <summary>Only some nodes use the new configuration file: the added nodes, and the first <c>restarted</c> of the existing nodes.</summary>
    [Trait("Depth", "system")]
    [Theory]
    [InlineData(1, 3, 0, 1)]
    [InlineData(3, 5, 1, 1)]
    [InlineData(5, 3, 2, 1)]
    [InlineData(3, 3, 1, 3)]
    public async Task Where_half_of_the_nodes_have_a_new_file_one_side_acts_and_a_reload_ends_it(int before, int after, int restarted, int votesOfFirst)
    {
        await using var cluster = new LoopbackCluster(nodes: Math.Max(before, after), timing: "fast");
        cluster.Configure([.. Enumerable.Range(1, before)]);
        foreach (var node in Enumerable.Range(1, before)) cluster.Start(node);
        await cluster.FormAsync();

        cluster.Configure(Enumerable.Range(1, after), votesOfFirst);
        foreach (var node in Enumerable.Range(1, restarted)) cluster.Kill(node);
        foreach (var node in Enumerable.Range(before + 1, Math.Max(0, after - before)).Concat(Enumerable.Range(1, restarted))) cluster.Start(node);
        await OneSideAsync(cluster, before);

        await ReloadAsync(cluster, before);
        await OneSideAsync(cluster, after);
    }

    /// <summary>All nodes have the new file and restart one at a time. The cluster regains quorum after each restart and delivers every accepted message.</summary>
    [Fact]
    public async Task A_fourth_node_comes_by_restarts_in_turn_while_clients_send()
    {
        await using var cluster = new LoopbackCluster(nodes: 4, timing: "fast");
        cluster.Configure(1, 2, 3);
        foreach (var node in new[] { 1, 2, 3 }) cluster.Start(node);
        await cluster.FormAsync();
        cluster.Configure(1, 2, 3, 4);

        await using (var load = cluster.Load(2, perSecond: 200))
        {
            await RestartAsync(cluster, 1);
            await RestartAsync(cluster, 3);
            await load.StopAsync();
            Assert.Equal((load.Sent, 0, null), (load.Delivered, load.Refused, load.Broken));
        }

        await using (var load = cluster.Load(1, perSecond: 200))
        {
            await RestartAsync(cluster, 2);
            cluster.Start(4);
            await cluster.FormAsync();
            await load.StopAsync();
            Assert.Equal((load.Sent, 0, null), (load.Delivered, load.Refused, load.Broken));
        }

        Assert.All(await cluster.StatusesAsync(), status => Assert.Equal((4UL, ""), (status!.VotesExpected, status.ConfigurationWaits)));   // Not null, because all nodes are in the view.
    }

    private static async Task RestartAsync(LoopbackCluster cluster, int node)
    {
        cluster.Daemon(node).Terminate();
        Assert.Equal(0, await cluster.Daemon(node).ExitAsync(StopLimit));
        cluster.Kill(node);
        cluster.Start(node);
        await cluster.FormAsync();
    }

    /// <summary>Waits until nodes 1 to <paramref name="nodes"/> have quorum together. Fails if two disjoint views ever have quorum at the same time.</summary>
    private static Task OneSideAsync(LoopbackCluster cluster, int nodes) => Eventually.HoldsAsync($"the first {nodes} nodes have quorum together", Limit, async () =>
    {
        var views = (await cluster.StatusesAsync()).OfType<GetStatusResponse>().Where(static status => status.Quorate).Select(static status => status.View.Members.Select(static member => (int)member.Node).ToHashSet()).ToList();
        Assert.True(views.All(one => views.All(one.Overlaps)), $"split brain: two partitions have quorum\n{cluster.Log}");
        return views.Count >= nodes && views.All(view => view.IsSupersetOf(Enumerable.Range(1, nodes)));
    }, () => cluster.Log);

    private static async Task ReloadAsync(LoopbackCluster cluster, int node)
    {
        using var channel = Grpc.Unix.UnixChannel.Open(cluster.Socket(node));
        var answer = await new AdminService.AdminServiceClient(channel).ReloadAsync(new ReloadRequest { Apply = true, Everywhere = true });
        Assert.Empty(answer.Mistakes);
    }
}
