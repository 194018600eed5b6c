using Membership.Explorer.Strategies;
using Microsoft.Coyote.Random;
using Microsoft.Coyote.Runtime;
using Microsoft.Coyote.Specifications;

namespace Membership.Explorer.Coyote;

/// <summary>Runs the iterations of one exploration on Microsoft Coyote and accumulates their statistics.</summary>
internal sealed class CoyoteIterationRunner
{
    private readonly Action<IExploration> _test;
    private readonly ExploreOptions _options;
    private readonly Func<bool> _isTimeOver;
    private readonly UInt64HashTable _states = new();
    private readonly UInt64HashTable _schedules = new();
    private readonly IterationExecutor _exploration;
    private readonly StrategyInstance[] _strategySlots;
    private readonly List<IterationFailure> _failures = [];
    private long _truncatedIterationCount;
    private int _crossCheckedFailures;

    /// <param name="isTimeOver">
    /// Once this returns true, iterations return immediately. Stopping Coyote's engine from outside would lose the trace that it is about
    /// to write.
    /// </param>
    public CoyoteIterationRunner(Action<IExploration> test, ExploreOptions options, Func<bool> isTimeOver)
    {
        _isTimeOver = isTimeOver;
        _test = test;
        _options = options;
        _exploration = new IterationExecutor(options.StepsMax, options.LivenessStepsMax, _states);
        var expected = options.ExpectedChoiceCount > 0 ? options.ExpectedChoiceCount : ScheduleExplorer.EstimateChoiceCount(test, options);
        _strategySlots =
        [
            .. options.Strategies.Select(
                choice => StrategyInstance.Create(choice, expected, new TracePrefixCorpus(), allowsDepthFirstSearch: false)),
        ];
    }

    public long IterationCount { get; private set; }

    public bool HasFailed => _failures.Count > 0;

    public string? FirstFailureIdentity => _failures is [var first, ..] ? first.Identity : null;

    /// <summary>Runs one iteration as Coyote's test method, and reports a failure to Coyote as a failed assertion.</summary>
    public void RunIteration(ICoyoteRuntime runtime)
    {
        if (_isTimeOver()) return;
        var generator = Generator.Create();
        CoyoteExploration? seam = null;
        Specification.RegisterMonitor<CoyoteExploration.LivenessMonitor>();
        Specification.RegisterStateHashingFunction(() => seam?.StateHash ?? 0);

        var slot = _strategySlots[generator.NextInteger(_strategySlots.Length)];
        IterationCount++;
        var outcome = _exploration.Run(
            exploration => _test(seam = new CoyoteExploration(exploration)), new CoyoteStrategy(generator, slot.Strategy), seed: 0);
        slot.RecordIteration(outcome, _schedules.Add(outcome.ScheduleHash));
        if (outcome.HitStepBound) _truncatedIterationCount++;
        if (!outcome.HasFailed)
        {
            seam?.ResetMonitors();
            return;
        }
        RecordFailure(
            outcome.ToFailure() with
            {
                Strategy = slot.Choice.ToString(),
                Seed = _options.Seed + (ulong)(IterationCount - 1),
                Iteration = IterationCount - 1,
            }, slot);
        Specification.Assert(false, "{0}", outcome.FailureMessage);
    }

    /// <summary>
    /// Cross-checks the results after each engine run. Every bug that Coyote reports must match a recorded failure, and Coyote's own trace
    /// must reproduce it.
    /// </summary>
    public void CrossCheckFailures(IEnumerable<string> coyoteBugs, Func<string?> replay)
    {
        foreach (var bug in coyoteBugs)
        {
            if (_failures.Exists(failure => bug.Contains(failure.Message, StringComparison.Ordinal))) continue;
            TryAddFailure(new IterationFailure
            {
                Kind = FailureKind.Exception,
                Message = bug,
                Identity = IterationFailure.WithoutDigits(bug),
                Trace = new ScheduleTrace([]),
                Strategy = "coyote",
            });
        }
        if (_crossCheckedFailures == _failures.Count || !_options.StopAtFailure) return;
        _crossCheckedFailures = _failures.Count;
        var first = _failures[0];
        if (replay() is { } replayedIdentity && replayedIdentity == first.Identity) return;
        _failures[0] = first with { Details = $"Coyote's own trace does not reproduce this failure.\n{first.Details}" };
    }

    /// <summary>
    /// Builds the result. The project's own explorer verifies and shrinks each failure, replaying its trace without Coyote.
    /// </summary>
    public ExploreResult BuildResult(string name, TimeSpan elapsed, Func<IterationFailure, IterationFailure> verifyAndShrink) => new()
    {
        Explorer = name,
        Iterations = _strategySlots.Sum(slot => slot.IterationCount),
        Steps = _strategySlots.Sum(slot => slot.StepCount),
        CutOff = _truncatedIterationCount,
        DistinctSchedules = _schedules.Count,
        DistinctStates = _states.Count,
        IsLowerBound = _states.IsFull || _schedules.IsFull,
        Elapsed = elapsed,
        Seed = _options.Seed,
        Shares = [.. _strategySlots.GroupBy(slot => slot.Choice).Select(StrategyInstance.SumStatistics)],
        Failures = [.. _failures.Select(failure => failure.Strategy == "coyote" ? failure : verifyAndShrink(failure))],
    };

    private void RecordFailure(IterationFailure failure, StrategyInstance slot)
    {
        if (!TryAddFailure(failure)) return;
        slot.FoundFailures.Add(failure.Identity);
    }

    private bool TryAddFailure(IterationFailure failure)
    {
        if (_failures.Exists(known => known.Identity == failure.Identity)) return false;
        _failures.Add(failure);
        return true;
    }
}
