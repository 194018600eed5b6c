using System.Globalization;
using System.Text.Json;

namespace Membership.Bench.Failover;

/// <summary>Formats the measured cases as a Markdown table or as JSON.</summary>
internal sealed class Report(FailoverOptions options, IReadOnlyList<Case> cases, TimeSpan took)
{
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    private static string Machine { get; } =
        $"{Environment.ProcessorCount} cores ({File.ReadLines("/proc/cpuinfo").FirstOrDefault(line => line.StartsWith("model name", StringComparison.Ordinal))?.Split(": ")[^1] ?? "unknown"}), Linux {Environment.OSVersion.Version}";

    /// <summary>Returns the lines of the Markdown table. Each failure has one row for its times and one for the split-brain time.</summary>
    public IEnumerable<string> Table()
    {
        yield return $"Times in seconds: median (min-max) of {options.Rounds} rounds. {Machine}; {options.Parallel} cases in parallel; total duration {Minutes(took)}.";
        yield return "";
        yield return Line(["", .. options.Systems.Select(system => system.Name), "duration"]);
        yield return Line([.. Enumerable.Repeat("---", options.Systems.Count + 2)]);
        foreach (var failure in options.Failures)
        {
            var row = options.Systems.Select(system => cases.SingleOrDefault(one => one.System == system && one.Failure == failure)).ToArray();
            yield return Line([$"{failure.Title}: {failure.Measured}", .. row.Select(one => Times(one, outcome => outcome.Time)), Minutes(row.Aggregate(TimeSpan.Zero, (sum, one) => sum + (one?.Took ?? TimeSpan.Zero)))]);
            if (failure.CountsPings) yield return Line(["pings lost (one sent every 10 ms)", .. row.Select(Pings), ""]);
            yield return Line(["split-brain time", .. row.Select(one => (one?.Outcomes.Any(outcome => outcome.EndsWithTwoOwners) == true ? "> " : "") + Times(one, outcome => outcome.TwoOwners)), ""]);
        }

        yield return "";
        foreach (var system in options.Systems) yield return $"- {system.Name}: {system.Title}";
        if (cases.Any(one => one.Outcomes.Any(outcome => outcome.EndsWithTwoOwners)))
            yield return $"- `>`: two nodes were still responding when the observation ended, {Round.FaultLength.TotalSeconds:0} s after the failure. The split brain lasted until the failed node was repaired.";
        foreach (var one in cases.Where(one => one.Problems.Count > 0))
            yield return $"- {one.System.Name}, {one.Failure.Title}: {one.Outcomes.Count} of {options.Rounds} rounds measured; {string.Join("; ", one.Problems)}";
    }

    /// <summary>Returns the results of every round of every case as JSON, with times in seconds.</summary>
    public string Json() => JsonSerializer.Serialize(new
    {
        machine = Machine,
        rounds = options.Rounds,
        parallel = options.Parallel,
        took_s = took.TotalSeconds,
        cases = cases.Select(one => new
        {
            system = one.System.Name,
            settings = one.System.Title,
            row = one.Failure.Name,
            measured = one.Failure.Measured,
            took_s = one.Took.TotalSeconds,
            time_s = one.Outcomes.Select(outcome => outcome.Time.TotalSeconds),
            two_owners_s = one.Outcomes.Select(outcome => outcome.TwoOwners.TotalSeconds),
            ends_with_two_owners = one.Outcomes.Select(outcome => outcome.EndsWithTwoOwners),
            pings_lost = one.Outcomes.Select(outcome => outcome.Lost),
            problems = one.Problems,
        }),
    }, Indented);

    private static string Line(string[] cells) => $"| {string.Join(" | ", cells)} |";

    private static string Times(Case? one, Func<Outcome, TimeSpan> time) => Spread(one, outcome => time(outcome).TotalSeconds, "0.00");

    private static string Pings(Case? one) => Spread(one, outcome => outcome.Lost, "0");

    /// <param name="one">The case, or null if the system is not measured for this failure.</param>
    private static string Spread(Case? one, Func<Outcome, double> value, string format)
    {
        if (one is null or { Outcomes.Count: 0 }) return "-";
        var sorted = one.Outcomes.Select(value).Order().ToArray();
        var median = (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
        return sorted[^1] == 0 ? "0" : string.Create(CultureInfo.InvariantCulture, $"{Text(median)} ({Text(sorted[0])}-{Text(sorted[^1])})");

        string Text(double number) => number.ToString(format, CultureInfo.InvariantCulture);
    }

    private static string Minutes(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{time.TotalMinutes:0.0} min");
}
