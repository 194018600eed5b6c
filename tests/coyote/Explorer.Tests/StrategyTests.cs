namespace Membership.Explorer.Tests;

/// <summary>Tests that each strategy finds the kind of bug that it is designed for.</summary>
public class StrategyTests
{
    private static readonly ScheduleExplorer Explorer = new();

    [Theory]
    [InlineData("random")]
    [InlineData("pct3")]
    [InlineData("pos")]
    [InlineData("delay2")]
    [InlineData("dfs")]
    [InlineData("dfs1")]
    [InlineData("coverage")]
    [InlineData("portfolio")]
    public void Every_strategy_finds_a_lost_update(string strategy)
    {
        var result = Explorer.Run(ExplorerTestModels.LostUpdate(2, reportsStates: true), CreateOptions(strategy, 200));

        var failure = Assert.Single(result.Failures);
        Assert.StartsWith("an update was lost", failure.Message, StringComparison.Ordinal);
        Assert.Contains(result.Shares, share => share.Found.Count > 0);
    }

    [Fact]
    public void Pct_finds_a_bug_of_depth_three_that_a_random_walk_misses()
    {
        Assert.Equal(0, CountBugHits("random", 20_000));
        Assert.InRange(CountBugHits("pct3", 20_000), 10, 2_000);
    }

    [Fact]
    public void Pct3_reaches_a_bug_of_depth_three_more_often_than_pct1() =>
        Assert.True(
            CountBugHits("pct3", 20_000) > 2 * CountBugHits("pct1", 20_000),
            "pct3 must reach the bug more than twice as often as pct1, because the bug needs priority changes during the run");

    [Fact]
    public void Coverage_guidance_opens_a_combination_lock_that_a_random_walk_does_not()
    {
        var guided = Explorer.Run(ExplorerTestModels.CombinationLock, CreateOptions("coverage", 20_000));
        var random = Explorer.Run(ExplorerTestModels.CombinationLock, CreateOptions("random", 20_000));

        Assert.Single(guided.Failures);
        Assert.Empty(random.Failures);
    }

    /// <summary>
    /// The event with the lowest rank runs first. Two events are pending, one of them runs, and a third arrives. If all share a location,
    /// the remaining event gets a new rank, so both are equally likely to run next. At different locations it keeps the higher of two
    /// ranks, so the new event runs first in two of three cases.
    /// </summary>
    [Theory]
    [InlineData(0, 0, 0, 3000)]
    [InlineData(0, 1, 2, 4000)]
    public void Partial_order_sampling_assigns_new_ranks_only_to_racing_events(int first, int second, int newcomer, int expected)
    {
        var overtaken = 0;
        void Test(IExploration exploration)
        {
            var ran = exploration.PickNext([10, 11], [first, second]);
            var left = 1 - ran;
            if (exploration.PickNext([10 + left, 12], [left == 0 ? first : second, newcomer]) == 1) overtaken++;
        }

        Explorer.Run(Test, CreateOptions("pos", 6_000) with { DeterminismCheckInterval = 0 });

        Assert.InRange(overtaken, expected - 200, expected + 200);
    }

    [Fact]
    public void Delay_bounding_runs_the_first_enabled_actor_except_at_a_delay()
    {
        var schedules = new HashSet<string>();
        void Test(IExploration exploration)
        {
            var schedule = "";
            List<int> actors = [0, 0, 0, 1, 1, 1];
            while (actors.Count > 0)
            {
                int[] enabled = [.. actors.Distinct()];
                var actor = enabled[exploration.PickNext(enabled)];
                schedule += actor;
                actors.Remove(actor);
            }
            schedules.Add(schedule);
        }

        Explorer.Run(Test, CreateOptions("delay1", 500) with { DeterminismCheckInterval = 0, ExpectedChoiceCount = 6 });

        Assert.Equal(["000111", "001110", "011100", "111000"], schedules.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Single_iteration_can_be_repeated_from_its_seed()
    {
        var found = Assert.Single(
            Explorer.Run(ExplorerTestModels.BugAmongIrrelevantChoices, CreateOptions("pct3,pos,random,delay4", 5_000)).Failures);

        var alone = Assert.Single(
            Explorer.Run(
                ExplorerTestModels.BugAmongIrrelevantChoices,
                CreateOptions("pct3,pos,random,delay4", 1) with { Seed = found.Seed }).Failures);

        Assert.Equal(found.Trace.ToString(), alone.Trace.ToString());
        Assert.Equal(found.Strategy, alone.Strategy);
    }

    [Fact]
    public void Same_seed_gives_the_same_exploration_and_a_different_seed_does_not()
    {
        static string ExploreAndSummarize(ulong seed)
        {
            var traces = new List<string>();
            void Test(IExploration exploration)
            {
                ExplorerTestModels.IndependentActors(3, 5, reportsStates: true)(exploration);
                traces.Add($"{exploration.NextInteger(1000)}");
            }

            var result = Explorer.Run(Test, CreateOptions("portfolio", 300) with { Seed = seed });
            return $"{string.Join(' ', traces)} {result.DistinctSchedules} {result.DistinctStates}";
        }

        Assert.Equal(ExploreAndSummarize(7), ExploreAndSummarize(7));
        Assert.NotEqual(ExploreAndSummarize(7), ExploreAndSummarize(1007));
    }

    [Fact]
    public void Four_threads_cover_as_many_schedules_and_states_as_one()
    {
        var one = Explorer.Run(ExplorerTestModels.IndependentActors(3, 4, reportsStates: true), CreateOptions("random,pct3,pos", 3_000));
        var four = Explorer.Run(
            ExplorerTestModels.IndependentActors(3, 4, reportsStates: true),
            CreateOptions("random,pct3,pos", 3_000) with { ThreadCount = 4 });

        Assert.Equal(one.Iterations, four.Iterations);
        Assert.Equal(one.DistinctSchedules, four.DistinctSchedules);
        Assert.Equal(one.DistinctStates, four.DistinctStates);
    }

    [Theory]
    [InlineData("pct3", 2, 3)]
    [InlineData("random", 1, 0)]
    [InlineData("portfolio", 8, 0)]
    public void Strategy_names_are_parsed(string names, int count, int depth)
    {
        var choices = StrategySpecification.Parse(names + (count == 2 ? ",dfs" : ""));

        Assert.NotNull(choices);
        Assert.Equal(count, choices.Count);
        Assert.Equal(depth, choices[0].Depth);
    }

    [Theory]
    [InlineData("")]
    [InlineData("fast")]
    [InlineData("random3")]
    [InlineData("pct0")]
    [InlineData("pct3,x")]
    public void Unknown_strategy_names_are_rejected(string names) => Assert.Null(StrategySpecification.Parse(names));

    private static int CountBugHits(string strategy, int iterations)
    {
        var hits = 0;
        Explorer.Run(
            ExplorerTestModels.BugOfDepthThree(() => hits++), CreateOptions(strategy, iterations) with { DeterminismCheckInterval = 0 });
        return hits;
    }

    private static ExploreOptions CreateOptions(string strategies, long iterations) =>
        // This file passes only valid strategy names.
        new() { Strategies = StrategySpecification.Parse(strategies)!, IterationsMax = iterations };
}
