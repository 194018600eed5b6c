using System.Diagnostics;
using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>
/// Runs one thread's part of an exploration: every n-th iteration, with its own strategies, set of seen states and corpus.
/// </summary>
internal sealed class ExplorationWorker
{
    /// <summary>The maximum number of distinct failures that a worker keeps. Further failures are dropped.</summary>
    private const int FailuresMax = 16;

    /// <summary>The maximum number of distinct states, and of distinct schedules, that one thread tracks.</summary>
    private const int EntriesMax = 1 << 22;

    private readonly Action<IExploration> _test;
    private readonly ExploreOptions _options;
    private readonly int _workerIndex;
    private readonly int _workerCount;
    private readonly IterationExecutor _exploration;
    private readonly TracePrefixCorpus _corpus = new();
    private readonly StrategyInstance[] _slots;
    private readonly TracePlayer _player = new();

    /// <param name="number">The worker's zero-based index, less than <paramref name="jobs"/>.</param>
    public ExplorationWorker(Action<IExploration> test, ExploreOptions options, int number, int jobs, int expectedChoices)
    {
        _test = test;
        _options = options;
        _workerIndex = number;
        _workerCount = jobs;
        _exploration = new IterationExecutor(options.StepsMax, options.LivenessStepsMax, SeenStates);
        var byChoice = options.Strategies.Distinct()
            .ToDictionary(
                choice => choice, choice => StrategyInstance.Create(choice, expectedChoices, _corpus, allowsDepthFirstSearch: number == 0));
        _slots = [.. options.Strategies.Select(choice => byChoice[choice])];
        Slots = [.. byChoice.Values];
    }

    public UInt64HashTable SeenStates { get; } = new(EntriesMax);

    public UInt64HashTable SeenSchedules { get; } = new(EntriesMax);

    /// <summary>The worker's strategy instances, one for each distinct strategy.</summary>
    public IReadOnlyList<StrategyInstance> Slots { get; }

    public List<IterationFailure> Failures { get; } = [];

    public long TruncatedIterationCount { get; private set; }

    /// <summary>The exception that stopped this worker, if the explorer itself failed and not the test.</summary>
    public Exception? FatalException { get; private set; }

    /// <summary>Runs iterations until a limit is reached or <paramref name="isOver"/> reports that the exploration must stop.</summary>
    public void Run(long started, Func<bool> isOver, Action onFailure)
    {
        try
        {
            for (long iteration = _workerIndex; iteration < _options.IterationsMax; iteration += _workerCount)
            {
                if (isOver() || _options.Cancellation.IsCancellationRequested) return;
                if (iteration > 0 && _options.TimeMax is { } limit && Stopwatch.GetElapsedTime(started) >= limit) return;
                if (SelectStrategy(_options.Seed + (ulong)iteration) is not { } slot) return;
                RunIteration(slot, iteration, onFailure);
            }
        }
        catch (Exception exception)
        {
            FatalException = exception;
            onFailure();
        }
    }

    private void RunIteration(StrategyInstance slot, long iteration, Action onFailure)
    {
        var seed = _options.Seed + (ulong)iteration;
        var outcome = _exploration.Run(_test, slot.Strategy, seed);
        slot.RecordIteration(outcome, SeenSchedules.Add(outcome.ScheduleHash));
        if (outcome.HitStepBound) TruncatedIterationCount++;
        if (outcome.NewStateCount > 0 && slot.FeedsCorpus) _corpus.Add(outcome.Decisions[..outcome.ChoicesToLastNewState]);
        if (outcome.HasFailed) RecordFailure(outcome.ToFailure(), slot, seed, iteration, onFailure);
        else if (_options.DeterminismCheckInterval > 0 && iteration / _workerCount % _options.DeterminismCheckInterval == 0
            && !outcome.IsPruned)
            CheckDeterminism(outcome, slot, seed, iteration, onFailure);
    }

    private void CheckDeterminism(IterationOutcome outcome, StrategyInstance slot, ulong seed, long iteration, Action onFailure)
    {
        var difference = DeterminismCheck.FindDifference(_test, _options, outcome.Decisions.ToArray(), outcome.StateSequenceHash, _player);
        if (difference is null) return;
        RecordFailure(NondeterminismFailure.ToFailure(difference, outcome.ToTrace()), slot, seed, iteration, onFailure);
    }

    private void RecordFailure(IterationFailure failure, StrategyInstance slot, ulong seed, long iteration, Action onFailure)
    {
        if (Failures.Count >= FailuresMax || Failures.Exists(known => known.Identity == failure.Identity)) return;
        Failures.Add(failure with { Strategy = slot.Choice.ToString(), Seed = seed, Iteration = iteration });
        slot.FoundFailures.Add(failure.Identity);
        onFailure();
    }

    private StrategyInstance? SelectStrategy(ulong seed)
    {
        // Hash the seed, because a thread gets only every n-th seed but must use every strategy.
        var first = (int)(SplitMixRandom.Mix(seed) % (ulong)_slots.Length);
        for (var i = 0; i < _slots.Length; i++)
        {
            var slot = _slots[(first + i) % _slots.Length];
            if (slot.Strategy is not DepthFirstSearch { IsExhausted: true }) return slot;
        }
        return null;
    }
}
