using System.Collections.Concurrent;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests hosts with singletons and consumers on a test cluster, written as a user would write them.</summary>
public sealed class HostedServiceTests
{
    private static readonly TimeSpan TenSeconds = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    private readonly ConcurrentQueue<string> _events = [];

    [Theory]
    [InlineData("singleton", "partition")]
    [InlineData("singleton", "crash")]
    [InlineData("singleton", "node stop")]
    [InlineData("singleton", "host stop")]
    [InlineData("consumer", "partition")]
    [InlineData("consumer", "crash")]
    [InlineData("consumer", "node stop")]
    [InlineData("consumer", "host stop")]
    public async Task Work_stops_before_it_starts_on_the_standby(string kind, string fault)
    {
        await using var cluster = await StartClusterAsync(kind);
        using var first = await StartHostAsync(cluster, 1, kind);
        await cluster.AdvanceAsync(TenSeconds);
        using var second = await StartHostAsync(cluster, 2, kind);
        await cluster.AdvanceAsync(TenSeconds);
        Assert.Equal(["start 1"], _events);

        if (fault == "partition") cluster.Partition([1], [2, 3]);
        else if (fault == "crash") cluster.Crash(1);
        else if (fault == "node stop") cluster.Stop(1);
        else await first.StopAsync();
        await cluster.AdvanceAsync(TenSeconds);

        Assert.Equal(["start 1", "stop 1", "start 2"], _events);
    }

    [Theory]
    [InlineData("singleton", 1)]
    [InlineData("singleton", 3)]
    [InlineData("consumer", 1)]
    [InlineData("consumer", 3)]
    public async Task Work_starts_again_after_it_has_failed_and_after_its_node_has_restarted(string kind, int nodes)
    {
        await using var cluster = await StartClusterAsync(kind, nodes);
        using var host = await StartHostAsync(cluster, 1, kind, failures: 1);
        await cluster.AdvanceUntilAsync(() => _events.Contains("start 1"), TenSeconds);

        cluster.Crash(1);
        await cluster.AdvanceAsync(TenSeconds);
        cluster.Start(1);
        await cluster.AdvanceAsync(TenSeconds);

        Assert.Equal(["fail 1", "start 1", "stop 1", "start 1"], _events);
    }

    [Fact]
    public async Task Operator_commands_move_restart_and_stop_a_consumer()
    {
        await using var cluster = await StartClusterAsync("consumer");
        using var first = await StartHostAsync(cluster, 1, "consumer");
        await cluster.AdvanceAsync(TenSeconds);
        using var second = await StartHostAsync(cluster, 2, "consumer");
        await cluster.SettleAsync();
        var (admin, resources) = (cluster.Client(3).Resources, first.Services.GetRequiredService<IResourceClient>());

        Assert.Equal(2u, (await admin.WaitAsync(await admin.MoveAsync("work", 2)).WaitAsync(TestTimeout)).Owner);
        await resources.RestartAsync("work");
        await cluster.AdvanceAsync(TenSeconds);
        await admin.SetStandbyAsync(2, true);
        await cluster.AdvanceAsync(TenSeconds);
        Assert.True(await resources.GetAsync("work") is { Phase: ResourcePhase.Running, Owner: 1, Type: "consumer" });
        await resources.StopAsync("work");
        await cluster.AdvanceAsync(TenSeconds);

        Assert.Equal(["start 1", "stop 1", "start 2", "stop 2", "start 2", "stop 2", "start 1", "stop 1"], _events);
        Assert.True(await resources.WatchAllAsync().FirstAsync() is [{ Phase: ResourcePhase.Stopped, Owner: null }]);
    }

    [Fact]
    public async Task Minority_cannot_change_a_resource_and_does_not_know_its_phase()
    {
        await using var cluster = await StartClusterAsync("consumer");
        cluster.Partition([1], [2, 3]);
        await cluster.SettleAsync();

        var refused = await Assert.ThrowsAsync<MembershipException>(() => cluster.Client(1).Resources.StopAsync("work"));

        Assert.Equal("NOT_QUORATE", refused.ErrorCode);
        Assert.Equal(ResourcePhase.Unknown, (await cluster.Client(1).Resources.GetAsync("work")).Phase);
    }

