using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Namespaces;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests when the forecast of the next failure is computed.</summary>
public sealed class ForecastThrottlingTests
{
    private const string Forecast = "n1 is the only member. If it fails, all services stop.";

    [Theory]
    [InlineData(128, Forecast)]
    [InlineData(129, "")]
    public async Task Large_cluster_computes_the_forecast_only_on_request_and_then_caches_it(int resourceCount, string beforeRequest)
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        var states = daemons[0].QuorumStates;
        await Eventually.HoldsAsync("quorum", () => states.Current?.State.IsQuorate == true);
        var resource = ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running);
        var facts = new ProblemFactsBuilder(1)
        {
            Quorum = states.Current!.State,   // not null after the wait
            Resources = ProblemFactsBuilder.CreateFailoverState([.. Enumerable.Repeat(resource, resourceCount)]),
        }.Facts;
        var forecaster = new NextFailureForecaster(daemons[0].Host, new FakeTimeProvider());

        Assert.Equal(beforeRequest, await forecaster.GetForecastAsync(facts, [], isRequested: false, CancellationToken.None));
        Assert.Equal(Forecast, await forecaster.GetForecastAsync(facts, [], isRequested: true, CancellationToken.None));
        Assert.Equal(Forecast, await forecaster.GetForecastAsync(facts, [], isRequested: false, CancellationToken.None));
    }
}
