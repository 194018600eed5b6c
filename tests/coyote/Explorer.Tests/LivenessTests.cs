namespace Membership.Explorer.Tests;

/// <summary>
/// Tests that a hot liveness monitor must turn cold under fair scheduling, and that unfair steps do not count against it.
/// </summary>
public class LivenessTests
{
    private static readonly ScheduleExplorer Explorer = new();

    [Theory]
    [InlineData("random")]
    [InlineData("pct3")]
    [InlineData("pos")]
    [InlineData("delay2")]
    [InlineData("coverage")]
    public void Every_strategy_finds_a_liveness_violation(string strategy)
    {
        var failure = Assert.Single(Explorer.Run(ExplorerTestModels.RequestResponse(hasBug: true), CreateOptions(strategy)).Failures);

        Assert.Equal(FailureKind.Liveness, failure.Kind);
        Assert.Equal("liveness monitor \"answer\" stayed hot for 300 fair steps", failure.Message);
    }

    [Theory]
    [InlineData("random")]
    [InlineData("pct3")]
    [InlineData("pos")]
    [InlineData("delay2")]
    [InlineData("coverage")]
    [InlineData("dfs1")]
    public void Unfair_strategy_reports_no_liveness_failure_if_fair_scheduling_makes_progress(string strategy) =>
        Assert.Empty(
            Explorer.Run(
                ExplorerTestModels.RequestResponse(hasBug: false),
                CreateOptions(strategy) with { StepsMax = 600, LivenessStepsMax = 100 }).Failures);

    [Theory]
    [InlineData("pct3")]        // becomes fair at the step bound
    [InlineData("random")]      // is fair from the first step
    public void Liveness_failure_replays_to_the_same_step(string strategy)
    {
        var failure = Assert.Single(Explorer.Run(ExplorerTestModels.RequestResponse(hasBug: true), CreateOptions(strategy)).Failures);

        var replay = Explorer.Replay(
            ExplorerTestModels.RequestResponse(hasBug: true), ScheduleTrace.Parse(failure.Trace.ToString()), CreateOptions(strategy));

        Assert.NotNull(failure.Trace.FirstFairStep);
        Assert.Equal(failure.Message, replay.Failure?.Message);
        Assert.Equal(failure.Step, replay.Steps);
    }

    [Fact]
    public void Monitor_that_is_still_hot_when_the_test_returns_is_a_failure()
    {
        static void Test(IExploration exploration)
        {
            exploration.Hot("reply");
            if (exploration.NextBoolean()) exploration.Cold("reply");
        }

        var failure = Assert.Single(Explorer.Run(Test, CreateOptions("random")).Failures);

        Assert.Equal("liveness monitor \"reply\" is still hot at the end of the iteration", failure.Message);
        Assert.Equal("-", failure.Shrunk?.ToString());
    }

    [Fact]
    public void Pruned_iteration_is_no_liveness_failure_even_if_the_test_swallows_the_end_exception()
    {
        var swallowed = 0;
        void Test(IExploration exploration)
        {
            exploration.Hot("reply");
            for (var state = 0UL; state < 100; state++)
            {
                try
                {
                    exploration.Observe(state % 2);
                }
                catch (Exception)   // swallows the exception, as a Task would
                {
                    if (++swallowed % 3 == 0) return;
                }
            }
        }

        Assert.Empty(Explorer.Run(Test, CreateOptions("dfs")).Failures);
        Assert.Equal(0, swallowed % 3);
    }

    [Fact]
    public void Liveness_bound_counts_from_the_step_at_which_each_monitor_became_hot()
    {
        static void Test(IExploration exploration)
        {
            for (var step = 0; step < 2_000; step++)
            {
                exploration.PickNext([0, 1]);
                var name = step % 2 == 0 ? "even" : "odd";
                exploration.Hot(name);
                exploration.Hot(name);
                if (step % 200 == 150) exploration.Cold("even");
                if (step % 200 == 199) exploration.Cold("odd");
            }
            exploration.Cold("even");
            exploration.Cold("odd");
        }

        Explorer.Run(Test, CreateOptions("random") with { StepsMax = 5_000, IterationsMax = 20 }).ThrowIfFailed();
        Assert.Single(
            Explorer.Run(
                Test,
                CreateOptions("random") with { StepsMax = 5_000, LivenessStepsMax = 150, IterationsMax = 20, ShrinkRunsMax = 0 }).Failures);
    }

    private static ExploreOptions CreateOptions(string strategies) =>
        // This file passes only valid strategy names.
        new() { Strategies = StrategySpecification.Parse(strategies)!, IterationsMax = 400, StepsMax = 200, LivenessStepsMax = 300 };
}
