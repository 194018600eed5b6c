using System.Globalization;
using Membership.Namespaces;

namespace Membership.Bench.Locks.Providers;

/// <summary>Compares Membership's provider for DistributedLock with that library's Redis and PostgreSQL providers.</summary>
internal sealed class ProviderBenchmark(LoopbackCluster cluster, int nodes, int rounds, TimeSpan duration)
{
    private const int HandoverRunsPerRound = 4;

    public async Task RunAsync()
    {
        // A client with a cached lock never yields its thread, so every client needs one.
        ThreadPool.SetMinThreads(Environment.ProcessorCount + ProviderWorkload.Clients, 1);
        await using var redis = await DatabaseServer.StartRedisAsync();
        await using var postgres = await DatabaseServer.StartPostgresAsync();
        await using ProviderWorkload
            leased = new(ProviderKind.Membership, GetDaemonSocket),
            cached = new(ProviderKind.MembershipCached, GetDaemonSocket),
            redisDefault = new(ProviderKind.Redis, _ => redis.RedisSocket),
            redisTuned = new(ProviderKind.RedisTuned, _ => redis.RedisSocket),
            advisory = new(ProviderKind.Postgres, _ => postgres.Folder);
        await CompareAsync([leased, cached, redisDefault, redisTuned, advisory]);
    }

    private string GetDaemonSocket(int client) => cluster.GetSocketPath((client % nodes) + 1);

    private async Task CompareAsync(ProviderWorkload[] workloads)
    {
        var results = workloads.ToDictionary(static workload => workload, static _ => new List<Round>());
        for (var round = 0; round <= rounds; round++)
        {
            foreach (var workload in workloads) results[workload].Add(await MeasureRoundAsync(workload));
        }

        Console.WriteLine("| provider | uncontended pairs/s | contended pairs/s | longest wait ms | hand-over ms | recovery ms |");
        Console.WriteLine("| --- | --- | --- | --- | --- | --- |");
        foreach (var workload in workloads)
        {
            var measured = results[workload][1..];   // The first round is the warm-up.
            Console.WriteLine(
                $"| {workload.Kind} | {Summarize(measured.Select(static round => round.Uncontended), "0")} "
                + $"| {Summarize(measured.Select(static round => round.Contended), "0")} "
                + $"| {Summarize(measured.Select(static round => round.LongestWaitMs), "0")} "
                + $"| {Summarize(measured.SelectMany(static round => round.HandoversMs), "0.00")} "
                + $"| {Summarize(await workload.MeasureRecoveriesAsync(rounds), "0.0")} |");
        }
    }

    private async Task<Round> MeasureRoundAsync(ProviderWorkload workload)
    {
        var uncontended = await workload.MeasureRateAsync(1, duration);
        var contended = await workload.MeasureRateAsync(ProviderWorkload.Clients, duration);
        List<double> handovers = [];
        for (var run = 0; run < HandoverRunsPerRound; run++) handovers.AddRange(await workload.MeasureHandoversAsync());
        return new Round(uncontended.Rate, contended.Rate, contended.LongestWaitMs, handovers);
    }

    /// <summary>Formats the median and the range.</summary>
    private static string Summarize(IEnumerable<double> values, string format)
    {
        var sorted = values.Order().Select(value => value.ToString(format, CultureInfo.InvariantCulture)).ToList();
        return $"{sorted[sorted.Count / 2]} ({sorted[0]}-{sorted[^1]})";
    }

    private sealed record Round(double Uncontended, double Contended, double LongestWaitMs, List<double> HandoversMs);
}
