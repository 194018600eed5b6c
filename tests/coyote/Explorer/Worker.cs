using System.Diagnostics;
using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>Runs one thread's part of an exploration: every n-th iteration, with its own strategies, set of seen states and corpus.</summary>
internal sealed class Worker
{
    /// <summary>The maximum number of distinct failures that a worker keeps. Further failures are dropped.</summary>
    private const int FailuresMax = 16;

    /// <summary>The maximum number of distinct states, and of distinct schedules, that one thread tracks.</summary>
    private const int EntriesMax = 1 << 22;

    private readonly Action<IExploration> _test;
    private readonly ExploreOptions _options;
    private readonly int _number;
    private readonly int _jobs;
    private readonly Exploration _exploration;
    private readonly Corpus _corpus = new();
    private readonly StrategySlot[] _slots;
    private readonly TracePlayer _player = new();

    /// <param name="number">The worker's zero-based index, less than <paramref name="jobs"/>.</param>
    public Worker(Action<IExploration> test, ExploreOptions options, int number, int jobs, int expectedChoices)
    {
        _test = test;
        _options = options;
        _number = number;
        _jobs = jobs;
        _exploration = new Exploration(options.StepsMax, options.LivenessSteps, States);
        var byChoice = options.Strategies.Distinct().ToDictionary(choice => choice, choice => StrategySlot.Create(choice, expectedChoices, _corpus, allowsDepthFirstSearch: number == 0));
        _slots = [.. options.Strategies.Select(choice => byChoice[choice])];
        Slots = [.. byChoice.Values];
    }

    public HashTable States { get; } = new(EntriesMax);

    public HashTable Schedules { get; } = new(EntriesMax);

    /// <summary>The worker's strategy instances, one for each distinct strategy.</summary>
    public IReadOnlyList<StrategySlot> Slots { get; }

    public List<Failure> Failures { get; } = [];

    public long CutOff { get; private set; }

    /// <summary>The exception that stopped this worker, if the explorer itself failed and not the test.</summary>
    public Exception? FatalException { get; private set; }

    /// <summary>Runs iterations until a limit is reached or <paramref name="isOver"/> reports that the exploration must stop.</summary>
    public void Run(long started, Func<bool> isOver, Action onFailure)
    {
        try
        {
            for (long iteration = _number; iteration < _options.Iterations; iteration += _jobs)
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

    private void RunIteration(StrategySlot slot, long iteration, Action onFailure)
    {
        var seed = _options.Seed + (ulong)iteration;
        var outcome = _exploration.Run(_test, slot.Strategy, seed);
        slot.RecordIteration(outcome, Schedules.Add(outcome.ScheduleHash));
        if (outcome.IsCutOff) CutOff++;
        if (outcome.NewStates > 0 && slot.FeedsCorpus) _corpus.Add(outcome.Decisions[..outcome.ChoicesToLastNewState]);
        if (outcome.HasFailed) RecordFailure(outcome.ToFailure(), slot, seed, iteration, onFailure);
        else if (_options.DeterminismCheckInterval > 0 && iteration / _jobs % _options.DeterminismCheckInterval == 0 && !outcome.IsPruned) CheckDeterminism(outcome, slot, seed, iteration, onFailure);
    }

    private void CheckDeterminism(IterationOutcome outcome, StrategySlot slot, ulong seed, long iteration, Action onFailure)
    {
        var difference = DeterminismCheck.FindDifference(_test, _options, outcome.Decisions.ToArray(), outcome.StateSequenceHash, _player);
        if (difference is null) return;
        RecordFailure(Nondeterminism.ToFailure(difference, outcome.ToTrace()), slot, seed, iteration, onFailure);
    }

    private void RecordFailure(Failure failure, StrategySlot slot, ulong seed, long iteration, Action onFailure)
    {
        if (Failures.Count >= FailuresMax || Failures.Exists(known => known.Identity == failure.Identity)) return;
        Failures.Add(failure with { Strategy = slot.Choice.ToString(), Seed = seed, Iteration = iteration });
        slot.FoundFailures.Add(failure.Identity);
        onFailure();
    }

    private StrategySlot? SelectStrategy(ulong seed)
    {
        var first = (int)(SplitMix.Mix(seed) % (ulong)_slots.Length);     // hash the seed, because a thread gets only every n-th seed but must use every strategy
        for (var i = 0; i < _slots.Length; i++)
        {
            var slot = _slots[(first + i) % _slots.Length];
            if (slot.Strategy is not DepthFirstSearch { IsExhausted: true }) return slot;
        }
        return null;
    }
}
