using System.Diagnostics;
using System.Globalization;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>
/// Measures the cost of many held locks: the memory on each node, and the time that a joining node needs to receive them all.
/// </summary>
internal sealed class HeldLocksBenchmark(LoopbackCluster cluster, int nodes, int locks)
{
    private const int LocksPerRequest = 1000;
    private static readonly TimeSpan TransferTimeout = TimeSpan.FromMinutes(2);

    public async Task RunAsync()
    {
        await using var client = MembershipClient.Create(
            new MembershipClientOptions { Endpoint = cluster.GetSocketPath(1), KeepsLocks = false });
        await using (await client.Locks.AcquireAsync("first")) { }
        var before = GetResidentBytes();
        var began = Stopwatch.GetTimestamp();
        for (var first = 0; first < locks; first += LocksPerRequest)
            await client.Locks.AcquireAsync(
                [.. Enumerable.Range(first, LocksPerRequest).Select(static number => $"lock/{number:0000000}")]);
        Console.WriteLine(
            string.Create(CultureInfo.InvariantCulture, $"{locks} locks acquired in {Stopwatch.GetElapsedTime(began).TotalSeconds:0.0} s"));
        foreach (var (node, after) in GetResidentBytes().Index())
            Console.WriteLine(
                string.Create(CultureInfo.InvariantCulture, $"node {node + 1}: {(after - before[node]) / locks} bytes of memory per lock"));

        cluster.Kill(nodes);
        await cluster.WaitForQuorateViewAsync();
        cluster.Start(nodes);
        await cluster.WaitForQuorateViewAsync();
        began = Stopwatch.GetTimestamp();
        await using var joining = MembershipClient.Create(new MembershipClientOptions { Endpoint = cluster.GetSocketPath(nodes) });
        var last = $"lock/{locks - 1:0000000}";
        var concurrentAcquire = MeasureConcurrentAcquireAsync();
        await Eventually.HoldsAsync(
            "the joining node lists the last lock", TransferTimeout, async () => (await joining.Locks.ListAsync(last)).Locks.Count > 0);
        var (joined, other) = (Stopwatch.GetElapsedTime(began), await concurrentAcquire);
        Console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"a joining node has all locks {joined.TotalSeconds:0.00} s after it enters the view; during the transfer, "
                + $"a client on another node acquired a lock in {other.TotalMilliseconds:0} ms"));
    }

    private async Task<TimeSpan> MeasureConcurrentAcquireAsync()
    {
        await using var other = MembershipClient.Create(new MembershipClientOptions { Endpoint = cluster.GetSocketPath(2) });
        var began = Stopwatch.GetTimestamp();
        await using (await other.Locks.AcquireAsync("another")) return Stopwatch.GetElapsedTime(began);
    }

    private long[] GetResidentBytes() => [.. Enumerable.Range(1, nodes).Select(node => cluster.Daemon(node).ResidentBytes)];
}
