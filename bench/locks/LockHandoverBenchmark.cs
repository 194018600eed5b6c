using System.Diagnostics;
using System.Globalization;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>Measures how long the next client waits for a lock after the holder, or the holder's daemon, fails.</summary>
internal sealed class LockHandoverBenchmark(LoopbackCluster cluster, int rounds)
{
    private const string LockName = "handover";

    /// <summary>
    /// The first command-line argument that makes this executable run as the lock holder. The holder acquires the lock and optionally
    /// releases it, which leaves it cached in the client.
    /// </summary>
    public const string HolderFlag = "--holder";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The entry point of the holder process. Runs until the process is killed.</summary>
    public static async Task RunLockHolderAsync(string socket, bool isCached)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = socket });
        var held = await client.Locks.AcquireAsync(LockName);
        if (isCached) await held.DisposeAsync();
        Console.WriteLine("holds");
        await Task.Delay(Timeout.Infinite);
    }

    public async Task RunAsync()
    {
        Console.WriteLine("| failure | time until the next client acquires the lock, s |");
        Console.WriteLine("| --- | --- |");
        await MeasureAsync("the holder is killed", static (holder, _) => holder.Kill());
        await MeasureAsync("the holder is frozen", static (holder, _) => LinuxSystemCalls.Signal(holder.Id, LinuxSystemCalls.SignalStop));
        await MeasureAsync(
            "the holder is frozen while it only caches the released lock",
            static (holder, _) => LinuxSystemCalls.Signal(holder.Id, LinuxSystemCalls.SignalStop), isCached: true);
        await MeasureAsync("the holder's daemon is frozen", static (_, daemon) => daemon.Pause());
        await MeasureAsync("the holder's daemon is killed", static (_, daemon) => daemon.Kill());
    }

    private async Task MeasureAsync(string title, Action<Process, DaemonProcess> injectFailure, bool isCached = false)
    {
        List<double> seconds = [];
        for (var round = 0; round < rounds; round++)
        {
            await using var next = MembershipClient.Create(new MembershipClientOptions { Endpoint = cluster.GetSocketPath(2) });
            await using (await next.Locks.AcquireAsync("connected")) { }

            // Null only with UseShellExecute.
            using var holder = Process.Start(new ProcessStartInfo(
                "dotnet",
                [
                    typeof(LockHandoverBenchmark).Assembly.Location, HolderFlag, cluster.GetSocketPath(1), $"{isCached}",
                ])
            { RedirectStandardOutput = true })!;
            await holder.StandardOutput.ReadLineAsync();
            // Request a held lock before the failure. A request for a cached lock would make the holder give it up.
            var waiting = isCached ? null : next.Locks.AcquireAsync(LockName);
            if (!isCached)
                await Eventually.HoldsAsync("a client is waiting for the lock", WaitTimeout, async () =>
                    (await next.Locks.ListAsync(LockName)).Locks.Any(static known => known.Waiting.Count > 0));
            var began = Stopwatch.GetTimestamp();
            injectFailure(holder, cluster.Daemon(1));
            await using (await (waiting ?? next.Locks.AcquireAsync(LockName))) seconds.Add(Stopwatch.GetElapsedTime(began).TotalSeconds);
            holder.Kill();
            await holder.WaitForExitAsync();
            if (cluster.Daemon(1).IsRunning) cluster.Daemon(1).Resume();
            else cluster.Start(1);
            await cluster.WaitForQuorateViewAsync();
        }

        seconds.Sort();
        Console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"| {title} | {seconds[seconds.Count / 2]:0.000} ({seconds[0]:0.000}-{seconds[^1]:0.000}) |"));
    }
}
