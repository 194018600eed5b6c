using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>Measures acquire/release pairs per second, compared with etcd, ZooKeeper and a single Redis server.</summary>
internal sealed class LockThroughputBenchmark(LoopbackCluster cluster, int nodes, int rounds, TimeSpan time)
{
    /// <summary>An error message if one of the compared systems is not installed, or null if all are.</summary>
    public static string? MissingSystemError =>
        ExternalCommand.FindExecutable("etcd") is null || ExternalCommand.FindExecutable("redis-server") is null
            || !ZooKeeperCluster.IsInstalled
            ? "etcd, Redis or ZooKeeper is not installed. Run: apt-get install etcd-server redis-server zookeeper"
            : null;

    public async Task RunAsync()
    {
        using var etcd = new EtcdCluster(nodes);
        using var zooKeeper = new ZooKeeperCluster(nodes);
        await zooKeeper.WaitUntilReadyAsync();
        var redisSocket = Path.Combine(cluster.Folder, "redis.sock");
        // Null only with UseShellExecute.
        using var redis = Process.Start(new ProcessStartInfo(
            "redis-server",
            ["--port", "0", "--unixsocket", redisSocket, "--save", "", "--dir", cluster.Folder])
        { RedirectStandardOutput = true })!;
        Func<int, ILocker> createRedisLocker = _ => new RedisLocker(redisSocket);
        Func<int, ILocker> createMembershipLocker = client => new MembershipLocker(cluster.GetSocketPath((client % nodes) + 1));
        Func<int, ILocker> createLongLeaseLocker =
            client => new MembershipLocker(cluster.GetSocketPath((client % nodes) + 1), TimeSpan.FromSeconds(20));
        Func<int, ILocker> createEtcdLocker = client => new EtcdLocker(EtcdCluster.GetClientUrl((client % nodes) + 1));
        Func<int, ILocker> createZooKeeperLocker = client => new ZooKeeperLocker(ZooKeeperCluster.GetClientPort((client % nodes) + 1));

        Console.WriteLine(
            "| case | Membership pairs/s | etcd pairs/s | ratio | Membership p50 ms | etcd p50 ms | single Redis pairs/s | ZooKeeper "
            + "pairs/s | ZooKeeper p50 ms | Membership with a lease of 20 s, pairs/s |");
        Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |");
        foreach (var (what, clients, useSameName) in new[]
        {
            ("1 client", 1, false), ("32 clients, different names", 32, false), ("16 clients, one name", 16, true),
        })
        {
            List<(double Rate, double Median)> membershipResults = [], etcdResults = [], redisResults = [], zooKeeperResults = [];
            List<(double Rate, double Median)> longLeaseResults = [];
            for (var round = 0; round <= rounds; round++)
            {
                membershipResults.Add(await MeasureAsync(createMembershipLocker, clients, useSameName));
                longLeaseResults.Add(await MeasureAsync(createLongLeaseLocker, clients, useSameName));
                etcdResults.Add(await MeasureAsync(createEtcdLocker, clients, useSameName));
                redisResults.Add(await MeasureAsync(createRedisLocker, clients, useSameName));
                zooKeeperResults.Add(await MeasureAsync(createZooKeeperLocker, clients, useSameName));
            }

            // Discard the first round: JIT warm-up in .NET and Java is irrelevant for servers that run for weeks.
            foreach (var measured in (List<(double, double)>[])[membershipResults, etcdResults, redisResults, zooKeeperResults,
                longLeaseResults])
                measured.RemoveAt(0);
            var (a, b, c) = (SelectMedianRound(membershipResults), SelectMedianRound(etcdResults), SelectMedianRound(zooKeeperResults));
            Console.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"| {what} | {a.Rate:0} | {b.Rate:0} | {a.Rate / b.Rate:0.0} | {a.Median:0.00} | {b.Median:0.00} | "
                    + $"{SelectMedianRound(redisResults).Rate:0} | {c.Rate:0} | {c.Median:0.00} | "
                    + $"{SelectMedianRound(longLeaseResults).Rate:0} |"));
        }

        redis.Kill();
        await redis.WaitForExitAsync();
    }

    private static (double Rate, double Median) SelectMedianRound(List<(double Rate, double Median)> measured) =>
        measured.OrderBy(round => round.Rate).ElementAt(measured.Count / 2);

    private async Task<(double Rate, double Median)> MeasureAsync(Func<int, ILocker> createLocker, int clients, bool useSameName)
    {
        using var stop = new CancellationTokenSource();
        var began = 0L;
        var startSignal = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var running = Enumerable.Range(0, clients).Select(client => Task.Run(async () =>
        {
            var acquireTimes = new List<double>();
            await using var locker = createLocker(client);
            var name = useSameName ? "bench" : $"bench{client}";
            await locker.AcquireAndReleaseAsync(name, CancellationToken.None);
            await startSignal.Task;
            while (!stop.IsCancellationRequested)
                acquireTimes.Add((await locker.AcquireAndReleaseAsync(name, CancellationToken.None)).TotalMilliseconds);
            return acquireTimes;
        })).ToList();
        await Task.Delay(TimeSpan.FromSeconds(1));   // Let the clients connect. A client that takes longer joins the measurement late.
        began = Stopwatch.GetTimestamp();
        startSignal.SetResult();
        stop.CancelAfter(time);
        var all = (await Task.WhenAll(running)).SelectMany(list => list).Order().ToList();
        return (all.Count / Stopwatch.GetElapsedTime(began).TotalSeconds, all[all.Count / 2]);
    }
}
