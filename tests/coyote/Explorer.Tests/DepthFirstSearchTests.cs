namespace Membership.Explorer.Tests;

/// <summary>Tests depth-first search on models whose schedules and states can be counted by hand.</summary>
public class DepthFirstSearchTests
{
    private static readonly ScheduleExplorer Explorer = new();

    [Theory]
    [InlineData(2, 3, 20)]      // 6! / (3! 3!)
    [InlineData(3, 2, 90)]      // 6! / (2! 2! 2!)
    [InlineData(4, 2, 2520)]    // 8! / (2! 2! 2! 2!)
    public void Search_runs_every_schedule_once(int actors, int steps, long schedules)
    {
        var result = Explorer.Run(ExplorerTestModels.IndependentActors(actors, steps, reportsStates: false), CreateOptions("dfs"));

        Assert.Equal(schedules, result.Iterations);
        Assert.Equal(schedules, result.DistinctSchedules);
        Assert.True(result.Search is { IsComplete: true, Pruned: 0 });
    }

    [Fact]
    public void Search_also_enumerates_every_data_choice()
    {
        void Test(IExploration exploration)
        {
            exploration.NextInteger(3);
            if (exploration.NextBoolean()) exploration.PickNext([5, 6, 7, 8]);
        }

        var result = Explorer.Run(Test, CreateOptions("dfs"));

        Assert.Equal(15, result.Iterations);     // 3 numbers x (4 actors after true + 1 after false)
        Assert.True(result.Search!.IsComplete); // not null, because depth-first search was used
    }

    /// <summary>
    /// In 9 of the 4 x 4 states, both actors are enabled. Each of these states is expanded once, so 9 more iterations follow the first.
    /// </summary>
    [Fact]
    public void Pruning_expands_each_state_once()
    {
        var result = Explorer.Run(ExplorerTestModels.IndependentActors(2, 3, reportsStates: true), CreateOptions("dfs"));

        Assert.Equal(16, result.DistinctStates);
        Assert.Equal(10, result.Iterations);
        Assert.True(result.Search is { IsComplete: true, Pruned: > 0 });
    }

    /// <summary>The schedule AAABBB needs no delay. ABBBAA, AABBBA and BBBAAA need one delay each.</summary>
    [Fact]
    public void One_delay_allows_four_schedules_of_two_actors_with_three_steps()
    {
        var result = Explorer.Run(ExplorerTestModels.IndependentActors(2, 3, reportsStates: false), CreateOptions("dfs1"));

        Assert.Equal(4, result.Iterations);
        Assert.True(result.Search is { IsExhausted: true, IsComplete: false, LeftOut: > 0 });
    }

    [Fact]
    public void Pruning_misses_no_state_that_is_reachable_within_the_delay_bound()
    {
        for (var delays = 1; delays <= 4; delays++)
        {
            var statesWithoutPruning = new HashSet<ulong>();
            var statesWithPruning = new HashSet<ulong>();
            Explorer.Run(CreateStateRecordingModel(statesWithoutPruning, reportsStates: false), CreateOptions($"dfs{delays}"));
            Explorer.Run(CreateStateRecordingModel(statesWithPruning, reportsStates: true), CreateOptions($"dfs{delays}"));

            Assert.Equal(statesWithoutPruning.Order(), statesWithPruning.Order());
        }
    }

    /// <summary>
    /// The search first reaches a state with two delays, and later with one. A successor that costs one more delay is reachable only on the
    /// second visit.
    /// </summary>
    [Fact]
    public void State_is_explored_again_when_reached_with_more_delays_left()
    {
        var isReached = false;
        void Test(IExploration exploration)
        {
            int Turn() => exploration.PickNext([0, 1], [0, 0]);
            if (Turn() == 0 && (Turn() == 0 || Turn() == 0)) return;
            exploration.Observe(7);
            isReached |= Turn() == 1;
        }

        Explorer.Run(Test, CreateOptions("dfs2"));

        Assert.True(isReached);
    }

    [Fact]
    public void Pruning_still_finds_the_bug_and_needs_fewer_iterations()
    {
        var pruned = Explorer.Run(
            ExplorerTestModels.LostUpdate(3, reportsStates: true), CreateOptions("dfs") with { StopAtFailure = false });
        var unpruned = Explorer.Run(
            ExplorerTestModels.LostUpdate(3, reportsStates: false), CreateOptions("dfs") with { StopAtFailure = false });

        Assert.Single(pruned.Failures);
        Assert.Single(unpruned.Failures);
        Assert.True(pruned.Iterations < unpruned.Iterations / 2, $"{pruned.Iterations} with pruning, {unpruned.Iterations} without");
    }

