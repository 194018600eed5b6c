using System.Diagnostics;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.State;

/// <summary>Measures the rate and the latency of small writes, and the cost of a local read.</summary>
internal static class WriteBenchmark
{
    private const int Reads = 10_000_000;

    public static async Task MeasureDictionaryAsync(LoopbackCluster cluster)
    {
        await using var client = MembershipClient.Create($"unix://{cluster.GetSocketPath(1)}");
        await using var state = await client.ReplicateDictionaryAsync("small", ValueCodec.Bytes);
        using var second = new ReplicaProcess(cluster.GetSocketPath(2), "small");
        using var third = new ReplicaProcess(cluster.GetSocketPath(3), "small");
        await Task.WhenAll(second.WaitUntilListedAsync(), third.WaitUntilListedAsync());
        using var etcd = new EtcdWriter("/dev/shm");
        using var redis = new RedisWriter(cluster.Folder);
        WriteBatch[] systems = [WriteAsync, await etcd.ConnectAsync(), await redis.ConnectAsync()];

        var batch = Workload.Keys.Length;
        var rates = await Workload.CompareAsync(batch, times => 1000 * batch / times.Average(), systems);
        ResultTable.PrintRow("Pipelined writes/s", rates);
        ResultTable.PrintRow("One write at a time, ms", await Workload.CompareAsync(1, Workload.Median, systems));

        var reading = Stopwatch.StartNew();
        for (var read = 0; read < Reads; read++) GC.KeepAlive(state[Workload.Keys[read % batch]]);
        ResultTable.PrintRow("A local read, ns", reading.Elapsed.TotalNanoseconds / Reads);

        Task WriteAsync(int count) => state.Status.Replicas == 3
            ? Task.WhenAll(Workload.Keys.Take(count).Select(key => state.SetAsync(key, Workload.Value)))
            : throw new InvalidOperationException($"A replica was dropped: {state.Status.Description}");
    }

    public static async Task MeasureCheckpointsAsync(LoopbackCluster cluster)
    {
        using var etcd = new EtcdWriter(cluster.Folder);
        await using var client = MembershipClient.Create($"unix://{cluster.GetSocketPath(1)}");
        await using var held = await client.Locks.AcquireAsync("cursor");
        var cursor = await held.OpenCheckpointAsync();
        var latencies = await Workload.CompareAsync(1, Workload.Median, _ => cursor.WriteAsync(Workload.Value), await etcd.ConnectAsync());
        ResultTable.PrintRow("A checkpoint write on disk, ms", latencies);
    }
}
