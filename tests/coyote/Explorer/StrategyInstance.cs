using System.Diagnostics;
using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>One thread's instance of a strategy, together with its statistics.</summary>
internal sealed class StrategyInstance(StrategySpecification choice, ExplorationStrategy strategy)
{
    public StrategySpecification Choice { get; } = choice;

    public ExplorationStrategy Strategy { get; } = strategy;

    public long IterationCount { get; private set; }

    public long StepCount { get; private set; }

    public long NewStateCount { get; private set; }

    public long NewScheduleCount { get; private set; }

    public List<string> FoundFailures { get; } = [];

    /// <summary>
    /// Whether this strategy's runs enter the corpus for coverage-guided search. Depth-first search is excluded: it visits neighbouring
    /// leaves of a tree, which are all new but not interesting.
    /// </summary>
    public bool FeedsCorpus => Strategy is not DepthFirstSearch;

    public static StrategyInstance Create(
        StrategySpecification choice, int expectedChoices, TracePrefixCorpus corpus, bool allowsDepthFirstSearch) =>
        new(choice, choice.Kind switch
        {
            StrategyKind.Random => new RandomWalk(),
            StrategyKind.Pct => new PctStrategy(choice.Depth, expectedChoices),
            StrategyKind.Pos => new PartialOrderSampling(),
            StrategyKind.Delay => new DelayStrategy(choice.Depth, expectedChoices),
            StrategyKind.Coverage => new CoverageGuidedStrategy(corpus),
            StrategyKind.Dfs when allowsDepthFirstSearch => new DepthFirstSearch(choice.Depth),
            StrategyKind.Dfs => new PartialOrderSampling(),     // a second depth-first search would only repeat the first
            _ => throw new UnreachableException($"unknown strategy {choice}"),
        });

    public static StrategyStatistics SumStatistics(IGrouping<StrategySpecification, StrategyInstance> slots) => new(
        slots.Key.ToString(), slots.Sum(slot => slot.IterationCount), slots.Sum(slot => slot.StepCount),
        slots.Sum(slot => slot.NewScheduleCount), slots.Sum(slot => slot.NewStateCount),
        [.. slots.SelectMany(slot => slot.FoundFailures).Distinct()]);

    public void RecordIteration(IterationOutcome outcome, bool isNewSchedule)
    {
        IterationCount++;
        StepCount += outcome.StepCount;
        NewStateCount += outcome.NewStateCount;
        if (isNewSchedule) NewScheduleCount++;
    }
}
