using System.Diagnostics;
using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests the conditional writes and the expiry of a replicated dictionary, as a user would.</summary>
public sealed class DictionaryVersionTests : IAsyncLifetime
{
    private const int Limit = 120_000;

    private TestCluster _cluster = null!;   // set before each test

    public async Task InitializeAsync() => _cluster = await TestCluster.StartAsync(3);

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Fact(Timeout = Limit)]
    public async Task Version_from_one_replica_is_accepted_once_by_another()
    {
        var first = await OpenAsync<int>(1);
        await first.SetAsync("a", 1, default);
        var second = await OpenAsync<int>(2);
        Assert.True(first.TryGetValue("a", out _, out var version));

        Assert.True(await second.TrySetAsync("a", 1, version));
        Assert.False(await first.TrySetAsync("a", 2, version));
        Assert.False(await first.TryRemoveAsync("a", version));
        Assert.False(await first.TrySetAsync("a", 2, EntryVersion.None));
        Assert.True(first.TryGetValue("a", out _, out version) && await second.TryRemoveAsync("a", version));
        Assert.Equal((false, EntryVersion.None), (second.TryGetValue("a", out _, out version), version));
        Assert.True(await first.TrySetAsync("a", 3, version));
    }

    [Fact(Timeout = Limit)]
    public async Task Version_does_not_match_again_after_plain_writes_have_restored_its_value()
    {
        var stock = await OpenAsync<int>(1);
        await stock.SetAsync("tea", 5);
        Assert.True(stock.TryGetValue("tea", out _, out var version));

        await stock.SetAsync("tea", 4);
        await stock.SetAsync("tea", 5);

        Assert.False(await stock.TrySetAsync("tea", 9, version));
    }

    [Fact(Timeout = Limit)]
    public async Task Batch_is_applied_whole_or_not_at_all()
    {
        var stock = await OpenAsync<int>(1);
        await Task.WhenAll(stock.SetAsync("old", 5), stock.SetAsync("frozen", 1));
        stock.TryGetValue("old", out int count, out var version);
        var rename = new DictionaryBatch<int>().Remove("old", version).Set("new", count).Require("frozen", EntryVersion.None);

        Assert.False(await stock.TryApplyAsync(rename));
        Assert.Equal(["frozen", "old"], stock.Keys.Order());
        await stock.RemoveAsync("frozen");
        Assert.True(await stock.TryApplyAsync(rename));

        Assert.Equal(KeyValuePair.Create("new", 5), Assert.Single(stock));
    }

    [Fact(Timeout = Limit)]
    public async Task Concurrent_updates_lose_no_increment()
    {
        ReplicatedDictionary<int>[] replicas = [await OpenAsync<int>(1), await OpenAsync<int>(2)];

        int[] written = await Task.WhenAll(Enumerable.Range(0, 20).Select(index => replicas[index % 2]
            .AddOrUpdateAsync("hits", 1, static (_, hits) => hits + 1, index % 3 == 0 ? TimeSpan.FromHours(1) : null)));

        Assert.Equal(Enumerable.Range(1, 20), written.Order());
    }

    [Fact(Timeout = Limit)]
    public async Task Entry_expires_as_a_removal_although_its_writer_has_stopped()
    {
        var (first, second) = (await OpenAsync<int>(1), await OpenAsync<int>(2));
        await second.SetAsync("kept", 1, TimeSpan.FromHours(1));
        await using var watch = second.WatchAsync().GetAsyncEnumerator();
        await watch.MoveNextAsync();

        await first.SetAsync("a", 1, TimeSpan.FromMilliseconds(100));
        await first.DisposeAsync();

        Assert.Equal((true, new(DictionaryChangeKind.Set, "a", 1)), (await watch.MoveNextAsync(), watch.Current));
        Assert.Equal((true, new(DictionaryChangeKind.Removed, "a", 0)), (await watch.MoveNextAsync(), watch.Current));
        Assert.Equal(["kept"], second.Keys);
    }

    [Fact(Timeout = Limit)]
    public async Task Update_matches_a_value_whose_defaults_and_getters_use_the_clock()
    {
        await (await OpenAsync<OldCart>(1)).SetAsync("a", new(1));
        var carts = await OpenAsync<Cart>(2);
        var stale = carts["a"];

        Assert.False(await carts.TryUpdateAsync("a", stale, stale with { Items = 7 }));
        Assert.True(await carts.TryUpdateAsync("a", stale with { Created = 1 }, stale));
        Assert.False(await carts.TryUpdateAsync("a", stale, stale));
        Assert.True(await carts.TryUpdateAsync("a", stale with { Parts = [stale] }, carts["a"]));
        Assert.True(await carts.TryUpdateAsync("a", stale, carts["a"]));
    }

    [Fact(Timeout = Limit)]
    public async Task Update_never_ignores_a_property_that_is_stored()
    {
        var timers = await OpenAsync<Countdown>(1);
        await timers.SetAsync("a", new() { Left = 1 });
        var stale = timers["a"];
        await timers.SetAsync("a", new() { Left = long.MaxValue / 2 });

        Assert.False(await timers.TryUpdateAsync("a", stale, stale));
    }

    [Fact(Timeout = Limit)]
    public async Task Invalid_writes_are_refused_with_their_cause()
    {
        var texts = await _cluster.Client(1).ReplicateDictionaryAsync("texts", ValueCodec.Text);
        string largest = new('x', 63 * 1024);

        await texts.SetAsync("", largest, TimeSpan.MaxValue);
        var entry = await Assert.ThrowsAsync<ReplicatedWriteException>(() => texts.SetAsync("a", largest));
        var batch = await Assert.ThrowsAsync<ReplicatedWriteException>(
            () => texts.TryApplyAsync(new DictionaryBatch<string>().Set("", largest).Set("a", largest[..1000])));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => texts.SetAsync("a", "", TimeSpan.Zero));
        Assert.Throws<ArgumentException>(() => new DictionaryBatch<string>().Set("a", "").Remove("a"));

        Assert.EndsWith("have 64513 bytes together; the limit is 64512.", entry.Message, StringComparison.Ordinal);
        Assert.Equal((MembershipReason.LimitReached, false, 1), (batch.Reason, batch.IsIndeterminate, texts.Count));
    }

    private Task<ReplicatedDictionary<T>> OpenAsync<T>(int node) => _cluster.Client(node).ReplicateDictionaryAsync<T>("data");

    private sealed record OldCart(int Items);

    private sealed record Cart(int Items)
    {
        public long Created { get; init; } = Stopwatch.GetTimestamp();

        public long Age => Stopwatch.GetTimestamp() - Created;

        public Cart[] Parts { get; init; } = [];
    }

    private sealed class Countdown
    {
        private long _end;

        public long Left { get => _end - Stopwatch.GetTimestamp(); set => _end = Stopwatch.GetTimestamp() + value; }
    }
}
