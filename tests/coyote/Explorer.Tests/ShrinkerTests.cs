namespace Membership.Explorer.Tests;

/// <summary>Tests that shrinking produces a minimal trace that still causes the same failure.</summary>
public class ShrinkerTests
{
    private static readonly ScheduleExplorer Explorer = new();

    [Fact]
    public void Trace_with_irrelevant_choices_shrinks_to_the_four_that_trigger_the_bug()
    {
        for (var seed = 1UL; seed < 20; seed++)
        {
            var failure = Assert.Single(
                Explorer.Run(
                    ExplorerTestModels.BugAmongIrrelevantChoices, CreateOptions("random", 20_000) with { Seed = seed * 100_000 }).Failures);

            Assert.Equal("s2 i37 b1 s1", failure.Shrunk?.ToString());
        }
    }

    [Fact]
    public void Lost_update_shrinks_to_a_single_choice()
    {
        var failure = Assert.Single(
            Explorer.Run(ExplorerTestModels.LostUpdate(2, reportsStates: false), CreateOptions("random", 100)).Failures);

        // The second client reads, the first client reads and writes, and then the second client writes.
        Assert.Equal("s1", failure.Shrunk?.ToString());
    }

    [Fact]
    public void Shrinking_does_not_turn_one_failure_into_another()
    {
        static void Test(IExploration exploration)
        {
            var first = exploration.NextInteger(10);
            // The values that the shrinker gets by halving 5 or 8, or by removing the choice.
            exploration.Assert(first is not (0 or 2 or 4), "an easy one");
            exploration.Assert(first < 5 || exploration.NextInteger(10) < 5, "the one looked for");
        }

        var failures = Explorer.Run(Test, CreateOptions("random", 2_000) with { StopAtFailure = false }).Failures;

        Assert.Equal("i5*2", failures.Single(failure => failure.Message == "the one looked for").Shrunk?.ToString());
        Assert.Equal("-", failures.Single(failure => failure.Message == "an easy one").Shrunk?.ToString());
    }

    [Fact]
    public void Shrinking_groups_the_steps_of_each_actor()
    {
        static void Test(IExploration exploration)
        {
            Span<int> done = stackalloc int[3];
            for (var step = 0; step < 9; step++) done[exploration.PickNext([0, 1, 2])]++;
            exploration.Assert(done is not [_, 3, 3], "three and three");
        }

        var failure = Assert.Single(Explorer.Run(Test, CreateOptions("random", 5_000)).Failures);

        Assert.Contains(failure.Shrunk?.ToString(), new[] { "s1*3 s2*3", "s2*3 s1*3" });
    }

    /// <summary>
    /// Setting only one of the two numbers to 0 makes the failure disappear, and so does changing the boolean between them.
    /// </summary>
    [Fact]
    public void Shrinker_changes_several_choices_at_once_if_no_single_change_helps()
    {
        static void Test(IExploration exploration)
        {
            var first = exploration.NextInteger(10);
            var isBetween = exploration.NextBoolean();
            var second = exploration.NextInteger(10);
            exploration.Assert(!isBetween || first == 0 != (second == 0), "alike");
        }

        for (var seed = 1UL; seed < 10; seed++)
        {
            var failure = Assert.Single(Explorer.Run(Test, CreateOptions("random", 100) with { Seed = seed * 1_000 }).Failures);

            Assert.Equal("i0 b1", failure.Shrunk?.ToString());
        }
    }

    [Fact]
    public void Shrinking_stops_when_its_run_budget_is_used_up()
    {
        var failure = Assert.Single(
            Explorer.Run(
                ExplorerTestModels.BugAmongIrrelevantChoices, CreateOptions("random", 20_000) with { ShrinkRunsMax = 0 }).Failures);
        var shrinker = new TraceShrinker(
            ExplorerTestModels.BugAmongIrrelevantChoices, CreateOptions("random", 1) with { ShrinkRunsMax = 10 }, failure);

        var shrunk = shrinker.Shrink();

        Assert.Equal(10, shrinker.RunCount);
        Assert.Equal(
            failure.Identity,
            Explorer.Replay(ExplorerTestModels.BugAmongIrrelevantChoices, shrunk, new ExploreOptions()).Failure?.Identity);
    }

    [Fact]
    public void Liveness_failure_shrinks_to_the_prefix_that_causes_it()
    {
        var options = CreateOptions("random", 100) with { StepsMax = 1_000, LivenessStepsMax = 2_000 };

        var failure = Assert.Single(Explorer.Run(ExplorerTestModels.RequestResponse(hasBug: true), options).Failures);

        Assert.True(failure.Trace.Decisions.Count > 2_000, "the original run must have continued until the liveness bound was exceeded");
        // The request is sent before the server starts, and any fair random walk follows.
        Assert.Equal("s0 r", failure.Shrunk?.ToString());
        // Not null, as asserted above.
        Assert.Equal(
            failure.Identity,
            Explorer.Replay(ExplorerTestModels.RequestResponse(hasBug: true), failure.Shrunk!, options).Failure?.Identity);
    }

    private static ExploreOptions CreateOptions(string strategies, long iterations) =>
        // This file passes only valid strategy names.
        new() { Strategies = StrategySpecification.Parse(strategies)!, IterationsMax = iterations };
}
