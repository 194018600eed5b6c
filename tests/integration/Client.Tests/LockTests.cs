using System.Collections.Concurrent;
using System.Threading.Channels;
using Membership.Namespaces;
using Membership.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

public sealed class LockTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Lock_is_lost_permanently_when_its_lease_expires_on_the_client_clock()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.LeaseDuration = TimeSpan.FromSeconds(1);
        await using var client = daemon.CreateClient();
        var (call, _, held) = await AcquireAsync(daemon, client);
        Assert.Equal(("orders", 7UL, true), (held.Name, held.FencingToken, held.IsHeld));

        call.LeaseDuration = null;
        await WaitForLossAsync(held.Lost);
        daemon.Locks.LeaseDuration = TimeSpan.FromMinutes(1);
        call.LeaseDuration = daemon.Locks.LeaseDuration;

        Assert.False(held.IsHeld);
        var next = client.Locks.AcquireAsync("orders");
        var another = await NextCallAsync(daemon);
        await another.GrantAsync(await another.NextRequestAsync(), 8);
        Assert.Equal(8UL, (await next.WaitAsync(TestTimeout)).FencingToken);
        Assert.False(held.IsHeld);
    }

    [Fact]
    public async Task Granted_lock_is_not_returned_to_the_caller_until_the_client_has_a_lease()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.LeaseDuration = TimeSpan.Zero;
        await using var client = daemon.CreateClient();
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        await call.GrantAsync(request, 7);
        await call.NotifyWantedAsync(request);
        // This request shows that the client has processed the grant.
        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Use.Request);
        Assert.False(acquiring.IsCompleted);

        call.LeaseDuration = TimeSpan.FromMinutes(1);
        Assert.True((await acquiring.WaitAsync(TestTimeout)).IsHeld);
    }

    [Fact]
    public async Task Cached_lock_is_reacquired_without_a_request_until_another_client_wants_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var (call, request, first) = await AcquireAsync(daemon, client, acquisitionLimit: 2);
        await first.DisposeAsync();
        Assert.False(first.IsHeld);
        var second = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        Assert.Equal((8UL, true, false), (second.FencingToken, second.IsHeld, first.IsHeld));
        await first.DisposeAsync();
        Assert.True(second.IsHeld);

        await call.NotifyWantedAsync(request);
        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Use.Request);
        await second.DisposeAsync();
        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Release.Request);
    }

    [Fact]
    public async Task Lock_granted_after_the_acquire_was_cancelled_is_released()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        using var cancellation = new CancellationTokenSource();
        var acquiring = client.Locks.AcquireAsync("orders", cancellationToken: cancellation.Token);
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => acquiring);
        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Release.Request);

        await call.GrantAsync(request, 7);

        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Release.Request);
    }

    [Fact]
    public async Task Idle_cached_lock_is_released_when_another_client_wants_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var (call, request, held) = await AcquireAsync(daemon, client, acquisitionLimit: 2);
        await held.DisposeAsync();
        await call.NotifyWantedAsync(request);
        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Release.Request);
        _ = client.Locks.AcquireAsync("orders");
        Assert.Equal("orders", (await call.NextRequestAsync()).Acquire.Name);
    }

    [Fact]
    public async Task Cancelling_an_acquire_withdraws_the_request_from_the_daemon()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        using var stop = new CancellationTokenSource();
        var acquiring = client.Locks.AcquireAsync("orders", stop.Token);
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => acquiring.WaitAsync(TestTimeout));
        Assert.Equal(request.Acquire.Request, (await call.NextRequestAsync()).Release.Request);
    }

    [Fact]
    public async Task TryAcquire_returns_null_for_a_busy_lock_and_throws_without_quorum()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var trying = client.Locks.TryAcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        await call.RejectAsync(await call.NextRequestAsync(), LockRefusal.Busy);
        Assert.Null(await trying.WaitAsync(TestTimeout));
        trying = client.Locks.TryAcquireReaderAsync("orders");
        var reader = await call.NextRequestAsync();
        Assert.Equal((LockMode.ProtectedRead, true), (reader.Acquire.Mode, reader.Acquire.NoWait));
        await call.RejectAsync(reader, LockRefusal.Busy);
        Assert.Null(await trying.WaitAsync(TestTimeout));
        trying = client.Locks.TryAcquireAsync("orders");
        await call.RejectAsync(await call.NextRequestAsync(), LockRefusal.NotQuorate);
        Assert.Equal(
            MembershipReason.NotPossibleNow, (await Assert.ThrowsAsync<MembershipException>(() => trying.WaitAsync(TestTimeout))).Reason);
        await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.AcquireAsync(new string('a', LockClient.NameBytesMax + 1)));
    }

    [Fact]
    public async Task TryAcquire_that_is_refused_without_quorum_is_repeated_at_a_quorate_daemon()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        daemon.Quorum.FailsQueries = false;
        await using var client = daemon.CreateClient(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var trying = client.Locks.TryAcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        other.Quorum.PublishQuorumState(quorate: true, votes: 2);
        other.Quorum.FailsQueries = false;

        await call.RejectAsync(request, LockRefusal.NotQuorate);

        var next = await NextCallAsync(other);
        while ((request = await next.NextRequestAsync()).Acquire is null)
            if (request.Resume is not null) await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        await next.GrantAsync(request, 7);
        Assert.NotNull(await trying.WaitAsync(TestTimeout));
    }

    [Fact]
    public async Task Aborted_session_loses_its_held_locks_and_retries_pending_acquires_in_a_new_session()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var (call, _, held) = await AcquireAsync(daemon, client);
        var waiting = client.Locks.AcquireAsync("mail");
        Assert.Equal("mail", (await call.NextRequestAsync()).Acquire.Name);
        call.Abort();
        await WaitForLossAsync(held.Lost);
        var next = await NextCallAsync(daemon);
        await next.GrantAsync(await next.NextRequestAsync(), 8);
        var other = await waiting.WaitAsync(TestTimeout);
        Assert.Equal(("mail", 8UL), (other.Name, other.FencingToken));
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("daemon stops")]
    [InlineData("connection is lost")]
    [InlineData("daemon is unresponsive")]
    public async Task Held_locks_and_pending_acquires_migrate_to_another_daemon(string cause)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        (other.Locks.DaemonName, daemon.Locks.LeaseDuration, other.Locks.LeaseDuration) =
            ("b", TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(10));
        await using var client = daemon.CreateClient(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var (call, request, held) = await AcquireAsync(daemon, client);
        var waiting = client.Locks.AcquireAsync("mail");
        var pendingRequest = await call.NextRequestAsync();
        held.Write([1]);
        Assert.NotNull((await call.NextRequestAsync()).Write);

        if (cause == "daemon stops") await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        else if (cause == "daemon is unresponsive") call.LeaseDuration = null;
        else await daemon.StopAsync();
        var next = await NextCallAsync(other);
        Assert.Equal("session 1 of a", (await next.NextRequestAsync()).Resume.Session);
        held.Write([2]);   // Written during the migration, when no daemon receives it.
        await next.GrantAsync(request, 7);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        HoldRequest[] requests = [await next.NextRequestAsync(), await next.NextRequestAsync()];
        Assert.Equal(pendingRequest.Acquire, requests.Single(request => request.Acquire is not null).Acquire);
        Assert.Equal(2, Assert.Single(requests.Single(request => request.Write is not null).Write.Value));
        if (cause == "daemon is unresponsive")
        {
            // A round of probes has two queries. One whole round must leave the session where it is.
            var queries = other.Quorum.QueryCount + 4;
            await Eventually.HoldsAsync("a round of probes has ended", () => other.Quorum.QueryCount >= queries);
        }

        await next.GrantAsync(pendingRequest, 8);
        Assert.Equal((8UL, true), ((await waiting.WaitAsync(TestTimeout)).FencingToken, held.IsHeld));
        Assert.False(held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Session_stays_on_a_stopping_daemon_until_another_daemon_responds()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        await using var client = daemon.CreateClient(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var (call, _, held) = await AcquireAsync(daemon, client);
        await other.StopAsync();
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        var acquiring = client.Locks.AcquireAsync("mail");
        await call.GrantAsync(await call.NextRequestAsync(), 8);
        Assert.True((await acquiring.WaitAsync(TestTimeout)).IsHeld);

        await other.ListenAsync();
        await daemon.StopAsync();
        Assert.NotNull((await (await NextCallAsync(other)).NextRequestAsync()).Resume);
        Assert.True(held.IsHeld);
    }

    [Fact]
    public async Task Lock_granted_without_a_lease_is_requested_again_if_the_next_daemon_does_not_confirm_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        daemon.Locks.LeaseDuration = TimeSpan.Zero;
        await using var client = daemon.CreateClient(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        await call.GrantAsync(request, 7);
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });

        var next = await NextCallAsync(other);
        Assert.NotNull((await next.NextRequestAsync()).Resume);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        Assert.Equal(request.Acquire, (await next.NextRequestAsync()).Acquire);
        await next.GrantAsync(request, 8);
        Assert.Equal(8UL, (await acquiring.WaitAsync(TestTimeout)).FencingToken);
    }

    [Fact]
    public async Task Lock_is_lost_if_the_next_daemon_does_not_confirm_it_after_migration()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        await using var client = daemon.CreateClient(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var (_, _, held) = await AcquireAsync(daemon, client);
        await daemon.StopAsync();
        var next = await NextCallAsync(other);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        await WaitForLossAsync(held.Lost);
    }

    [Fact]
    public async Task Disposing_a_client_closes_its_lock_session_gracefully()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        FakeLockSession call;
        await using (var client = daemon.CreateClient())
        {
            (call, _, _) = await AcquireAsync(daemon, client);
        }

        await call.WaitForCompletionAsync();
    }

    [Fact]
    public async Task Cluster_singleton_runs_while_it_holds_its_lock_and_stops_with_the_host()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        var work = new WorkerLog();
        var builder = Host.CreateApplicationBuilder();
        builder.Services.AddMembership(options =>
            (options.Endpoint, options.ReconnectDelayMin, options.ReconnectDelayMax) =
                (daemon.SocketPath, TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(1)));
        builder.Services.AddSingleton(work).AddClusterSingleton<RecordingSingleton>("mailer");
        using var host = builder.Build();
        await host.StartAsync();

        var call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextRequestAsync(), 7);
        Assert.Equal((7UL, false), await work.NextAsync());
        call.Abort();
        Assert.Equal((7UL, true), await work.NextAsync());
        call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextRequestAsync(), 8);
        Assert.Equal((8UL, false), await work.NextAsync());
        await host.StopAsync();
        Assert.Equal((8UL, true), await work.NextAsync());
    }

    [Fact]
    public async Task Singleton_that_ignores_its_cancellation_is_logged()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        var (time, singleton, log) = (new FakeTimeProvider(), new StubbornSingleton(), new WarningLog());
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddMembership(options => (options.Endpoint, options.TimeProvider) = (daemon.SocketPath, time));
        builder.Services.AddSingleton(singleton).AddSingleton<ILoggerProvider>(log).AddClusterSingleton<StubbornSingleton>("mailer");
        using var host = builder.Build();
        await host.StartAsync();
        var call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextRequestAsync(), 7);
        await singleton.Started.Task.WaitAsync(TestTimeout);

        var stopping = host.StopAsync();
        Assert.True(SpinWait.SpinUntil(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return log.Warnings.Any(static text => text.StartsWith("mailer was canceled 5 s ago", StringComparison.Ordinal));
            },
            TestTimeout));

        singleton.End.SetResult();
        await stopping;
    }

    private sealed class StubbornSingleton : IClusterSingleton
    {
        public TaskCompletionSource Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource End { get; } = new();

        public Task RunAsync(HeldLock held, CancellationToken cancellationToken)
        {
            Started.TrySetResult();
            return End.Task;
        }
    }

    private sealed class WarningLog : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> Warnings { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel == LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Warnings.Enqueue(formatter(state, exception));

        public void Dispose() => Warnings.Clear();
    }

    /// <summary>Records each start and end of a worker, with its fencing token.</summary>
    private sealed class WorkerLog
    {
        private readonly Channel<(ulong Token, bool HasEnded)> _steps = Channel.CreateUnbounded<(ulong, bool)>();

        public void Add(ulong token, bool hasEnded) => _steps.Writer.TryWrite((token, hasEnded));

        public async Task<(ulong Token, bool HasEnded)> NextAsync() => await _steps.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);
    }

    private sealed class RecordingSingleton(WorkerLog work) : IClusterSingleton
    {
        public async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
        {
            work.Add(held.FencingToken, false);
            await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            work.Add(held.FencingToken, true);
        }
    }

    [Fact]
    public async Task Locks_are_acquired_from_the_first_reachable_daemon()
    {
        await using var silent = await FakeDaemon.StartAsync();
        await using var daemon = await FakeDaemon.StartAsync();
        await silent.StopAsync();
        await using var client = MembershipClient.Create(
            new MembershipClientOptions { Endpoint = $"unix://{silent.SocketPath},unix://{daemon.SocketPath}" });

        var (_, request, _) = await AcquireAsync(daemon, client);

        Assert.Equal("orders", request.Acquire.Name);
    }

    /// <summary>Makes the client acquire the lock "orders" with fencing token 7.</summary>
    private static async Task<(FakeLockSession Call, HoldRequest Request, HeldLock Held)> AcquireAsync(
        FakeDaemon daemon, MembershipClient client, uint acquisitionLimit = 0)
    {
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        await call.GrantAsync(request, 7, acquisitionLimit);
        return (call, request, await acquiring.WaitAsync(TestTimeout));
    }

    private static async Task<FakeLockSession> NextCallAsync(FakeDaemon daemon) =>
        await daemon.Locks.Calls.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);

    private static async Task WaitForLossAsync(CancellationToken lost)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var ending = lost.Register(ended.SetResult);
        await ended.Task.WaitAsync(TestTimeout, CancellationToken.None);
    }
}
