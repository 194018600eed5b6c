using Membership.Configuration;
using Membership.Daemon.Keeper;
using Membership.Daemon.Problems;
using Membership.KeeperContract;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests what a running daemon observes about its fence devices: agent metadata and actual power-off times.</summary>
public sealed class FenceObservationTests
{
    private static readonly ProblemFacts HealthyFacts = new ProblemFactsBuilder(3).Facts;

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(8, FenceAction.QueryStatus, "Set off_within: 45s for this device.")]
    [InlineData(8, FenceAction.PowerOff, "Set off_within: 45s for this device.")]
    [InlineData(1, FenceAction.QueryStatus, "Set off_within: 45s for this device.")]
    [InlineData(1, FenceAction.PowerOff, null)]   // the device ignored the first "off"
    public async Task Power_off_that_completes_after_the_fencing_attempt_is_reported(int attemptSeconds, FenceAction later, string? remedy)
    {
        var client = new KeeperFencingClient(_time);

        await ExecuteCommandAsync(client, FenceAction.PowerOff, attemptSeconds, PowerStatus.On);
        await ExecuteCommandAsync(client, later, 22 - attemptSeconds, PowerStatus.Off);

        Assert.Equal(remedy, DetectTimeoutProblems(client, offWithin: 10).SingleOrDefault()?.NextStep);
        Assert.Empty(DetectTimeoutProblems(client, offWithin: 45));
        await ExecuteCommandAsync(client, FenceAction.PowerOff, 3, PowerStatus.Off);
        Assert.Empty(DetectTimeoutProblems(client, offWithin: 10));
    }

    [Theory]
    [InlineData(PowerStatus.Unknown, 60)]
    [InlineData(PowerStatus.On, 3600)]
    public async Task Manual_power_off_is_not_reported_as_a_slow_fence_device(PowerStatus first, int seconds)
    {
        var client = new KeeperFencingClient(_time);

        await ExecuteCommandAsync(client, FenceAction.PowerOff, 10, first);
        await ExecuteCommandAsync(client, FenceAction.QueryStatus, seconds, PowerStatus.Off);

        Assert.Empty(DetectTimeoutProblems(client, offWithin: 10));
    }

    [Fact]
    public void Metadata_is_read_in_the_background_once_an_hour_and_survives_a_failed_query()
    {
        List<TaskCompletionSource<FenceAgentQueryResult>> queries = [];
        var catalog = new FenceAgentMetadataCache(_ => StartQuery(), _time);
        var (configuration, result) = (ConfigurationWithDevice(10), new FenceAgentQueryResult(true, new FenceAgentMetadata([], []), ""));

        Assert.Empty(catalog.GetResults(configuration));
        queries[0].SetResult(result);
        Assert.Equal((1, result, 1), (catalog.CompletedQueryCount, catalog.GetResults(configuration)["fence_apc"], queries.Count));
        _time.Advance(FenceAgentMetadataCache.RefreshAfter);
        _ = catalog.GetResults(configuration);
        queries[1].SetResult(new FenceAgentQueryResult(true, null, "does not answer"));
        _time.Advance(FenceAgentMetadataCache.RetryAfter);

        Assert.Equal((result, 3), (catalog.GetResults(configuration)["fence_apc"], queries.Count));

        Task<FenceAgentQueryResult> StartQuery()
        {
            queries.Add(new TaskCompletionSource<FenceAgentQueryResult>());
            return queries[^1].Task;
        }
    }

    private static ClusterConfiguration ConfigurationWithDevice(int offWithin)
    {
        var device = new FenceDevice("fence_apc", new Dictionary<string, string>(), null, TimeSpan.FromSeconds(offWithin), false);
        var nodes = HealthyFacts.Configuration.Nodes.Select(node => node.Name == "n2" ? node with { FencingLevels = [[device]] } : node);
        return HealthyFacts.Configuration with { Nodes = [.. nodes] };
    }

    private static IEnumerable<Problem> DetectTimeoutProblems(KeeperFencingClient client, int offWithin) =>
        ProblemDetectors.DetectAll(
            HealthyFacts with { Configuration = ConfigurationWithDevice(offWithin), LatePowerOffs = client.LatePowerOffs.DelaysByNode })
            .Where(static problem => problem.Id == "fence-timeout:n2");

    /// <summary>Executes a fence command for n2 against a fake keeper that responds after the given number of seconds.</summary>
    private async Task ExecuteCommandAsync(KeeperFencingClient client, FenceAction action, int seconds, PowerStatus state)
    {
        client.OnConnected((command, _) =>
        {
            _time.Advance(TimeSpan.FromSeconds(seconds));
            client.HandleResponse(new KeeperEvent.FenceResult(((KeeperCommand.Fence)command).Number, state, ""));
            return ValueTask.FromResult(true);
        });
        Assert.Equal(state, (await client.ExecuteAsync(ConfigurationWithDevice(10).Nodes[1], action, CancellationToken.None)).State);
    }
}
