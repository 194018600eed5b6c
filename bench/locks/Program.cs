// Measures lock acquire/release pairs per second, compared with etcd, ZooKeeper and a single Redis server in the same run. Prints a
// Markdown table.
//
//   dotnet run -c Release --project bench/locks -- [--seconds 5] [--rounds 3]
//   dotnet run -c Release --project bench/locks -- --handover [--rounds 3]       time until the next client gets a failed holder's lock
// dotnet run -c Release --project bench/locks -- --held 1000000 memory per lock, and the time to transfer all to a joining node
// dotnet run -c Release --project bench/locks -- --contention [--seconds 60] side effects of 5 clients contending for 1000 locks; needs
// root
//   dotnet run -c Release --project bench/locks -- --before DIR [--seconds 3] [--rounds 11]     comparison with the build in another clone
//   dotnet run -c Release --project bench/locks -- --providers [--seconds 1] [--rounds 3]       DistributedLock's providers and ours
//
// The first form runs three daemons, three etcd members (Debian: etcd-server) and three ZooKeeper servers
// (Debian: zookeeper) on the loopback interface, the latter two with their data in memory, and one Redis server (Debian: redis-server)
// without persistence. It does not need root.
// The systems are measured in turn. The first round is discarded as warm-up, and the median of the others is reported.
using Membership.Bench.Builds;
using Membership.Bench.Locks;
using Membership.Bench.Locks.Providers;
using Membership.Namespaces;

const int Nodes = 3;
const int Usage = 64, SystemNotInstalled = 69, Missing = 77;
switch (args)
{
    case [LockHandoverBenchmark.HolderFlag, var socket, var isCached]:
        await LockHandoverBenchmark.RunLockHolderAsync(socket, bool.Parse(isCached));
        return 0;
    case [ProviderHolderProcess.CommandFlag, var kind, var socket, var name]:
        await ProviderHolderProcess.RunAsync(Enum.Parse<ProviderKind>(kind), socket, name);
        return 0;
    case [LockContenderProcess.CommandFlag, var socket]:
        await LockContenderProcess.RunAsync(socket);
        return 0;
}

if (LockBenchmarkOptions.Parse(args) is not { } options)
{
    Console.Error.WriteLine(LockBenchmarkOptions.Usage);
    return Usage;
}

Environment.SetEnvironmentVariable("DOTNET_ROOT", ExecutablesUnderTest.DotnetRoot);
switch (options.Mode)
{
    case LockBenchmarkMode.CompareBuilds:
        try
        {
            return await new BuildComparison(
                BuildExecutables.FromClone(options.BaselineClone), BuildExecutables.Current,
                options.Rounds ?? BuildComparisonTable.DefaultRounds, options.Seconds ?? 3).RunAsync();
        }
        catch (IncompleteBuildException incomplete)
        {
            Console.Error.WriteLine($"--before: {incomplete.Message}");
            return Usage;
        }

    case LockBenchmarkMode.Contention when NamespaceTestRequirements.DescribeMissing() is { } missing:
        Console.Error.WriteLine(missing);
        return Missing;
    case LockBenchmarkMode.Contention:
        return await ContentionBenchmark.RunAsync(TimeSpan.FromSeconds(options.Seconds ?? 60));
    case LockBenchmarkMode.CompareSystems when LockThroughputBenchmark.MissingSystemError is { } absent:
        Console.Error.WriteLine(absent);
        return SystemNotInstalled;
    case LockBenchmarkMode.Providers when DatabaseServer.MissingError is { } absent:
        Console.Error.WriteLine(absent);
        return SystemNotInstalled;
}

await using var cluster = new LoopbackCluster(Nodes);
await cluster.StartAllAsync();
var rounds = options.Rounds ?? 3;
if (options.Mode == LockBenchmarkMode.Handover) await new LockHandoverBenchmark(cluster, rounds).RunAsync();
else if (options.Mode == LockBenchmarkMode.Held) await new HeldLocksBenchmark(cluster, Nodes, options.HeldLockCount).RunAsync();
else if (options.Mode == LockBenchmarkMode.Providers)
    await new ProviderBenchmark(cluster, Nodes, rounds, TimeSpan.FromSeconds(options.Seconds ?? 1)).RunAsync();
else await new LockThroughputBenchmark(cluster, Nodes, rounds, TimeSpan.FromSeconds(options.Seconds ?? 5)).RunAsync();
return 0;
