using Membership.Bench.Builds;
using Xunit;

namespace Membership.Invariants.Tests;

/// <summary>Tests how the benchmark comparison decides that a build is slower than a baseline build. See bench/README.md.</summary>
public class RegressionCheckTests
{
    private static readonly BenchmarkMetric Rate = new("locks/s", IsHigherBetter: true, NoiseFloor: 1);
    private static readonly BenchmarkMetric Time = new("ms", IsHigherBetter: false, NoiseFloor: 1);

    [Fact]
    public void Build_is_slower_when_the_difference_exceeds_the_baseline_noise()
    {
        RoundValues[] rounds = [new(100, 104, 90), new(200, 194, 180), new(100, 100, 90), new(50, 51, 45)];

        var less = RegressionCheck.Evaluate(Rate, rounds);
        var longer = RegressionCheck.Evaluate(Time, [.. rounds.Select(round => round with { Now = 2 * round.BeforeA })]);

        Assert.True(less.IsSlower);
        Assert.Equal(0.9, less.Ratio, 0.02);
        Assert.Equal(1.03, less.Spread, 0.005);
        Assert.True(longer.IsSlower);
    }

    [Fact]
    public void Build_is_not_slower_when_it_is_faster_or_within_the_baseline_noise()
    {
        Assert.False(RegressionCheck.Evaluate(Rate, [new(100, 110, 200), new(100, 110, 200)]).IsSlower);
        Assert.False(RegressionCheck.Evaluate(Time, [new(100, 110, 50), new(100, 110, 50)]).IsSlower);
        Assert.False(RegressionCheck.Evaluate(Rate, [new(100, 110, 98), new(110, 100, 98)]).IsSlower);
    }

    [Fact]
    public void Values_below_the_resolution_count_as_equal_and_larger_ones_as_a_regression()
    {
        Assert.False(RegressionCheck.Evaluate(Time, [new(0, 0.5, 0.9)]).IsSlower);
        Assert.True(RegressionCheck.Evaluate(Time, [new(0, 0, 3)]).IsSlower);
    }

    [Fact]
    public void Default_round_count_keeps_false_positives_and_negatives_within_half_a_percent()
    {
        const int Comparisons = 4000;
        const double Noise = 0.05, Slowness = 4 * Noise;
        var random = new Random(23);
        double NextSample() =>
            1000 * Math.Exp(Noise * Math.Sqrt(-2 * Math.Log(1 - random.NextDouble())) * Math.Cos(2 * Math.PI * random.NextDouble()));
        int CountSlower(double factor) => Enumerable.Range(0, Comparisons).Count(_ =>
            RegressionCheck.Evaluate(
                Time,
                [
                    .. Enumerable.Range(0, BuildComparisonTable.DefaultRounds)
                        .Select(_ => new RoundValues(NextSample(), NextSample(), factor * NextSample())),
                ]).IsSlower);

        Assert.InRange(CountSlower(1), 0, Comparisons / 200);
        Assert.InRange(CountSlower(Math.Exp(Slowness)), Comparisons * 199 / 200, Comparisons);
    }

    [Fact]
    public void Result_table_marks_slower_and_unmeasured_rows()
    {
        var comparison = new BuildComparisonTable(rounds: 2);
        foreach (var round in (int[])[0, 1])
            foreach (var series in SeriesOrder.ForRound(round))
            {
                comparison.Add(Rate, round, series, series == ComparisonSeries.Now ? 50 : 100);
                if (series != ComparisonSeries.Now) comparison.Add(Time, round, series, 100);
            }

        var table = new StringWriter();
        var code = comparison.Write(table);

        Assert.Equal(1, code);
        Assert.Contains("| locks/s | 100 | 100 | 50.0 | 0.50 | 1.00 | slower |", table.ToString(), StringComparison.Ordinal);
        Assert.Contains("| ms | | | | | | measured in 0 of 2 rounds |", table.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_series_runs_first_second_and_last_equally_often()
    {
        var rounds = Enumerable.Range(0, 3).Select(round => SeriesOrder.ForRound(round).ToArray()).ToArray();

        for (var turn = 0; turn < 3; turn++) Assert.Equal(3, rounds.Select(round => round[turn]).Distinct().Count());
    }
}
