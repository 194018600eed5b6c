using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Daemons whose files name other nodes than those that run. Whatever the files say, one side may act at most.</summary>
public sealed class ChangingNodesTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(20);

    /// <summary>A new file came to some nodes only: those that are new have it, and of those before so many have been restarted.</summary>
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

    /// <summary>The new file is everywhere and every daemon is restarted, one after the other: no side is left without quorum, and what was taken is delivered.</summary>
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

        Assert.All(await cluster.StatusesAsync(), status => Assert.Equal((4UL, ""), (status!.VotesExpected, status.ConfigurationWaits)));   // they have formed
    }

    private static async Task RestartAsync(LoopbackCluster cluster, int node)
    {
        cluster.Daemon(node).Terminate();
        Assert.Equal(0, await cluster.Daemon(node).ExitAsync(StopLimit));
        cluster.Kill(node);
        cluster.Start(node);
        await cluster.FormAsync();
    }

    /// <summary>Waits until the first so many nodes act together; at no time two sides may.</summary>
    private static Task OneSideAsync(LoopbackCluster cluster, int nodes) => Eventually.HoldsAsync($"the first {nodes} nodes act together", Limit, async () =>
    {
        var views = (await cluster.StatusesAsync()).OfType<GetStatusResponse>().Where(static status => status.Quorate).Select(static status => status.View.Members.Select(static member => (int)member.Node).ToHashSet()).ToList();
        Assert.True(views.All(one => views.All(one.Overlaps)), $"two sides may act\n{cluster.Log}");
        return views.Count >= nodes && views.All(view => view.IsSupersetOf(Enumerable.Range(1, nodes)));
    }, () => cluster.Log);

    private static async Task ReloadAsync(LoopbackCluster cluster, int node)
    {
        using var channel = Grpc.Unix.UnixChannel.Open(cluster.Socket(node));
        var answer = await new AdminService.AdminServiceClient(channel).ReloadAsync(new ReloadRequest { Apply = true, Everywhere = true });
        Assert.Empty(answer.Mistakes);
    }
}
