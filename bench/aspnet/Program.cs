// Measures Membership.AspNetCore beside Microsoft's Redis adapters, with instances in processes of their own.
//
//   bench/with-peers.sh dotnet run -c Release --project bench/aspnet -- [--json] [INSTANCES...] [MEASUREMENT...]
//
// Prints a Markdown table or, with --json, a line with the results of all rounds for each row.
using System.Globalization;
using System.Text.Json;
using Membership.Bench.AspNet;
using Membership.Namespaces;

const int Usage = 64, SystemNotInstalled = 69, Rounds = 7;
if (args is [InstanceProcess.CommandFlag, var system, var address, var application])
{
    await Instance.RunAsync(system, address, application);
    return 0;
}

int[] sizes =
    [.. args.Select(static word => int.TryParse(word, out int size) && size is >= 2 and <= 16 ? size : 0).Where(size => size > 0)];
var selected = Measurement.All.Where(measurement => args.Contains(measurement.Name)).ToArray();
bool printsJson = args.Contains("--json");
if (sizes.Length + selected.Length + (printsJson ? 1 : 0) != args.Length)
{
    Console.Error.WriteLine(
        $"usage: bench/aspnet [--json] [INSTANCES (2 to 16)...] [{string.Join("] [", Measurement.All.Select(each => each.Name))}]");
    return Usage;
}

if (ExternalCommand.FindExecutable("redis-server") is null)
{
    Console.Error.WriteLine("Redis is not installed. Run this through bench/with-peers.sh.");
    return SystemNotInstalled;
}

await using var cluster = new LoopbackCluster();
await cluster.StartAllAsync();
string port = $"{FreePorts.AllocatePair()}";
using var redis = DaemonProcess.StartProgram(
    "redis-server", null, null, "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", cluster.Folder);
await Eventually.HoldsAsync("Redis has started", () => redis.Log.Contains("Ready to accept", StringComparison.Ordinal), () => redis.Log);

if (!printsJson)
{
    Console.WriteLine("""
        | Measurement | Instances | Membership | Redis | Membership : Redis | Range of that ratio |
        |---|---|---|---|---|---|
        """);
}

foreach (int size in sizes is [] ? [3, 8] : sizes)
{
    using var ours = await Farm.StartAsync(size, "membership", instance => $"unix://{cluster.GetSocketPath(1 + (instance % 3))}");
    using var theirs = await Farm.StartAsync(size, "redis", _ => $"127.0.0.1:{port}");
    foreach (var measurement in selected is [] ? Measurement.All : selected)
    {
        List<(double Ours, double Theirs)> rounds = [];
        for (int round = 0; round <= Rounds; round++) rounds.Add((await measurement.RunAsync(ours), await measurement.RunAsync(theirs)));
        rounds.RemoveAt(0);   // The first round warms up.
        Console.WriteLine(printsJson ? FormatJson(measurement, size, rounds) : FormatRow(measurement, size, rounds));
    }
}
return 0;

static string FormatJson(Measurement measurement, int size, List<(double Ours, double Theirs)> rounds) => JsonSerializer.Serialize(new
{
    measurement = measurement.Title,
    instances = size,
    membership = rounds.Select(static round => round.Ours),
    redis = rounds.Select(static round => round.Theirs),
});

static string FormatRow(Measurement measurement, int size, List<(double Ours, double Theirs)> rounds)
{
    double our = Measurement.Median(rounds.Select(static round => round.Ours));
    double their = Measurement.Median(rounds.Select(static round => round.Theirs));
    var ratios = rounds.ConvertAll(static round => round.Ours / round.Theirs);
    return $"| {measurement.Title} | {size} | {Format(our)} | {Format(their)} | {Format(our / their)} "
        + $"| {Format(ratios.Min())} to {Format(ratios.Max())} |";
}

static string Format(double figure) => figure.ToString(figure >= 100 ? "N0" : "G3", CultureInfo.InvariantCulture);
