using System.Globalization;

namespace Membership.Bench.Detect;

/// <summary>The command-line options of the failure detection benchmark.</summary>
/// <param name="RunCount">How many times each failure is repeated.</param>
/// <param name="ObservationTime">How long to observe the cluster under a fault that must not cause a view change.</param>
/// <param name="SelectedMeasurements">The measurements to run, as keys of <see cref="FailureDetectionBenchmark.All"/>.</param>
/// <param name="Nodes">The number of nodes in the cluster.</param>
/// <param name="Timing">The timing profile of the daemons.</param>
internal sealed record DetectionBenchmarkOptions(
    int RunCount, TimeSpan ObservationTime, IReadOnlyList<string> SelectedMeasurements, int Nodes, string Timing)
{
    /// <summary>Parses the command line. Returns null if it is invalid.</summary>
    public static DetectionBenchmarkOptions? Parse(string[] arguments)
    {
        var options = new DetectionBenchmarkOptions(50, TimeSpan.FromSeconds(60), [.. FailureDetectionBenchmark.All.Keys], 5, "lan");
        for (var i = 0; i < arguments.Length; i += 2)
        {
            if (i + 1 == arguments.Length) return null;
            var value = arguments[i + 1];
            _ = int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
            switch (arguments[i])
            {
                case "--runs" when number > 0: options = options with { RunCount = number }; break;
                case "--look" when number > 0: options = options with { ObservationTime = TimeSpan.FromSeconds(number) }; break;
                case "--only" when value.Split(',').All(FailureDetectionBenchmark.All.ContainsKey):
                    options = options with { SelectedMeasurements = value.Split(',') };
                    break;
                case "--nodes" when number is >= 3 and <= 16: options = options with { Nodes = number }; break;
                case "--timing" when value is "lan" or "fast": options = options with { Timing = value }; break;
                default: return null;
            }
        }

        return options;
    }
}
