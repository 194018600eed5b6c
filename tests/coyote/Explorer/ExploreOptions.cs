namespace Membership.Explorer;

/// <summary>The limits, seed and strategies of an exploration.</summary>
public sealed record ExploreOptions
{
    /// <summary>The strategies to use. Each iteration's seed selects one of them. The default is the portfolio.</summary>
    public IReadOnlyList<StrategySpecification> Strategies { get; init; } = StrategySpecification.Portfolio;

    /// <summary>The base seed. Iteration i uses this seed plus i, so that it can be repeated on its own.</summary>
    public ulong Seed { get; init; } = 1;

    /// <summary>The maximum number of iterations. Depth-first search stops earlier if it has explored everything.</summary>
    public long IterationsMax { get; init; } = 1000;

    /// <summary>The time after which no further iteration starts, or null for no limit. The first iteration always runs.</summary>
    public TimeSpan? TimeMax { get; init; }

    /// <summary>
    /// The step bound: an iteration is cut off after this many steps (schedule choices). If a liveness monitor is hot at that point,
    /// scheduling becomes fair and the iteration continues until the monitor turns cold or exceeds <see cref="LivenessStepsMax"/>. For
    /// depth-first search, this is the depth bound.
    /// </summary>
    public int StepsMax { get; init; } = 1000;

    /// <summary>The liveness bound: a hot monitor must turn cold within this many fairly scheduled steps.</summary>
    public int LivenessStepsMax { get; init; } = 5000;

    /// <summary>
    /// The number of threads. Each of n threads runs every n-th iteration. An exploration with only depth-first search uses one thread.
    /// </summary>
    public int ThreadCount { get; init; } = 1;

    /// <summary>Whether to stop at the first failure. If false, the exploration continues and collects distinct failures.</summary>
    public bool StopAtFailure { get; init; } = true;

    /// <summary>The maximum number of test runs for shrinking one failure's trace. 0 disables shrinking.</summary>
    public int ShrinkRunsMax { get; init; } = 3000;

    /// <summary>The time limit for shrinking one failure's trace.</summary>
    public TimeSpan ShrinkTimeMax { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The interval of the determinism check: the first and every n-th iteration run twice with the same choices. 0 disables the check.
    /// </summary>
    public int DeterminismCheckInterval { get; init; } = 1024;

    /// <summary>
    /// The expected number of schedule choices with more than one option per iteration, for PCT and delay bounding. If 0, a few random
    /// walks estimate it.
    /// </summary>
    public int ExpectedChoiceCount { get; init; }

    /// <summary>Cancels the exploration between two iterations.</summary>
    public CancellationToken Cancellation { get; init; }
}
