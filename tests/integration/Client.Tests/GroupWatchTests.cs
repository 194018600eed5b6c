using Grpc.Core;
using Membership.Grpc.Errors;
using Xunit;

namespace Membership.Client.Tests;

public sealed class GroupWatchTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Group_watch_resumes_after_lost_connections_without_gaps_or_duplicates(bool daemonSendsDuplicates)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.SendsDuplicates = daemonSendsDuplicates;
        await using var client = daemon.CreateClient(options => options with { ConnectFor = TestTimeout });
        await using var watch = client.WatchGroupAsync("g").GetAsyncEnumerator();
        var beginning = Assert.IsType<GroupUpdate.MembersChanged>(await NextAsync(watch));
        Assert.Equal((1UL, default), (beginning.StreamPosition, beginning.Self));

        int read = 0;
        for (int round = 1; round <= 3; round++)
        {
            for (int number = 0; number < 20; number++) daemon.Groups.Deliver($"{(20 * (round - 1)) + number}");
            while (read < 15 * round) await NextMessageAsync();
            await daemon.DropConnectionsAsync();
        }
        while (read < 60) await NextMessageAsync();

        async Task NextMessageAsync()
        {
            var message = Assert.IsType<GroupUpdate.Message>(await NextAsync(watch));
            Assert.Equal(($"{read}", (ulong)read + 2, "1.1.00000000"), (message.Text, message.StreamPosition, message.Position.RingId));
            read++;
        }

        Assert.All(daemon.Groups.WatchRequests.Skip(1), request =>
            Assert.Equal(("g", true, "00000000000000a1"), (request.Group, request.Payloads, request.Boot)));
        Assert.InRange(daemon.Groups.WatchRequests.Count, 2, 40);
    }

    [Fact]
    public async Task Disconnected_watch_delivers_earlier_events_and_then_reports_its_resume_position()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var watch = client.WatchGroupAsync("g").GetAsyncEnumerator();
        await NextAsync(watch);
        daemon.Groups.Deliver("a");
        Assert.Equal(2UL, (await NextAsync(watch)).StreamPosition);

        daemon.Groups.DisconnectWatches(2);
        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(() => watch.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        daemon.Groups.Deliver("b");

        Assert.Equal((2UL, 2UL, MembershipReason.CutOff), (disconnect.ResumePosition, disconnect.LastPosition, disconnect.Reason));
        Assert.Contains("read too slowly", disconnect.Message, StringComparison.Ordinal);
        await using var again = client.WatchGroupAsync("g", new GroupWatchOptions { AfterPosition = disconnect.ResumePosition })
            .GetAsyncEnumerator();
        Assert.Equal("b", Assert.IsType<GroupUpdate.Message>(await NextAsync(again)).Text);
    }

    [Fact]
    public async Task Watch_whose_position_was_overwritten_reports_the_oldest_resumable_position()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var watch = client.WatchGroupAsync("g").GetAsyncEnumerator();
        await NextAsync(watch);

        await daemon.StopAsync();
        for (int number = 0; number < 9; number++) daemon.Groups.Deliver($"{number}");
        daemon.Groups.LastOverwrittenPosition = 7;
        await daemon.ListenAsync();
        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(() => watch.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        Assert.Equal((7UL, 1UL, "POSITION_GONE"), (disconnect.ResumePosition, disconnect.LastPosition, disconnect.Word));
    }

    [Fact]
    public async Task Watch_disconnected_by_an_error_status_can_resume_at_its_last_position()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var watch = client.WatchGroupAsync("g").GetAsyncEnumerator();
        await NextAsync(watch);
        daemon.Groups.Deliver("a");
        await NextAsync(watch);

        daemon.Groups.EndWatches(RichError.Of(StatusCode.ResourceExhausted, "WATCH_CUT", "the client did not read").ToException());
        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(() => watch.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        Assert.Equal((2UL, 2UL), (disconnect.ResumePosition, disconnect.LastPosition));
    }

    [Fact]
    public async Task Daemon_restart_ends_the_watch_because_positions_start_over()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var watch = client.WatchGroupAsync("g").GetAsyncEnumerator();
        await NextAsync(watch);

        var next = watch.MoveNextAsync().AsTask();
        await daemon.RestartAsNewIncarnationAsync("00000000000000b2");
        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(() => next.WaitAsync(TestTimeout));

        Assert.Equal((0UL, 1UL), (disconnect.ResumePosition, disconnect.LastPosition));
    }

    [Fact]
    public async Task HeadersOnly_watch_returns_size_and_hash_instead_of_the_payload()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var watch = client.WatchGroupAsync("g", new GroupWatchOptions { HeadersOnly = true }).GetAsyncEnumerator();
        await NextAsync(watch);
        daemon.Groups.Deliver("hello");

        var message = Assert.IsType<GroupUpdate.Message>(await NextAsync(watch));

        Assert.Equal((0, 5U), (message.Payload.Length, message.Size));
        Assert.Equal("2cf24dba5fb0a30e", System.Convert.ToHexStringLower(message.Sha256.Span));
    }

    [Fact]
    public async Task Interruption_reports_the_position_and_incarnation_needed_to_read_missed_events()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { ConnectFor = TestTimeout });
        await using var group = await client.JoinAsync("g").WaitAsync(TestTimeout);
        await using var updates = group.ReadAllAsync().GetAsyncEnumerator();
        await group.SendAsync("1"u8.ToArray()).WaitAsync(TestTimeout);
        await group.SendAsync("2"u8.ToArray()).WaitAsync(TestTimeout);
        ulong last = 0;
        for (int update = 0; update < 3; update++) last = (await NextAsync(updates)).StreamPosition;

        daemon.Groups.DisconnectAll();
        var interrupted = Assert.IsType<GroupUpdate.Interrupted>(await NextAsync(updates));

        Assert.Equal(
            (last, "00000000000000a1", MembershipReason.CutOff), (interrupted.StreamPosition, interrupted.Boot, interrupted.Cause.Reason));
        Assert.NotEqual(0UL, last);
        Assert.True(Assert.IsType<GroupUpdate.MembersChanged>(await NextAsync(updates)).IsOwnJoin);
    }

    private static async Task<GroupUpdate> NextAsync(IAsyncEnumerator<GroupUpdate> updates)
    {
        Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        return updates.Current;
    }
}
