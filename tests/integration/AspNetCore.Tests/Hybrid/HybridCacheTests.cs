using System.Diagnostics.Metrics;
using Membership.AspNetCore.Hybrid;
using Membership.AspNetCore.Messaging;
using Membership.AspNetCore.Tests.Instances;
using Membership.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using static Membership.AspNetCore.Tests.Hybrid.HybridFarm;

namespace Membership.AspNetCore.Tests.Hybrid;

public class HybridCacheTests
{
    public static TheoryData<string, bool> Invalidations { get; } = Combine("key", "keys", "tag", "tags", "wildcard", "set");

    public static TheoryData<string, bool> Faults { get; } = Combine("restart", "crash", "partition");

    [Theory]
    [MemberData(nameof(Invalidations))]
    public async Task Invalidation_reaches_every_local_cache(string invalidation, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        await farm.ReadAllAsync();
        await farm.Cache(2).GetOrCreateAsync("other", static _ => ValueTask.FromResult("kept"));
        farm.Database = "new";
        Assert.Equal(["old", "old", "old"], await farm.ReadAllAsync());
        Assert.Equal(hasSecondLevel ? 1 : 3, farm.Queries);

        await InvalidateAsync(farm.Cache(1), invalidation);
        await farm.CatchUpAsync();

        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
        string other = await farm.Cache(2).GetOrCreateAsync("other", static _ => ValueTask.FromResult("lost"));
        Assert.Equal(invalidation == "wildcard" ? "lost" : "kept", other);
    }

    [Fact]
    public async Task Set_value_stays_in_its_instance_and_reaches_the_others_through_the_second_level()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        await farm.ReadAllAsync();

        await farm.Cache(1).SetAsync(Key, "set");
        await farm.CatchUpAsync();

