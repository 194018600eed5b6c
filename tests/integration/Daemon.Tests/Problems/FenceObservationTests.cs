using Membership.Daemon.Configuration;
using Membership.Daemon.Problems;
using Membership.Daemon.Resources;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests what a running daemon observes about its fence devices: agent metadata and actual power-off times.</summary>
public sealed class FenceObservationTests
{
    private static readonly ProblemFacts Plain = new Scene(3).Facts;

    private readonly HandTime _time = new();

    [Theory]
    [InlineData(8, PowerAction.Status, "Set off_within: 45s for this device.")]
    [InlineData(8, PowerAction.Off, "Set off_within: 45s for this device.")]
    [InlineData(1, PowerAction.Status, "Set off_within: 45s for this device.")]
    [InlineData(1, PowerAction.Off, null)]   // the device ignored the first "off"
    public async Task A_power_off_after_the_end_of_its_attempt_is_reported(int attemptSeconds, PowerAction later, string? remedy)
    {
        var power = new KeeperFencingClient(_time);

        await AnswerAsync(power, PowerAction.Off, attemptSeconds, PowerState.On);
        await AnswerAsync(power, later, 22 - attemptSeconds, PowerState.Off);

        Assert.Equal(remedy, Judge(power, offWithin: 10).SingleOrDefault()?.NextStep);
        Assert.Empty(Judge(power, offWithin: 45));
        await AnswerAsync(power, PowerAction.Off, 3, PowerState.Off);
        Assert.Empty(Judge(power, offWithin: 10));
    }

    [Theory]
    [InlineData(PowerState.Unknown, 60)]
    [InlineData(PowerState.On, 3600)]
    public async Task A_node_that_was_powered_off_by_hand_says_nothing_about_its_device(PowerState first, int seconds)
    {
        var power = new KeeperFencingClient(_time);

        await AnswerAsync(power, PowerAction.Off, 10, first);
        await AnswerAsync(power, PowerAction.Status, seconds, PowerState.Off);

        Assert.Empty(Judge(power, offWithin: 10));
    }

    [Fact]
    public void Metadata_is_read_in_the_background_once_an_hour_and_survives_a_failed_query()
    {
        List<TaskCompletionSource<AgentQueryResult>> queries = [];
        var catalog = new AgentCatalog(_ => Begin(), _time);
        var (configuration, answer) = (Fenced(10), new AgentQueryResult(true, new AgentMetadata([], []), ""));

        Assert.Empty(catalog.GetResults(configuration));
        queries[0].SetResult(answer);
        Assert.Equal((1, answer, 1), (catalog.CompletedCount, catalog.GetResults(configuration)["fence_apc"], queries.Count));
        _time.Pass(AgentCatalog.RefreshAfter);
        _ = catalog.GetResults(configuration);
        queries[1].SetResult(new AgentQueryResult(true, null, "does not answer"));
        _time.Pass(AgentCatalog.RetryAfter);

        Assert.Equal((answer, 3), (catalog.GetResults(configuration)["fence_apc"], queries.Count));

        Task<AgentQueryResult> Begin()
        {
            queries.Add(new TaskCompletionSource<AgentQueryResult>());
            return queries[^1].Task;
        }
    }

    private static ClusterConfiguration Fenced(int offWithin)
    {
        var device = new FenceDevice("fence_apc", new Dictionary<string, string>(), null, TimeSpan.FromSeconds(offWithin), false);
        var nodes = Plain.Configuration.Nodes.Select(node => node.Name == "n2" ? node with { Fence = [[device]] } : node);
        return Plain.Configuration with { Nodes = [.. nodes] };
    }

    private static IEnumerable<Problem> Judge(KeeperFencingClient power, int offWithin) =>
        ProblemDetectors.DetectAll(Plain with { Configuration = Fenced(offWithin), LatePowerOffs = power.LateOffs.All })
            .Where(static problem => problem.Id == "fence-timeout:n2");

    /// <summary>Executes a fence command for n2 against a fake keeper that responds after the given number of seconds.</summary>
    private async Task AnswerAsync(KeeperFencingClient power, PowerAction action, int seconds, PowerState state)
    {
        power.OnConnected((command, _) =>
        {
            _time.Pass(TimeSpan.FromSeconds(seconds));
            power.HandleResponse(new KeeperEvent.FenceResult(((KeeperCommand.Fence)command).Number, state, ""));
            return ValueTask.FromResult(true);
        });
        Assert.Equal(state, (await power.ExecuteAsync(Fenced(10).Nodes[1], action, CancellationToken.None)).State);
    }
}