    [Fact]
    public void Search_of_a_correct_model_completes_without_failures()
    {
        var result = Explorer.Run(ExplorerTestModels.LostUpdate(1, reportsStates: true), CreateOptions("dfs"));

        Assert.Empty(result.Failures);
        Assert.True(result.Search!.IsComplete); // not null, because depth-first search was used
    }

    [Fact]
    public void Search_cut_off_by_the_step_bound_is_reported_as_incomplete()
    {
        var result = Explorer.Run(
            ExplorerTestModels.IndependentActors(2, 3, reportsStates: false), CreateOptions("dfs") with { StepsMax = 4 });

        Assert.True(result.Search is { IsExhausted: true, IsComplete: false, CutOff: > 0 });
    }

    /// <summary>
    /// The model is an increasing counter with a shortcut. The search tries the shortcut last and must explore its states again, because
    /// the step bound hid their successors on the slow path.
    /// </summary>
    [Fact]
    public void State_is_explored_again_when_reached_with_more_steps_left()
    {
        var deepest = 0;
        void Test(IExploration exploration)
        {
            for (var at = 0; ;)
            {
                exploration.Observe((ulong)at);
                var jump = exploration.PickNext([0, 1]);
                at += jump == 0 ? 1 : at == 0 ? 3 : 1;
                deepest = Math.Max(deepest, at);
            }
        }

        var result = Explorer.Run(Test, CreateOptions("dfs") with { StepsMax = 6 });

        Assert.Equal(8, deepest);       // a jump of 3, then five steps of 1
        Assert.True(result.Search is { IsExhausted: true, IsComplete: false });
    }

    [Fact]
    public void Iteration_is_pruned_when_a_forced_step_returns_to_an_explored_state()
    {
        static void Test(IExploration exploration)
        {
            exploration.PickNext([1, 2]);
            while (true)
            {
                exploration.PickNext([3]);
                exploration.Observe(99);
            }
        }

        var result = Explorer.Run(Test, CreateOptions("dfs") with { StepsMax = 1_000 });

        Assert.Equal(2, result.Iterations);
        Assert.True(result.Steps < 10);
        Assert.True(result.Search is { IsComplete: true, Pruned: 2 });
    }

    [Fact]
    public void State_with_a_hot_monitor_is_distinct_from_the_same_state_without_one()
    {
        static void Test(IExploration exploration)
        {
            if (exploration.NextBoolean()) exploration.Hot("debt");
            exploration.Observe(5);
        }

        Assert.Single(Explorer.Run(Test, CreateOptions("dfs")).Failures);
    }

    [Fact]
    public void Search_stopped_by_the_iteration_limit_is_not_exhausted()
    {
        var result = Explorer.Run(
            ExplorerTestModels.IndependentActors(3, 3, reportsStates: false), CreateOptions("dfs") with { IterationsMax = 100 });

        Assert.Equal(100, result.Iterations);
        Assert.False(result.Search!.IsExhausted); // not null, because depth-first search was used
    }

    [Fact]
    public void Other_strategies_continue_after_depth_first_search_is_exhausted()
    {
        var result = Explorer.Run(
            ExplorerTestModels.IndependentActors(2, 2, reportsStates: false),
            CreateOptions("dfs,random") with { IterationsMax = 200, ThreadCount = 2 });

        Assert.Equal(200, result.Iterations);
        Assert.True(result.Search!.IsExhausted); // not null, because depth-first search was used
        Assert.Equal(6, result.DistinctSchedules);
    }

    private static Action<IExploration> CreateStateRecordingModel(HashSet<ulong> states, bool reportsStates) => exploration =>
    {
        Span<int> done = stackalloc int[3];
        Span<int> enabled = stackalloc int[3];
        while (true)
        {
            var count = 0;
            for (var actor = 0; actor < 3; actor++)
            {
                if (done[actor] < 3) enabled[count++] = actor;
            }
            if (count == 0) return;
            done[enabled[exploration.PickNext(enabled[..count])]]++;
            var state = (ulong)((done[0] * 16) + (done[1] * 4) + done[2]);
            states.Add(state);
            if (reportsStates) exploration.Observe(state);
        }
    };

    private static ExploreOptions CreateOptions(string strategies) =>
        // This file passes only valid strategy names.
        new() { Strategies = StrategySpecification.Parse(strategies)!, IterationsMax = 1_000_000 };
}
