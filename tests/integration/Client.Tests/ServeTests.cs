using System.Threading.Channels;
using Membership.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Membership.Client.Tests;

public sealed class ServeTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task A_class_is_made_for_each_start_cancelled_at_each_stop_and_given_back_when_the_host_stops()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        var work = new Work();
        using var host = HostOf(daemon, work);
        await host.StartAsync();
        var call = await NextCallAsync(daemon);

        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextAsync()).Started.Hold);
        Assert.Equal(new FailoverHold("report", 7), await work.NextAsync());
        await call.StopAsync(7);
        Assert.Equal(new ServeEnded { Hold = 7 }, (await call.NextAsync()).Ended);

        await call.StartAsync(8);
        Assert.Equal(8UL, (await call.NextAsync()).Started.Hold);
        await host.StopAsync();

        Assert.Equal(new ServeEnded { Hold = 8, Withdraws = true }, (await call.NextAsync()).Ended);
        await call.EndAsync();
        Assert.Equal((2, 2), (work.Made, work.Disposed));
    }

    [Fact]
    public async Task A_class_that_gets_no_more_time_is_cancelled_by_the_clock_of_its_program()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var cancelled = new TaskCompletionSource();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync("report", (_, token) => UntilAsync(cancelled, token), stop.Token);
        var call = await NextCallAsync(daemon);

        call.Time = TimeSpan.FromMilliseconds(200);
        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextAsync()).Started.Hold);
        call.Time = null;
        await cancelled.Task.WaitAsync(Patience);

        Assert.Equal(new ServeEnded { Hold = 7, OutOfTime = true }, (await call.NextAsync()).Ended);
        await stop.CancelAsync();
        await serving.WaitAsync(Patience);
    }

    [Fact]
    public async Task Without_time_nothing_begins()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync("report", (_, _) => throw new InvalidOperationException("the consumer must not start"), stop.Token);
        var call = await NextCallAsync(daemon);

        call.Time = TimeSpan.Zero;
        await call.StartAsync(7);

        Assert.Equal(new ServeEnded { Hold = 7, OutOfTime = true }, (await call.NextAsync()).Ended);
        await stop.CancelAsync();
        await serving.WaitAsync(Patience);
    }

    [Fact]
    public async Task A_class_goes_on_while_its_daemon_is_away_and_the_next_offer_says_so()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var cancelled = new TaskCompletionSource();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync("report", (_, token) => UntilAsync(cancelled, token), stop.Token);
        var call = await NextCallAsync(daemon);
        Assert.Equal(0UL, call.Offer.Hold);
        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextAsync()).Started.Hold);

        await daemon.RestartAsync();
        var next = await NextCallAsync(daemon);

        Assert.Equal(7UL, next.Offer.Hold);
        Assert.False(cancelled.Task.IsCompleted);
        await next.StopAsync(7);
        Assert.Equal(new ServeEnded { Hold = 7 }, (await next.NextAsync()).Ended);
        await stop.CancelAsync();
        await serving.WaitAsync(Patience);
    }

    [Fact]
    public async Task An_answer_that_comes_behind_the_word_to_stop_gives_no_more_time()
    {
        var minute = new ServeTime { Hold = 7, Sent = (ulong)TimeProvider.System.GetTimestamp(), RunMs = 60_000, EndMs = 60_000 };
        var begins = new TaskCompletionSource();
        using var run = new ConsumerRun(new FailoverHold("report", 7), (_, token) => Task.WhenAll(Task.Delay(Timeout.Infinite, token), Task.Run(begins.SetResult, token)), Task.CompletedTask, static () => { }, TimeProvider.System);

        run.RenewLease(minute);
        await begins.Task.WaitAsync(Patience);
        run.Stop();
        run.RenewLease(minute);

        await run.Completion.WaitAsync(Patience);
    }

    [Fact]
    public async Task A_start_behind_one_that_hangs_asks_for_no_time_so_that_another_program_gets_it()
    {
        var earlier = new TaskCompletionSource();
        var free = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var run = new ConsumerRun(new FailoverHold("report", 8), (_, _) => Task.CompletedTask, earlier.Task, () => free.TrySetResult(), TimeProvider.System);
        Assert.False(run.IsReadyToStart);

        earlier.SetResult();
        await free.Task.WaitAsync(Patience);

        Assert.True(run.IsReadyToStart);
        run.Stop();
        await run.Completion.WaitAsync(Patience);
    }

    [Fact]
    public async Task Whoever_returns_or_throws_by_himself_has_failed_with_that_reason()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        using var stop = new CancellationTokenSource();
        var serving = client.Resources.ServeAsync("report", (hold, _) => hold.Number == 7 ? throw new InvalidOperationException("the database is unavailable") : Task.CompletedTask, stop.Token);
        var call = await NextCallAsync(daemon);

        await call.StartAsync(7);
        Assert.Equal(7UL, (await call.NextAsync()).Started.Hold);
        Assert.Equal(new ServeEnded { Hold = 7, Failed = true, Reason = "the database is unavailable" }, (await call.NextAsync()).Ended);
        await call.StartAsync(8);
        Assert.Equal(8UL, (await call.NextAsync()).Started.Hold);
        Assert.Equal(new ServeEnded { Hold = 8, Failed = true, Reason = "it returned without being asked to stop" }, (await call.NextAsync()).Ended);

        await stop.CancelAsync();
        await serving.WaitAsync(Patience);
    }

    [Fact]
    public async Task A_resource_that_the_configuration_does_not_have_is_an_error_of_the_call_and_no_end_of_the_host()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();

        var unknown = await Assert.ThrowsAsync<MembershipException>(() => client.Resources.ServeAsync("mail", (_, _) => Task.CompletedTask).WaitAsync(Patience));

        Assert.Equal((MembershipReason.NotFound, "Serving mail: resource mail not found"), (unknown.Reason, unknown.Message));
        using var host = HostOf(daemon, new Work(), "mail");
        await host.StartAsync();
        await host.StopAsync().WaitAsync(Patience);
    }

    private static async Task<ServeCall> NextCallAsync(FakeDaemon daemon) => await daemon.Resources.Programs.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private static async Task UntilAsync(TaskCompletionSource cancelled, CancellationToken cancellationToken)
    {
        await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancelled.SetResult();
    }

    private static IHost HostOf(FakeDaemon daemon, Work work, string name = "report")
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Services.AddMembership(options => options.Endpoint = daemon.SocketPath);
        builder.Services.AddSingleton(work).AddFailoverConsumer<Worker>(name);
        return builder.Build();
    }

    /// <summary>Records the holds that workers received, and counts the workers that started and that were disposed.</summary>
    private sealed class Work
    {
        private readonly Channel<FailoverHold> _holds = Channel.CreateUnbounded<FailoverHold>();
        private int _made;
        private int _disposed;

        public int Made => _made;

        public int Disposed => _disposed;

        public void Begin(FailoverHold hold)
        {
            Interlocked.Increment(ref _made);
            _holds.Writer.TryWrite(hold);
        }

        public void End() => Interlocked.Increment(ref _disposed);

        public async Task<FailoverHold> NextAsync() => await _holds.Reader.ReadAsync().AsTask().WaitAsync(Patience);
    }

    /// <summary>A consumer that runs only once. Starting the same instance again throws.</summary>
    private sealed class Worker(Work work) : IFailoverConsumer, IDisposable
    {
        private bool _hasWorked;

        public void Dispose() => work.End();

        public Task RunAsync(FailoverHold hold, CancellationToken cancellationToken)
        {
            ObjectDisposedException.ThrowIf(_hasWorked, this);
            _hasWorked = true;
            work.Begin(hold);
            return Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }
}
