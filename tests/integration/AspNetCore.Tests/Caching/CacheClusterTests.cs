using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Membership.AspNetCore.Caching;
using Membership.Client;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Xunit;

namespace Membership.AspNetCore.Tests.Caching;

/// <summary>Tests what the distributed cache does at its limits and under faults.</summary>
public sealed class CacheClusterTests : CacheInstances
{
    private static readonly DistributedCacheEntryOptions Forever = new();

    [Fact(Timeout = Limit)]
    public async Task Instance_without_its_daemon_throws_and_is_unready_but_refreshes_without_waiting()
    {
        Cluster.Crash(1);
        var host = await OpenAsync(1, static options => options.Timeout = TimeSpan.FromMilliseconds(50));
        var cache = GetCache(host);

        MembershipException[] failures =
        [
            Assert.Throws<MembershipException>(() => cache.Get("a")),
            await Assert.ThrowsAsync<MembershipException>(() => cache.GetAsync("a")),
            Assert.Throws<ReplicatedWriteException>(() => cache.Remove("a")),
            await Assert.ThrowsAsync<ReplicatedWriteException>(() => cache.SetAsync("a", new byte[100_000], Forever)),
        ];

        Assert.All(failures, static failure => Assert.Equal(MembershipReason.TimedOut, failure.Reason));
        Assert.All(failures, static failure => Assert.Contains("connection to the daemon", failure.Message, StringComparison.Ordinal));
        Assert.True(cache.RefreshAsync("a").IsCompletedSuccessfully);
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(host, $"membership-cache-{Name}")).Status);
    }

    [Fact(Timeout = Limit)]
    public async Task Partitioned_instance_waits_rather_than_return_a_removed_entry()
    {
        var minority = GetCache(await WhenListedAsync(await OpenAsync(1)));
        var majority = GetCache(await WhenListedAsync(await OpenAsync(2)));
        await majority.SetAsync("a", [1], Forever);
        Assert.NotNull(await minority.GetAsync("a"));
        Cluster.Partition([1], [2, 3]);
        await Cluster.SettleAsync();
        await majority.RemoveAsync("a");
        using var cancel = new CancellationTokenSource();

        var (canceled, waiting) = (minority.GetAsync("a", cancel.Token), minority.GetAsync("a"));
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled);
        Cluster.Heal();
        await Cluster.SettleAsync();

        Assert.Null(await waiting);
    }

    [Fact(Timeout = Limit)]
    public async Task Cache_outlasts_a_rolling_deployment_and_its_last_instance()
    {
        var old = await OpenAsync(1);
        await GetCache(old).SetAsync("a", [1], Forever);
        var next = await WhenListedAsync(await OpenAsync(2));
        await old.StopAsync();
        Assert.Equal([1], await GetCache(next).GetAsync("a"));
        await GetCache(next).SetAsync("b", [2], Forever);
        Assert.Equal(HealthStatus.Healthy, (await CheckAsync(next, $"membership-cache-{Name}")).Status);

        await next.StopAsync();

        Assert.Equal([2], await GetCache(await OpenAsync(3)).GetAsync("b"));
        await Assert.ThrowsAnyAsync<MembershipException>(() => GetCache(next).GetAsync("a"));
    }

    [Fact(Timeout = Limit)]
    public async Task Entries_age_while_they_are_parked()
    {
        var first = await OpenAsync(1);
        await GetCache(first).SetAsync("idle", [1], new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(20) });
        await GetCache(first).SetAsync("lasting", [2], new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(2) });
        await first.StopAsync();

        var parked = Cluster.GetNode(1).World.ParkedCopies;
        var (replica, copy) = Assert.Single(parked);
        parked[replica] = copy with { ParkedAt = copy.ParkedAt - (3600 * Stopwatch.Frequency) };

        var cache = GetCache(await OpenAsync(3));
        Assert.Equal((false, true), (await cache.GetAsync("idle") is not null, await cache.GetAsync("lasting") is not null));
    }

    [Fact(Timeout = Limit)]
    public async Task Seventeenth_instance_is_refused_without_a_timeout_until_another_stops()
    {
        var listed = await Task.WhenAll(
            Enumerable.Range(0, 16).Select(async index => await WhenListedAsync(await OpenAsync(1 + (index % 3)))));
        await GetCache(listed[0]).SetAsync("a", [1], Forever);
        var surplus = await OpenAsync(1);

        var refusal = await Assert.ThrowsAsync<MembershipException>(() => GetCache(surplus).GetAsync("a"));
        Assert.Equal(MembershipReason.LimitReached, refusal.Reason);
        Assert.Contains("already has 16 instances", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(surplus, $"membership-cache-{Name}")).Status);
        await listed[1].StopAsync();

        Assert.Equal([1], await GetCache(await WhenListedAsync(surplus)).GetAsync("a"));
    }

    [Fact(Timeout = Limit)]
    public async Task Oversized_values_and_invalid_options_are_refused_without_the_cluster()
    {
        Cluster.Crash(1);
        var cache = GetCache(await OpenAsync(1));

        var value = await Assert.ThrowsAsync<ReplicatedWriteException>(() => cache.SetAsync("a", new byte[(1 << 20) + 1], Forever));
        var key = Assert.Throws<ReplicatedWriteException>(() => cache.Set(new string('k', 20_000), [], Forever));
        await Assert.ThrowsAsync<OptionsValidationException>(() => OpenAsync(2, static options => options.SizeLimit = 128));

        Assert.EndsWith("The value has 1048577 bytes; the limit of the cache is 1048576.", value.Message, StringComparison.Ordinal);
        Assert.Equal((MembershipReason.LimitReached, false), (key.Reason, key.IsIndeterminate));
    }

    [Fact(Timeout = Limit)]
    public async Task Metrics_show_reads_evictions_and_the_removal_of_expired_entries()
    {
        var totals = new ConcurrentDictionary<string, long>();
        using var listener = new MeterListener { InstrumentPublished = static (each, all) => all.EnableMeasurementEvents(each) };
        listener.SetMeasurementEventCallback<long>((instrument, value, tags, _) =>
        {
            if (tags is not [{ Key: "cache" } cache, .. var rest] || !Name.Equals(cache.Value)) return;
            string series = rest is [var tag] ? $"{instrument.Name} {tag.Value}" : instrument.Name;
            totals.AddOrUpdate(series, value, (_, total) => instrument.IsObservable ? value : total + value);
        });
        listener.Start();
        var cache = GetCache(await OpenAsync(1, static options => options.SizeLimit = 2 << 20));
        var brief = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.FromMinutes(1) };

        foreach (string key in new[] { "a", "b", "c" }) await cache.SetAsync(key, new byte[800_000], key == "b" ? brief : Forever);
        Assert.Equal((false, true), (await cache.GetAsync("a") is not null, await cache.GetAsync("b") is not null));
        Time.Advance(TimeSpan.FromHours(1));
        await Cluster.WaitUntilAsync(() =>
        {
            listener.RecordObservableInstruments();
            return totals["membership.cache.entries"] == 1 && totals["membership.cache.size"] == 800_322;
        });

        Assert.Equal((1, 1), (totals["membership.cache.reads hit"], totals["membership.cache.reads miss"]));
        Assert.Equal(1, totals["membership.cache.evictions"]);
    }

    private Task<IHost> OpenAsync(int node, Action<MembershipCacheOptions>? configure = null) => StartAsync(node, services => services
        .AddMembershipDistributedCache(Name, static options => options.Timeout = TimeSpan.FromHours(1))
        .AddMembershipDistributedCache(Name, configure));
}
