using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests what a watch reports while its only daemon is frozen or dead, and afterwards.</summary>
[Trait("Depth", "daemons")]
[Collection(nameof(RunsAlone))]
public sealed class StaleWatchTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Service_is_not_current_until_its_instances_have_had_time_to_return(bool isKilled)
    {
        await using var cluster = new LoopbackCluster(nodes: 1);
        await cluster.StartAllAsync();
        await using var client = MembershipClient.Create(cluster.GetSocketPath(1));
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(45));
        await using var registration = await client.Services.RegisterAsync("web", "a:1", cancellationToken: limit.Token);
        await using var states = client.Services.WatchAsync("web", limit.Token).SkipWhile(static state => !state.IsCurrent)
            .Select(static state => (state.Instances.Count, state.IsCurrent)).GetAsyncEnumerator(limit.Token);
        await states.MoveNextAsync();

        if (isKilled) cluster.Kill(1);
        else cluster.Daemon(1).Pause();
        await states.MoveNextAsync();
        var frozen = states.Current;
        if (isKilled) cluster.Start(1);
        else cluster.Daemon(1).Resume();
        await states.MoveNextAsync();

        Assert.Equal(((1, false), (1, true)), (frozen, states.Current));
    }
}
