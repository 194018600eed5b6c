using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.Bench.Detect;

/// <summary>
/// The failure detection measurements. Each time runs from the fault to the daemon's own timestamp of the view installation. All processes
/// share the host's monotonic clock.
/// </summary>
internal static class FailureDetectionBenchmark
{
    public const int LoadMessagesPerSecond = 300;
    public const int LoadMessageBytes = 300;
    private const int Seed = 5;

    private static readonly TimeSpan ViewTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RejoinTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan PauseLength = TimeSpan.FromMilliseconds(300);

    /// <summary>
    /// The pause between runs. The cluster holds down a node that repeatedly drops out within 5 s of joining (flapping), and the runs must
    /// not trigger that.
    /// </summary>
    private static readonly TimeSpan PauseBetweenRuns = TimeSpan.FromSeconds(5.5);
    private static readonly TimeSpan SettleLimit = TimeSpan.FromSeconds(6);

    /// <summary>All measurements by name, in the order of the result table.</summary>
    public static IReadOnlyDictionary<string, Func<DetectionBenchmarkOptions, IAsyncEnumerable<ResultRow>>> All { get; } =
        new Dictionary<string, Func<DetectionBenchmarkOptions, IAsyncEnumerable<ResultRow>>>
        {
            ["kill"] = MeasureKillAsync,
            ["cut"] = MeasureIsolationAsync,
            ["stop"] = MeasureCleanStopAsync,
            ["restart"] = MeasureFullRestartAsync,
            ["loss"] = MeasurePacketLossAsync,
            ["pauses"] = MeasurePausesAsync,
            ["one-way"] =
                options => MeasureStabilizationAsync("one-way link failure", options, network => network.DropPacketsFrom(2, source: 1)),
            ["mesh"] = options =>
                MeasureStabilizationAsync("link failure between two of three nodes", options, network => network.BlockTraffic(1, 2)),
        };

