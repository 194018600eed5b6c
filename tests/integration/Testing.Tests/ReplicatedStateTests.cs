using System.Text.Json;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests replicated state and dictionaries on a test cluster, written as a user would write them.</summary>
public sealed class ReplicatedStateTests : IAsyncLifetime
{
    private const int Limit = 120_000;

    private TestCluster _cluster = null!;   // set before each test

    public async Task InitializeAsync() => _cluster = await TestCluster.StartAsync(3);

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Fact(Timeout = Limit)]
    public async Task Conditional_writes_are_decided_in_one_order_and_watched()
    {
        var (first, second) = (await OpenAsync(1), await OpenAsync(2));
        await using var watch = second.WatchAsync().GetAsyncEnumerator();
        Assert.Equal(DictionaryChangeKind.Reset, (await NextAsync()).Kind);
        string large = new('x', 60_000);

        bool[] results = await Task.WhenAll(
            first.TryAddAsync("a", large), first.TryAddAsync("a", "1"), first.TryUpdateAsync("a", "2", large + "y"),
            first.TryUpdateAsync("a", large + "z", large), first.RemoveAsync("a"), first.RemoveAsync("a"));

        Assert.Equal([true, false, false, true, true, false], results);
        Assert.Equal(new(DictionaryChangeKind.Set, "a", large), await NextAsync());
        Assert.Equal(new(DictionaryChangeKind.Set, "a", large + "z"), await NextAsync());
        Assert.Equal(new(DictionaryChangeKind.Removed, "a", null), await NextAsync());

        async Task<DictionaryChange<string>> NextAsync() => await watch.MoveNextAsync() ? watch.Current : throw new EndOfStreamException();
    }

    [Fact(Timeout = Limit)]
    public async Task Caller_that_blocks_its_thread_delays_neither_later_writes_nor_other_replicas()
    {
        var (first, second) = (await OpenAsync(1), await OpenAsync(2));
        Task[] writes = [.. Enumerable.Range(0, 100).Select(key => first.SetAsync($"{key}", "value"))];

        bool[] haveSeenAll = await Task.WhenAll(writes[..3].Select(write => write.ContinueWith(
            _ => SpinWait.SpinUntil(() => writes[^1].IsCompleted && second.Count == writes.Length, Limit / 2),
            CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default)));

        Assert.Equal([true, true, true], haveSeenAll);
    }

    [Fact(Timeout = Limit)]
    public async Task Replica_joins_although_the_checkpoints_are_full()
    {
        var (first, checkpoints) = (await OpenAsync(1), _cluster.Client(3).Checkpoints);
        for (int size = Checkpoint.ValueBytesMax, name = 0; size > 0; name++)
        {
            if (await Record.ExceptionAsync(() => checkpoints.PutAsync($"{name}", new byte[size], 0)) is not { } refusal) continue;
            Assert.Equal(CheckpointError.Full, Assert.IsType<CheckpointException>(refusal).Error);
            size /= 2;
        }

        await OpenAsync(2);

        Assert.True(await first.TryAddAsync("a", "1"));
    }

    [Fact(Timeout = Limit)]
    public async Task Stopped_state_keeps_its_room_in_the_checkpoints()
    {
        await (await OpenAsync(1)).DisposeAsync();

        Assert.Equal(Checkpoint.ValueBytesMax, (await _cluster.Client(1).Checkpoints.GetAsync("@state/cache"))?.Value.Length);
    }

    [Fact(Timeout = Limit)]
    public async Task Status_names_the_failure_of_a_load_that_is_being_repeated()
    {
        await _cluster.Client(1).ReplicateAsync<Unloadable, int>("broken");
        var builder = Host.CreateEmptyApplicationBuilder(null);
        var named = new TaskCompletionSource<ReplicaStatus>();
        var options = new ReplicaOptions
        {
            OnStatusChanged = status =>
            {
                if (status.Description.Contains("no such column", StringComparison.Ordinal)) named.TrySetResult(status);
            },
        };
        builder.Services.AddReplicatedState<Unloadable, int>("broken", options).UseTestCluster(_cluster, 2);
        using var host = builder.Build();

        await host.StartAsync();

        Assert.Equal(ReplicaPhase.Loading, (await named.Task).Phase);
    }

    [Fact(Timeout = Limit)]
    public async Task Default_codec_keeps_the_fields_of_a_tuple()
    {
        var routes = await _cluster.Client(1).ReplicateDictionaryAsync<(string, int)>("routes");

        await routes.SetAsync("web", ("host", 80));

        Assert.Equal(("host", 80), routes["web"]);
    }

    [Fact(Timeout = Limit)]
    public async Task Newcomer_loads_more_than_a_window_while_writes_continue()
    {
        var first = await OpenAsync(1);
        await Task.WhenAll(Enumerable.Range(0, 500).Select(key => first.SetAsync($"{key}", new string('x', 10_000))));
        var snapshot = first.Values;

        var joining = OpenAsync(2);
        for (int count = 0; !joining.IsCompleted; count++) await first.SetAsync($"{count % 600}", $"{count}");
        var second = await joining;
        await second.SynchronizeAsync();

        Assert.Equal(first.OrderBy(static entry => entry.Key), second.OrderBy(static entry => entry.Key));
        Assert.Equal(500 * 10_000, snapshot.Sum(static value => value.Length));
    }

    [Fact(Timeout = Limit)]
    public async Task Minority_waits_and_adopts_the_state_of_the_majority()
    {
        var (minority, majority) = (await OpenAsync(1), await OpenAsync(2));
        _cluster.Partition([1], [2, 3]);
        await _cluster.WaitUntilAsync(() => minority.Status.Phase == ReplicaPhase.AwaitingQuorum);
        using var cancel = new CancellationTokenSource();
        var (canceled, waiting) = (minority.SetAsync("never", "", cancel.Token), minority.SetAsync("b", "late"));
        await cancel.CancelAsync();

        await majority.SetAsync("a", "1");
        Assert.Equal((true, false, 0), (canceled.IsCanceled, waiting.IsCompleted, minority.Count));
        _cluster.Heal();
        await _cluster.SettleAsync();
        await waiting;

        Assert.Equal(["a", "b"], minority.Keys.Order());
    }

    [Fact(Timeout = Limit)]
    public async Task State_outlasts_all_daemons_and_its_last_replica()
    {
        var first = await OpenAsync(1);
        await first.SetAsync("a", "1");
        foreach (int node in _cluster.Nodes) _cluster.Crash(node);
        foreach (int node in _cluster.Nodes) _cluster.Start(node);
        await _cluster.SettleAsync();
        Assert.True(await first.TryUpdateAsync("a", "2", "1"));

        await _cluster.Client(1).DisposeAsync();
        _cluster.Crash(1);
        await _cluster.SettleAsync();
        var second = await OpenAsync(3);

        Assert.Equal((1, "2"), (second.Status.Generation, second["a"]));
        Assert.False((await Assert.ThrowsAsync<ReplicatedWriteException>(() => first.SetAsync("a", "3"))).IsIndeterminate);
    }

    [Fact(Timeout = Limit)]
    public async Task Successor_waits_for_a_copy_that_was_parked_without_quorum()
    {
        var first = await OpenAsync(1);
        await first.SetAsync("a", "1");
        _cluster.Partition([1], [2, 3]);
        await _cluster.SettleAsync();
        await first.DisposeAsync();

        var waits = new TaskCompletionSource();
        var opening = OpenAsync(
            2, new() { OnStatusChanged = status => _ = status.Phase == ReplicaPhase.AwaitingReplicas && waits.TrySetResult() });
        await waits.Task;
        _cluster.Heal();
        await _cluster.SettleAsync();

        Assert.Equal("1", (await opening)["a"]);
    }

    [Fact(Timeout = Limit)]
    public async Task State_that_no_daemon_could_park_is_reported_as_lost()
    {
        var first = await OpenAsync(1);
        _cluster.Crash(1);
        await first.DisposeAsync();
        _cluster.Start(1);
        await _cluster.SettleAsync();

        var lost = new TaskCompletionSource<long>();
        await OpenAsync(2, new ReplicaOptions { OnStateLost = lost.SetResult });

        Assert.Equal(2, await lost.Task);
    }

    [Fact(Timeout = Limit)]
    public async Task Successor_that_cannot_load_a_parked_copy_stops_and_leaves_it()
    {
        await using (var first = await _cluster.Client(1).ReplicateAsync<Forgetful, int>("cache")) await first.WriteAsync([1]);

        var failure = await Assert.ThrowsAsync<MembershipException>(() => _cluster.Client(2).ReplicateAsync<Unloadable, int>("cache"));

        Assert.Contains("mbr state reset cache. no such column", failure.Message, StringComparison.Ordinal);
        Assert.Equal(1, (await _cluster.Client(3).ReplicateAsync<Forgetful, int>("cache")).Status.Generation);
    }

    [Fact(Timeout = Limit)]
    public async Task Status_answers_while_the_application_blocks_the_replica()
    {
        var replica = await _cluster.Client(1).ReplicateAsync<Forgetful, int>("cache");
        using var resume = new ManualResetEventSlim();
        var blocking = Task.Run(() => replica.Read(_ => resume.Wait(Limit)));

        await _cluster.WaitUntilAsync(() => replica.Status.Description.Contains("blocked by the application", StringComparison.Ordinal));

        Assert.Equal((ReplicaPhase.Recovering, false), (replica.Status.Phase, replica.Status.IsListed));
        resume.Set();
        await blocking;
    }

    [Fact(Timeout = Limit)]
    public async Task Options_of_a_replica_bind_to_the_configuration()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration["MinimumReplicas"] = "2";
        builder.Services.AddReplicatedDictionary("cache", ValueCodec.Text).Configure<ReplicaOptions>("cache", builder.Configuration)
            .UseTestCluster(_cluster, 1);
        using var host = builder.Build();
        var cache = host.Services.GetRequiredService<ReplicatedDictionary<string>>();

        await cache.WaitUntilReadyAsync();

        Assert.Equal(ReplicaPhase.TooFewReplicas, cache.Status.Phase);
    }

    [Fact(Timeout = Limit)]
    public async Task Oversized_entries_and_foreign_messages_change_nothing()
    {
        var cache = await OpenAsync(1);
        await using (var group = await _cluster.Client(2).JoinAsync("@state/cache")) await group.SendAsync("hello"u8.ToArray());

        var refused = await Assert.ThrowsAsync<ReplicatedWriteException>(() => cache.SetAsync("a", new string('x', 63 * 1024)));
        await Assert.ThrowsAnyAsync<ArgumentException>(() => cache.SetAsync("\ud800", ""));
        await cache.SetAsync("", new string('x', 63 * 1024));

        Assert.Equal((MembershipReason.LimitReached, false, 1), (refused.Reason, refused.IsIndeterminate, cache.Count));
    }

    [Fact(Timeout = Limit)]
    public async Task Update_matches_a_value_that_another_version_serialized_differently()
    {
        await (await OpenAsync(1)).SetAsync("a", "[ 1 ]");
        var newer = await _cluster.Client(2).ReplicateDictionaryAsync<int[]>("cache");

        Assert.True(await newer.TryUpdateAsync("a", [2], newer["a"]));
    }

    [Fact(Timeout = Limit)]
    public async Task Queue_sample_offers_a_task_again_until_it_is_acknowledged()
    {
        var first = await _cluster.Client(1).ReplicateAsync<TaskQueue, QueuedTask?>("work");
        await first.WriteAsync(Encode(new(Add: "mail")));
        var claimed = await first.WriteAsync(Encode(new(ClaimAt: DateTime.UnixEpoch)));
        var second = await _cluster.Client(2).ReplicateAsync<TaskQueue, QueuedTask?>("work");
        await Assert.ThrowsAsync<JsonException>(() => second.WriteAsync("nonsense"u8));
        await ReplicaAssert.AgreeAsync(static queue => string.Join(' ', queue.Tasks), first, second);

        Assert.Null(await second.WriteAsync(Encode(new(ClaimAt: DateTime.UnixEpoch))));
        Assert.Equal("mail", (await second.WriteAsync(Encode(new(ClaimAt: DateTime.UnixEpoch + TaskQueue.ClaimTime))))?.Name);
        await second.WriteAsync(Encode(new(Acknowledge: claimed?.Id)));
        await first.WaitUntilAsync(static queue => queue.Tasks.Count == 0);

        static byte[] Encode(QueueCommand command) => JsonSerializer.SerializeToUtf8Bytes(command);
    }

    [Fact(Timeout = Limit)]
    public async Task Incomplete_snapshot_and_another_type_of_state_are_reported()
    {
        var replica = await _cluster.Client(1).ReplicateAsync<Forgetful, int>("cache");
        await replica.WriteAsync([1]);

        await Assert.ThrowsAsync<InvalidOperationException>(() => ReplicaAssert.AgreeAsync(static state => $"{state.Count}", replica));
        var failure = await Assert.ThrowsAsync<MembershipException>(() => OpenAsync(2));

        Assert.Contains("The other replicas hold a Forgetful", failure.Message, StringComparison.Ordinal);
        Assert.Equal(2, await replica.WriteAsync([1]));
    }

    [Fact(Timeout = Limit)]
    public async Task Host_starts_without_its_daemon_and_is_ready_once_it_is_listed()
    {
        _cluster.Crash(1);
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddReplicatedDictionary("cache", ValueCodec.Text, new() { MinimumReplicas = 2 }).UseTestCluster(_cluster, 1);
        using var host = builder.Build();
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<ReplicatedDictionary<string>>();
        Assert.Equal((HealthStatus.Unhealthy, HealthStatus.Healthy), (await CheckAsync(), await CheckAsync("live")));
        Assert.True(Assert.Throws<MembershipException>(() => cache.Count).IsTransient);

        _cluster.Start(1);
        await _cluster.SettleAsync();
        await cache.WaitUntilReadyAsync();
        Assert.Equal(HealthStatus.Degraded, await CheckAsync());
        await Task.WhenAll(cache.SetAsync("a", "1"), OpenAsync(2));
        Assert.Equal(HealthStatus.Healthy, await CheckAsync());
        await host.StopAsync();

        Assert.Equal((ReplicaPhase.Stopped, HealthStatus.Unhealthy), (cache.Status.Phase, await CheckAsync("live")));

        async Task<HealthStatus> CheckAsync(string tag = "ready") => (await host.Services.GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(check => check.Name.Contains("state-cache", StringComparison.Ordinal) && check.Tags.Contains(tag))).Status;
    }

    private Task<ReplicatedDictionary<string>> OpenAsync(int node, ReplicaOptions? options = null) =>
        _cluster.Client(node).ReplicateDictionaryAsync("cache", ValueCodec.Text, options);

    private sealed class Unloadable : IReplicatedState<Unloadable, int>
    {
        public static Task<Unloadable> LoadAsync(Stream source, int format) => throw new InvalidDataException("no such column");

        public int Apply(ReadOnlySpan<byte> command) => 0;

        public Func<Stream, Task> Save(int format) => static _ => Task.CompletedTask;
    }

    private sealed class Forgetful : IReplicatedState<Forgetful, int>
    {
        public int Count { get; private set; }

        public static Task<Forgetful> LoadAsync(Stream source, int format) => Task.FromResult(new Forgetful());

        public int Apply(ReadOnlySpan<byte> command) => ++Count;

        public Func<Stream, Task> Save(int format) => static _ => Task.CompletedTask;
    }
}
