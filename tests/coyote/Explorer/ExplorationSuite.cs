namespace Membership.Explorer;

/// <summary>A named schedule test: a model, the property that it must satisfy, and the limits for exploring it.</summary>
public sealed record ExplorationSuite
{
    /// <summary>The suite's name, in words joined by hyphens, such as <c>ring-formation</c>.</summary>
    public required string Name { get; init; }

    /// <summary>
    /// One sentence that states the checked property: what never happens (safety) and what eventually happens (liveness).
    /// </summary>
    public required string CheckedProperty { get; init; }

    /// <summary>
    /// Runs one iteration, which must depend only on its choices. Several threads call this concurrently, each running one iteration at a
    /// time.
    /// </summary>
    public required Action<IExploration> RunIteration { get; init; }

    /// <summary>The suite's step bound; see <see cref="ExploreOptions.StepsMax"/>.</summary>
    public int StepsMax { get; init; } = 1000;

    /// <summary>The suite's liveness bound; see <see cref="ExploreOptions.LivenessStepsMax"/>.</summary>
    public int LivenessStepsMax { get; init; } = 5000;

    /// <summary>
    /// The suite's default strategies, in the syntax of <see cref="StrategySpecification.Parse"/>. Use <c>dfs</c> for a model that is small
    /// enough for an exhaustive search.
    /// </summary>
    public string Strategies { get; init; } = "portfolio";

    /// <summary>For <c>dfs</c>, the number of iterations within which the search must finish, or 0 if it need not finish.</summary>
    public long IterationsToExhaustMax { get; init; }

    /// <summary>
    /// Whether the suite is a canary: it has a deliberate bug to test the explorer, so a run that finds no failure is an error.
    /// </summary>
    public bool MustFail { get; init; }

    /// <summary>The default options for exploring this suite.</summary>
    public ExploreOptions Options => new()
    {
        StepsMax = StepsMax,
        LivenessStepsMax = LivenessStepsMax,
        Strategies = StrategySpecification.Parse(Strategies)
            ?? throw new InvalidOperationException($"suite {Name}: \"{Strategies}\" is not a valid list of strategies"),
    };

    /// <summary>Explores the suite from a unit test. A failure is thrown as an exception whose message contains the trace.</summary>
    /// <exception cref="ExplorationFailedException">At least one iteration failed.</exception>
    public ExploreResult ExploreAndThrowOnFailure(long iterations, ulong seed = 1) =>
        new ScheduleExplorer().Run(RunIteration, Options with { IterationsMax = iterations, Seed = seed }).ThrowIfFailed();
}

/// <summary>
/// Provides suites to the runner. The runner finds every public implementation with a parameterless constructor in the
/// <c>Membership.Exploration*.dll</c> files in its directory.
/// </summary>
public interface ISuiteProvider
{
    /// <summary>The provided suites. Every call must return the same suites in the same order.</summary>
    IEnumerable<ExplorationSuite> All { get; }
}
