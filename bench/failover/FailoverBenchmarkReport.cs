using System.Globalization;
using System.Text.Json;

namespace Membership.Bench.Failover;

/// <summary>Formats the measured cases as a Markdown table or as JSON.</summary>
internal sealed class FailoverBenchmarkReport(FailoverBenchmarkOptions options, IReadOnlyList<BenchmarkCase> cases, TimeSpan totalDuration)
{
    public static JsonSerializerOptions IndentedJsonOptions { get; } = new() { WriteIndented = true };

    public static string HostDescription { get; } =
        $"{Environment.ProcessorCount} cores "
        + $"({File.ReadLines("/proc/cpuinfo").FirstOrDefault(line => line.StartsWith("model name", StringComparison.Ordinal))?.Split(": ")[^1] ?? "unknown"}), Linux {Environment.OSVersion.Version}";

    /// <summary>Returns the lines of the Markdown table. Each failure has one row for its times and one for the split-brain time.</summary>
    public IEnumerable<string> FormatTable()
    {
        yield return $"Times in seconds: median (min-max) of {options.Rounds} rounds. "
            + $"{HostDescription}; {options.Parallel} cases in parallel; total duration {FormatMinutes(totalDuration)}.";
        yield return "";
        yield return FormatRow(["", .. options.Systems.Select(system => system.Name), "duration"]);
        yield return FormatRow([.. Enumerable.Repeat("---", options.Systems.Count + 2)]);
        foreach (var failure in options.Failures)
        {
            var row = options.Systems
                .Select(
                    system => cases.SingleOrDefault(benchmarkCase => benchmarkCase.System == system && benchmarkCase.Failure == failure))
                .ToArray();
            yield return FormatRow(
                [
                    $"{failure.Title}: {failure.MetricName}",
                    .. row.Select(benchmarkCase => FormatTimes(benchmarkCase, outcome => outcome.Time)),
                    FormatMinutes(row.Aggregate(TimeSpan.Zero, (sum, benchmarkCase) => sum + (benchmarkCase?.Duration ?? TimeSpan.Zero))),
                ]);
            if (row.Any(static each => each?.Outcomes is [{ FirstToLast: not null }, ..]))
                yield return FormatRow(["from the first virtual IP to the last", .. row.Select(FormatFirstToLast), ""]);
            if (failure.ReportsLostPings) yield return FormatRow(["pings lost (one sent every 10 ms)", .. row.Select(FormatLostPings), ""]);
            yield return FormatRow(
                [
                    "split-brain time",
                    .. row.Select(benchmarkCase =>
                        (benchmarkCase?.Outcomes.Any(outcome => outcome.EndsInSplitBrain) == true ? "> " : "")
                        + FormatTimes(benchmarkCase, outcome => outcome.SplitBrainTime)), "",
                ]);
        }

        yield return "";
        foreach (var system in options.Systems) yield return $"- {system.Name}: {system.Title}";
        if (cases.Any(benchmarkCase => benchmarkCase.Outcomes.Any(outcome => outcome.EndsInSplitBrain)))
            yield return $"- `>`: two nodes were still responding when the observation ended, "
                + $"{FailoverRoundRunner.FaultDuration.TotalSeconds:0} s after the failure. "
                + $"The split brain lasted until the failed node was repaired.";
        foreach (var benchmarkCase in cases.Where(benchmarkCase => benchmarkCase.Problems.Count > 0))
            yield return $"- {benchmarkCase.System.Name}, {benchmarkCase.Failure.Title}: "
                + $"{benchmarkCase.Outcomes.Count} of {options.Rounds} rounds measured; {string.Join("; ", benchmarkCase.Problems)}";
    }

    /// <summary>Returns the results of every round of every case as JSON, with times in seconds.</summary>
    public string FormatJson() => JsonSerializer.Serialize(new
    {
        machine = HostDescription,
        rounds = options.Rounds,
        parallel = options.Parallel,
        took_s = totalDuration.TotalSeconds,
        cases = cases.Select(benchmarkCase => new
        {
            system = benchmarkCase.System.Name,
            settings = benchmarkCase.System.Title,
            row = benchmarkCase.Failure.Name,
            measured = benchmarkCase.Failure.MetricName,
            took_s = benchmarkCase.Duration.TotalSeconds,
            time_s = benchmarkCase.Outcomes.Select(outcome => outcome.Time.TotalSeconds),
            first_to_last_s = benchmarkCase.Outcomes.Select(outcome => outcome.FirstToLast?.TotalSeconds),
            two_owners_s = benchmarkCase.Outcomes.Select(outcome => outcome.SplitBrainTime.TotalSeconds),
            ends_with_two_owners = benchmarkCase.Outcomes.Select(outcome => outcome.EndsInSplitBrain),
            pings_lost = benchmarkCase.Outcomes.Select(outcome => outcome.LostPings),
            problems = benchmarkCase.Problems,
        }),
    }, IndentedJsonOptions);

    public static double GetMedian(IEnumerable<double> values)
    {
        var sorted = values.Order().ToArray();
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    public static string FormatMedianAndRange(double[] values, string format)
    {
        return values.Max() == 0 ? "0" : $"{Text(GetMedian(values))} ({Text(values.Min())}-{Text(values.Max())})";

        string Text(double number) => number.ToString(format, CultureInfo.InvariantCulture);
    }

    private static string FormatRow(string[] cells) => $"| {string.Join(" | ", cells)} |";

    private static string FormatTimes(BenchmarkCase? benchmarkCase, Func<RoundResult, TimeSpan> time) =>
        FormatMedianAndRange(benchmarkCase, outcome => time(outcome).TotalSeconds, "0.00");

    private static string FormatFirstToLast(BenchmarkCase? benchmarkCase) =>
        FormatMedianAndRange(benchmarkCase, outcome => outcome.FirstToLast.GetValueOrDefault().TotalSeconds, "0.000");

    private static string FormatLostPings(BenchmarkCase? benchmarkCase) =>
        FormatMedianAndRange(benchmarkCase, outcome => outcome.LostPings, "0");

    /// <param name="benchmarkCase">The case, or null if the system is not measured for this failure.</param>
    private static string FormatMedianAndRange(BenchmarkCase? benchmarkCase, Func<RoundResult, double> value, string format) =>
        benchmarkCase is null or { Outcomes.Count: 0 } ? "-" : FormatMedianAndRange([.. benchmarkCase.Outcomes.Select(value)], format);

    private static string FormatMinutes(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{time.TotalMinutes:0.0} min");
}
