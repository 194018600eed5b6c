namespace Membership.Explorer.Tests;

/// <summary>Whole searches of small models with known results.</summary>
public class ScheduleExplorerTests
{
    private static readonly ScheduleExplorer Explorer = new();

    [Fact]
    public void Lost_update_is_found_replayed_and_shrunk()
    {
        var failure = Assert.Single(
            Explorer.Run(ExplorerTestModels.LostUpdate(2, reportsStates: true), new ExploreOptions { IterationsMax = 100 }).Failures);

        Assert.StartsWith("an update was lost", failure.Message, StringComparison.Ordinal);
        Assert.Equal("s1", failure.Shrunk?.ToString());
        Assert.Equal(
            failure.Identity,
            Explorer.Replay(ExplorerTestModels.LostUpdate(2, reportsStates: true), failure.Trace, new ExploreOptions()).Failure?.Identity);
    }

    [Fact]
    public void Correct_model_passes_and_its_schedules_and_states_are_counted()
    {
        var result = Explorer
            .Run(
                ExplorerTestModels.IndependentActors(2, 3, reportsStates: true),
                new ExploreOptions { IterationsMax = 1_000, Strategies = [new StrategySpecification(StrategyKind.Random)] });

        Assert.Empty(result.Failures);
        Assert.Equal(1_000, result.Iterations);
        Assert.Equal(20, result.DistinctSchedules);
        Assert.Equal(16, result.DistinctStates);
    }

    [Fact]
    public void Liveness_failure_is_reported_only_if_the_response_never_arrives()
    {
        var options = new ExploreOptions { IterationsMax = 200, StepsMax = 200, LivenessStepsMax = 300 };

        var failure = Assert.Single(Explorer.Run(ExplorerTestModels.RequestResponse(hasBug: true), options).Failures);

        Assert.Equal("liveness monitor \"answer\" stayed hot for 300 fair steps", failure.Message);
        Assert.Equal("s0 r", failure.Shrunk?.ToString());
        Assert.Empty(Explorer.Run(ExplorerTestModels.RequestResponse(hasBug: false), options).Failures);
    }

    [Fact]
    public void Pct_reaches_a_rare_schedule_of_depth_three()
    {
        var hits = 0;
        Explorer.Run(
            ExplorerTestModels.BugOfDepthThree(() => hits++),
            new ExploreOptions
            {
                IterationsMax = 2_000,
                DeterminismCheckInterval = 0,
                Strategies = [new StrategySpecification(StrategyKind.Pct, 3)],
            });

        Assert.InRange(hits, 1, 200);
    }

    [Fact]
    public void Exploration_collects_exceptions_and_assertion_failures_when_it_does_not_stop_early()
    {
        static void Test(IExploration exploration)
        {
            var value = exploration.NextInteger(8);
            if (value == 3) throw new InvalidOperationException("three {0}");
            exploration.Assert(value != 5, "five");
        }

        var result = Explorer.Run(Test, new ExploreOptions { IterationsMax = 200, StopAtFailure = false });

        Assert.Equal(200, result.Iterations);
        Assert.Equal(
            ["InvalidOperationException: three {}", "five"],
            result.Failures.Select(failure => failure.Identity).Order(StringComparer.Ordinal));
    }
}