        Assert.Equal(["set", "set", "set"], await farm.ReadAllAsync());
        farm.SecondLevel.Clear();
        Assert.Equal(["set", "set", "set"], await farm.ReadAllAsync());
    }

    [Theory]
    [MemberData(nameof(Invalidations))]
    public async Task Value_that_was_invalidated_while_it_was_loaded_reaches_no_later_caller(string invalidation, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        foreach (int invalidating in new[] { 1, 2 })
        {
            await farm.Cache(1).RemoveAsync(Key);
            await farm.CatchUpAsync();
            farm.Database = "old";
            var pause = new Pause();
            var earlier = farm.ReadAsync(2, _ => pause.WaitAsync());
            await pause.Reached;

            farm.Database = "new";
            await InvalidateAsync(farm.Cache(invalidating), invalidation);
            await farm.CatchUpAsync();
            var later = farm.ReadAsync(2);
            pause.End();

            Assert.Equal("old", await earlier);
            Assert.Equal("new", await later);
            Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
        }
    }

    [Fact]
    public async Task Value_that_was_invalidated_on_its_way_to_the_second_level_is_not_read_from_there()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        var pause = new Pause();
        farm.BeforeWrite = (instance, key) => (instance, key) == (2, Key) ? pause.WaitAsync() : Task.CompletedTask;
        Assert.Equal("old", await farm.ReadAsync(2));
        await pause.Reached;

        farm.Database = "new";
        await farm.Cache(1).RemoveAsync(Key);
        await farm.CatchUpAsync();
        pause.End();
        await farm.Cluster.WaitUntilAsync(() => farm.SecondLevel.ContainsKey(Key));

        Assert.Equal(("new", "new"), (await farm.ReadAsync(3), await farm.ReadAsync(2)));
    }

    [Fact]
    public async Task Removal_by_an_instance_without_the_second_level_holds_for_those_that_have_one()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        int worker = await farm.AddWorkerAsync();
        await farm.Cache(1).SetAsync(Key, "old");

        farm.Database = "new";
        await farm.Cache(worker).RemoveAsync(Key);
        await farm.CatchUpAsync();

        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
    }

    [Fact]
    public async Task Set_that_the_second_level_refuses_throws_and_leaves_no_old_value()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        await farm.Cache(1).SetAsync(Key, "old");
        farm.BeforeWrite = static (_, _) => Task.FromException(new IOException("too large"));

        farm.Database = "new";
        await Assert.ThrowsAsync<IOException>(() => farm.Cache(1).SetAsync(Key, "set").AsTask());
        await farm.CatchUpAsync();

        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
    }

    [Fact]
    public async Task Removal_that_the_second_level_refuses_throws_and_still_holds()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        await farm.ReadAllAsync();
        farm.BeforeRemoval = static () => Task.FromException(new IOException("unreachable"));

        farm.Database = "new";
        await Assert.ThrowsAsync<IOException>(() => farm.Cache(1).RemoveAsync(Key).AsTask());
        await farm.CatchUpAsync();

        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
    }

    [Theory]
    [InlineData(InvalidationKind.Keys, Key)]
    [InlineData(InvalidationKind.Tags, Tag)]
    internal async Task Removal_by_an_instance_that_knows_no_tokens_holds_in_both_levels(InvalidationKind kind, string name)
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        await farm.ReadAllAsync();
        await using var earlier = await farm.Cluster.Client(1).JoinAsync(InstanceGroupNames.ForHybridCache(farm.Name));

        farm.Database = "new";
        await earlier.SendAsync(Encode());
        await farm.CatchUpAsync();

        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());

        byte[] Encode()
        {
            using var message = InstanceMessageWriter.Begin((byte)kind);
            message.WriteStrings([name]);
            return message.Written.ToArray();
        }
    }

    [Fact]
    public async Task Copy_from_the_second_level_has_the_tags_and_the_expiry_of_its_entry()
    {
        var clock = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var farm = await StartAsync(hasSecondLevel: true, clock, clock);
        await farm.Cache(1).SetAsync("tagged", "set", tags: [Tag]);
        await farm.Cache(1).SetAsync("brief", "set", new() { Expiration = TimeSpan.FromSeconds(10) });
        await farm.CatchUpAsync();
        Assert.Equal(("set", "set"), (await ReadAsync("tagged"), await ReadAsync("brief")));

        await farm.Cache(1).RemoveByTagAsync(Tag);
        await farm.CatchUpAsync();
        clock.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal(("loaded", "loaded"), (await ReadAsync("tagged"), await ReadAsync("brief")));

        ValueTask<string> ReadAsync(string key) => farm.Cache(2).GetOrCreateAsync(key, static _ => ValueTask.FromResult("loaded"));
    }

    [Fact]
    public async Task Factory_sees_the_context_of_a_caller_that_can_cancel()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        using var cancellation = new CancellationTokenSource();
        var user = new AsyncLocal<string> { Value = "ann" };

        Assert.Equal(
            "ann", await farm.Cache(1).GetOrCreateAsync(Key, _ => ValueTask.FromResult(user.Value), cancellationToken: cancellation.Token));
    }

    [Fact]
    public void Provider_can_be_disposed_synchronously()
    {
        var provider = new ServiceCollection().AddMembership(static options => options.Endpoint = $"unix:///{Guid.NewGuid()}")
            .AddMembershipHybridCache("tool").Services.BuildServiceProvider();
        provider.GetRequiredService<HybridCache>();

        Assert.Null(Record.Exception(provider.Dispose));
    }

    [Fact]
    public async Task Factory_that_outlives_its_canceled_caller_cannot_store_an_invalidated_value()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        using var cancellation = new CancellationTokenSource();
        var (pause, factoryToken) = (new Pause(), CancellationToken.None);
        var canceled = farm.ReadAsync(
            2,
            token =>
            {
                factoryToken = token;
                return pause.WaitAsync();
            },
            cancellation.Token);
        await pause.Reached;
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled);

        farm.Database = "new";
        await farm.Cache(1).RemoveAsync(Key);
        await farm.CatchUpAsync();
        pause.End();

        Assert.True(factoryToken.IsCancellationRequested);
        Assert.Equal("new", await farm.ReadAsync(2));
    }

    [Theory]
    [InlineData("invalidated")]
    [InlineData("canceled")]
    public async Task Factory_that_hangs_holds_up_no_later_caller(string fate)
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        using var cancellation = new CancellationTokenSource();
        var pause = new Pause();
        var hanging = farm.ReadAsync(1, _ => pause.WaitAsync(), cancellation.Token);
        await pause.Reached;
        if (fate == "invalidated") await farm.Cache(1).RemoveAsync(Key);
        else
        {
            await cancellation.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => hanging);
        }

        farm.Database = "new";

        Assert.Equal(("new", "new"), (await farm.ReadAsync(1), await farm.ReadAsync(1)));
        pause.End();
    }

    [Fact]
    public async Task Removal_of_a_tag_reaches_entries_that_an_instance_with_a_fast_clock_has_dated()
    {
        var (now, lead) = (DateTimeOffset.UtcNow, TimeSpan.FromSeconds(3));
        var (fast, slow) = (new FakeTimeProvider(now + lead), new FakeTimeProvider(now));
        await using var farm = await StartAsync(hasSecondLevel: true, fast, slow);
        await farm.Cache(1).SetAsync(Key, "old", tags: [Tag]);
        await farm.CatchUpAsync();
        farm.Database = "new";
        Assert.Equal("old", await farm.ReadAsync(2));

        await farm.Cache(1).RemoveByTagAsync(Tag);
        await farm.CatchUpAsync();

        Assert.Equal("new", await farm.ReadAsync(2));
    }

    [Fact]
    public async Task Concurrent_callers_share_one_factory_which_survives_the_cancellation_of_the_first()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        using var cancellation = new CancellationTokenSource();
        var pause = new Pause();
        var first = farm.ReadAsync(1, token => pause.WaitAsync().WaitAsync(token), cancellation.Token);
        await pause.Reached;
        Assert.True(await farm[1].Get<MembershipHybridCache>().Lease.AcquireAsync(CancellationToken.None));
        var others = Enumerable.Range(0, 5).Select(_ => farm.ReadAsync(1)).ToList();

        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        pause.End();

        Assert.All(await Task.WhenAll(others), static value => Assert.Equal("old", value));
        Assert.Equal(1, farm.Queries);
    }

    [Fact]
    public async Task Default_values_are_cached_and_exceptions_are_not()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var cache = farm.Cache(1);

        await Assert.ThrowsAsync<TimeoutException>(() =>
            cache.GetOrCreateAsync<int>("zero", static _ => throw new TimeoutException()).AsTask());

        Assert.Equal(0, await cache.GetOrCreateAsync("zero", static _ => ValueTask.FromResult(0)));
        Assert.Equal(0, await cache.GetOrCreateAsync("zero", static _ => ValueTask.FromResult(1)));
    }

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task Instance_in_a_gap_serves_no_stale_entry_during_or_after_it(string fault, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        using var counters = new GroupCounters(farm.Name);
        await farm.ReadAllAsync();
        await BreakNode3Async(farm, fault);

        farm.Database = "new";
        await farm.Cache(1).RemoveByTagAsync(Tag);

        Assert.Equal("new", await farm.ReadAsync(3));
        Assert.Equal(1, counters["membership.hybrid_cache.bypasses"]);
        Assert.Equal(HealthStatus.Degraded, await farm[3].CheckHealthAsync(MembershipHybridCacheExtensions.HealthCheck));
        await RepairNode3Async(farm, fault);
        Assert.Equal("new", await farm.ReadAsync(3));
        farm.Database = "not invalidated";
        Assert.Equal("new", await farm.ReadAsync(3));
        Assert.Equal(HealthStatus.Healthy, await farm[3].CheckHealthAsync(MembershipHybridCacheExtensions.HealthCheck));
    }

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task Removal_waits_out_a_short_gap(string fault, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        await BreakNode3Async(farm, fault);
        Assert.Equal("old", await farm.ReadAsync(1));

        farm.Database = "new";
        var removal = farm.Cache(3).RemoveAsync(Key).AsTask();
        await farm.CatchUpAsync(1, 2);
        Assert.False(removal.IsCompleted);
        await RepairNode3Async(farm, fault);
        await removal;
        await farm.CatchUpAsync();

        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
    }

    [Fact]
    public async Task Removal_that_is_sent_into_a_new_partition_takes_effect_or_throws()
    {
        await using var farm = await StartAsync(hasSecondLevel: false, TimeSpan.FromSeconds(1));
        await farm.ReadAllAsync();

        farm.Cluster.Partition([1, 2], [3]);
        farm.Database = "new";

        // A node that has the token delivers one message before anything shows the partition. The others then empty their caches.
        await Assert.ThrowsAsync<MembershipException>(async () =>
        {
            await farm.Cache(3).RemoveAsync(Key);
            await farm.Cache(3).RemoveAsync(Key);
        });
        await farm.Cluster.SettleAsync();
        await farm.CatchUpAsync(1);
        Assert.Equal("new", await farm.ReadAsync(1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Clean_restart_of_a_daemon_keeps_the_caches_of_the_others(bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        await farm.ReadAllAsync();

        farm.Database = "not invalidated";
        await BreakNode3Async(farm, "restart");
        await RepairNode3Async(farm, "restart");

        Assert.Equal(["old", "old", hasSecondLevel ? "old" : "not invalidated"], await farm.ReadAllAsync());
    }

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task Removal_in_a_long_gap_throws_and_reaches_the_others_after_it(string fault, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel, TimeSpan.FromMilliseconds(500));
        await BreakNode3Async(farm, fault);
        Assert.Equal("old", await farm.ReadAsync(1));

        farm.Database = "new";
        var failure = await Assert.ThrowsAsync<MembershipException>(() => farm.Cache(3).RemoveAsync(Key).AsTask());
        Assert.DoesNotContain("group", failure.Message, StringComparison.OrdinalIgnoreCase);
        await RepairNode3Async(farm, fault);

        using var timeout = new CancellationTokenSource(AppInstance.WaitTimeout);
        while (await farm.ReadAsync(1) != "new") await farm.CatchUpAsync().WaitAsync(timeout.Token);
        Assert.Equal(["new", "new", "new"], await farm.ReadAllAsync());
    }

    [Fact]
    public async Task Loss_of_an_instance_empties_the_caches_because_it_may_have_changed_data_last()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        await farm.ReadAllAsync();

        farm.Database = "new";
        await BreakNode3Async(farm, "crash");

        Assert.Equal("new", await farm.ReadAsync(1));
    }

    [Fact]
    public async Task Orderly_stop_of_an_instance_keeps_the_caches()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        await farm.ReadAllAsync();

        farm.Database = "not invalidated";
        await farm[3].DisposeAsync();
        await farm.CatchUpAsync(1);

        Assert.Equal("old", await farm.ReadAsync(1));
    }

    [Fact]
    public async Task Instance_that_processes_no_messages_stops_using_its_cache_when_its_lease_ends()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        await farm.ReadAllAsync();
        using var resume = new ManualResetEventSlim();
        using var blocker = new MeterListener { InstrumentPublished = static (each, all) => all.EnableMeasurementEvents(each) };
        blocker.SetMeasurementEventCallback<long>((_, _, tags, _) =>
        {
            if (tags is [var group, { Value: "tag" }] && farm.Group(2).Name.Equals(group.Value)) resume.Wait(AppInstance.WaitTimeout);
        });
        blocker.Start();
        await farm.Cache(1).RemoveByTagAsync("blocks the other instances");

        farm.Database = "new";
        await farm.Cache(1).RemoveAsync(Key);
        await farm.Cluster.WaitUntilAsync(() => !farm[2].Get<MembershipHybridCache>().Lease.Check());

        Assert.Equal("new", await farm.ReadAsync(2));
        resume.Set();
    }

    [Theory]
    [InlineData("")]
    [InlineData("line\nbreak")]
    [InlineData("a name that is longer than the sixty-four bytes that a group has room for")]
    public void Invalid_name_is_refused_at_registration(string name) =>
        Assert.Throws<ArgumentException>(nameof(name), () => new ServiceCollection().AddMembershipHybridCache(name));

    private static TheoryData<string, bool> Combine(params string[] cases)
    {
        var data = new TheoryData<string, bool>();
        foreach (string each in cases)
        {
            data.Add(each, false);
            data.Add(each, true);
        }
        return data;
    }

    private static ValueTask InvalidateAsync(HybridCache cache, string invalidation) => invalidation switch
    {
        "key" => cache.RemoveAsync(Key),
        "keys" => cache.RemoveAsync(["absent", Key]),
        "tag" => cache.RemoveByTagAsync(Tag),
        "tags" => cache.RemoveByTagAsync(["absent", Tag]),
        "wildcard" => cache.RemoveByTagAsync("*"),
        _ => cache.SetAsync(Key, "new", tags: [Tag]),
    };

    private static async Task BreakNode3Async(HybridFarm farm, string fault)
    {
        if (fault == "partition") farm.Cluster.Partition([1, 2], [3]);
        else if (fault == "crash") farm.Cluster.Crash(3);
        else farm.Cluster.Stop(3);
        await farm.Cluster.SettleAsync();
        await farm.Cluster.WaitUntilAsync(() => !farm.Group(3).IsAvailable && (fault == "partition" || !farm.Group(3).IsJoined));
        await farm.CatchUpAsync(1, 2);
    }

    private static async Task RepairNode3Async(HybridFarm farm, string fault)
    {
        if (fault == "partition") farm.Cluster.Heal();
        else farm.Cluster.Start(3);
        await farm.Cluster.SettleAsync();
        await farm.Cluster.WaitUntilAsync(() => farm.Group(3).IsAvailable);
        await farm.CatchUpAsync(1, 2);
    }

    private sealed class Pause
    {
        private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Reached => _reached.Task.WaitAsync(AppInstance.WaitTimeout);

        public Task WaitAsync()
        {
            _reached.TrySetResult();
            return _ended.Task;
        }

        public void End() => _ended.SetResult();
    }
}
