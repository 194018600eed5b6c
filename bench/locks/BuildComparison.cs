using System.Globalization;
using System.Text.Json;
using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>Compares the lock throughput of two builds, alternating between them.</summary>
/// <remarks>
/// Each build uses its own client: <c>mbr lock bench</c> runs that build's SDK against that build's daemons. An application's latency
/// includes both, and a regression in the SDK alone would otherwise go unnoticed. The daemons are restarted for each round, because the JIT
/// compiler's decisions persist for the life of a process.
/// </remarks>
internal sealed class BuildComparison(BuildExecutables baseline, BuildExecutables current, int rounds, int seconds)
{
    private const int Nodes = 3;
    private const int WarmUpSeconds = 2;
    private const double RateNoiseFloor = 0.1, LatencyNoiseFloorUs = 1;

    /// <summary>How long <c>mbr lock bench</c> may run beyond its measurement time. A busy host starts processes slowly.</summary>
    private static readonly TimeSpan ExitGracePeriod = TimeSpan.FromMinutes(1);

    private static readonly (string Name, string[] Arguments)[] Cases =
    [
        ("1 client", ["--clients", "1"]),
        ("32 clients, different names", ["--clients", "32"]),
        ("16 clients, one name", ["--clients", "16", "--same-name"]),
    ];

    /// <summary>Runs the comparison and returns the exit code, which is 1 if this build is slower in any row.</summary>
    public async Task<int> RunAsync()
    {
        Console.WriteLine($"before: {baseline.Version}, now: {current.Version}; {rounds} rounds of {seconds} s for each case\n");
        var comparison = new BuildComparisonTable(rounds);
        for (var round = 0; round < rounds; round++)
        {
            foreach (var series in SeriesOrder.ForRound(round)) await MeasureAsync(comparison, round, series);
            Console.Error.WriteLine($"round {round + 1} of {rounds} finished");
        }

        return comparison.Write(Console.Out);
    }

    private async Task MeasureAsync(BuildComparisonTable comparison, int round, ComparisonSeries series)
    {
        var build = series == ComparisonSeries.Now ? current : baseline;
        await using var cluster = new LoopbackCluster(Nodes) { DaemonExecutablePath = build.DaemonPath };
        await cluster.StartAllAsync();
        // Warm up with both client counts. A single client takes different code paths in the daemon, and without a warm-up the first case
        // would measure JIT compilation.
        RunLockBench(build, cluster, WarmUpSeconds, ["--clients", "32"]);
        RunLockBench(build, cluster, WarmUpSeconds, ["--clients", "1"]);
        foreach (var (name, arguments) in Cases)
        {
            var (pairs, median) = RunLockBench(build, cluster, seconds, arguments);
            if (pairs == 0) continue;   // No lock was acquired, so there is no median.
            comparison.Add(new BenchmarkMetric($"{name}: pairs/s", IsHigherBetter: true, RateNoiseFloor), round, series, pairs);
            comparison.Add(new BenchmarkMetric($"{name}: p50 µs", IsHigherBetter: false, LatencyNoiseFloorUs), round, series, median);
        }
    }

    private static (double Pairs, double Median) RunLockBench(
        BuildExecutables build, LoopbackCluster cluster, int seconds, string[] arguments)
    {
        var sockets = string.Join(',', Enumerable.Range(1, Nodes).Select(cluster.GetSocketPath));
        var time = seconds.ToString(CultureInfo.InvariantCulture) + "s";
        var (code, output, error) = ExternalCommand.Execute(
            build.CliPath, TimeSpan.FromSeconds(seconds) + ExitGracePeriod,
            ["lock", "bench", "--json", "--at", sockets, "--seconds", time, .. arguments]);
        if (code != 0) throw new CommandFailedException($"{build.CliPath} lock bench: exit {code}: {error.Trim()}");
        using var result = JsonDocument.Parse(output);
        return (result.RootElement.GetProperty("pairs_per_second").GetDouble(), result.RootElement.GetProperty("p50_us").GetDouble());
    }
}
