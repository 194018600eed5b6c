using System.Diagnostics;
using System.Net;
using Membership.Bench.Addresses;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>Checks that clients that contend for the same locks do not disturb the cluster membership, an unrelated lock holder or a virtual IP.</summary>
internal static class Contention
{
    private const int Nodes = 3;
    private const int Programs = 5;
    private const int Client = 201, Asker = 202;   // These hosts are not cluster nodes.
    private const string Address = "10.98.0.100";

    private static readonly TimeSpan PingEvery = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Steady = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AnswersWithin = TimeSpan.FromSeconds(30);

    /// <summary>Runs the benchmark and returns the exit code, which is 0 if nothing was disturbed and every contender acquired its locks at least once.</summary>
    public static async Task<int> RunAsync(TimeSpan time)
    {
        await using var cluster = await NamespaceCluster.StartAsync(new ClusterPlan { Nodes = Nodes, Strangers = 2, MoreConfiguration = $"resources:\n  - {{ name: address, type: ip, address: {Address}/24 }}\n" });
        using var pings = new AddressWatch(cluster.Network, Client, Asker, [IPAddress.Parse(Address)], PingEvery);
        await Eventually.HoldsAsync($"one owner of {Address}", AnswersWithin, () => pings.Since(Stopwatch.GetTimestamp() - Clock.Ticks(Steady)).OnlyOwner() is not null, cluster.Logs);
        await using var other = MembershipClient.Create(new MembershipClientOptions { Endpoint = cluster.Node(2).SocketPath });
        await using var held = await other.Locks.AcquireAsync("unrelated lock");
        List<Contender> programs = [.. Enumerable.Range(0, Programs).Select(number => new Contender(cluster.Node((number % Nodes) + 1).SocketPath))];
        try
        {
            foreach (var program in programs) await program.ReadyAsync();
            var views = await cluster.RecordViewsAsync([.. cluster.Nodes]);
            var began = Stopwatch.GetTimestamp();
            foreach (var program in programs) program.Begin();
            await Task.Delay(time);

            var lostPings = pings.Since(began).Lost();
            var isLost = held.Lost.IsCancellationRequested;
            var changes = views.SelectMany(node => node.RegularViews.Skip(1)).Select(view => view.Id).Distinct().Count();
            var ends = await Task.WhenAll(programs.Select(program => program.EndAsync()));
            return Report(time, changes, isLost, lostPings, ends);
        }
        finally
        {
            foreach (var program in programs) program.Dispose();
        }
    }

    private static int Report(TimeSpan time, int viewChanges, bool isLost, int lostPings, (int Times, string Trouble)[] ends)
    {
        var troubles = ends.Where(end => end.Trouble.Length > 0).ToList();
        var lostLocks = (isLost ? 1 : 0) + troubles.Count;
        Console.WriteLine($"{Programs} clients contended for the same {Contender.Names} locks (in one atomic request) for {time.TotalSeconds:0} s, and acquired them {string.Join(", ", ends.Select(end => end.Times))} times.\n");
        Console.WriteLine($"| view changes | lost locks | lost pings (one sent every {PingEvery.TotalMilliseconds:0} ms) |");
        Console.WriteLine("| --- | --- | --- |");
        Console.WriteLine($"| {viewChanges} | {lostLocks} | {lostPings} |");
        if (isLost) Console.WriteLine("\n- the unrelated client lost its lock");
        foreach (var (_, trouble) in troubles) Console.WriteLine($"- one of the {Programs} clients ended early: {trouble}");
        return viewChanges + lostLocks + lostPings == 0 && ends.All(end => end.Times > 0) ? 0 : 1;
    }
}
