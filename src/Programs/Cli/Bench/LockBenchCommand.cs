using System.CommandLine;
using System.Diagnostics;
using System.Globalization;

namespace Membership.Cli.Bench;

/// <summary><c>mbr lock bench</c>: measures acquire/release pairs per second and acquire latency.</summary>
internal static class LockBenchCommand
{
    private const int ClientsMax = 1000;
    private const double NanosecondsPerMicrosecond = 1000;

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var clients = new Option<int>("--clients")
        {
            Description = "Number of concurrent clients.",
            HelpName = "N",
            DefaultValueFactory = static _ => 1,
        };
        var same = new Option<bool>("--same-name") { Description = "All clients compete for one lock (default: one lock per client)." };
        var kept = new Option<bool>("--kept")
        {
            Description = "Let clients cache a released lock until another client requests it, as they normally do (default: "
                + "every acquire goes through the cluster)."
        };
        var at = new Option<string?>("--at")
        {
            Description = "Distribute the clients over several daemons on this host.",
            HelpName = "A.sock,B.sock,...",
        };
        var seconds = new Option<string>("--seconds")
        {
            Description = "How long to measure.",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "5s",
        };
        return new Command(
            "bench",
            "Measure lock throughput and latency by acquiring and releasing locks as fast as possible.")
            {
                clients,
                same,
                kept,
                at,
                seconds,
            }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var count = OptionValues.RequireInRange(parse, clients, 1, ClientsMax);
                var time = OptionValues.ParseDuration(parse, seconds, TimeSpan.FromMilliseconds(100), CommonOptions.TimeoutMax);
                string[] sockets = parse.GetValue(at)?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                    is [_, ..] named
                    ? named
                    : [context.Socket];
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                var startedAt = Stopwatch.GetTimestamp();
                var running = Enumerable.Range(0, count).Select(number =>
                    RunClientAsync(
                        context, sockets[number % sockets.Length], parse.GetValue(same) ? "bench" : $"bench {number}", parse.GetValue(kept),
                        stop.Token)).ToList();
                stop.CancelAfter(time);
                var all = new LatencyHistogram();
                foreach (var latencies in await Task.WhenAll(running)) all.Add(latencies);
                cancellationToken.ThrowIfCancellationRequested();
                var rate = all.Count / Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
                double Microseconds(double quantile) => all.Percentile(quantile) / NanosecondsPerMicrosecond;
                context.WriteResult(
                    () => new LockBenchJson(count, all.Count, Math.Round(rate, 1), Microseconds(0.5), Microseconds(0.99)),
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{rate:F0} locks per second acquired and released by {count} clients; "
                        + $"acquire latency {Microseconds(0.5):F1} us (median), {Microseconds(0.99):F1} us (p99)"));
                return ExitCode.Ok;
            });
    }

    private static async Task<LatencyHistogram> RunClientAsync(
        CommandContext context, string socket, string name, bool cachesLocks, CancellationToken stop)
    {
        var latencies = new LatencyHistogram();
        await using var client = await context.ConnectAsync(socket, CancellationToken.None, options => options.KeepsLocks = cachesLocks);
        try
        {
            while (!stop.IsCancellationRequested)
            {
                var startedAt = Stopwatch.GetTimestamp();
                var held = await client.Locks.AcquireAsync(name, stop);
                latencies.Add((long)Stopwatch.GetElapsedTime(startedAt).TotalNanoseconds);
                held.Release();   // The lock protects no work, so its loss does not end the measurement.
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The measurement period has ended.
        }

        return latencies;
    }
}
