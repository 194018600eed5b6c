namespace Membership.Explorer.Tests;

/// <summary>Tests that a trace reproduces its run, and that the explorer detects a nondeterministic test.</summary>
public class ReplayTests
{
    private static readonly ScheduleExplorer Explorer = new();

    [Theory]
    [InlineData("random")]
    [InlineData("pct3")]
    [InlineData("pos")]
    [InlineData("delay6")]
    [InlineData("coverage")]
    public void Trace_parsed_from_text_reproduces_the_same_assertion_failure(string strategy)
    {
        var found = Assert.Single(Explorer.Run(ExplorerTestModels.BugAmongIrrelevantChoices, CreateOptions(strategy, 20_000)).Failures);

        var replay = Explorer.Replay(
            ExplorerTestModels.BugAmongIrrelevantChoices, ScheduleTrace.Parse(found.Trace.ToString()), new ExploreOptions());

        Assert.Equal(found.Message, replay.Failure?.Message);
        Assert.Equal(found.Step, replay.Steps);
    }

    [Fact]
    public void Failure_message_contains_seed_strategy_and_trace()
    {
        var result = Explorer.Run(ExplorerTestModels.LostUpdate(2, reportsStates: false), CreateOptions("pct3", 100));

        var thrown = Assert.Throws<ExplorationFailedException>(result.ThrowIfFailed);

        Assert.Matches(
            "an update was lost, the register holds 1 \\[Assertion, step 4, strategy pct3, seed \\d+\\] replay: \"s[01* s]+\"",
            thrown.Message);
    }

    [Fact]
    public void Replay_takes_the_first_option_after_the_end_of_the_trace()
    {
        var choices = new List<int>();
        void Test(IExploration exploration)
        {
            choices.Add(exploration.PickNext([7, 8, 9]));
            choices.Add(exploration.NextInteger(10));
            choices.Add(exploration.PickNext([7, 8, 9]));
            choices.Add(exploration.NextBoolean() ? 1 : 0);
        }

        var result = Explorer.Replay(Test, ScheduleTrace.Parse("s2 i4"), new ExploreOptions());

        Assert.Equal([2, 4, 0, 0], choices);
        Assert.Null(result.Divergence);
    }

    [Fact]
    public void Replay_reports_where_the_test_diverges_from_the_trace()
    {
        static void Test(IExploration exploration)
        {
            exploration.PickNext([1, 2]);
            exploration.NextInteger(3);
        }

        Assert.Contains(
            "choice 2 of 2", Explorer.Replay(Test, ScheduleTrace.Parse("s1 i3"), new ExploreOptions()).Divergence,
            StringComparison.Ordinal);
        Assert.Contains(
            "choice 1 of 1", Explorer.Replay(Test, ScheduleTrace.Parse("b1"), new ExploreOptions()).Divergence, StringComparison.Ordinal);
        Assert.Contains(
            "ended after 2 of 3", Explorer.Replay(Test, ScheduleTrace.Parse("s1 i2 i2"), new ExploreOptions()).Divergence,
            StringComparison.Ordinal);
        Assert.Null(Explorer.Replay(Test, ScheduleTrace.Parse("s1 i2"), new ExploreOptions()).Divergence);
    }

    [Theory]
    [InlineData("-")]
    [InlineData("s3 s0*4 b1 i12")]
    [InlineData("f12 s1 s0 s1")]
    [InlineData("f0 -", "f0")]
    [InlineData("s2 s2 s2 b0 r", "s2*3 b0 r")]
    [InlineData("r")]
    public void Trace_is_parsed_and_formatted_in_canonical_form(string text, string? written = null) =>
        Assert.Equal(written ?? text, ScheduleTrace.Parse(text).ToString());

    [Theory]
    [InlineData("x1")]
    [InlineData("s")]
    [InlineData("s-1")]
    [InlineData("b2")]
    [InlineData("s1*0")]
    [InlineData("s1*9999999999")]
    [InlineData("s1*2000000")]
    [InlineData("s1 f3")]
    [InlineData("r s1")]
    public void Invalid_trace_is_rejected_with_the_position_of_the_error(string text)
    {
        Assert.False(ScheduleTrace.TryParse(text, out _, out var error));
        Assert.StartsWith("element ", error, StringComparison.Ordinal);
    }

