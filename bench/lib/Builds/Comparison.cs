using System.Globalization;

namespace Membership.Bench.Builds;

/// <summary>Collects the measurements of two builds and prints the comparison table, with one row per metric.</summary>
/// <param name="rounds">The requested number of rounds.</param>
internal sealed class Comparison(int rounds)
{
    /// <summary>The default number of rounds. When a build is compared with itself, 11 rounds falsely report one row in 500 as slower, and 5 rounds one in 25.</summary>
    public const int RoundsByDefault = 11;

    private readonly List<Measure> _rows = [];
    private readonly Dictionary<(Measure Row, int Round, Series Series), double> _values = [];

    /// <summary>Records one result. Callers skip this call for a measurement that failed.</summary>
    public void Add(Measure row, int round, Series series, double value)
    {
        if (!_rows.Contains(row)) _rows.Add(row);
        _values[(row, round, series)] = value;
    }

    /// <summary>Writes the table and returns the exit code, which is 1 if any row is slower or was measured in fewer than half of the rounds.</summary>
    public int Write(TextWriter output)
    {
        output.WriteLine("| | before, A | before, B | now | now : before | spread | |");
        output.WriteLine("| --- | --- | --- | --- | --- | --- | --- |");
        var isWell = _rows.Count > 0;
        foreach (var row in _rows)
        {
            var complete = Complete(row);
            var judgement = 2 * complete.Count >= rounds ? Judgement.Of(row, complete) : null;
            output.WriteLine(judgement is null ? $"| {row.Name} | | | | | | measured in {complete.Count} of {rounds} rounds |" : Line(row, complete, judgement));
            isWell &= judgement is { IsSlower: false };
        }

        return isWell ? 0 : 1;
    }

    /// <summary>Returns the rounds in which all three series were measured for a metric.</summary>
    private List<Measured> Complete(Measure row)
    {
        List<Measured> complete = [];
        for (var round = 0; round < rounds; round++)
            if (_values.TryGetValue((row, round, Series.BeforeA), out var a) && _values.TryGetValue((row, round, Series.BeforeB), out var b) && _values.TryGetValue((row, round, Series.Now), out var now))
                complete.Add(new Measured(a, b, now));
        return complete;
    }

    private static string Line(Measure row, List<Measured> complete, Judgement judgement)
    {
        var medians = new Func<Measured, double>[] { round => round.BeforeA, round => round.BeforeB, round => round.Now }.Select(of => Text(Judgement.Median(complete.Select(of))));
        return string.Create(CultureInfo.InvariantCulture, $"| {row.Name} | {string.Join(" | ", medians)} | {judgement.Ratio:0.00} | {judgement.Spread:0.00} | {(judgement.IsSlower ? "slower" : "not slower")} |");
    }

    private static string Text(double value) => value.ToString(value >= 100 ? "0" : value >= 10 ? "0.0" : "0.000", CultureInfo.InvariantCulture);
}
