using System.Text.Json;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.State;

/// <summary>Measures how a third replica joins 1 GiB of state, while another writes and holds a lock.</summary>
internal static class JoinBenchmark
{
    private const int StateBytes = 1 << 30, ValueBytes = 16 << 10;
    private static readonly TimeSpan WriteInterval = TimeSpan.FromMilliseconds(10);

    public static async Task MeasureAsync(LoopbackCluster cluster)
    {
        var bandwidth = (await Task.WhenAll(Enumerable.Range(1, 3).Select(node => MeasureGroupAsync(cluster, node)))).Min();
        using var second = new ReplicaProcess(cluster.GetSocketPath(2), "large");
        await second.WaitUntilListedAsync();
        await using var client = MembershipClient.Create($"unix://{cluster.GetSocketPath(1)}");
        await using var state = await client.ReplicateDictionaryAsync("large", ValueCodec.Bytes);
        var value = new byte[ValueBytes];
        foreach (var keys in Enumerable.Range(0, StateBytes / ValueBytes).Chunk(64))
            await Task.WhenAll(keys.Select(key => state.SetAsync($"{key}", value)));
        await using var held = await client.Locks.AcquireAsync("held");
        var (before, growth) = (GetDonorBytes(), 0L);

        using var third = new ReplicaProcess(cluster.GetSocketPath(3), "large");
        var joining = third.WaitUntilListedAsync();
        List<double> writes = [];
        while (!joining.IsCompleted)
        {
            writes.Add(await Workload.TimeAsync(_ => state.SetAsync("small", Workload.Value), 1));
            growth = Math.Max(growth, GetDonorBytes() - before);
            await Task.Delay(WriteInterval);
        }

        var rate = StateBytes / 1e6 / (await joining).TotalSeconds;
        if (!held.IsHeld) throw new InvalidOperationException("The writer lost its lock while the replica joined.");
        ResultTable.PrintRow("A new replica loads 1 GiB, MB/s", rate);
        ResultTable.PrintRow("... the bandwidth of a group, MB/s", bandwidth);
        ResultTable.PrintRow("... the slowest write meanwhile, ms", writes.Max());
        ResultTable.PrintRow("... the growth of the other replicas, MiB", growth >> 20);

        long GetDonorBytes() => second.ResidentBytes + Environment.WorkingSet;
    }

    private static async Task<double> MeasureGroupAsync(LoopbackCluster cluster, int node)
    {
        var arguments = "bench cpg --members 3 --group bandwidth --size 65536 --outstanding 32 --warmup 2s --seconds 3s --json"
            + (node > 1 ? " --receive-only" : "");
        using var result = JsonDocument.Parse(await Task.Run(
            () => ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. arguments.Split(' '), "--socket", cluster.GetSocketPath(node)])));
        return result.RootElement.GetProperty("mb_per_s").GetDouble();
    }
}
