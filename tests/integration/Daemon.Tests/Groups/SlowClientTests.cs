using Google.Protobuf;
using Membership.Daemon.Groups;
using Membership.Tests;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests that a client that does not read loses its session, and that the daemon and its other clients are not affected.</summary>
public class SlowClientTests
{
    /// <summary>Whether the sessions in these tests switch from gRPC to the local fast-path socket.</summary>
    protected virtual bool UsesFastPath => false;

    private static readonly TimeSpan DisconnectDeadline = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan OneTick = TimeSpan.FromTicks(1);

    [Fact]
    public async Task Client_that_grants_no_credit_gets_one_window_and_is_disconnected_without_affecting_others()
    {
        const int Messages = 400;
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        await using var readingSession = await OpenAsync(daemons[0]);
        await readingSession.JoinAsync("g");
        await readingSession.WaitForMemberCountAsync(1);
        await using var noCreditSession = await OpenAsync(daemons[0], window: 64 * 1024, givesCredit: false);
        await noCreditSession.JoinAsync("g");
        await readingSession.WaitForMemberCountAsync(2);

        await SendAsync(readingSession, Messages);
        await ReadMessagesAsync(readingSession, Messages);
        var messages = await ReadFullWindowAsync(noCreditSession);
        time.Advance(GroupSession.StallTimeout - OneTick);
        await time.WaitForTimersAsync(DisconnectDeadline - GroupSession.StallTimeout);   // The check for stalled clients has run.
        var early = await ReadUntilRejectionAsync(noCreditSession);
        time.Advance(DisconnectDeadline - GroupSession.StallTimeout + OneTick);
        var end = await noCreditSession.NextEventAsync();
        var leaveEvent = await readingSession.NextMembershipAsync();

        Assert.InRange(messages.Count, 50, 70);
        Assert.Empty(early);
        Assert.Equal(messages[^1].Position, end.Cut?.Resume);
        Assert.Contains("credit", end.Cut?.Reason, StringComparison.Ordinal);
        Assert.Equal((Proto.GroupReason.ProcessDown, 1), (leaveEvent.Reason, leaveEvent.Members.Count));
        Assert.Null(await noCreditSession.NextEventOrNullAsync());
    }

    [Fact]
    public async Task Client_that_does_not_read_is_removed_from_its_groups_within_five_seconds()
    {
        const int Messages = 4096;
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        await using var readingSession = await OpenAsync(daemons[0], window: uint.MaxValue, givesCredit: false);
        await readingSession.JoinAsync("g");
        await readingSession.WaitForMemberCountAsync(1);
        await using var stalledSession = await OpenAsync(daemons[0], window: uint.MaxValue, givesCredit: false);
        await stalledSession.JoinAsync("g");
        await readingSession.WaitForMemberCountAsync(2);

        var reading = ReadMessagesAsync(readingSession, Messages);
        await SendAsync(readingSession, Messages);
        await reading;
        await SendUntilBacklogGrowsAsync(daemons[0].Groups, readingSession);
        time.Advance(GroupSession.StallTimeout - OneTick);
        await time.WaitForTimersAsync(DisconnectDeadline - GroupSession.StallTimeout);   // The check for stalled clients has run.
        await SendAsync(readingSession, 1);
        var early = await ReadUntilMessageAsync(readingSession);
        time.Advance(DisconnectDeadline - GroupSession.StallTimeout + OneTick);
        var change = await readingSession.NextMembershipAsync();

        Assert.DoesNotContain(Proto.GroupEvent.EventOneofCase.Membership, early);
        Assert.Equal((Proto.GroupReason.ProcessDown, stalledSession.Self), (change.Reason, Assert.Single(change.Left)));
        Proto.GroupEvent? last = null;
        while (await stalledSession.NextEventOrNullAsync() is { } groupEvent) last = groupEvent;
        Assert.Contains("did not read from its stream", last?.Cut?.Reason, StringComparison.Ordinal);
        Assert.Equal(1, daemons[0].Groups.SessionCount);
    }

