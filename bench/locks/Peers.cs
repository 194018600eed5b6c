using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>Measures acquire/release pairs per second, compared with etcd, ZooKeeper and a single Redis server.</summary>
internal sealed class Peers(LoopbackCluster cluster, int nodes, int rounds, TimeSpan time)
{
    /// <summary>An error message if one of the compared systems is not installed, or null if all are.</summary>
    public static string? Missing =>
        Command.Find("etcd") is null || Command.Find("redis-server") is null || !ZooKeeperCluster.IsInstalled ? "etcd, Redis or ZooKeeper is not installed. Run: apt-get install etcd-server redis-server zookeeper" : null;

    public async Task RunAsync()
    {
        using var etcd = new EtcdCluster(nodes);
        using var zooKeeper = new ZooKeeperCluster(nodes);
        await zooKeeper.FormAsync();
        var redisSocket = Path.Combine(cluster.Folder, "redis.sock");
        using var redis = Process.Start(new ProcessStartInfo("redis-server", ["--port", "0", "--unixsocket", redisSocket, "--save", "", "--dir", cluster.Folder]) { RedirectStandardOutput = true })!;   // Null only with UseShellExecute.
        Func<int, ILocker> alone = _ => new RedisLocker(redisSocket);
        Func<int, ILocker> ours = client => new MembershipLocker(cluster.Socket((client % nodes) + 1));
        Func<int, ILocker> theirs = client => new EtcdLocker(EtcdCluster.Address((client % nodes) + 1));
        Func<int, ILocker> recipe = client => new ZooKeeperLocker(ZooKeeperCluster.Port((client % nodes) + 1));

        Console.WriteLine("| case | Membership pairs/s | etcd pairs/s | ratio | Membership p50 ms | etcd p50 ms | single Redis pairs/s | ZooKeeper pairs/s | ZooKeeper p50 ms |");
        Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- | --- | --- |");
        foreach (var (what, clients, isSame) in new[] { ("1 client", 1, false), ("32 clients, different names", 32, false), ("16 clients, one name", 16, true) })
        {
            List<(double Rate, double Median)> mine = [], others = [], single = [], recipes = [];
            for (var round = 0; round <= rounds; round++)
            {
                mine.Add(await MeasureAsync(ours, clients, isSame));
                others.Add(await MeasureAsync(theirs, clients, isSame));
                single.Add(await MeasureAsync(alone, clients, isSame));
                recipes.Add(await MeasureAsync(recipe, clients, isSame));
            }

            foreach (var measured in (List<(double, double)>[])[mine, others, single, recipes]) measured.RemoveAt(0);   // Discard the first round: JIT warm-up in .NET and Java is irrelevant for servers that run for weeks.
            var (a, b, c) = (Middle(mine), Middle(others), Middle(recipes));
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"| {what} | {a.Rate:0} | {b.Rate:0} | {a.Rate / b.Rate:0.0} | {a.Median:0.00} | {b.Median:0.00} | {Middle(single).Rate:0} | {c.Rate:0} | {c.Median:0.00} |"));
        }

        redis.Kill();
        await redis.WaitForExitAsync();
    }

    private static (double Rate, double Median) Middle(List<(double Rate, double Median)> measured) => measured.OrderBy(round => round.Rate).ElementAt(measured.Count / 2);

    private async Task<(double Rate, double Median)> MeasureAsync(Func<int, ILocker> open, int clients, bool isSame)
    {
        using var over = new CancellationTokenSource();
        var began = 0L;
        var warm = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var running = Enumerable.Range(0, clients).Select(client => Task.Run(async () =>
        {
            var lasted = new List<double>();
            await using var locker = open(client);
            var name = isSame ? "bench" : $"bench{client}";
            await locker.PairAsync(name, CancellationToken.None);
            await warm.Task;
            while (!over.IsCancellationRequested) lasted.Add((await locker.PairAsync(name, CancellationToken.None)).TotalMilliseconds);
            return lasted;
        })).ToList();
        await Task.Delay(TimeSpan.FromSeconds(1));   // Let the clients connect. A client that takes longer joins the measurement late.
        began = Stopwatch.GetTimestamp();
        warm.SetResult();
        over.CancelAfter(time);
        var all = (await Task.WhenAll(running)).SelectMany(list => list).Order().ToList();
        return (all.Count / Stopwatch.GetElapsedTime(began).TotalSeconds, all[all.Count / 2]);
    }
}
