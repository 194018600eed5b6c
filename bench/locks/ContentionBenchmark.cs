using System.Diagnostics;
using System.Net;
using Membership.Bench.Addresses;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>
/// Checks that clients that contend for the same locks do not disturb the cluster membership, an unrelated lock holder or a virtual IP.
/// </summary>
internal static class ContentionBenchmark
{
    private const int Nodes = 3;
    private const int ContenderCount = 5;
    private const int ClientHost = 201, ArpProberHost = 202;   // These hosts are not cluster nodes.
    private const string VirtualIp = "10.98.0.100";

    private static readonly TimeSpan PingInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan StableOwnerTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan OwnerTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Runs the benchmark and returns the exit code, which is 0 if nothing was disturbed and every contender acquired its locks at least
    /// once.
    /// </summary>
    public static async Task<int> RunAsync(TimeSpan time)
    {
        await using var cluster = await NamespaceCluster.StartAsync(new NamespaceClusterOptions
        {
            NodeCount = Nodes,
            ExternalHostCount = 2,
            ExtraConfiguration = $"resources:\n  - {{ name: address, type: ip, address: {VirtualIp}/24 }}\n",
        });
        using var pings = new VirtualIpMonitor(cluster.Network, ClientHost, ArpProberHost, [IPAddress.Parse(VirtualIp)], PingInterval);
        await Eventually.HoldsAsync(
            $"one owner of {VirtualIp}", OwnerTimeout,
            () =>
                pings.GetResultsSince(Stopwatch.GetTimestamp() - StopwatchTicks.FromTimeSpan(StableOwnerTime)).FindSoleOwner() is not null,
            cluster.FormatAllLogs);
        await using var other = MembershipClient.Create(new MembershipClientOptions { Endpoint = cluster.Node(2).SocketPath });
        await using var held = await other.Locks.AcquireAsync("unrelated lock");
        List<LockContenderProcess> contenders =
        [
            .. Enumerable.Range(0, ContenderCount).Select(number => new LockContenderProcess(cluster.Node((number % Nodes) + 1).SocketPath))
        ];
        try
        {
            foreach (var contender in contenders) await contender.WaitUntilReadyAsync();
            var views = await cluster.StartRecordingViewsAsync([.. cluster.Nodes]);
            var began = Stopwatch.GetTimestamp();
            foreach (var contender in contenders) contender.StartAcquiring();
            await Task.Delay(time);

            var lostPings = pings.GetResultsSince(began).CountLostPings();
            var isUnrelatedLockLost = held.Lost.IsCancellationRequested;
            var changes = views.SelectMany(node => node.RegularViews.Skip(1)).Select(view => view.Id).Distinct().Count();
            var results = await Task.WhenAll(contenders.Select(contender => contender.StopAsync()));
            return Report(time, changes, isUnrelatedLockLost, lostPings, results);
        }
        finally
        {
            foreach (var contender in contenders) contender.Dispose();
        }
    }

    private static int Report(
        TimeSpan time, int viewChanges, bool isUnrelatedLockLost, int lostPings, (int Times, string Trouble)[] results)
    {
        var failures = results.Where(end => end.Trouble.Length > 0).ToList();
        var lostLocks = (isUnrelatedLockLost ? 1 : 0) + failures.Count;
        Console.WriteLine(
            $"{ContenderCount} clients contended for the same {LockContenderProcess.LockCount} locks (in one atomic request) for "
            + $"{time.TotalSeconds:0} s, and acquired them {string.Join(", ", results.Select(end => end.Times))} times.\n");
        Console.WriteLine($"| view changes | lost locks | lost pings (one sent every {PingInterval.TotalMilliseconds:0} ms) |");
        Console.WriteLine("| --- | --- | --- |");
        Console.WriteLine($"| {viewChanges} | {lostLocks} | {lostPings} |");
        if (isUnrelatedLockLost) Console.WriteLine("\n- the unrelated client lost its lock");
        foreach (var (_, error) in failures) Console.WriteLine($"- one of the {ContenderCount} clients ended early: {error}");
        return viewChanges + lostLocks + lostPings == 0 && results.All(end => end.Times > 0) ? 0 : 1;
    }
}
