// Measures the CPU, memory and network use of idle daemons. Prints a Markdown table.
//
// dotnet run -c Release --project bench/idle -- [--nodes 3,5,8,16] [--timing lan,fast] [--links 1] [--look 20] [--settle 30] [--resources]
//
// Requires root, iproute2 and nftables. CPU is the daemon's user and system time, in percent of one core. Packets are the kernel's counts
// for the node's own interface. Both are measured for --look seconds, after a warm-up of --settle seconds in which the JIT compiler
// finishes optimizing the daemon's startup code. With --resources the cluster serves a virtual IP, and membership-keeper is measured too.
using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;

const string Address = "resources:\n  - { name: web-ip, type: ip, address: 10.98.0.100/24 }\n";
int[] sizes = [3, 5, 8, 16];
string[] timings = ["lan", "fast"];
var (links, measurementTime, warmUpTime) = (1, TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(30));
var hasResources = args.Contains("--resources");
args = [.. args.Where(argument => argument != "--resources")];
for (var i = 0; i + 1 < args.Length; i += 2)
{
    switch (args[i])
    {
        case "--nodes": sizes = [.. args[i + 1].Split(',').Select(text => int.Parse(text, CultureInfo.InvariantCulture))]; break;
        case "--timing": timings = args[i + 1].Split(','); break;
        case "--links": links = int.Parse(args[i + 1], CultureInfo.InvariantCulture); break;
        case "--look": measurementTime = TimeSpan.FromSeconds(int.Parse(args[i + 1], CultureInfo.InvariantCulture)); break;
        case "--settle": warmUpTime = TimeSpan.FromSeconds(int.Parse(args[i + 1], CultureInfo.InvariantCulture)); break;
        default:
            Console.Error.WriteLine(
                "usage: idle [--nodes 3,5] [--timing lan,fast] [--links N] [--look SECONDS] [--settle SECONDS] [--resources]");
            return 64;
    }
}

if (NamespaceTestRequirements.DescribeMissing() is { } missing)
{
    Console.Error.WriteLine($"idle: {missing}");
    return 77;
}

Console.WriteLine(
    $"{links} link(s) per node, {Environment.ProcessorCount} cores, measured for {measurementTime.TotalSeconds:0} s after "
    + $"{warmUpTime.TotalSeconds:0} s of warm-up");
Console.WriteLine();
Console.WriteLine(
    $"| profile | nodes | CPU % per node | packets/s sent per node and link | packets/s received | bytes/s sent | RSS MiB per node "
    + $"|{(hasResources ? " keeper: CPU % | RSS MiB |" : "")}");
Console.WriteLine($"| --- | --- | --- | --- | --- | --- | --- |{(hasResources ? " --- | --- |" : "")}");
foreach (var timing in timings)
{
    foreach (var size in sizes)
    {
        await using var cluster = await NamespaceCluster.StartAsync(new NamespaceClusterOptions
        {
            NodeCount = size,
            LinkCount = links,
            Timing = timing,
            ExtraConfiguration = hasResources ? Address : "",
        });
        await Task.Delay(warmUpTime);
        Process[] keepers = hasResources ? [.. cluster.Nodes.Select(FindKeeper)] : [];
        var keeperCpu = SumProcessorTime(keepers);
        var cpu = SumDaemonProcessorTime(cluster);
        var traffic = SumTraffic(cluster);
        var started = Stopwatch.GetTimestamp();
        await Task.Delay(measurementTime);
        var elapsed = Stopwatch.GetElapsedTime(started).TotalSeconds;
        cpu = SumDaemonProcessorTime(cluster) - cpu;
        keeperCpu = SumProcessorTime(keepers) - keeperCpu;
        var after = SumTraffic(cluster);
        var linkSeconds = (double)size * links * elapsed;
        var resident = cluster.Nodes.Average(node => node.Daemon.ResidentBytes) / (1 << 20);
        var keeperColumns = !hasResources ? "" : string.Create(CultureInfo.InvariantCulture,
            $" {100 * keeperCpu.TotalSeconds / elapsed / size:0.00} | {keepers.Average(keeper => keeper.WorkingSet64) / (1 << 20):0.0} |");
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"| {timing} | {size} | {100 * cpu.TotalSeconds / elapsed / size:0.00} | {(after.Sent - traffic.Sent) / linkSeconds:0.0} | "
            + $"{(after.Received - traffic.Received) / linkSeconds:0.0} | {(after.Bytes - traffic.Bytes) / linkSeconds:0} | {resident:0.0} "
            + $"|{keeperColumns}"));
    }
}

return 0;

static Process FindKeeper(ClusterNode node)
{
    foreach (var process in Process.GetProcessesByName("membership-keeper").Concat(Process.GetProcessesByName("dotnet")))
    {
        if (File.ReadAllText($"/proc/{process.Id}/cmdline").Split('\0') is { } arguments
            && arguments.Contains(Path.Combine(node.StateDirectory, "keeper")))
            return process;
    }

    throw new InvalidOperationException($"no keeper process found for {node.Name}");
}

static TimeSpan SumProcessorTime(Process[] processes)
{
    foreach (var process in processes) process.Refresh();
    return processes.Aggregate(TimeSpan.Zero, (sum, process) => sum + process.TotalProcessorTime);
}

static TimeSpan SumDaemonProcessorTime(NamespaceCluster cluster) =>
    cluster.Nodes.Aggregate(TimeSpan.Zero, (sum, node) => sum + node.Daemon.ProcessorTime);

static (long Sent, long Received, long Bytes) SumTraffic(NamespaceCluster cluster)
{
    var (sent, received, bytes) = (0L, 0L, 0L);
    foreach (var node in cluster.Nodes)
    {
        for (var link = 0; link < cluster.Options.LinkCount; link++)
        {
            var counted = cluster.Network.GetTraffic(node.Id, link);
            sent += counted.SentPackets;
            received += counted.ReceivedPackets;
            bytes += counted.SentBytes;
        }
    }

    return (sent, received, bytes);
}
