using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Groups;

/// <summary>Compares the group joins per second of two builds of the daemon, alternating between them.</summary>
/// <remarks>Both builds are driven by this build's client library, because hundreds of clients run in this process. The daemons are restarted for each measurement.</remarks>
internal sealed class TwoBuilds(BuiltCopy before, BuiltCopy now, int nodes, ChurnOptions options)
{
    private static readonly Measure Joins = new("joins/s", IsMoreBetter: true, Least: 1);

    /// <summary>Runs the comparison and returns the exit code, which is 1 if this build is slower or group members disagreed.</summary>
    public async Task<int> RunAsync(int rounds)
    {
        Environment.SetEnvironmentVariable("DOTNET_ROOT", DaemonProgram.DotnetRoot);
        Console.WriteLine($"before: {before.Version}, now: {now.Version}; {rounds} rounds of {options.Time.TotalSeconds:0} s\n");
        var comparison = new Comparison(rounds);
        var mismatches = 0L;
        for (var round = 0; round < rounds; round++)
        {
            foreach (var series in Turns.Of(round))
            {
                await using var cluster = new LoopbackCluster(nodes) { Program = (series == Series.Now ? now : before).Daemon };
                await cluster.StartAllAsync();
                var result = await GroupChurn.On(cluster, nodes, options).RunAsync();
                if (result.Disturbance is null) comparison.Add(Joins, round, series, result.Joins / result.Took.TotalSeconds);
                else Console.Error.WriteLine($"round {round + 1}, {series}: inconclusive: {result.Disturbance}");
                foreach (var finding in result.Ledger.Findings) Console.WriteLine($"- round {round + 1}, {series}: {finding}");
                mismatches += result.Ledger.Mismatches;
            }
        }

        return Math.Max(comparison.Write(Console.Out), mismatches > 0 ? 1 : 0);
    }
}
