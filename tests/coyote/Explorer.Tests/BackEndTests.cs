namespace Membership.Explorer.Tests;

/// <summary>Tests that every explorer back end must pass, with the same models.</summary>
public class BackEndTests
{
    public static TheoryData<string> ExplorerNames => [.. Explorers.All.Select(explorer => explorer.Name)];

    [Theory]
    [MemberData(nameof(ExplorerNames))]
    public void Lost_update_is_found_replayed_and_shrunk(string name)
    {
        var explorer = GetExplorer(name);
        var failure = Assert.Single(
            explorer.Run(ExplorerTestModels.LostUpdate(2, reportsStates: true), new ExploreOptions { IterationsMax = 100 }).Failures);

        Assert.StartsWith("an update was lost", failure.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("does not reproduce this failure", failure.Details, StringComparison.Ordinal);
        Assert.Equal("s1", failure.Shrunk?.ToString());
        Assert.Equal(
            failure.Identity,
            explorer.Replay(ExplorerTestModels.LostUpdate(2, reportsStates: true), failure.Trace, new ExploreOptions()).Failure?.Identity);
    }

    [Theory]
    [MemberData(nameof(ExplorerNames))]
    public void Correct_model_passes_and_its_schedules_and_states_are_counted(string name)
    {
        var result = GetExplorer(name)
            .Run(
                ExplorerTestModels.IndependentActors(2, 3, reportsStates: true),
                new ExploreOptions { IterationsMax = 1_000, Strategies = [new StrategySpecification(StrategyKind.Random)] });

        Assert.Empty(result.Failures);
        Assert.Equal(1_000, result.Iterations);
        Assert.Equal(20, result.DistinctSchedules);
        Assert.Equal(16, result.DistinctStates);
    }

    [Theory]
    [MemberData(nameof(ExplorerNames))]
    public void Liveness_failure_is_reported_only_if_the_response_never_arrives(string name)
    {
        var options = new ExploreOptions { IterationsMax = 200, StepsMax = 200, LivenessStepsMax = 300 };

        var failure = Assert.Single(GetExplorer(name).Run(ExplorerTestModels.RequestResponse(hasBug: true), options).Failures);

        Assert.Equal("liveness monitor \"answer\" stayed hot for 300 fair steps", failure.Message);
        Assert.DoesNotContain("does not reproduce this failure", failure.Details, StringComparison.Ordinal);
        Assert.Equal("s0 r", failure.Shrunk?.ToString());
        Assert.Empty(GetExplorer(name).Run(ExplorerTestModels.RequestResponse(hasBug: false), options).Failures);
    }

    [Theory]
    [MemberData(nameof(ExplorerNames))]
    public void Pct_reaches_a_rare_schedule_of_depth_three(string name)
    {
        var hits = 0;
        GetExplorer(name).Run(
            ExplorerTestModels.BugOfDepthThree(() => hits++),
            new ExploreOptions
            {
                IterationsMax = 2_000,
                DeterminismCheckInterval = 0,
                Strategies = [new StrategySpecification(StrategyKind.Pct, 3)],
            });

        Assert.InRange(hits, 1, 200);
    }

    [Theory]
    [MemberData(nameof(ExplorerNames))]
    public void Exploration_collects_exceptions_and_assertion_failures_when_it_does_not_stop_early(string name)
    {
        static void Test(IExploration exploration)
        {
            var value = exploration.NextInteger(8);
            if (value == 3) throw new InvalidOperationException("three {0}");
            exploration.Assert(value != 5, "five");
        }

        var result = GetExplorer(name).Run(Test, new ExploreOptions { IterationsMax = 200, StopAtFailure = false });

        Assert.Equal(200, result.Iterations);
        Assert.Equal(
            ["InvalidOperationException: three {}", "five"],
            result.Failures.Select(failure => failure.Identity).Order(StringComparer.Ordinal));
    }

    /// <summary>
    /// Coyote checks once per wall-clock second whether an iteration has taken a step. That check must not end an iteration that is merely
    /// slow.
    /// </summary>
    [Theory]
    [MemberData(nameof(ExplorerNames))]
    public void Iteration_completes_even_if_its_thread_stalls_for_seconds(string name)
    {
        var completed = 0;
        var result = GetExplorer(name).Run(exploration =>
        {
            exploration.NextBoolean();
            Thread.Sleep(TimeSpan.FromSeconds(2.5));
            exploration.NextBoolean();
            completed++;
        }, new ExploreOptions { IterationsMax = 1, DeterminismCheckInterval = 0, ExpectedChoiceCount = 2, ThreadCount = 1 });

        Assert.Empty(result.Failures);
        Assert.Equal((1, 1), (result.Iterations, completed));
    }

    private static IExplorer GetExplorer(string name) => Explorers.All.Single(explorer => explorer.Name == name);
}