    private static async IAsyncEnumerable<ResultRow> MeasureKillAsync(DetectionBenchmarkOptions options)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options));
        List<TimeSpan> killed = [], rejoined = [];
        for (var run = 0; run < options.RunCount; run++)
        {
            var victim = cluster.Nodes[run % cluster.Nodes.Count];
            ClusterNode[] others = [.. cluster.Nodes.Where(node => node != victim)];
            await using var load = new TwoSenderLoad(others);
            await using var views = await ViewChangeRecorder.StartAsync(cluster, others);

            var startedAt = Stopwatch.GetTimestamp();
            victim.Daemon.Kill();
            killed.Add(await views.MeasureTimeToViewAsync(startedAt, others, ViewTimeout));

            await victim.Daemon.WaitForExitAsync(ViewTimeout);
            startedAt = Stopwatch.GetTimestamp();
            victim.Start();
            rejoined.Add(await views.MeasureTimeToViewAsync(startedAt, cluster.Nodes, RejoinTimeout));
            await cluster.WaitForViewAsync(RejoinTimeout);
        }

        yield return ResultRow.FromTimes("SIGKILL: new view on all survivors", killed, TimeSpan.FromSeconds(0.2));
        yield return ResultRow.FromTimes(
            "restart after SIGKILL: node has rejoined (including process startup)", rejoined, TimeSpan.FromSeconds(3));
    }

    private static async IAsyncEnumerable<ResultRow> MeasureIsolationAsync(DetectionBenchmarkOptions options)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options));
        List<TimeSpan> cut = [], alone = [], healed = [];
        for (var run = 0; run < options.RunCount; run++)
        {
            var victim = cluster.Nodes[run % cluster.Nodes.Count];
            ClusterNode[] others = [.. cluster.Nodes.Where(node => node != victim)];
            await using var load = new TwoSenderLoad(others);
            await using var views = await ViewChangeRecorder.StartAsync(cluster, cluster.Nodes);

            cluster.Network.SetLinkPlugged(victim.Id, link: 0, plugged: false);
            var startedAt = Stopwatch.GetTimestamp();
            cluster.Network.SetLinkPlugged(victim.Id, link: 1, plugged: false);
            cut.Add(await views.MeasureTimeToViewAsync(startedAt, others, ViewTimeout));
            alone.Add(await views.MeasureTimeToViewAsync(startedAt, [victim], ViewTimeout));

            cluster.Network.SetLinkPlugged(victim.Id, link: 0, plugged: true);
            startedAt = Stopwatch.GetTimestamp();
            cluster.Network.SetLinkPlugged(victim.Id, link: 1, plugged: true);
            healed.Add(await views.MeasureTimeToViewAsync(startedAt, cluster.Nodes, RejoinTimeout));
            await cluster.WaitForViewAsync(RejoinTimeout);
            await Task.Delay(PauseBetweenRuns);
        }

        yield return ResultRow.FromTimes("both links of a node unplugged: new view on all other nodes", cut, TimeSpan.FromSeconds(1));
        yield return ResultRow.FromTimes("both links of a node unplugged: new view on the isolated node", alone, TimeSpan.FromSeconds(1));
        yield return ResultRow.FromTimes("links reconnected: common view on all nodes", healed, TimeSpan.FromSeconds(1.5));
    }

    private static async IAsyncEnumerable<ResultRow> MeasureCleanStopAsync(DetectionBenchmarkOptions options)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options));
        List<TimeSpan> stopped = [];
        for (var run = 0; run < options.RunCount; run++)
        {
            var victim = cluster.Nodes[run % cluster.Nodes.Count];
            ClusterNode[] others = [.. cluster.Nodes.Where(node => node != victim)];
            await using var load = new TwoSenderLoad(others);
            await using var views = await ViewChangeRecorder.StartAsync(cluster, others);

            var startedAt = Stopwatch.GetTimestamp();
            victim.Daemon.Terminate();
            stopped.Add(await views.MeasureTimeToViewAsync(startedAt, others, ViewTimeout));

            await victim.Daemon.WaitForExitAsync(ViewTimeout);
            victim.Start();
            await cluster.WaitForViewAsync(RejoinTimeout);
        }

        yield return ResultRow.FromTimes("SIGTERM: new view on all other nodes", stopped, TimeSpan.FromSeconds(0.3));
    }

    private static async IAsyncEnumerable<ResultRow> MeasureFullRestartAsync(DetectionBenchmarkOptions options)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options));
        List<TimeSpan> times = [];
        for (var run = 0; run < options.RunCount; run++)
        {
            foreach (var node in cluster.Nodes) node.Daemon.Kill();
            foreach (var node in cluster.Nodes) await node.Daemon.WaitForExitAsync(ViewTimeout);
            foreach (var node in cluster.Nodes) node.Start();
            var startedAt = Stopwatch.GetTimestamp();
            await cluster.WaitForViewAsync(RejoinTimeout);
            times.Add(Stopwatch.GetElapsedTime(startedAt));
        }

        yield return ResultRow.FromTimes(
            "all daemons killed and restarted: common view on all nodes (including process startup)", times, TimeSpan.FromSeconds(5));
    }

    private static async IAsyncEnumerable<ResultRow> MeasurePacketLossAsync(DetectionBenchmarkOptions options)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options));
        foreach (var node in cluster.Nodes) cluster.Network.AddPacketLoss(node.Id, percent: 10);

        yield return await ObserveUnderFaultAsync(
            "10 % packet loss on every node", cluster, options.ObservationTime, () => Task.Delay(options.ObservationTime));
    }

    private static async IAsyncEnumerable<ResultRow> MeasurePausesAsync(DetectionBenchmarkOptions options)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options));
        var random = new Random(Seed);

        yield return await ObserveUnderFaultAsync("300 ms pauses (SIGSTOP) of random nodes", cluster, options.ObservationTime, async () =>
        {
            var started = Stopwatch.GetTimestamp();
            while (Stopwatch.GetElapsedTime(started) < options.ObservationTime)
            {
                var daemon = cluster.Nodes[random.Next(cluster.Nodes.Count)].Daemon;
                daemon.Pause();
                await Task.Delay(PauseLength);
                daemon.Resume();
                await Task.Delay(PauseLength * random.NextDouble() * 2);
            }
        });
    }

    private static async IAsyncEnumerable<ResultRow> MeasureStabilizationAsync(
        string title, DetectionBenchmarkOptions options, Action<VirtualNetwork> fault)
    {
        await using var cluster = await NamespaceCluster.StartAsync(CreatePlan(options) with { NodeCount = 3 });
        await using var views = await ViewChangeRecorder.StartAsync(cluster, cluster.Nodes);
        await using var load = new TwoSenderLoad([cluster.Node(1), cluster.Node(3)]);

        var startedAt = Stopwatch.GetTimestamp();
        fault(cluster.Network);
        var settled = await views.MeasureTimeToViewAsync(startedAt, [cluster.Node(1), cluster.Node(3)], ViewTimeout);
        await Task.Delay(SettleLimit - settled is { Ticks: > 0 } rest ? rest : TimeSpan.Zero);
        var before = views.RegularViewCount;
        await Task.Delay(options.ObservationTime);

        var after = views.RegularViewCount - before;
        yield return ResultRow.FromObservation(
            $"{title}: time until stable, view changes after 6 s", $"{options.ObservationTime.TotalSeconds:0} s",
            $"{settled.TotalSeconds:0.00} s, {after}", "<= 6 s, 0", settled <= SettleLimit && after == 0);
    }

    private static async Task<ResultRow> ObserveUnderFaultAsync(string title, NamespaceCluster cluster, TimeSpan duration, Func<Task> fault)
    {
        await using var views = await ViewChangeRecorder.StartAsync(cluster, cluster.Nodes);
        var before = views.RegularViewCount;
        await using var load = new TwoSenderLoad(cluster.Nodes);
        await fault();
        await load.StopAsync();

        var changes = views.RegularViewCount - before;
        var lost = load.SentCount - load.DeliveredCount;
        return ResultRow.FromObservation(
            $"{title}: view changes, messages without a receipt", $"{duration.TotalSeconds:0} s", $"{changes}, {lost} of {load.SentCount}",
            "0, 0", changes == 0 && lost == 0);
    }

    private static NamespaceClusterOptions CreatePlan(DetectionBenchmarkOptions options) =>
        new() { NodeCount = options.Nodes, LinkCount = 2, Timing = options.Timing };
}
