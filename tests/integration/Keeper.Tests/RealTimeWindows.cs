namespace Membership.Keeper.Tests;

/// <summary>
/// The test classes that run alone, after all others, because they have a short real lease, must act within a fixed time of the keeper, or
/// measure processor time.
/// </summary>
[CollectionDefinition(nameof(RealTimeWindows), DisableParallelization = true)]
public sealed class RealTimeWindows;
