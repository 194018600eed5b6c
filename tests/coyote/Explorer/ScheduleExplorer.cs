using System.Diagnostics;
using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>
/// The project's own explorer. Each iteration runs on a single thread, with only the test's code between two choices, and several
/// iterations can run in parallel.
/// </summary>
public sealed class ScheduleExplorer
{
    /// <summary>
    /// The number of random walks that estimate how many choices an iteration makes. Their seeds are fixed, so that any iteration can be
    /// repeated on its own.
    /// </summary>
    private const int EstimationWalkCount = 8;

    /// <summary>The stack size of a worker thread in bytes. It is large because tests may recurse.</summary>
    private const int StackSize = 16 << 20;

    /// <summary>The maximum number of distinct failures that are shrunk. Further failures are reported without shrinking.</summary>
    private const int ShrunkFailuresMax = 4;

    /// <summary>Explores the schedules of a test.</summary>
    /// <param name="test">
    /// The test, which must be deterministic given its choices. Several threads may call it concurrently, each running one iteration at a
    /// time.
    /// </param>
    /// <param name="options">The limits, the seed and the strategies.</param>
    public ExploreResult Run(Action<IExploration> test, ExploreOptions options)
    {
        var started = Stopwatch.GetTimestamp();
        var jobs = options.Strategies.All(choice => choice.Kind == StrategyKind.Dfs) ? 1 : Math.Max(1, options.ThreadCount);
        var expected = options.ExpectedChoiceCount > 0 ? options.ExpectedChoiceCount : EstimateChoiceCount(test, options);
        var workers = Enumerable.Range(0, jobs).Select(number => new ExplorationWorker(test, options, number, jobs, expected)).ToArray();
        var hasFailed = 0;
        bool IsOver() => options.StopAtFailure && Volatile.Read(ref hasFailed) != 0;
        void MarkFailed() => Volatile.Write(ref hasFailed, 1);

        var threads = workers
            .Select(
                worker => new Thread(() => worker.Run(started, IsOver, MarkFailed), StackSize) { IsBackground = true, Name = "explorer" })
            .ToArray();
        foreach (var thread in threads) thread.Start();
        foreach (var thread in threads) thread.Join();
        if (workers.FirstOrDefault(worker => worker.FatalException is not null) is { } crashedWorker)
            throw new InvalidOperationException("the explorer itself failed, not the test", crashedWorker.FatalException);

        return BuildResult(test, options, workers, Stopwatch.GetElapsedTime(started));
    }

    /// <summary>Runs the test once with the choices of a trace.</summary>
    /// <param name="test">The test; see <see cref="Run"/>.</param>
    /// <param name="trace">The choices to make. After the trace ends or stops matching the test, the first option is always chosen.</param>
    /// <param name="options">The step bound and the liveness bound.</param>
    /// <param name="log">Receives each line that the test logs.</param>
    public ReplayResult Replay(Action<IExploration> test, ScheduleTrace trace, ExploreOptions options, Action<string>? log = null)
    {
        var exploration = new IterationExecutor(options.StepsMax, options.LivenessStepsMax, null) { LogSink = log };
        var player = new TracePlayer();
        player.Load(trace.Decisions.ToArray(), isLoose: false, trace.FirstFairStep, trace.EndsFair);
        var outcome = exploration.Run(test, player, TracePlayer.SeedAfterEnd);
        return new ReplayResult(
            outcome.HasFailed ? outcome.ToFailure() with { Trace = trace, Strategy = "replay" } : null, outcome.StepCount,
            outcome.HasFailed ? null : player.Divergence);
    }

    /// <summary>
    /// Estimates how many schedule choices with more than one option an iteration makes, as the maximum over a few random walks.
    /// </summary>
    private static int EstimateChoiceCount(Action<IExploration> test, ExploreOptions options)
    {
        var needsEstimate = options.Strategies.Any(choice => choice.Kind is StrategyKind.Pct or StrategyKind.Delay);
        if (!needsEstimate) return 1;
        var exploration = new IterationExecutor(options.StepsMax, options.LivenessStepsMax, null);
        var walk = new RandomWalk();
        var longest = 1;
        for (var probe = 0; probe < EstimationWalkCount; probe++)
        {
            var schedule = 0;
            foreach (var decision in exploration.Run(test, walk, ulong.MaxValue - (ulong)probe).Decisions)
            {
                if (decision.Kind == ChoiceKind.Schedule) schedule++;
            }
            longest = Math.Max(longest, schedule);
        }
        return longest;
    }

    private ExploreResult BuildResult(Action<IExploration> test, ExploreOptions options, ExplorationWorker[] workers, TimeSpan elapsed)
    {
        var (states, schedules) = (workers[0].SeenStates, workers[0].SeenSchedules);
        foreach (var worker in workers.Skip(1))
        {
            states.AddAll(worker.SeenStates);
            schedules.AddAll(worker.SeenSchedules);
        }
        var found = workers.SelectMany(worker => worker.Failures)
            .OrderBy(failure => failure.Iteration)
            .DistinctBy(failure => failure.Identity)
            .ToList();
        return new ExploreResult
        {
            Iterations = workers.Sum(worker => worker.Slots.Sum(slot => slot.IterationCount)),
            Steps = workers.Sum(worker => worker.Slots.Sum(slot => slot.StepCount)),
            CutOff = workers.Sum(worker => worker.TruncatedIterationCount),
            DistinctSchedules = schedules.Count,
            DistinctStates = states.Count,
            IsLowerBound = states.IsFull || schedules.IsFull,
            Elapsed = elapsed,
            Seed = options.Seed,
            Shares = [.. workers.SelectMany(worker => worker.Slots).GroupBy(slot => slot.Choice).Select(StrategyInstance.SumStatistics)],
            Search = SummarizeSearch(workers[0]),
            Failures = [.. found.Select((failure, at) => at < ShrunkFailuresMax ? VerifyAndShrink(test, options, failure) : failure)],
        };
    }

    private static SearchSummary? SummarizeSearch(ExplorationWorker worker)
    {
        foreach (var slot in worker.Slots)
        {
            if (slot.Strategy is not DepthFirstSearch search) continue;
            return new SearchSummary(
                search.IsExhausted && search.SkippedAlternativeCount == 0 && search.TruncatedIterationCount == 0, search.IsExhausted,
                slot.Choice.Depth, search.SkippedAlternativeCount, search.TruncatedIterationCount, search.PrunedIterationCount);
        }
        return null;
    }

    /// <summary>Replays a failure to verify that it is reproducible, and then shrinks its trace.</summary>
    private IterationFailure VerifyAndShrink(Action<IExploration> test, ExploreOptions options, IterationFailure failure)
    {
        if (failure.Kind == FailureKind.Nondeterminism) return failure;
        var replay = Replay(test, failure.Trace, options);
        if (replay.Failure?.Identity != failure.Identity)
        {
            var second = replay.Failure is { } other
                ? $"\"{other.Message}\""
                : $"no failure{(replay.Divergence is { } divergence ? $" ({divergence})" : "")}";
            return NondeterminismFailure.ToFailure(
                $"the same choices first led to \"{failure.Message}\" and then to {second}", failure.Trace) with
            {
                Strategy = failure.Strategy,
                Seed = failure.Seed,
                Iteration = failure.Iteration,
                Details = failure.Details,
            };
        }
        return options.ShrinkRunsMax == 0 ? failure : failure with { Shrunk = new TraceShrinker(test, options, failure).Shrink() };
    }
}
