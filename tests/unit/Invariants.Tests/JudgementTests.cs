using Membership.Bench.Builds;
using Xunit;

namespace Membership.Invariants.Tests;

/// <summary>Tests how the benchmark comparison decides that a build is slower than a baseline build. See bench/README.md.</summary>
public class JudgementTests
{
    private static readonly Measure Rate = new("locks/s", IsMoreBetter: true, Least: 1);
    private static readonly Measure Time = new("ms", IsMoreBetter: false, Least: 1);

    [Fact]
    public void A_build_is_slower_when_it_differs_by_more_than_the_older_one_does_from_itself()
    {
        Measured[] rounds = [new(100, 104, 90), new(200, 194, 180), new(100, 100, 90), new(50, 51, 45)];

        var less = Judgement.Of(Rate, rounds);
        var longer = Judgement.Of(Time, [.. rounds.Select(round => round with { Now = 2 * round.BeforeA })]);

        Assert.True(less.IsSlower);
        Assert.Equal(0.9, less.Ratio, 0.02);
        Assert.Equal(1.03, less.Spread, 0.005);
        Assert.True(longer.IsSlower);
    }

    [Fact]
    public void A_build_is_not_slower_when_it_is_faster_or_within_the_spread()
    {
        Assert.False(Judgement.Of(Rate, [new(100, 110, 200), new(100, 110, 200)]).IsSlower);
        Assert.False(Judgement.Of(Time, [new(100, 110, 50), new(100, 110, 50)]).IsSlower);
        Assert.False(Judgement.Of(Rate, [new(100, 110, 98), new(110, 100, 98)]).IsSlower);
    }

    [Fact]
    public void Nothing_against_nothing_is_no_difference_and_something_is()
    {
        Assert.False(Judgement.Of(Time, [new(0, 0.5, 0.9)]).IsSlower);
        Assert.True(Judgement.Of(Time, [new(0, 0, 3)]).IsSlower);
    }

    [Fact]
    public void By_default_chance_calls_no_build_slower_than_itself_and_hides_no_slow_one()
    {
        const int Comparisons = 4000;
        const double Noise = 0.05, Slowness = 4 * Noise;
        var random = new Random(23);
        double Draw() => 1000 * Math.Exp(Noise * Math.Sqrt(-2 * Math.Log(1 - random.NextDouble())) * Math.Cos(2 * Math.PI * random.NextDouble()));
        int Slower(double factor) => Enumerable.Range(0, Comparisons).Count(_ =>
            Judgement.Of(Time, [.. Enumerable.Range(0, Comparison.RoundsByDefault).Select(_ => new Measured(Draw(), Draw(), factor * Draw()))]).IsSlower);

        Assert.InRange(Slower(1), 0, Comparisons / 200);
        Assert.InRange(Slower(Math.Exp(Slowness)), Comparisons * 199 / 200, Comparisons);
    }

    [Fact]
    public void The_table_says_which_row_is_slower_and_which_was_not_measured()
    {
        var comparison = new Comparison(rounds: 2);
        foreach (var round in (int[])[0, 1])
            foreach (var series in Turns.Of(round))
            {
                comparison.Add(Rate, round, series, series == Series.Now ? 50 : 100);
                if (series != Series.Now) comparison.Add(Time, round, series, 100);
            }

        var table = new StringWriter();
        var code = comparison.Write(table);

        Assert.Equal(1, code);
        Assert.Contains("| locks/s | 100 | 100 | 50.0 | 0.50 | 1.00 | slower |", table.ToString(), StringComparison.Ordinal);
        Assert.Contains("| ms | | | | | | measured in 0 of 2 rounds |", table.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_series_comes_first_second_and_last_equally_often()
    {
        var rounds = Enumerable.Range(0, 3).Select(round => Turns.Of(round).ToArray()).ToArray();

        for (var turn = 0; turn < 3; turn++) Assert.Equal(3, rounds.Select(round => round[turn]).Distinct().Count());
    }
}