    [Fact]
    public void Test_that_keeps_state_between_iterations_is_reported_as_nondeterministic()
    {
        var runs = 0;
        void Test(IExploration exploration)
        {
            runs++;
            for (var i = 0; i < 5; i++) exploration.PickNext(runs % 2 == 0 ? [1, 2] : [1, 2, 3]);
        }

        var failure = Assert.Single(Explorer.Run(Test, CreateOptions("random", 100)).Failures);

        Assert.Equal(FailureKind.Nondeterminism, failure.Kind);
        Assert.Contains("in a second run with the same choices, at choice 1 of 5", failure.Message, StringComparison.Ordinal);
        Assert.Contains("must come from IExploration", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Test_whose_states_differ_for_the_same_choices_is_reported_as_nondeterministic()
    {
        var runs = 0UL;
        var failure = Assert.Single(Explorer.Run(exploration => exploration.Observe(runs++), CreateOptions("random", 100)).Failures);

        Assert.Contains("reported different states", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Failure_that_cannot_be_reproduced_is_reported_as_nondeterminism()
    {
        var runs = 0;
        var failure = Assert.Single(
            Explorer.Run(
                exploration => exploration.Assert(++runs != 50, "fifty"),
                CreateOptions("random", 100) with { DeterminismCheckInterval = 0 }).Failures);

        Assert.Equal(FailureKind.Nondeterminism, failure.Kind);
        Assert.Contains("first led to \"fifty\" and then to no failure", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Depth_first_search_detects_nondeterminism_while_replaying_a_prefix()
    {
        var runs = 0;
        void Test(IExploration exploration)
        {
            runs++;
            exploration.NextInteger(runs == 7 ? 3 : 2);
            for (var i = 0; i < 4; i++) exploration.NextBoolean();
        }

        var failure = Assert.Single(Explorer.Run(Test, CreateOptions("dfs", 100) with { DeterminismCheckInterval = 0 }).Failures);

        Assert.Equal(FailureKind.Nondeterminism, failure.Kind);
        Assert.Contains(
            "after the same 0 choices, the test offered 2 options in an earlier run and 3 in this run", failure.Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Exception_from_the_test_is_reported_as_a_failure()
    {
        static void Test(IExploration exploration)
        {
            if (exploration.NextInteger(4) == 3) throw new InvalidOperationException("node 12 broke");
        }

        var failure = Assert.Single(Explorer.Run(Test, CreateOptions("random", 100)).Failures);

        Assert.Equal("InvalidOperationException: node 12 broke", failure.Message);
        Assert.Equal("i3", failure.Trace.ToString());
        Assert.Contains("ReplayTests.cs", failure.Details, StringComparison.Ordinal);
    }

    [Fact]
    public void Failed_assertion_is_reported_even_if_the_test_swallows_the_exception()
    {
        static void Test(IExploration exploration)
        {
            try
            {
                exploration.Assert(false, "swallowed");
            }
            catch (Exception)   // imitates a careless test that catches everything
            {
                exploration.Log("nothing happened");
            }
        }

        Assert.Equal("swallowed", Assert.Single(Explorer.Run(Test, CreateOptions("random", 10)).Failures).Message);
    }

    [Fact]
    public void Failures_whose_messages_differ_only_in_digits_are_deduplicated()
    {
        static void Test(IExploration exploration)
        {
            var value = exploration.NextInteger(20);
            exploration.Assert(value < 15, $"{value} is too much");
            exploration.Assert(value > 4, $"{value} is too little");
        }

        var result = Explorer.Run(Test, CreateOptions("random", 500) with { StopAtFailure = false });

        Assert.Equal([" is too little", " is too much"], result.Failures.Select(failure => failure.Identity).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Test_that_makes_data_choices_forever_is_stopped()
    {
        static void Test(IExploration exploration)
        {
            while (true) exploration.NextBoolean();
        }

        var failure = Assert.Single(Explorer.Run(Test, CreateOptions("random", 1) with { ShrinkRunsMax = 0 }).Failures);

        Assert.Contains("did not end", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Steps_are_logged_during_a_replay_but_not_during_a_search()
    {
        var logged = new List<string>();
        void Test(IExploration exploration)
        {
            var actor = exploration.PickNext([1, 2]);
            if (exploration.IsLogging) exploration.Log($"actor at {actor} runs");
        }

        Explorer.Replay(Test, ScheduleTrace.Parse("s1"), new ExploreOptions(), logged.Add);
        Explorer.Run(exploration => Assert.False(exploration.IsLogging), CreateOptions("random", 1)).ThrowIfFailed();

        Assert.Equal(["actor at 1 runs"], logged);
    }

    private static ExploreOptions CreateOptions(string strategies, long iterations) =>
        // This file passes only valid strategy names.
        new() { Strategies = StrategySpecification.Parse(strategies)!, IterationsMax = iterations };
}
