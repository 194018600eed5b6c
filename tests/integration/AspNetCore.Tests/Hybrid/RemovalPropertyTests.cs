using System.Collections.Concurrent;
using Membership.AspNetCore.Caching;
using Membership.AspNetCore.Hybrid;
using Membership.AspNetCore.Tests.Instances;
using Membership.AspNetCore.Tests.SignalR;
using Membership.Testing;
using Membership.Tests;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Membership.AspNetCore.Tests.Hybrid;

/// <summary>Checks under random loads that an instance never serves an entry once its removal has reached that instance.</summary>
/// <remarks>The seed decides the removals, the delays and the clocks. The thread pool decides the rest.</remarks>
public sealed class RemovalPropertyTests : IAsyncLifetime
{
    private const int Keys = 3, Rounds = 60;

    private static readonly HybridCacheEntryOptions Peek = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };

    private readonly string _name = $"{Guid.NewGuid():N}";
    private readonly int _seed = TestSeedSource.Next();
    private readonly long[] _rows = [.. Enumerable.Repeat(1L, Keys)];
    private readonly long[] _removedBelow = new long[Keys];
    private readonly List<AppInstance> _instances = [];
    private TestCluster _cluster = null!;   // set before each test
    private long _hits;

    public static TheoryData<string> SecondLevels =>
        HubFarm.RedisAddress is null ? ["none", "unruly", "sessions"] : ["none", "unruly", "sessions", "Redis"];

    public async Task InitializeAsync() => _cluster = await TestCluster.StartAsync();

    public async Task DisposeAsync()
    {
        foreach (var instance in _instances) await instance.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    [Theory(Timeout = 240_000), MemberData(nameof(SecondLevels))]
    public async Task No_instance_serves_an_entry_after_its_removal_has_arrived(string secondLevel)
    {
        var (random, shared) = (new Random(_seed), new UnrulyCache(_seed));
        using var ended = new CancellationTokenSource();
        List<Task> readers = [];
        for (int round = 0; round < Rounds && !readers.Exists(static reader => reader.IsCompleted); round++)
        {
            if (round < 2 || round % 20 == 0)
            {
                var cache = Start(secondLevel, shared, TimeSpan.FromSeconds(random.Next(-20, 20))).Get<HybridCache>();
                readers.AddRange(Enumerable.Range(0, 2).Select(_ => ReadAsync(cache, new Random(random.Next()), ended.Token)));
            }
            int key = random.Next(Keys);
            long row = Interlocked.Increment(ref _rows[key]);
            await RemoveAsync(_instances[random.Next(_instances.Count)].Get<HybridCache>(), key, row, random.Next(7));
            foreach (var group in _instances.Select(static instance => instance.Get<MembershipHybridCache>().Group))
            {
                await group.Started;
                await group.ProbeAsync();
            }
            Volatile.Write(ref _removedBelow[key], row);
        }
        await ended.CancelAsync();

        await Task.WhenAll(readers);
        Assert.True(_hits > 0, "nothing was cached");
    }

    private static ValueTask RemoveAsync(HybridCache cache, int key, long row, int way) => way switch
    {
        0 or 1 => cache.RemoveAsync($"{key}"),
        2 or 3 or 4 => cache.RemoveByTagAsync($"tag {key}"),
        5 => cache.RemoveByTagAsync("*"),
        _ => cache.SetAsync($"{key}", row, tags: [$"tag {key}"]),
    };

    private AppInstance Start(string secondLevel, UnrulyCache shared, TimeSpan lead)
    {
        _instances.Add(new AppInstance(services =>
        {
            services.AddSingleton<TimeProvider>(new SkewedClock(lead))
                .Configure<MembershipCacheOptions>(_name, static options => options.Timeout = AppInstance.WaitTimeout);
            if (secondLevel == "unruly") services.AddSingleton<IDistributedCache>(shared);
            if (secondLevel == "sessions") services.AddMembershipSession(_name);
            if (secondLevel == "Redis")
                services.AddStackExchangeRedisCache(redis => (redis.Configuration, redis.InstanceName) = (HubFarm.RedisAddress, _name));
            services.AddMembershipHybridCache(_name).Services.UseTestCluster(_cluster, 1 + (_instances.Count % 3));
        }));
        return _instances[^1];
    }

    private async Task ReadAsync(HybridCache cache, Random random, CancellationToken ended)
    {
        while (!ended.IsCancellationRequested)
        {
            var (key, delay, peeks, hasLoaded) = (random.Next(Keys), random.Next(4), random.Next(4) == 0, false);
            long oldest = Volatile.Read(ref _removedBelow[key]);

            // A caller that only peeks does not know the tags.
            long row = await cache.GetOrCreateAsync(
                $"{key}", QueryAsync, peeks ? Peek : null, peeks ? null : [$"tag {key}"], CancellationToken.None);
            Assert.True(row >= oldest || (peeks && row == 0), $"seed {_seed}: row {row} of key {key} was served after its removal");
            if (row > 0 && !hasLoaded) Interlocked.Increment(ref _hits);
            await Task.Delay(1, CancellationToken.None);

            async ValueTask<long> QueryAsync(CancellationToken canceled)
            {
                (long read, hasLoaded) = (Volatile.Read(ref _rows[key]), true);
                await Task.Delay(delay * delay, canceled);
                return read;
            }
        }
    }

    private sealed class SkewedClock(TimeSpan lead) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + lead;
    }

    /// <summary>Delays each call before and after its effect, and now and then evicts what it is asked for.</summary>
    private sealed class UnrulyCache(int seed) : IDistributedCache
    {
        private readonly ConcurrentDictionary<string, byte[]> _entries = new();
        private readonly Random _random = new(seed);

        public Task<byte[]?> GetAsync(string key, CancellationToken token = default) => DelayAsync(() => Get(key));

        public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
            DelayAsync(() => _entries[key] = [.. value]);

        public Task RemoveAsync(string key, CancellationToken token = default) => DelayAsync(() => _entries.TryRemove(key, out _));

        public Task RefreshAsync(string key, CancellationToken token = default) => Task.CompletedTask;

        public byte[]? Get(string key) =>
            Draw(30) == 0 && _entries.TryRemove(key, out _) ? null : _entries.GetValueOrDefault(key)?.ToArray();

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => throw new NotSupportedException();

        public void Remove(string key) => throw new NotSupportedException();

        public void Refresh(string key) => throw new NotSupportedException();

        private async Task<T> DelayAsync<T>(Func<T> effect)
        {
            await Task.Delay(Draw(3) * Draw(4));
            var result = effect();
            await Task.Delay(Draw(2) * Draw(4));
            return result;
        }

        private int Draw(int limit)
        {
            lock (_random) return _random.Next(limit);
        }
    }
}
