namespace Membership.Bench.Builds;

/// <summary>A metric by which two builds are compared: one row of the comparison table.</summary>
/// <param name="Name">The row title, including the unit.</param>
/// <param name="IsHigherBetter">True for a rate, false for a time or a loss.</param>
/// <param name="NoiseFloor">The noise floor. Smaller values are negligible and are rounded up to it. Must be greater than 0.</param>
internal sealed record BenchmarkMetric(string Name, bool IsHigherBetter, double NoiseFloor);

/// <summary>The three values of one metric in one round.</summary>
internal readonly record struct RoundValues(double BeforeA, double BeforeB, double Now);