    [Fact]
    public async Task Credit_granted_by_protobuf_event_sizes_never_exhausts_the_window()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await OpenAsync(daemons[0], window: 200);
        await session.JoinAsync("g");
        await session.WaitForMemberCountAsync(1);

        for (var sent = 0; sent < 300; sent++)
        {
            await SendAsync(session, 1);
            await ReadMessagesAsync(session, 1);
        }
    }

    [Fact]
    public async Task Excess_credit_is_ignored_and_flow_control_continues_with_valid_credit()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await OpenAsync(daemons[0], window: 16 * 1024);
        await session.WriteRequestAsync(new Proto.GroupRequest { Credit = new Proto.Credit { Bytes = ulong.MaxValue } });
        await session.JoinAsync("g");
        await session.WaitForMemberCountAsync(1);

        await session.SendAsync(Enumerable.Range(0, 500).Select(_ => ByteString.CopyFrom(new byte[1024])));

        for (var received = 0; received < 500; received++) Assert.Equal(1024, (await session.NextMessageAsync()).Payload.Length);
    }

    private Task<TestGroupSession> OpenAsync(InProcessDaemon daemon, uint window = 0, bool givesCredit = true) =>
        TestGroupSession.OpenAsync(daemon, window, givesCredit, usesFastPath: UsesFastPath);

    private static async Task SendAsync(TestGroupSession session, int messages)
    {
        const int BatchSize = 256;
        for (var sent = 0; sent < messages; sent += BatchSize)
            await session.SendAsync(
                Enumerable.Range(0, Math.Min(BatchSize, messages - sent)).Select(_ => ByteString.CopyFrom(new byte[1024])));
    }

    private static async Task ReadMessagesAsync(TestGroupSession session, int count)
    {
        for (var received = 0; received < count; received++) await session.NextMessageAsync();
    }

    // Reads up to the next message and returns the kinds of the events that came before it.
    private static async Task<List<Proto.GroupEvent.EventOneofCase>> ReadUntilMessageAsync(TestGroupSession session)
    {
        List<Proto.GroupEvent.EventOneofCase> before = [];
        while (true)
        {
            var groupEvent = await session.NextEventAsync();
            if (groupEvent.EventCase == Proto.GroupEvent.EventOneofCase.Message) return before;
            before.Add(groupEvent.EventCase);
        }
    }

    // Reads the messages that fit into the flow-control window. The same loop writes rejections and events, so a rejection with no event
    // before it shows that the session is waiting for credit.
    private static async Task<List<Proto.GroupEvent>> ReadFullWindowAsync(TestGroupSession session)
    {
        List<Proto.GroupEvent> window = [];
        for (var isFull = false; !isFull;)
        {
            var more = await ReadUntilRejectionAsync(session);
            isFull = window.Count > 0 && more.Count == 0;
            window.AddRange(more);
        }
        return [.. window.Where(groupEvent => groupEvent.EventCase == Proto.GroupEvent.EventOneofCase.Message)];
    }

    // Sends a join that is always rejected, and returns the events that arrive before the rejection.
    private static async Task<List<Proto.GroupEvent>> ReadUntilRejectionAsync(TestGroupSession session)
    {
        List<Proto.GroupEvent> before = [];
        await session.JoinAsync("", handle: 99);
        while (true)
        {
            var groupEvent = await session.NextEventAsync();
            if (groupEvent.EventCase == Proto.GroupEvent.EventOneofCase.Refused) return before;
            before.Add(groupEvent);
        }
    }

    // Sends messages until one of them increases the unread backlog, which shows that the stalled client's transport buffers are full.
    private static async Task SendUntilBacklogGrowsAsync(GroupApi groups, TestGroupSession sender)
    {
        while (true)
        {
            var before = groups.ClientStats.QueuedBytes;
            await SendAsync(sender, 1);
            await sender.NextMessageAsync();
            if (before > 0 && groups.ClientStats.QueuedBytes >= before + 1024) return;
        }
    }
}