    [Fact]
    public async Task Undeclared_consumer_fails_the_start_of_its_host()
    {
        await using var cluster = await TestCluster.StartAsync(1);

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => StartHostAsync(cluster, 1, "consumer"));

        Assert.Contains("StartWithConsumersAsync", failure.Message, StringComparison.Ordinal);
        Assert.Empty(await cluster.Client(1).Resources.GetAllAsync());
    }

    [Fact]
    public async Task WaitUntilAsync_runs_a_consumer_without_a_host()
    {
        await using var cluster = await StartClusterAsync("consumer");
        using var stop = new CancellationTokenSource();

        var serving = cluster.Client(2).Resources.ServeAsync("work", new Work(_events, 2, 0).RunAsync, stop.Token);
        await cluster.WaitUntilAsync(() => !_events.IsEmpty);
        await stop.CancelAsync();
        await serving.WaitAsync(TestTimeout);

        Assert.Equal(["start 2", "stop 2"], _events);
    }

    [Fact]
    public async Task Second_slot_count_of_a_semaphore_is_logged_and_explained()
    {
        await using var cluster = await TestCluster.StartAsync(2);
        await using var services = new ServiceCollection().AddSingleton<ILogger<MembershipClient>>(new QueueLogger(_events))
            .UseTestCluster(cluster, 1).BuildServiceProvider();
        var locks = services.GetRequiredService<ILockClient>();
        await cluster.Client(2).Locks.AcquireSlotAsync("printers", 2, TestTimeout);
        await locks.AcquireSlotAsync("printers", 2, TestTimeout);
        Assert.False((await locks.GetAsync("printers")).HasSlotConflict);

        await locks.AcquireSlotAsync("printers", 5, TestTimeout);
        await locks.AcquireSlotAsync("printers", 5, TestTimeout);
        await cluster.WaitUntilAsync(() => !_events.IsEmpty);

        const string Warning = "Semaphore printers is requested with 2 and 5 slots, so up to 5 clients can hold it.";
        Assert.StartsWith(Warning, Assert.Single(_events), StringComparison.Ordinal);
        Assert.Contains(Warning, await locks.WhyAsync("printers"), StringComparison.Ordinal);
    }

    private static Task<TestCluster> StartClusterAsync(string kind, int nodes = 3) =>
        kind == "consumer" ? TestCluster.StartWithConsumersAsync(["work"], nodes) : TestCluster.StartAsync(nodes);

    private async Task<IHost> StartHostAsync(TestCluster cluster, int node, string kind, int failures = 0)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(new Work(_events, node, failures));
        if (kind == "consumer") builder.Services.UseTestCluster(cluster, node).AddFailoverConsumer<Work>("work");
        else builder.Services.AddClusterSingleton<Work>("work").UseTestCluster(cluster, node);
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private sealed class Work(ConcurrentQueue<string> events, int node, int failures) : IClusterSingleton, IFailoverConsumer
    {
        public Task RunAsync(HeldLock held, CancellationToken cancellationToken) => WorkAsync(cancellationToken);

        public Task RunAsync(FailoverHold hold, CancellationToken cancellationToken) => WorkAsync(cancellationToken);

        private async Task WorkAsync(CancellationToken cancellationToken)
        {
            events.Enqueue($"{(failures > 0 ? "fail" : "start")} {node}");
            if (failures-- > 0) throw new IOException("the database is unreachable");
            await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(20, CancellationToken.None);   // Cleanup that takes longer than the failover would in virtual time.
            events.Enqueue($"stop {node}");
        }
    }

    private sealed class QueueLogger(ConcurrentQueue<string> lines) : ILogger<MembershipClient>
    {
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel == LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            lines.Enqueue(formatter(state, exception));
    }
}
