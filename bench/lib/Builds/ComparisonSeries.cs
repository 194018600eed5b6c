namespace Membership.Bench.Builds;

/// <summary>
/// The three runs of a comparison round. The older build runs twice (BeforeA, BeforeB) to measure the noise, and the current build once
/// (Now).
/// </summary>
internal enum ComparisonSeries
{
    BeforeA,
    BeforeB,
    Now,
}

/// <summary>Determines the order in which the series run within a round.</summary>
internal static class SeriesOrder
{
    private static readonly ComparisonSeries[] FirstRoundOrder = [ComparisonSeries.BeforeA, ComparisonSeries.Now, ComparisonSeries.BeforeB];

    /// <summary>
    /// Returns the order for a zero-based round. Each series runs first, second and last equally often, so that none benefits from running
    /// after a pause.
    /// </summary>
    public static IEnumerable<ComparisonSeries> ForRound(int round) =>
        FirstRoundOrder.Select((_, turn) => FirstRoundOrder[(turn + round) % FirstRoundOrder.Length]);
}
