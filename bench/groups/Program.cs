// Checks that all members of many groups receive events in the same order while many clients join and leave, and measures the throughput.
// Prints a Markdown table.
//
//   dotnet run -c Release --project bench/groups -- [--groups 1000] [--clients 200] [--seconds 30] [--seed N]
// dotnet run -c Release --project bench/groups -- --before DIR [--seconds 5] [--rounds 11] checks whether this build's daemon is slower
// than the one in another clone
//
// Runs three daemons on loopback addresses and does not need root. Exit codes: 0 if all members agreed; 1 if members disagreed or no client
// joined; 2 if the run is inconclusive, because the view changed or a client lost its daemon (an overloaded host).
using System.Globalization;
using Membership.Bench.Builds;
using Membership.Bench.Groups;
using Membership.Namespaces;

const int Nodes = 3;
const double Mebibyte = 1 << 20;
const int Usage = 64;
var options = new ChurnOptions(1000, 200, TimeSpan.FromSeconds(args.Contains("--before") ? 5 : 30), Environment.TickCount & 0xffff);
var (older, rounds) = ((string?)null, BuildComparisonTable.DefaultRounds);
for (var i = 0; i < args.Length; i += 2)
{
    var isNumber = int.TryParse(i + 1 < args.Length ? args[i + 1] : "", NumberStyles.None, CultureInfo.InvariantCulture, out var number);
    switch (args[i])
    {
        case "--groups" when isNumber && number is >= 1 and <= 4096: options = options with { Groups = number }; break;
        case "--clients" when isNumber && number is >= 1 and <= 900: options = options with { Clients = number }; break;
        case "--seconds" when isNumber && number >= 1: options = options with { Time = TimeSpan.FromSeconds(number) }; break;
        case "--seed" when isNumber: options = options with { Seed = number }; break;
        case "--rounds" when isNumber && number >= 1: rounds = number; break;
        case "--before" when i + 1 < args.Length: older = args[i + 1]; break;
        default:
            Console.Error.WriteLine(
                "usage: groups [--groups 1..4096] [--clients 1..900] [--seconds N] [--seed N] [--before DIR [--rounds N]]");
            return Usage;
    }
}

try
{
    if (older is not null)
        return await new BuildComparison(BuildExecutables.FromClone(older), BuildExecutables.Current, Nodes, options).RunAsync(rounds);
}
catch (IncompleteBuildException incomplete)
{
    Console.Error.WriteLine($"--before: {incomplete.Message}");
    return Usage;
}

await using var cluster = new LoopbackCluster(Nodes);
await cluster.StartAllAsync();
var before = Enumerable.Range(1, Nodes).Max(node => cluster.Daemon(node).ResidentBytes) / Mebibyte;
var result = await GroupChurnWorkload.ForCluster(cluster, Nodes, options).RunAsync();
var after = Enumerable.Range(1, Nodes).Max(node => cluster.Daemon(node).ResidentBytes) / Mebibyte;

Console.WriteLine(
    $"{options.Groups} groups, {options.Clients} clients on {Nodes} daemons, {options.Time.TotalSeconds:0} s, seed {options.Seed}, "
    + $"{Environment.ProcessorCount} cores");
Console.WriteLine();
Console.WriteLine(
    "| joins/s | leaves/s | messages/s | events/s received | events compared | mismatches | largest daemon RSS MiB before, after |");
Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- |");
var seconds = result.Duration.TotalSeconds;
Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
    $"| {result.Joins / seconds:0} | {result.Leaves / seconds:0} | {result.Messages / seconds:0} | "
    + $"{result.Ledger.ReceivedEventCount / seconds:0} | {result.Ledger.DistinctEventCount} x "
    + $"{(double)result.Ledger.ReceivedEventCount / Math.Max(1, result.Ledger.DistinctEventCount):0.0} members | "
    + $"{result.Ledger.MismatchCount} | {before:0.0}, {after:0.0} |"));
foreach (var finding in result.Ledger.MismatchDescriptions) Console.WriteLine($"- {finding}");
if (result.InconclusiveReason is { } disturbance) Console.WriteLine($"- inconclusive: {disturbance}");
if (result.Ledger.MismatchCount > 0) return 1;
if (result.InconclusiveReason is not null) return 2;
return result.Joins == 0 ? 1 : 0;
