using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Membership.AspNetCore.Tests.Caching;

/// <summary>Tests the documented contracts of <see cref="IDistributedCache"/> and <see cref="IBufferDistributedCache"/>.</summary>
/// <remarks>If MEMBERSHIP_TEST_REDIS holds a host and a port, Microsoft's Redis adapter runs each test too, in real time.</remarks>
public sealed class CacheContractTests : CacheInstances
{
    private const string Redis = "Redis";

    private static readonly string? RedisAddress = Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_REDIS");
    private static readonly DistributedCacheEntryOptions Forever = new();

    public static TheoryData<string> Backends => string.IsNullOrEmpty(RedisAddress) ? ["Membership"] : ["Membership", Redis];

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Another_instance_sees_each_write_and_removal_at_once(string backend)
    {
        var (first, second) = (await OpenAsync(backend, 1), await OpenAsync(backend, 2));
        Assert.Null(await second.GetAsync("a"));

        await first.SetAsync("a", [1], Forever);
        Assert.Equal([1], second.Get("a"));
        second.Set("a", [2], Forever);
        Assert.Equal([2], await first.GetAsync("a"));
        await first.RemoveAsync("a");
        Assert.Null(second.Get("a"));
        first.Set("a", [3], Forever);
        second.Remove("a");
        Assert.Null(await first.GetAsync("a"));
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Keys_are_exact_and_a_missing_key_is_no_error(string backend)
    {
        var cache = await OpenAsync(backend, 1);
        string[] keys = ["", "a", "A", "a ", "\u00e4", "a\u0308", "\0", new('k', 2000)];
        cache.Refresh("missing");
        await cache.RefreshAsync("missing");
        await cache.RemoveAsync("missing");

        foreach (string key in keys) await cache.SetStringAsync(key, key);

        foreach (string key in keys) Assert.Equal(key, await cache.GetStringAsync(key));
        Assert.Null(await cache.GetAsync("missing"));
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Values_of_any_size_are_copied_through_arrays_and_buffers(string backend)
    {
        var cache = await OpenAsync(backend, 1);
        Assert.False(cache.TryGet("a", new ArrayBufferWriter<byte>()) || await cache.TryGetAsync("a", new ArrayBufferWriter<byte>()));
        foreach (int size in new[] { 1, 47 << 10, (47 << 10) + 1, 1 << 20 })
        {
            byte[] value = new byte[size];
            new Random(size).NextBytes(value);
            byte[] passed = [.. value];
            var (blocking, awaited) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());

            await cache.SetAsync("a", Segment.Split(passed), Forever);
            passed[0]++;
            Assert.IsType<byte[]>(await cache.GetAsync("a"))[0]++;

            Assert.True(cache.TryGet("a", blocking) && await cache.TryGetAsync("a", awaited));
            Assert.True(blocking.WrittenSpan.SequenceEqual(value) && awaited.WrittenSpan.SequenceEqual(value));
        }
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Empty_value_is_a_hit(string backend)
    {
        var cache = await OpenAsync(backend, 1);

        cache.Set("a", ReadOnlySequence<byte>.Empty, Forever);

        Assert.Equal(0, (await cache.GetAsync("a"))?.Length);
        Assert.True(await cache.TryGetAsync("a", new ArrayBufferWriter<byte>()));
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Absolute_expiration_is_not_extended_by_reads_but_replaced_by_a_write(string backend)
    {
        var cache = await OpenAsync(backend, 1);
        var life = TimeSpan.FromSeconds(5);
        var now = backend == Redis ? DateTimeOffset.UtcNow : Time.GetUtcNow();
        await cache.SetAsync("date", [1], new() { AbsoluteExpiration = now + life });
        await cache.SetAsync("relative", [1], new() { AbsoluteExpirationRelativeToNow = life });
        await cache.SetAsync("capped", [1], new() { AbsoluteExpirationRelativeToNow = life, SlidingExpiration = life });
        await cache.SetAsync("replaced", [1], new() { AbsoluteExpirationRelativeToNow = life });

        // The Redis adapter keeps the old expiration if the new entry has none.
        await cache.SetAsync("replaced", [1], backend == Redis ? new() { AbsoluteExpirationRelativeToNow = 100 * life } : Forever);
        string[] keys = ["date", "relative", "capped", "replaced"];

        await PassAsync(backend, 2);
        Assert.Equal(keys, keys.Where(key => cache.Get(key) is not null));
        await PassAsync(backend, 4);
        Assert.Equal(["replaced"], keys.Where(key => cache.Get(key) is not null));
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Sliding_expiration_is_extended_by_reads_and_refreshes_of_any_instance(string backend)
    {
        var (first, second) = (await OpenAsync(backend, 1), await OpenAsync(backend, 2));
        string[] keys = ["read", "buffer", "refreshed", "idle"];
        foreach (string key in keys) await second.SetAsync(key, [1], new() { SlidingExpiration = TimeSpan.FromSeconds(5) });

        await PassAsync(backend, 3);
        await second.GetAsync("read");
        second.TryGet("buffer", new ArrayBufferWriter<byte>());
        await second.RefreshAsync("refreshed");
        await PassAsync(backend, 3);

        Assert.Equal(keys[..^1], keys.Where(key => first.Get(key) is not null));
        await PassAsync(backend, 6);
        Assert.DoesNotContain(keys, key => second.Get(key) is not null);
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Invalid_and_canceled_calls_change_nothing(string backend)
    {
        var (cache, canceled) = (await OpenAsync(backend, 1), new CancellationToken(true));
        await cache.SetAsync("a", [1], Forever);

        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.GetAsync(null!));   // invalid on purpose, as below
        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.RefreshAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.RemoveAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.SetAsync(null!, [2], Forever));
        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.SetAsync("a", [2], null!));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => cache.SetAsync("a", [2], new() { AbsoluteExpiration = DateTimeOffset.UnixEpoch }));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cache.GetAsync("a", canceled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cache.RefreshAsync("a", canceled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cache.SetAsync("a", [2], Forever, canceled));

        Assert.Equal([1], await cache.GetAsync("a"));
    }

    [Theory(Timeout = Limit), MemberData(nameof(Backends))]
    public async Task Concurrent_large_writes_of_one_key_never_mix(string backend)
    {
        IBufferDistributedCache[] caches = [await OpenAsync(backend, 1), await OpenAsync(backend, 2)];

        await Task.WhenAll(Enumerable.Range(0, 6).Select(
            index => caches[index % 2].SetAsync("a", [.. Enumerable.Repeat((byte)index, 150_000)], Forever)));

        byte[][] values = [.. caches.Select(static cache => Assert.IsType<byte[]>(cache.Get("a")))];
        Assert.Single(values.SelectMany(static value => value).Distinct());
        Assert.All(values, static value => Assert.Equal(150_000, value.Length));
    }

    private async Task<IBufferDistributedCache> OpenAsync(string backend, int node) => GetCache(backend == Redis
        ? await StartAsync(node, services => services.AddStackExchangeRedisCache(
            options => (options.Configuration, options.InstanceName) = (RedisAddress, Name)))
        : await WhenListedAsync(await StartAsync(node, services => services.AddMembershipDistributedCache(Name))));

    /// <summary>Lets time pass, once every instance has sent its touches and then applied those of the others.</summary>
    private async Task PassAsync(string backend, int seconds)
    {
        foreach (var replica in Replicas.Concat(Replicas)) await replica.SynchronizeAsync();
        if (backend == Redis) await Task.Delay(TimeSpan.FromSeconds(seconds));
        else Time.Advance(TimeSpan.FromSeconds(seconds));
    }

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public static ReadOnlySequence<byte> Split(byte[] bytes)
        {
            int half = bytes.Length / 2;
            var last = new Segment { Memory = bytes.AsMemory(half), RunningIndex = half };
            return new(new Segment { Memory = bytes.AsMemory(0, half), Next = last }, 0, last, last.Memory.Length);
        }
    }
}
