using System.Globalization;

namespace Membership.Bench.Builds;

/// <summary>Collects the measurements of two builds and prints the comparison table, with one row per metric.</summary>
/// <param name="rounds">The requested number of rounds.</param>
internal sealed class BuildComparisonTable(int rounds)
{
    /// <summary>
    /// The default number of rounds. When a build is compared with itself, 11 rounds falsely report one row in 500 as slower, and 5 rounds
    /// one in 25.
    /// </summary>
    public const int DefaultRounds = 11;

    private readonly List<BenchmarkMetric> _rows = [];
    private readonly Dictionary<(BenchmarkMetric Row, int Round, ComparisonSeries Series), double> _values = [];

    /// <summary>Records one result. Callers skip this call for a measurement that failed.</summary>
    public void Add(BenchmarkMetric row, int round, ComparisonSeries series, double value)
    {
        if (!_rows.Contains(row)) _rows.Add(row);
        _values[(row, round, series)] = value;
    }

    /// <summary>
    /// Writes the table and returns the exit code, which is 1 if any row is slower or was measured in fewer than half of the rounds.
    /// </summary>
    public int Write(TextWriter output)
    {
        output.WriteLine("| | before, A | before, B | now | now : before | spread | |");
        output.WriteLine("| --- | --- | --- | --- | --- | --- | --- |");
        var allPassed = _rows.Count > 0;
        foreach (var row in _rows)
        {
            var complete = GetCompleteRounds(row);
            var result = 2 * complete.Count >= rounds ? RegressionCheck.Evaluate(row, complete) : null;
            output.WriteLine(
                result is null
                    ? $"| {row.Name} | | | | | | measured in {complete.Count} of {rounds} rounds |"
                    : FormatRow(row, complete, result));
            allPassed &= result is { IsSlower: false };
        }

        return allPassed ? 0 : 1;
    }

    /// <summary>Returns the rounds in which all three series were measured for a metric.</summary>
    private List<RoundValues> GetCompleteRounds(BenchmarkMetric row)
    {
        List<RoundValues> complete = [];
        for (var round = 0; round < rounds; round++)
            if (_values.TryGetValue((row, round, ComparisonSeries.BeforeA), out var a)
                && _values.TryGetValue((row, round, ComparisonSeries.BeforeB), out var b)
                && _values.TryGetValue((row, round, ComparisonSeries.Now), out var now))
                complete.Add(new RoundValues(a, b, now));
        return complete;
    }

    private static string FormatRow(BenchmarkMetric row, List<RoundValues> complete, RegressionCheck result)
    {
        var medians = new Func<RoundValues, double>[] { round => round.BeforeA, round => round.BeforeB, round => round.Now }
            .Select(selector => FormatValue(RegressionCheck.Median(complete.Select(selector))));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"| {row.Name} | {string.Join(" | ", medians)} | {result.Ratio:0.00} | {result.Spread:0.00} | "
            + $"{(result.IsSlower ? "slower" : "not slower")} |");
    }

    private static string FormatValue(double value) =>
        value.ToString(value >= 100 ? "0" : value >= 10 ? "0.0" : "0.000", CultureInfo.InvariantCulture);
}
