// Measures the harm that brief disturbances do to a cluster with its default timing: Membership, Pacemaker on corosync, keepalived,
// and pairs of heartbeat or keepalived with their imports.
// Prints a Markdown table, and exits with 1 if Membership did harm that it promises to avoid. Requires root.
using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.InteropServices;
using Membership.Bench.Disturbances;
using Membership.Namespaces;

const int Usage = 64, Missing = 77, Interrupted = 130;

IReadOnlyList<DisturbedSystem> systems = [.. DisturbedSystem.All.Where(static each => !each.IsPair)];
var (rows, rounds, parallel, logs) = (Disturbance.All, 1, 2, (string?)null);
foreach (var option in args.Chunk(2))
{
    switch (option)
    {
        case ["--systems", var names] when Select(DisturbedSystem.All, static each => each.Name, names) is { } chosen: systems = chosen; break;
        case ["--rows", var names] when Select(Disturbance.All, static each => each.Name, names) is { } chosen: rows = chosen; break;
        case ["--parallel", var text] when int.TryParse(text, CultureInfo.InvariantCulture, out parallel) && parallel > 0: break;
        case ["--rounds", var text] when int.TryParse(text, CultureInfo.InvariantCulture, out rounds) && rounds > 0: break;
        case ["--logs", var folder]: logs = folder; break;
        default:
            Console.Error.WriteLine($"""
                usage: disturbances [--systems A,B] [--rows X,Y] [--rounds 1] [--parallel 2] [--logs DIR]
                systems: {string.Join(", ", DisturbedSystem.All.Select(static each => each.Name))}
                rows: {string.Join(", ", Disturbance.All.Select(static each => each.Name))}
                """);
            return Usage;
    }
}

var packages = systems.SelectMany(static each => each.RequiredFiles).Where(static need => !File.Exists(need.File)).ToList();
var missing = packages.Count > 0
    ? $"packages are missing. Run: apt-get install --no-install-recommends {string.Join(' ', packages.Select(static need => need.Package))}"
    : NamespaceTestRequirements.DescribeMissing("unshare", "nsenter", "setpriv", "tc");
if (missing is not null)
{
    Console.Error.WriteLine($"disturbances: {missing}");
    return Missing;
}

ThreadPool.SetMinThreads(8 * parallel, 8 * parallel);   // a test bed blocks threads while it waits for child processes
_ = ExecutablesUnderTest.DaemonPath;   // builds the daemon before any measurement starts
Environment.SetEnvironmentVariable("DOTNET_ROOT", ExecutablesUnderTest.DotnetRoot);
using var interrupted = new CancellationTokenSource();
using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt);
using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt);

List<Case> cases =
[
    .. from row in rows
       from round in Enumerable.Range(1, rounds)
       from system in systems
       where system.Supports(row)
       select new Case(row, system, round),
];
var results = new ConcurrentDictionary<Case, Harm>();
try
{
    var options = new ParallelOptions { MaxDegreeOfParallelism = parallel, CancellationToken = interrupted.Token };
    await Parallel.ForEachAsync(cases, options, async (one, cancellationToken) =>
    {
        try
        {
            var folder = logs is null ? null : Path.Combine(logs, $"{one.System.Name}.{one.Row.Name}.{one.Round}");
            results[one] = await DisturbanceRound.RunAsync(one.System, one.Row, folder, cancellationToken);
            Console.Error.WriteLine(FormatRow(one));
        }
        catch (Exception failure) when (failure is TimeoutException or CommandFailedException)
        {
            Console.Error.WriteLine($"{one.Row.Name}, {one.System.Name}: {failure.Message}");
        }
    });
}
catch (OperationCanceledException)
{
    Console.Error.WriteLine("disturbances: interrupted; all emulated machines have been removed");
    return Interrupted;
}

Console.WriteLine(
    "| disturbance | system | fencings | kills | restarts | on healthy nodes | exclusive service | client's longest pause "
    + "| services' longest pause | two owners: address / exclusive / ordinary |\n"
    + "| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |");
foreach (var one in cases.GroupBy(static each => (each.Row, each.System)).SelectMany(static same => same))
    Console.WriteLine(FormatRow(one));
var isHarmless = results.All(static each => each.Value.IsAcceptable || !each.Key.System.IsMembership);
return isHarmless && results.Count == cases.Count ? 0 : 1;

string FormatRow(Case one) => $"| {one.Row.Name} | {one.System.Name} | "
    + (!results.TryGetValue(one, out var harm) ? "not measured |" : string.Create(
        CultureInfo.InvariantCulture,
        $"{harm.Fencings} | {harm.Kills} | {harm.Restarts} | {harm.HealthyRestarts} "
        + $"| {harm.IsExclusiveInterrupted switch { null => "-", true => "interrupted", false => "ran" }} | {harm.ClientPause:0.00} s "
        + $"| {harm.ServicePause:0.00} s | {harm.AddressOverlap:0.##} / {harm.ExclusiveOverlap:0.##} / {harm.OrdinaryOverlap:0.##} s |"));

static List<T>? Select<T>(IReadOnlyList<T> all, Func<T, string> getName, string names) =>
    names.Split(',').All(all.Select(getName).Contains) ? [.. all.Where(each => names.Split(',').Contains(getName(each)))] : null;

void Interrupt(PosixSignalContext context)
{
    context.Cancel = true;
    interrupted.Cancel();
}

/// <summary>One round of one row on one system.</summary>
internal sealed record Case(Disturbance Row, DisturbedSystem System, int Round);
