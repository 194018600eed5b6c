using System.Diagnostics;
using System.Globalization;
using System.Reflection;
using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests exclusive resources on hosts that use watchdog self-fencing and have no fence device. The test simulates each watchdog through a file (<c>tests/support/WatchedKeeper</c>).</summary>
public sealed class WatchdogTests(ITestOutputHelper output)
{
    private const string Tools = "perl nsenter unshare setsid systemctl";
    private const string Device = "/var/lib/watchdog";
    private const int Minute = 60_000;

    private static readonly TimeSpan Time = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(200);

    private static readonly ClusterKind Kind = FencedCluster.Three with { MoreOfNode = static _ => $", watchdog: {{ device: {Device}, trusted: true }}" };

    private static string Keeper { get; } = Path.Combine(
        DaemonProgram.RepositoryRoot, "tests/support/WatchedKeeper/bin", typeof(WatchdogTests).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(static attribute => attribute.Key == "Configuration").Value!, "net10.0/membership-watched-keeper");

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 10 * Minute)]
    public async Task What_its_machine_cannot_end_runs_elsewhere_after_the_watchdog_has_reset_it()
    {
        await using var cluster = await StartAsync();
        var (lost, runs) = (cluster.OwnerOf("disk"), cluster.CountOf("disk"));
        await TypeAsync(cluster, lost, "touch /run/busy");

        var cut = DateTime.UtcNow;
        await CutAsync(cluster, lost);
        await Eventually.HoldsAsync($"the watchdog of {lost} expires", FencedCluster.Limit, async () =>
        {
            await Task.Delay(Pace);
            return SinceFed(cluster, lost) > Time;
        });
        Assert.Equal(runs, cluster.CountOf("disk"));
        await cluster.Machines.PowerOffAsync(lost);
        output.WriteLine($"{lost} was reset {(DateTime.UtcNow - cut).TotalSeconds:0.0} s after it was isolated");

        var next = await cluster.RunsAsync("disk", runs);
        output.WriteLine($"disk started on {next.Machine} {(next.At - cut).TotalSeconds:0.0} s after {lost} was isolated");
        Assert.NotEqual(lost, next.Machine);
        cluster.AssertNeverTwo();
    }

    [Trait("Depth", "system")]
    [RootFact(Tools, Timeout = 10 * Minute)]
    public async Task A_machine_that_has_ended_it_is_not_reset()
    {
        await using var cluster = await StartAsync();
        var (lost, runs) = (cluster.OwnerOf("db"), cluster.CountOf("db"));

        await CutAsync(cluster, lost);
        var next = await cluster.RunsAsync("db", runs);

        Assert.NotEqual(lost, next.Machine);
        Assert.True(SinceFed(cluster, lost) < Time);
        cluster.AssertNeverTwo();
    }

    /// <summary>Starts the cluster and waits until watchdog self-fencing is active on every node.</summary>
    private async Task<FencedCluster> StartAsync()
    {
        var cluster = await FencedCluster.StartAsync(Kind, output.WriteLine, static machines =>
        {
            foreach (var machine in machines.Names)
            {
                machines.Write(machine, Device, "timer 1\n");
                machines.Write(machine, "/etc/systemd/user/membership-keeper.service.d/watched.conf", $"[Service]\nExecStart=\nExecStart={Keeper}\n");
            }
        });
        foreach (var machine in cluster.Machines.Names)
            await Eventually.HoldsAsync($"self-fencing is active on {machine}", FencedCluster.Limit, () => cluster.Machines.Execute(machine, $"grep 'watchdog self-fencing is active.*{Device}' /var/console").Code == 0);
        return cluster;
    }

    private static TimeSpan SinceFed(FencedCluster cluster, string machine)
    {
        var fed = cluster.Machines.Type(machine, $"grep ^fed {Device} | tail -n 1").Trim().Split(' ')[1];
        return Stopwatch.GetElapsedTime(long.Parse(fed, CultureInfo.InvariantCulture));   // The keeper and Stopwatch use the same monotonic clock.
    }

    private static Task CutAsync(FencedCluster cluster, string machine) => Task.Run(() => cluster.Machines.Network.SetCables(int.Parse(machine[1..], null), plugged: false));

    private static Task TypeAsync(FencedCluster cluster, string machine, string line) => Task.Run(() => cluster.Machines.Type(machine, line));
}
