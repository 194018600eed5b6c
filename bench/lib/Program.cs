// Gives the shell script benchmarks access to the build comparison code of the C# benchmarks.
//
//   dotnet run -c Release --project bench/lib -- programs DIR      prints the paths of the daemon and mbr in a built clone, one per line
// dotnet run -c Release --project bench/lib -- judge ROUNDS reads results, one JSON object per line, and prints which rows are slower; see
// Comparison
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Bench.Builds;

const int Usage = 64;
switch (args)
{
    case ["programs", var clone]:
        try
        {
            var copy = BuildExecutables.FromClone(clone);
            Console.WriteLine($"{copy.DaemonPath}\n{copy.CliPath}");
            return 0;
        }
        catch (IncompleteBuildException incomplete)
        {
            Console.Error.WriteLine($"--before: {incomplete.Message}");
            return Usage;
        }

    case ["judge", var number] when int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var rounds):
        var names = new JsonSerializerOptions(JsonSerializerDefaults.Web) { Converters = { new JsonStringEnumConverter() } };
        var comparison = new BuildComparisonTable(rounds);
        while (Console.ReadLine() is { } line)
        {
            var result = JsonSerializer.Deserialize<MeasurementInputLine>(line, names) ?? throw new JsonException("a result is null");
            comparison.Add(new BenchmarkMetric(result.Row, result.IsMoreBetter, result.Least), result.Round, result.Series, result.Value);
        }

        return comparison.Write(Console.Out);

    default:
        Console.Error.WriteLine("usage: programs DIR | judge ROUNDS");
        return Usage;
}

/// <summary>One line of the JSON input. Rounds are numbered from 0, and Least is the metric's noise floor.</summary>
internal sealed record MeasurementInputLine(string Row, bool IsMoreBetter, double Least, int Round, ComparisonSeries Series, double Value);
