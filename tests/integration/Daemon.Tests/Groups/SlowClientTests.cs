using Google.Protobuf;
using Membership.Daemon.Groups;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests that a client that does not read loses its session, and that the daemon and its other clients are not affected.</summary>
public class SlowClientTests
{
    /// <summary>Whether the sessions in these tests switch from gRPC to the local fast-path socket.</summary>
    protected virtual bool UsesLane => false;

    private static readonly TimeSpan Promised = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Moment = TimeSpan.FromTicks(1);

    [Fact]
    public async Task A_client_that_gives_no_credit_gets_its_window_then_a_cut_and_others_get_everything()
    {
        const int Messages = 400;
        var time = new HandTime();
        await using var daemons = await TestDaemons.StartAsync(1, time);
        await using var good = await OpenAsync(daemons[0]);
        await good.JoinAsync("g");
        await good.UntilMembersAsync(1);
        await using var stingy = await OpenAsync(daemons[0], window: 64 * 1024, givesCredit: false);
        await stingy.JoinAsync("g");
        await good.UntilMembersAsync(2);

        await SendAsync(good, Messages);
        await MessagesAsync(good, Messages);
        var messages = await WindowAsync(stingy);
        time.Pass(GroupSession.StallTimeout - Moment);
        var early = await UntilRefusedAsync(stingy);
        time.Pass(Promised - GroupSession.StallTimeout + Moment);
        var end = await stingy.NextAsync();
        var gone = await good.NextMembershipAsync();

        Assert.InRange(messages.Count, 50, 70);
        Assert.Empty(early);
        Assert.Equal(messages[^1].Position, end.Cut?.Resume);
        Assert.Contains("credit", end.Cut?.Reason, StringComparison.Ordinal);
        Assert.Equal((Proto.GroupReason.ProcessDown, 1), (gone.Reason, gone.Members.Count));
        Assert.Null(await stingy.NextOrEndAsync());
    }

    [Fact]
    public async Task A_client_that_does_not_read_at_all_is_out_of_its_groups_within_five_seconds()
    {
        const int Messages = 4096;
        var time = new HandTime();
        await using var daemons = await TestDaemons.StartAsync(1, time);
        await using var good = await OpenAsync(daemons[0], window: uint.MaxValue, givesCredit: false);
        await good.JoinAsync("g");
        await good.UntilMembersAsync(1);
        await using var deaf = await OpenAsync(daemons[0], window: uint.MaxValue, givesCredit: false);
        await deaf.JoinAsync("g");
        await good.UntilMembersAsync(2);

        var reading = MessagesAsync(good, Messages);
        await SendAsync(good, Messages);
        await reading;
        await StandsStillAsync(daemons[0].Groups, good);
        time.Pass(GroupSession.StallTimeout - Moment);
        await SendAsync(good, 1);
        var early = await UntilMessageAsync(good);
        time.Pass(Promised - GroupSession.StallTimeout + Moment);
        var change = await good.NextMembershipAsync();

        Assert.DoesNotContain(Proto.GroupEvent.EventOneofCase.Membership, early);
        Assert.Equal((Proto.GroupReason.ProcessDown, deaf.Self), (change.Reason, Assert.Single(change.Left)));
        Proto.GroupEvent? last = null;
        while (await deaf.NextOrEndAsync() is { } happened) last = happened;
        Assert.Contains("did not read from its stream", last?.Cut?.Reason, StringComparison.Ordinal);
        Assert.Equal(1, daemons[0].Groups.SessionCount);
    }

    [Fact]
    public async Task Credit_by_the_lengths_that_protobuf_would_write_lasts_for_ever()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        await using var session = await OpenAsync(daemons[0], window: 200);
        await session.JoinAsync("g");
        await session.UntilMembersAsync(1);

        for (var sent = 0; sent < 300; sent++)
        {
            await SendAsync(session, 1);
            await MessagesAsync(session, 1);
        }
    }

    [Fact]
    public async Task Credit_beyond_what_was_sent_counts_for_nothing_and_the_window_goes_on_with_true_credit()
    {
        await using var daemons = await TestDaemons.StartAsync(1);
        await using var session = await OpenAsync(daemons[0], window: 16 * 1024);
        await session.AskAsync(new Proto.GroupRequest { Credit = new Proto.Credit { Bytes = ulong.MaxValue } });
        await session.JoinAsync("g");
        await session.UntilMembersAsync(1);

        await session.SendAsync(Enumerable.Range(0, 500).Select(_ => ByteString.CopyFrom(new byte[1024])));

        for (var got = 0; got < 500; got++) Assert.Equal(1024, (await session.NextMessageAsync()).Payload.Length);
    }

    private Task<TestSession> OpenAsync(TestDaemon daemon, uint window = 0, bool givesCredit = true) => TestSession.OpenAsync(daemon, window, givesCredit, usesLane: UsesLane);

    private static async Task SendAsync(TestSession session, int messages)
    {
        const int AtOnce = 256;
        for (var sent = 0; sent < messages; sent += AtOnce) await session.SendAsync(Enumerable.Range(0, Math.Min(AtOnce, messages - sent)).Select(_ => ByteString.CopyFrom(new byte[1024])));
    }

    private static async Task MessagesAsync(TestSession session, int count)
    {
        for (var got = 0; got < count; got++) await session.NextMessageAsync();
    }

    // Reads up to the next message and returns the kinds of the events that came before it.
    private static async Task<List<Proto.GroupEvent.EventOneofCase>> UntilMessageAsync(TestSession session)
    {
        List<Proto.GroupEvent.EventOneofCase> before = [];
        while (true)
        {
            var happened = await session.NextAsync();
            if (happened.EventCase == Proto.GroupEvent.EventOneofCase.Message) return before;
            before.Add(happened.EventCase);
        }
    }

    // Reads the messages that fit into the flow-control window. The same loop writes rejections and events, so a rejection with no event before it shows that the session is waiting for credit.
    private static async Task<List<Proto.GroupEvent>> WindowAsync(TestSession session)
    {
        List<Proto.GroupEvent> window = [];
        for (var isFull = false; !isFull;)
        {
            var more = await UntilRefusedAsync(session);
            isFull = window.Count > 0 && more.Count == 0;
            window.AddRange(more);
        }
        return [.. window.Where(happened => happened.EventCase == Proto.GroupEvent.EventOneofCase.Message)];
    }

    // Sends a join that is always rejected, and returns the events that arrive before the rejection.
    private static async Task<List<Proto.GroupEvent>> UntilRefusedAsync(TestSession session)
    {
        List<Proto.GroupEvent> before = [];
        await session.JoinAsync("", handle: 99);
        while (true)
        {
            var happened = await session.NextAsync();
            if (happened.EventCase == Proto.GroupEvent.EventOneofCase.Refused) return before;
            before.Add(happened);
        }
    }

    // Sends messages until one of them increases the unread backlog, which shows that the stalled client's transport buffers are full.
    private static async Task StandsStillAsync(GroupApi groups, TestSession sender)
    {
        while (true)
        {
            var before = groups.Clients.QueuedBytes;
            await SendAsync(sender, 1);
            await sender.NextMessageAsync();
            if (before > 0 && groups.Clients.QueuedBytes >= before + 1024) return;
        }
    }
}
