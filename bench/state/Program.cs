// Measures replicated state and checkpoints beside etcd and Redis, each with three copies on the loopback interface.
//
//   dotnet run -c Release --project bench/state -- [writes] [checkpoints] [join]
using Membership.Bench.State;
using Membership.Namespaces;

const int Usage = 64, SystemNotInstalled = 69;
if (args is [ReplicaProcess.CommandFlag, var socket, var name])
{
    await ReplicaProcess.RunAsync(socket, name);
    return 0;
}

var measurements = new Dictionary<string, Func<LoopbackCluster, Task>>
{
    ["writes"] = WriteBenchmark.MeasureDictionaryAsync,
    ["checkpoints"] = WriteBenchmark.MeasureCheckpointsAsync,
    ["join"] = JoinBenchmark.MeasureAsync,
};
if (!args.All(measurements.ContainsKey))
{
    Console.Error.WriteLine("usage: bench/state [writes] [checkpoints] [join]");
    return Usage;
}

if (ExternalCommand.FindExecutable("etcd") is null || ExternalCommand.FindExecutable("redis-server") is null)
{
    Console.Error.WriteLine("etcd or Redis is not installed. Run: apt-get install etcd-server redis-server");
    return SystemNotInstalled;
}

Environment.SetEnvironmentVariable("DOTNET_ROOT", ExecutablesUnderTest.DotnetRoot);
await using var cluster = new LoopbackCluster();
await cluster.StartAllAsync();
ResultTable.PrintHeader();
foreach (var selected in args.Length > 0 ? args : [.. measurements.Keys]) await measurements[selected](cluster);
return 0;
