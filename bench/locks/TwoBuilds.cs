using System.Globalization;
using System.Text.Json;
using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>How many locks a second two builds give, in turns.</summary>
/// <remarks>
/// Each build brings its own client: <c>mbr lock bench</c> drives its SDK against its daemons. What a program waits for is both together, and a change of the SDK alone would not be seen otherwise.
/// Daemons are new in each round, for what the runtime compiled in one of them stays with it.
/// </remarks>
internal sealed class TwoBuilds(BuiltCopy before, BuiltCopy now, int rounds, int seconds)
{
    private const int Nodes = 3;
    private const int WarmUpSeconds = 2;
    private const double LeastRate = 0.1, LeastMicroseconds = 1;

    /// <summary>After its time; a busy machine starts programs slowly.</summary>
    private static readonly TimeSpan EndsWithin = TimeSpan.FromMinutes(1);

    private static readonly (string Name, string[] Arguments)[] Cases =
    [
        ("1 client", ["--clients", "1"]),
        ("32 clients, different names", ["--clients", "32"]),
        ("16 clients, one name", ["--clients", "16", "--same-name"]),
    ];

    /// <summary>Returns the exit code: 1 when a row is slower.</summary>
    public async Task<int> RunAsync()
    {
        Console.WriteLine($"before: {before.Version}, now: {now.Version}; {rounds} rounds of {seconds} s for each case\n");
        var comparison = new Comparison(rounds);
        for (var round = 0; round < rounds; round++)
        {
            foreach (var series in Turns.Of(round)) await MeasureAsync(comparison, round, series);
            Console.Error.WriteLine($"round {round + 1} of {rounds} is over");
        }

        return comparison.Write(Console.Out);
    }

    private async Task MeasureAsync(Comparison comparison, int round, Series series)
    {
        var build = series == Series.Now ? now : before;
        await using var cluster = new LoopbackCluster(Nodes) { Program = build.Daemon };
        await cluster.StartAllAsync();
        // Both: one client alone takes other ways through the daemons, and whichever case comes first would measure how they are compiled.
        Take(build, cluster, WarmUpSeconds, ["--clients", "32"]);
        Take(build, cluster, WarmUpSeconds, ["--clients", "1"]);
        foreach (var (name, arguments) in Cases)
        {
            var (pairs, median) = Take(build, cluster, seconds, arguments);
            if (pairs == 0) continue;   // nobody had a lock, so there is no median
            comparison.Add(new Measure($"{name}: pairs/s", IsMoreBetter: true, LeastRate), round, series, pairs);
            comparison.Add(new Measure($"{name}: p50 µs", IsMoreBetter: false, LeastMicroseconds), round, series, median);
        }
    }

    private static (double Pairs, double Median) Take(BuiltCopy build, LoopbackCluster cluster, int seconds, string[] arguments)
    {
        var sockets = string.Join(',', Enumerable.Range(1, Nodes).Select(cluster.Socket));
        var time = seconds.ToString(CultureInfo.InvariantCulture) + "s";
        var (code, output, error) = Command.Execute(build.Cli, TimeSpan.FromSeconds(seconds) + EndsWithin, ["lock", "bench", "--json", "--at", sockets, "--seconds", time, .. arguments]);
        if (code != 0) throw new CommandFailedException($"{build.Cli} lock bench: exit {code}: {error.Trim()}");
        using var answer = JsonDocument.Parse(output);
        return (answer.RootElement.GetProperty("pairs_per_second").GetDouble(), answer.RootElement.GetProperty("p50_us").GetDouble());
    }
}
