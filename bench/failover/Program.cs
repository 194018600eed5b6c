// Measures how soon a virtual IP responds again after a node fails, and whether two nodes ever respond for it (split brain). Compares
// Membership with keepalived, ucarp, heartbeat and Pacemaker in one run.
//
//   dotnet run -c Release --project bench/failover -- [--rounds 10] [--systems A,B] [--rows X,Y] [--parallel 4] [--json] [--logs DIR]
// dotnet run -c Release --project bench/failover -- --before DIR [--rounds 11] [--systems A,B] [--rows X,Y] [--logs DIR] checks whether
// this build is slower than the build in another clone
// dotnet run -c Release --project bench/failover -- --postgresql [--rounds 10] [--json] [--logs DIR] measures the pause of a writing
// PostgreSQL client, compared with Patroni
//
// Prints a Markdown table. Progress goes to standard error. Requires root, iproute2, nftables and the systems being measured.
using System.Diagnostics;
using System.Runtime.InteropServices;
using Membership.Bench.Builds;
using Membership.Bench.Failover;
using Membership.Bench.Failover.Databases;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

const int Usage = 64, Missing = 77, Interrupted = 130;

var options = FailoverBenchmarkOptions.Parse(args);
if (options is null)
{
    Console.Error.WriteLine(FailoverBenchmarkOptions.Usage);
    return Usage;
}

if (NamespaceTestRequirements.DescribeMissing("unshare", "nsenter", "setpriv") is { } missing)
{
    Console.Error.WriteLine($"failover: {missing}");
    return Missing;
}

var requiredFiles = options.IsPostgres
    ? DatabaseBenchmark.Systems.SelectMany(system => system.RequiredFiles).Append(PoolBenchmark.RequiredFile)
    : options.Systems.SelectMany(system => options.Failures.SelectMany(row => system.ForSetup(row.Setup)?.RequiredFiles ?? []));
var packages = requiredFiles.Where(need => !File.Exists(need.File)).Select(need => need.Package).Distinct().ToArray();
if (packages.Length > 0)
{
    Console.Error.WriteLine(
        $"failover: packages are missing. Run: apt-get install --no-install-recommends {string.Join(' ', packages)}"
        + (options.IsPostgres ? "" : " (or select other systems with --systems)"));
    return Missing;
}

using var interrupted = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt);

// Test beds block thread pool threads while they wait for child processes. Reserve enough threads that one test bed never delays another.
ThreadPool.SetMinThreads(8 * options.Parallel, 8 * options.Parallel);
_ = ExecutablesUnderTest.DaemonPath;   // Builds the daemon before any measurement starts.
Environment.SetEnvironmentVariable("DOTNET_ROOT", ExecutablesUnderTest.DotnetRoot);

try
{
    if (options.IsPostgres) return await new DatabaseBenchmark(options, interrupted.Token).RunAsync();
    if (options.BaselineClone is not null)
        return await new BuildComparison(options, BuildExecutables.FromClone(options.BaselineClone), interrupted.Token).RunAsync();
}
catch (IncompleteBuildException incomplete)
{
    Console.Error.WriteLine($"--before: {incomplete.Message}");
    return Usage;
}
catch (OperationCanceledException)
{
    return ReportInterruption();
}

var started = Stopwatch.GetTimestamp();
// The Where clause excludes null.
BenchmarkCase[] cases =
[
    .. options.Systems.SelectMany(system =>
        options.Failures.Where(failure => system.ForSetup(failure.Setup) is not null)
            .Select(failure => new BenchmarkCase(system, system.ForSetup(failure.Setup)!, failure))),
];
try
{
    // Starting membershipd keeps a CPU busy for a second, while the other systems are mostly idle. So the Membership cases run one at a
    // time, in parallel with the others.
    var membershipCases = MeasureAsync(cases.Where(one => one.System is MembershipSystem), parallelism: 1);
    if (options.Parallel == 1) await membershipCases;
    await Task.WhenAll(
        membershipCases, MeasureAsync(cases.Where(one => one.System is not MembershipSystem), Math.Max(1, options.Parallel - 1)));
}
catch (OperationCanceledException)
{
    return ReportInterruption();
}

var report = new FailoverBenchmarkReport(options, cases, Stopwatch.GetElapsedTime(started));
if (options.Json) Console.WriteLine(report.FormatJson());
else
    foreach (var line in report.FormatTable()) Console.WriteLine(line);
return cases.Any(one => one.Outcomes.Count < options.Rounds) ? 1 : 0;

Task MeasureAsync(IEnumerable<BenchmarkCase> selected, int parallelism) =>
    // The last cases in the table take longest. Start them first, so that they do not run alone at the end.
    Parallel.ForEachAsync(
        selected.Reverse(), new ParallelOptions { MaxDegreeOfParallelism = parallelism, CancellationToken = interrupted.Token },
        async (one, cancellationToken) => await one.MeasureAsync(options, cancellationToken));

static int ReportInterruption()
{
    Console.Error.WriteLine("failover: interrupted; all emulated machines have been removed");
    return Interrupted;
}

void Interrupt(PosixSignalContext context)
{
    context.Cancel = true;
    interrupted.Cancel();
}
