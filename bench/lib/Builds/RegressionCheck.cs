namespace Membership.Bench.Builds;

/// <summary>
/// Decides whether a build is slower than an older build. The difference between two runs of the older build serves as the noise threshold.
/// </summary>
/// <param name="Ratio">
/// The median of the per-round ratios of the current build to the older build. Ratios are taken per round because the load on a shared host
/// varies more between rounds than within one.
/// </param>
/// <param name="Spread">
/// The noise, as a factor of at least 1: in three of four rounds, the two runs of the older build differed by no more than this.
/// </param>
/// <param name="IsSlower">Whether the ratio is worse than the spread can explain.</param>
internal sealed record RegressionCheck(double Ratio, double Spread, bool IsSlower)
{
    /// <summary>
    /// The quantile that defines the spread. With the median, one in 25 comparisons of a build with itself would fail by chance. With the
    /// maximum, one noisy round would hide a regression.
    /// </summary>
    private const double SpreadQuantile = 0.75;

    /// <summary>Evaluates one metric. Requires at least one round.</summary>
    public static RegressionCheck Evaluate(BenchmarkMetric metric, IReadOnlyCollection<RoundValues> rounds)
    {
        var ratio = Median(
            rounds.Select(round => ClampToFloor(round.Now) / Math.Sqrt(ClampToFloor(round.BeforeA) * ClampToFloor(round.BeforeB))));
        var noiseFactors = rounds.Select(round => Math.Exp(Math.Abs(Math.Log(ClampToFloor(round.BeforeA) / ClampToFloor(round.BeforeB)))))
            .Order()
            .ToList();
        var spread = noiseFactors[(int)Math.Ceiling(SpreadQuantile * noiseFactors.Count) - 1];
        return new RegressionCheck(ratio, spread, metric.IsHigherBetter ? ratio < 1 / spread : ratio > spread);

        double ClampToFloor(double value) => Math.Max(value, metric.NoiseFloor);
    }

    /// <summary>Returns the middle value, or the mean of the two middle values.</summary>
    public static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return (sorted[(sorted.Count - 1) / 2] + sorted[sorted.Count / 2]) / 2;
    }
}
