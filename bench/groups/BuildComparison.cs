using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Groups;

/// <summary>Compares the group joins per second of two builds of the daemon, alternating between them.</summary>
/// <remarks>
/// Both builds are driven by this build's client library, because hundreds of clients run in this process. The daemons are restarted for
/// each measurement.
/// </remarks>
internal sealed class BuildComparison(BuildExecutables baseline, BuildExecutables current, int nodes, ChurnOptions options)
{
    private static readonly BenchmarkMetric Joins = new("joins/s", IsHigherBetter: true, NoiseFloor: 1);

    /// <summary>Runs the comparison and returns the exit code, which is 1 if this build is slower or group members disagreed.</summary>
    public async Task<int> RunAsync(int rounds)
    {
        Environment.SetEnvironmentVariable("DOTNET_ROOT", ExecutablesUnderTest.DotnetRoot);
        Console.WriteLine($"before: {baseline.Version}, now: {current.Version}; {rounds} rounds of {options.Time.TotalSeconds:0} s\n");
        var comparison = new BuildComparisonTable(rounds);
        var mismatches = 0L;
        for (var round = 0; round < rounds; round++)
        {
            foreach (var series in SeriesOrder.ForRound(round))
            {
                await using var cluster =
                    new LoopbackCluster(nodes) { DaemonExecutablePath = (series == ComparisonSeries.Now ? current : baseline).DaemonPath };
                await cluster.StartAllAsync();
                var result = await GroupChurnWorkload.ForCluster(cluster, nodes, options).RunAsync();
                if (result.InconclusiveReason is null) comparison.Add(Joins, round, series, result.Joins / result.Duration.TotalSeconds);
                else Console.Error.WriteLine($"round {round + 1}, {series}: inconclusive: {result.InconclusiveReason}");
                foreach (var finding in result.Ledger.MismatchDescriptions) Console.WriteLine($"- round {round + 1}, {series}: {finding}");
                mismatches += result.Ledger.MismatchCount;
            }
        }

        return Math.Max(comparison.Write(Console.Out), mismatches > 0 ? 1 : 0);
    }
}
