using System.Diagnostics;
using System.Globalization;
using System.Reflection;
using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests exclusive resources on hosts that use watchdog self-fencing and have no fence device. The test simulates each watchdog through a
/// file (<c>tests/support/WatchedKeeper</c>).
/// </summary>
public sealed class WatchdogTests(ITestOutputHelper output)
{
    private const string WatchdogDevicePath = "/var/lib/watchdog";
    private const int MillisecondsPerMinute = 60_000;

    private static readonly TimeSpan WatchdogTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private static readonly ClusterTopology Topology =
        FencedCluster.ThreeNodes with { ExtraNodeKeys = static _ => $", watchdog: {{ device: {WatchdogDevicePath}, trusted: true }}" };

    private static string KeeperDirectory { get; } = Path.Combine(
        ExecutablesUnderTest.RepositoryRoot, "tests/support/WatchedKeeper/bin",
        typeof(WatchdogTests).Assembly
            .GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static attribute => attribute.Key == "Configuration").Value!,
        "net10.0");

    [Trait("Depth", "system")]
    [LabFact(Timeout = 10 * MillisecondsPerMinute)]
    public async Task Resource_that_fails_to_stop_moves_only_after_the_watchdog_has_reset_its_host()
    {
        await using var cluster = await StartAsync();
        var (lost, startCount) = (cluster.OwnerOf("disk"), cluster.CountStarts("disk"));
        await RunAsync(cluster, lost, "touch /run/busy");

        var isolatedAt = DateTime.UtcNow;
        await IsolateAsync(cluster, lost);
        await Eventually.HoldsAsync($"the watchdog of {lost} expires", FencedCluster.WaitTimeout, async () =>
        {
            await Task.Delay(PollInterval);
            return TimeSinceLastFeed(cluster, lost) > WatchdogTimeout;
        });
        Assert.Equal(startCount, cluster.CountStarts("disk"));
        cluster.Hosts.Crash(lost);
        output.WriteLine($"{lost} was reset {(DateTime.UtcNow - isolatedAt).TotalSeconds:0.0} s after it was isolated");

        var next = await cluster.WaitForStartAsync("disk", startCount);
        output.WriteLine($"disk started on {next.Machine} {(next.At - isolatedAt).TotalSeconds:0.0} s after {lost} was isolated");
        Assert.NotEqual(lost, next.Machine);
        cluster.AssertNoSecondOwner();
    }

    [Trait("Depth", "system")]
    [LabFact(Timeout = 10 * MillisecondsPerMinute)]
    public async Task Isolated_host_that_stopped_its_exclusive_resources_is_not_reset()
    {
        await using var cluster = await StartAsync();
        var (lost, startCount) = (cluster.OwnerOf("db"), cluster.CountStarts("db"));

        await IsolateAsync(cluster, lost);
        var next = await cluster.WaitForStartAsync("db", startCount);

        Assert.NotEqual(lost, next.Machine);
        Assert.True(TimeSinceLastFeed(cluster, lost) < WatchdogTimeout);
        cluster.AssertNoSecondOwner();
    }

    /// <summary>Starts the cluster and waits until watchdog self-fencing is active on every node.</summary>
    private async Task<FencedCluster> StartAsync()
    {
        var cluster = await FencedCluster.StartAsync(Topology, output.WriteLine, static machines =>
        {
            var keeper = machines.Share(KeeperDirectory, "keeper");
            foreach (var machine in machines.Names)
            {
                machines.WriteFile(machine, WatchdogDevicePath, "timer 1\n");
                machines.WriteFile(
                    machine, "/etc/systemd/system/membership-keeper.service.d/watched.conf",
                    $"[Service]\nExecStart=\nExecStart={keeper}/membership-watched-keeper\n");
            }
        });
        foreach (var machine in cluster.Hosts.Names)
            await Eventually.HoldsAsync($"self-fencing is active on {machine}", FencedCluster.WaitTimeout, () =>
                cluster.Hosts.ReadJournal(machine, "--grep", $"watchdog self-fencing is active.*{WatchdogDevicePath}").Length > 0);
        return cluster;
    }

    private static TimeSpan TimeSinceLastFeed(FencedCluster cluster, string machine)
    {
        var fed = cluster.Hosts.Run(machine, $"grep ^fed {WatchdogDevicePath} | tail -n 1").Trim().Split(' ')[1];
        // The keeper and Stopwatch use the same monotonic clock.
        return Stopwatch.GetElapsedTime(long.Parse(fed, CultureInfo.InvariantCulture));
    }

    private static Task IsolateAsync(FencedCluster cluster, string machine) =>
        Task.Run(() => cluster.Hosts.PullCable(machine));

    private static Task RunAsync(FencedCluster cluster, string machine, string line) =>
        Task.Run(() => cluster.Hosts.Run(machine, line));
}
