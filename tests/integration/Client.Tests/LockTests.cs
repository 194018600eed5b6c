using System.Threading.Channels;
using Membership.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Membership.Client.Tests;

public sealed class LockTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task A_lock_is_lost_by_the_clock_of_its_program_and_never_comes_back()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.Time = TimeSpan.FromMilliseconds(200);
        await using var client = daemon.Client();
        var (call, _, held) = await HoldAsync(daemon, client);
        Assert.Equal(("orders", 7UL, true), (held.Name, held.FencingToken, held.IsHeld));

        call.Time = null;
        await EndAsync(held.Lost);
        daemon.Locks.Time = TimeSpan.FromMinutes(1);
        call.Time = daemon.Locks.Time;

        Assert.False(held.IsHeld);
        var next = client.Locks.AcquireAsync("orders");
        var another = await NextCallAsync(daemon);
        await another.GrantAsync(await another.NextAsync(), 8);
        Assert.Equal(8UL, (await next.WaitAsync(Patience)).FencingToken);
        Assert.False(held.IsHeld);
    }

    [Fact]
    public async Task Without_time_nothing_is_held()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.Time = TimeSpan.Zero;
        await using var client = daemon.Client();
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        await call.GrantAsync(asked, 7);
        await call.WantAsync(asked);
        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Use.Request);   // This request shows that the client has processed the grant.
        Assert.False(acquiring.IsCompleted);

        call.Time = TimeSpan.FromMinutes(1);
        Assert.True((await acquiring.WaitAsync(Patience)).IsHeld);
    }

    [Fact]
    public async Task What_was_given_back_is_taken_again_without_a_message_until_somebody_else_wants_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var (call, asked, first) = await HoldAsync(daemon, client, takings: 2);
        await first.DisposeAsync();
        Assert.False(first.IsHeld);
        var second = await client.Locks.AcquireAsync("orders").WaitAsync(Patience);
        Assert.Equal((8UL, true, false), (second.FencingToken, second.IsHeld, first.IsHeld));
        await first.DisposeAsync();
        Assert.True(second.IsHeld);

        await call.WantAsync(asked);
        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Use.Request);
        await second.DisposeAsync();
        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Release.Request);
    }

    [Fact]
    public async Task A_lock_that_comes_when_nobody_waits_for_it_any_more_is_given_back()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        using var patience = new CancellationTokenSource();
        var acquiring = client.Locks.AcquireAsync("orders", cancellationToken: patience.Token);
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        await patience.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => acquiring);
        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Release.Request);

        await call.GrantAsync(asked, 7);

        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Release.Request);
    }

    [Fact]
    public async Task A_lock_that_is_only_kept_goes_to_who_asks_for_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var (call, asked, held) = await HoldAsync(daemon, client, takings: 2);
        await held.DisposeAsync();
        await call.WantAsync(asked);
        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Release.Request);
        _ = client.Locks.AcquireAsync("orders");
        Assert.Equal("orders", (await call.NextAsync()).Acquire.Name);
    }

    [Fact]
    public async Task Who_waits_no_longer_gets_no_lock_later()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        using var stop = new CancellationTokenSource();
        var acquiring = client.Locks.AcquireAsync("orders", stop.Token);
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => acquiring.WaitAsync(Patience));
        Assert.Equal(asked.Acquire.Request, (await call.NextAsync()).Release.Request);
    }

    [Fact]
    public async Task A_refusal_is_null_or_says_why()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var trying = client.Locks.TryAcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        await call.RefuseAsync(await call.NextAsync(), LockRefusal.Busy);
        Assert.Null(await trying.WaitAsync(Patience));
        trying = client.Locks.TryAcquireReaderAsync("orders");
        var reader = await call.NextAsync();
        Assert.Equal((LockMode.ProtectedRead, true), (reader.Acquire.Mode, reader.Acquire.NoWait));
        await call.RefuseAsync(reader, LockRefusal.Busy);
        Assert.Null(await trying.WaitAsync(Patience));
        trying = client.Locks.TryAcquireAsync("orders");
        await call.RefuseAsync(await call.NextAsync(), LockRefusal.NotQuorate);
        Assert.Equal(MembershipReason.NotPossibleNow, (await Assert.ThrowsAsync<MembershipException>(() => trying.WaitAsync(Patience))).Reason);
        await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.AcquireAsync(new string('a', LockClient.NameBytesMax + 1)));
    }

    [Fact]
    public async Task Who_waits_when_a_session_ends_asks_in_the_next_one_and_who_holds_has_lost()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var (call, _, held) = await HoldAsync(daemon, client);
        var waiting = client.Locks.AcquireAsync("mail");
        Assert.Equal("mail", (await call.NextAsync()).Acquire.Name);
        call.Break();
        await EndAsync(held.Lost);
        var next = await NextCallAsync(daemon);
        await next.GrantAsync(await next.NextAsync(), 8);
        var other = await waiting.WaitAsync(Patience);
        Assert.Equal(("mail", 8UL), (other.Name, other.FencingToken));
    }

    [Theory]
    [InlineData("daemon stops")]
    [InlineData("connection is lost")]
    [InlineData("daemon is unresponsive")]
    public async Task Locks_go_on_at_another_daemon(string why)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await FakeDaemon.StartAsync();
        (other.Locks.Name, daemon.Locks.Time, other.Locks.Time) = ("b", TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(10));
        await using var client = daemon.Client(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var (call, asked, held) = await HoldAsync(daemon, client);
        var waiting = client.Locks.AcquireAsync("mail");
        var wish = await call.NextAsync();
        held.Write([1]);
        Assert.NotNull((await call.NextAsync()).Write);

        if (why == "daemon stops") await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        else if (why == "daemon is unresponsive") call.Time = null;
        else await daemon.GoAsync();
        var next = await NextCallAsync(other);
        Assert.Equal("session 1 of a", (await next.NextAsync()).Resume.Session);
        held.Write([2]);   // Written during the migration, when no daemon receives it.
        await next.GrantAsync(asked, 7);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        HoldRequest[] said = [await next.NextAsync(), await next.NextAsync()];
        Assert.Equal(wish.Acquire, said.Single(request => request.Acquire is not null).Acquire);
        Assert.Equal(2, Assert.Single(said.Single(request => request.Write is not null).Write.Value));
        await next.GrantAsync(wish, 8);
        Assert.Equal((8UL, true), ((await waiting.WaitAsync(Patience)).FencingToken, held.IsHeld));
        Assert.False(held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task A_daemon_that_stops_has_the_locks_until_another_one_has_answered()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await FakeDaemon.StartAsync();
        await using var client = daemon.Client(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var (call, _, held) = await HoldAsync(daemon, client);
        await other.GoAsync();
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        var acquiring = client.Locks.AcquireAsync("mail");
        await call.GrantAsync(await call.NextAsync(), 8);
        Assert.True((await acquiring.WaitAsync(Patience)).IsHeld);

        await other.ListenAsync();
        await daemon.GoAsync();
        Assert.NotNull((await (await NextCallAsync(other)).NextAsync()).Resume);
        Assert.True(held.IsHeld);
    }

    [Fact]
    public async Task What_was_granted_before_there_was_time_counts_only_where_the_next_daemon_knows_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await FakeDaemon.StartAsync();
        daemon.Locks.Time = TimeSpan.Zero;
        await using var client = daemon.Client(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        await call.GrantAsync(asked, 7);
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });

        var next = await NextCallAsync(other);
        Assert.NotNull((await next.NextAsync()).Resume);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        Assert.Equal(asked.Acquire, (await next.NextAsync()).Acquire);
        await next.GrantAsync(asked, 8);
        Assert.Equal(8UL, (await acquiring.WaitAsync(Patience)).FencingToken);
    }

    [Fact]
    public async Task What_another_daemon_does_not_know_is_lost()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await FakeDaemon.StartAsync();
        await using var client = daemon.Client(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}" });
        var (_, _, held) = await HoldAsync(daemon, client);
        await daemon.GoAsync();
        var next = await NextCallAsync(other);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        await EndAsync(held.Lost);
    }

    [Fact]
    public async Task A_client_that_is_disposed_says_its_last_word()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        LockCall call;
        await using (var client = daemon.Client())
        {
            (call, _, _) = await HoldAsync(daemon, client);
        }

        await call.EndAsync();
    }

    [Fact]
    public async Task A_singleton_works_while_it_has_its_lock_and_gives_it_back_when_the_host_stops()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        var work = new Work();
        var builder = Host.CreateApplicationBuilder();
        builder.Services.AddMembership(options => (options.Endpoint, options.ReconnectDelayMin, options.ReconnectDelayMax) = (daemon.SocketPath, TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(1)));
        builder.Services.AddSingleton(work).AddClusterSingleton<Worker>("mailer");
        using var host = builder.Build();
        await host.StartAsync();

        var call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextAsync(), 7);
        Assert.Equal((7UL, false), await work.NextAsync());
        call.Break();
        Assert.Equal((7UL, true), await work.NextAsync());
        call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextAsync(), 8);
        Assert.Equal((8UL, false), await work.NextAsync());
        await host.StopAsync();
        Assert.Equal((8UL, true), await work.NextAsync());
    }

    /// <summary>Records each start and end of a worker, with its fencing token.</summary>
    private sealed class Work
    {
        private readonly Channel<(ulong Token, bool HasEnded)> _steps = Channel.CreateUnbounded<(ulong, bool)>();

        public void Add(ulong token, bool hasEnded) => _steps.Writer.TryWrite((token, hasEnded));

        public async Task<(ulong Token, bool HasEnded)> NextAsync() => await _steps.Reader.ReadAsync().AsTask().WaitAsync(Patience);
    }

    private sealed class Worker(Work work) : IClusterSingleton
    {
        public async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
        {
            work.Add(held.FencingToken, false);
            await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            work.Add(held.FencingToken, true);
        }
    }

    [Fact]
    public async Task The_first_daemon_that_answers_gives_the_locks()
    {
        await using var silent = await FakeDaemon.StartAsync();
        await using var daemon = await FakeDaemon.StartAsync();
        await silent.GoAsync();
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = $"unix://{silent.SocketPath},unix://{daemon.SocketPath}" });

        var (_, asked, _) = await HoldAsync(daemon, client);

        Assert.Equal("orders", asked.Acquire.Name);
    }

    /// <summary>Makes the client acquire the lock "orders" with fencing token 7.</summary>
    private static async Task<(LockCall Call, HoldRequest Asked, HeldLock Held)> HoldAsync(FakeDaemon daemon, MembershipClient client, uint takings = 0)
    {
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        await call.GrantAsync(asked, 7, takings);
        return (call, asked, await acquiring.WaitAsync(Patience));
    }

    private static async Task<LockCall> NextCallAsync(FakeDaemon daemon) => await daemon.Locks.Programs.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private static async Task EndAsync(CancellationToken lost)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var ending = lost.Register(ended.SetResult);
        await ended.Task.WaitAsync(Patience, CancellationToken.None);
    }
}
