using System.Diagnostics;
using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>One thread's instance of a strategy, together with its statistics.</summary>
internal sealed class StrategySlot(StrategyChoice choice, Strategy strategy)
{
    public StrategyChoice Choice { get; } = choice;

    public Strategy Strategy { get; } = strategy;

    public long Iterations { get; private set; }

    public long Steps { get; private set; }

    public long NewStates { get; private set; }

    public long NewSchedules { get; private set; }

    public List<string> FoundFailures { get; } = [];

    /// <summary>Whether this strategy's runs enter the corpus for coverage-guided search. Depth-first search is excluded: it visits neighbouring leaves of a tree, which are all new but not interesting.</summary>
    public bool FeedsCorpus => Strategy is not DepthFirstSearch;

    public static StrategySlot Create(StrategyChoice choice, int expectedChoices, Corpus corpus, bool allowsDepthFirstSearch) => new(choice, choice.Kind switch
    {
        StrategyKind.Random => new RandomWalk(),
        StrategyKind.Pct => new PctStrategy(choice.Depth, expectedChoices),
        StrategyKind.Pos => new PartialOrderSampling(),
        StrategyKind.Delay => new DelayStrategy(choice.Depth, expectedChoices),
        StrategyKind.Coverage => new CoverageGuided(corpus),
        StrategyKind.Dfs when allowsDepthFirstSearch => new DepthFirstSearch(choice.Depth),
        StrategyKind.Dfs => new PartialOrderSampling(),     // a second depth-first search would only repeat the first
        _ => throw new UnreachableException($"unknown strategy {choice}"),
    });

    public static StrategyStatistics SumStatistics(IGrouping<StrategyChoice, StrategySlot> slots) => new(
        slots.Key.ToString(), slots.Sum(slot => slot.Iterations), slots.Sum(slot => slot.Steps),
        slots.Sum(slot => slot.NewSchedules), slots.Sum(slot => slot.NewStates), [.. slots.SelectMany(slot => slot.FoundFailures).Distinct()]);

    public void RecordIteration(IterationOutcome outcome, bool isNewSchedule)
    {
        Iterations++;
        Steps += outcome.Steps;
        NewStates += outcome.NewStates;
        if (isNewSchedule) NewSchedules++;
    }
}
