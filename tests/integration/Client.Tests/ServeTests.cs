using System.Threading.Channels;
using Membership.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Membership.Client.Tests;

public sealed class ServeTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Consumer_is_created_for_each_start_cancelled_on_stop_and_withdrawn_when_the_host_stops()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        var work = new WorkerLog();
        using var host = CreateHost(daemon, work);
        await host.StartAsync();
        var call = await NextCallAsync(daemon);

        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextRequestAsync()).Started.Hold);
        Assert.Equal(new FailoverHold("report", 7), await work.NextAsync());
        await call.StopAsync(7);
        Assert.Equal(new ServeEnded { Hold = 7 }, (await call.NextRequestAsync()).Ended);

        await call.StartAsync(8);
        Assert.Equal(8UL, (await call.NextRequestAsync()).Started.Hold);
        await host.StopAsync();

        Assert.Equal(new ServeEnded { Hold = 8, Withdraws = true }, (await call.NextRequestAsync()).Ended);
        await call.WaitForCompletionAsync();
        Assert.Equal((2, 2), (work.StartedCount, work.DisposedCount));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Consumer_is_cancelled_when_its_lease_expires_on_the_client_clock()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var cancelled = new TaskCompletionSource();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync("report", (_, token) => RunUntilCancelledAsync(cancelled, token), stop.Token);
        var call = await NextCallAsync(daemon);

        call.LeaseDuration = TimeSpan.FromSeconds(1);
        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextRequestAsync()).Started.Hold);
        call.LeaseDuration = null;
        await cancelled.Task.WaitAsync(TestTimeout);

        Assert.Equal(new ServeEnded { Hold = 7, OutOfTime = true }, (await call.NextRequestAsync()).Ended);
        await stop.CancelAsync();
        await serving.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Consumer_does_not_start_without_a_lease()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync(
            "report", (_, _) => throw new InvalidOperationException("the consumer must not start"), stop.Token);
        var call = await NextCallAsync(daemon);

        call.LeaseDuration = TimeSpan.Zero;
        await call.StartAsync(7);

        Assert.Equal(new ServeEnded { Hold = 7, OutOfTime = true }, (await call.NextRequestAsync()).Ended);
        await stop.CancelAsync();
        await serving.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Consumer_keeps_running_across_a_reconnect_and_the_new_offer_reports_its_hold()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var cancelled = new TaskCompletionSource();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync("report", (_, token) => RunUntilCancelledAsync(cancelled, token), stop.Token);
        var call = await NextCallAsync(daemon);
        Assert.Equal(0UL, call.Offer.Hold);
        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextRequestAsync()).Started.Hold);

        await daemon.DropConnectionsAsync();
        var next = await NextCallAsync(daemon);

        Assert.Equal(7UL, next.Offer.Hold);
        Assert.False(cancelled.Task.IsCompleted);
        await next.StopAsync(7);
        Assert.Equal(new ServeEnded { Hold = 7 }, (await next.NextRequestAsync()).Ended);
        await stop.CancelAsync();
        await serving.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Lease_renewal_that_arrives_after_a_stop_does_not_keep_the_consumer_running()
    {
        var minute = new ServeTime { Hold = 7, Sent = (ulong)TimeProvider.System.GetTimestamp(), RunMs = 60_000, EndMs = 60_000 };
        var begins = new TaskCompletionSource();
        using var run = new ConsumerResourceRun(
            new FailoverHold("report", 7),
            (_, token) => Task.WhenAll(Task.Delay(Timeout.Infinite, token), Task.Run(begins.SetResult, token)), Task.CompletedTask,
            static () => { }, TimeProvider.System);

        run.RenewLease(minute);
        await begins.Task.WaitAsync(TestTimeout);
        run.CancelForStopRequest();
        run.RenewLease(minute);

        await run.Completion.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Consumer_is_not_ready_to_start_until_the_previous_run_has_ended()
    {
        var previousRun = new TaskCompletionSource();
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var run = new ConsumerResourceRun(
            new FailoverHold("report", 8), (_, _) => Task.CompletedTask, previousRun.Task, () => ready.TrySetResult(), TimeProvider.System);
        Assert.False(run.IsReadyToStart);

        previousRun.SetResult();
        await ready.Task.WaitAsync(TestTimeout);

        Assert.True(run.IsReadyToStart);
        run.CancelForStopRequest();
        await run.Completion.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Consumer_that_throws_or_returns_without_a_stop_is_reported_as_failed_with_the_reason()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync(
            "report",
            (hold, _) => hold.Number == 7 ? throw new InvalidOperationException("the database is unavailable") : Task.CompletedTask,
            stop.Token);
        var call = await NextCallAsync(daemon);

        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextRequestAsync()).Started.Hold);
        Assert.Equal(
            new ServeEnded { Hold = 7, Failed = true, Reason = "the database is unavailable" }, (await call.NextRequestAsync()).Ended);
        await call.StartAsync(8);
        Assert.Equal(8UL, (await call.NextRequestAsync()).Started.Hold);
        Assert.Equal(
            new ServeEnded { Hold = 8, Failed = true, Reason = "it returned without being asked to stop" },
            (await call.NextRequestAsync()).Ended);

        await stop.CancelAsync();
        await serving.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Serving_an_unknown_resource_fails_the_call_but_not_the_host()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();

        var unknown = await Assert.ThrowsAsync<MembershipException>(
            () => client.Resources.ServeAsync("mail", (_, _) => Task.CompletedTask).WaitAsync(TestTimeout));

        Assert.Equal((MembershipReason.NotFound, "Serving mail: resource mail not found"), (unknown.Reason, unknown.Message));
        using var host = CreateHost(daemon, new WorkerLog(), "mail");
        await host.StartAsync();
        await host.StopAsync().WaitAsync(TestTimeout);
    }

    private static async Task<FakeServeResourceCall> NextCallAsync(FakeDaemon daemon) =>
        await daemon.Resources.Calls.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);

    private static async Task RunUntilCancelledAsync(TaskCompletionSource cancelled, CancellationToken cancellationToken)
    {
        await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancelled.SetResult();
    }

    private static IHost CreateHost(FakeDaemon daemon, WorkerLog work, string name = "report")
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Services.AddMembership(options => options.Endpoint = daemon.SocketPath);
        builder.Services.AddSingleton(work).AddFailoverConsumer<SingleUseConsumer>(name);
        return builder.Build();
    }

    /// <summary>Records the holds that workers received, and counts the workers that started and that were disposed.</summary>
    private sealed class WorkerLog
    {
        private readonly Channel<FailoverHold> _holds = Channel.CreateUnbounded<FailoverHold>();
        private int _started;
        private int _disposed;

        public int StartedCount => _started;

        public int DisposedCount => _disposed;

        public void OnStarted(FailoverHold hold)
        {
            Interlocked.Increment(ref _started);
            _holds.Writer.TryWrite(hold);
        }

        public void OnDisposed() => Interlocked.Increment(ref _disposed);

        public async Task<FailoverHold> NextAsync() => await _holds.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);
    }

    /// <summary>A consumer that runs only once. Starting the same instance again throws.</summary>
    private sealed class SingleUseConsumer(WorkerLog work) : IFailoverConsumer, IDisposable
    {
        private bool _hasWorked;

        public void Dispose() => work.OnDisposed();

        public Task RunAsync(FailoverHold hold, CancellationToken cancellationToken)
        {
            ObjectDisposedException.ThrowIf(_hasWorked, this);
            _hasWorked = true;
            work.OnStarted(hold);
            return Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }
}
