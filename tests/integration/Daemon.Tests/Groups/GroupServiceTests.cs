using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Tests;
using Membership.Tests.Groups;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests group sessions over real Unix sockets, with one or more nodes running in the test process.</summary>
public class GroupServiceTests
{
    /// <summary>Whether the sessions in these tests switch from gRPC to the local fast-path socket.</summary>
    protected virtual bool UsesFastPath => false;

    [Fact]
    public async Task Client_that_joins_and_sends_gets_its_join_event_its_own_message_and_a_receipt()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await OpenAsync(daemons[0]);

        await session.JoinAsync("chat", handle: 7);
        await session.SendAsync("hello", handle: 7);
        var joined = await session.NextMembershipAsync();
        var message = await session.NextMessageAsync();
        await session.SendAsync("again", handle: 7);
        var receipt = Assert.Single(await session.ReadReceiptsAsync(1));

        Assert.Equal((7U, "chat", Proto.GroupReason.Join), (joined.Handle, joined.Group, joined.Reason));
        Assert.Equal([session.Self], joined.Members);
        Assert.Equal(joined.Members, joined.Joined);
        Assert.Equal((uint)Environment.ProcessId, session.Self.Pid);
        Assert.Equal((7U, "hello", session.Self, 5U), (message.Handle, message.Payload.ToStringUtf8(), message.Sender, message.Size));
        Assert.Equal((joined.View.Number, joined.View.Id), (message.ViewNumber, message.RingId));
        Assert.Equal("", receipt.Failure);
        Assert.NotEqual(0UL, receipt.Seq);
    }

    [Fact]
    public async Task Members_on_three_nodes_get_the_same_messages_in_the_same_order()
    {
        const int PerSession = 500;
        await using var daemons = await InProcessCluster.StartAsync(3);
        var sessions = new List<TestGroupSession>();
        foreach (var daemon in daemons.Nodes)
        {
            sessions.Add(await OpenAsync(daemon));
            await sessions[^1].JoinAsync("orders");
        }
        foreach (var session in sessions) await session.WaitForMemberCountAsync(3);

        foreach (var session in sessions)
        {
            for (var i = 0; i < PerSession; i += 50)
                await session.SendAsync(Enumerable.Range(i, 50).Select(n => ByteString.CopyFromUtf8($"{session.Self.Node}:{n}")));
        }
        var seen = await Task.WhenAll(sessions.Select(session => ReadMessagesAsync(session, 3 * PerSession)));

        Assert.Equal(seen[0], seen[1]);
        Assert.Equal(seen[0], seen[2]);
        Assert.Equal(3 * PerSession, seen[0].Distinct().Count());
        foreach (var node in new[] { 1, 2, 3 })
            Assert.Equal(
                Enumerable.Range(0, PerSession).Select(n => $"{node}:{n}"),
                seen[0].Select(m => m.Text).Where(t => t.StartsWith($"{node}:", StringComparison.Ordinal)));
        foreach (var session in sessions) await session.DisposeAsync();
    }

    [Fact]
    public async Task Receipts_arrive_in_order_and_match_the_log_positions_that_other_members_see()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var sender = await OpenAsync(daemons[0]);
        await using var reader = await OpenAsync(daemons[1]);
        await reader.JoinAsync("g");
        await reader.WaitForMemberCountAsync(1);
        await sender.JoinAsync("g", withoutOwn: true);
        await reader.WaitForMemberCountAsync(2);

        await sender.SendAsync(Enumerable.Range(0, 1000).Select(n => ByteString.CopyFromUtf8($"{n}")), level: Proto.DeliveryLevel.Safe);
        var receipts = await sender.ReadReceiptsAsync(1000);
        var messages = new List<Proto.GroupMessage>();
        while (messages.Count < 1000) messages.Add(await reader.NextMessageAsync());

        Assert.Equal(messages.Select(m => (m.Counter, m.Seq, m.Index)), receipts.Select(r => (r.Counter, r.Seq, r.Index)));
        Assert.Equal(Enumerable.Range(0, 1000).Select(n => $"{n}"), messages.Select(m => m.Payload.ToStringUtf8()));
        Assert.Equal(messages[0].RingId, receipts[0].RingId);
        Assert.All(messages, m => Assert.Equal(Proto.DeliveryLevel.Safe, m.Level));
        Assert.All(messages.Skip(1), m => Assert.Equal("", m.RingId));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Session_that_ends_without_leaving_is_promptly_reported_to_others_as_process_down()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var observer = await OpenAsync(daemons[1]);
        await observer.JoinAsync("g");
        await observer.WaitForMemberCountAsync(1);
        var dying = await OpenAsync(daemons[0]);
        await dying.JoinAsync("g");
        await observer.WaitForMemberCountAsync(2);

        await dying.DisposeAsync();
        var change = await observer.NextMembershipAsync().WaitAsync(TimeSpan.FromSeconds(2));

        Assert.Equal((Proto.GroupReason.ProcessDown, 1), (change.Reason, change.Members.Count));
        Assert.Equal([dying.Self], change.Left);
    }

    [Fact]
    public async Task Leave_is_the_last_event_of_a_membership_and_frees_the_handle()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await OpenAsync(daemons[0]);

        await session.JoinAsync("g");
        await session.SendAsync("before");
        await session.LeaveAsync();
        await session.SendAsync("after");
        List<Proto.GroupEvent> events = [];
        Proto.GroupRefused? refused = null;
        while (refused is null || events.Count(e => e.EventCase == Proto.GroupEvent.EventOneofCase.Membership) < 2)
        {
            var groupEvent = await session.NextEventAsync();
            refused ??= groupEvent.Refused;
            if (groupEvent.Position > 0) events.Add(groupEvent);
        }
        await session.JoinAsync("h");
        var again = await session.NextMembershipAsync();

        Assert.Equal(["membership", "message", "membership"], events.Select(e => e.EventCase.ToString().ToLowerInvariant()));
        Assert.Equal(
            ("before", Proto.GroupReason.Leave, 0),
            (events[1].Message.Payload.ToStringUtf8(), events[2].Membership.Reason, events[2].Membership.Members.Count));
        Assert.Equal((1U, "NOT_JOINED"), (refused.Handle, refused.Reason));
        Assert.Equal((1U, "h"), (again.Handle, again.Group));
    }

    [Theory]
    [InlineData("")]
    [InlineData("\u001b[31mred")]
    [InlineData("two\nlines")]
    [InlineData(" leading")]
    [InlineData("right\u202eleft")]
    public async Task Invalid_group_name_is_rejected_with_a_reason_and_the_session_stays_open(string name)
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await OpenAsync(daemons[0]);

        await session.JoinAsync(name, handle: 3);
        var refused = await session.NextRejectionAsync();
        await session.JoinAsync("good", handle: 3);
        var joined = await session.NextMembershipAsync();

        Assert.Equal((3U, "GROUP_NAME"), (refused.Handle, refused.Reason));
        Assert.DoesNotContain('\u001b', refused.Message);
        Assert.Equal("good", joined.Group);
    }

    [Fact]
    public async Task Join_is_rejected_for_an_overlong_name_a_handle_in_use_or_a_group_already_joined()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await OpenAsync(daemons[0]);

        await session.JoinAsync(new string('x', 4096), handle: 1);
        var tooLong = await session.NextRejectionAsync();
        await session.JoinAsync("a", handle: 1);
        await session.JoinAsync("b", handle: 1);
        var inUse = await session.NextRejectionAsync();
        await session.JoinAsync("a", handle: 2);
        var twice = await session.NextRejectionAsync();

        Assert.Equal(["GROUP_NAME", "HANDLE_IN_USE", "ALREADY_JOINED"], new[] { tooLong, inUse, twice }.Select(r => r.Reason));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Message_of_16_MiB_is_delivered_intact_and_one_byte_more_is_rejected()
    {
        const int Max = 16 * 1024 * 1024;
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var sender = await OpenAsync(daemons[0]);
        await using var reader = await OpenAsync(daemons[1]);
        await reader.JoinAsync("g");
        await reader.WaitForMemberCountAsync(1);
        await sender.JoinAsync("g");
        await reader.WaitForMemberCountAsync(2);
        var bytes = new byte[Max];
        new Random(1).NextBytes(bytes);

        await sender.SendAsync([ByteString.CopyFrom(new byte[Max + 1]), ByteString.CopyFrom(bytes)]);
        var receipts = await sender.ReadReceiptsAsync(2);
        var message = await reader.NextMessageAsync();

        Assert.Contains("16777216 bytes", receipts[0].Failure, StringComparison.Ordinal);
        Assert.Equal("", receipts[1].Failure);
        Assert.True(message.Payload.Span.SequenceEqual(bytes), "the payload differs");
        Assert.Equal((ulong)Max, sender.OpenedResponse.MessageBytesMax);
    }

    [Fact]
    public async Task Call_fails_if_its_first_request_does_not_open_the_session()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        using var call = daemons[0].CreateGroupClient(channel).Session();
        await call.RequestStream.WriteAsync(new Proto.GroupRequest { Join = new Proto.JoinGroup { Handle = 1, Group = "g" } });

        var refused = await Assert.ThrowsAsync<RpcException>(
            () => call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));

        Assert.Equal((StatusCode.InvalidArgument, "NOT_OPENED"), (refused.StatusCode, RichError.From(refused)?.Reason));
    }

    [Fact]
    public async Task Node_at_its_membership_limit_rejects_a_join_and_accepts_it_after_a_leave()
    {
        await using var daemons = await InProcessCluster.StartAsync(1, maxMemberships: 3);
        await using var first = await OpenAsync(daemons[0]);
        await using var second = await OpenAsync(daemons[0]);
        for (uint handle = 1; handle <= 3; handle++) await first.JoinAsync($"g{handle}", handle);
        for (var joined = 0; joined < 3; joined++) await first.NextMembershipAsync();

        await second.JoinAsync("g4", handle: 9);
        var refused = await second.NextRejectionAsync();
        await first.LeaveAsync(2);
        Assert.Equal(Proto.GroupReason.Leave, (await first.NextMembershipAsync()).Reason);
        await second.JoinAsync("g4", handle: 9);
        var accepted = await second.WaitForMemberCountAsync(1);

        Assert.Equal((9U, "MEMBERSHIPS_LIMIT"), (refused.Handle, refused.Reason));
        Assert.Contains("has reached its limit of group memberships", refused.Message, StringComparison.Ordinal);
        Assert.Equal("g4", accepted.Group);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Daemon_rejects_joins_with_the_same_codes_and_messages_as_a_test_cluster()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();

        await JoinRejectionAssertions.AssertJoinRejectionsAsync(daemons[0].CreateGroupClient(channel));
    }

    [Theory]
    [InlineData(Proto.DeliveryLevel.Agreed)]
    [InlineData(Proto.DeliveryLevel.Safe)]
    public async Task When_a_node_leaves_exactly_the_messages_with_a_successful_receipt_are_delivered(Proto.DeliveryLevel level)
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var reader = await OpenAsync(daemons[1]);
        await reader.JoinAsync("g");
        await reader.WaitForMemberCountAsync(1);
        // One task writes, another one reads.
        await using var sender = await OpenAsync(daemons[0], window: uint.MaxValue, givesCredit: false);
        await sender.JoinAsync("g", withoutOwn: true);
        await reader.WaitForMemberCountAsync(2);
        var sending = SendUntilSessionEndsAsync(sender, level);
        var receiving = ReadMessagesUntilMemberLeavesAsync(reader, sender.Self);
        var receipts = new List<Proto.Receipt>();
        var firstReceipt = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var end = ReadReceiptsUntilSessionEndsAsync(sender, receipts, firstReceipt);
        await Task.WhenAny(end, firstReceipt.Task).WaitAsync(InProcessCluster.WaitTimeout);

        await daemons[0].LeaveAsync();
        var failure = await end.WaitAsync(InProcessCluster.WaitTimeout);
        var sent = await sending.WaitAsync(InProcessCluster.WaitTimeout);
        var delivered = await receiving.WaitAsync(InProcessCluster.WaitTimeout);

        Assert.Equal((StatusCode.Unavailable, "NODE_LEAVING"), (failure.StatusCode, RichError.From(failure)?.Reason));
        Assert.InRange(receipts.Count, 1, sent);
        var ordered = receipts.TakeWhile(receipt => receipt.Failure.Length == 0).ToList();
        // No message is delivered after one that failed.
        Assert.All(receipts.Skip(ordered.Count), receipt => Assert.NotEqual("", receipt.Failure));
        Assert.DoesNotContain(receipts, receipt => receipt.Failure.Contains("unknown", StringComparison.OrdinalIgnoreCase));
        Assert.Equal(ordered.Select(receipt => (receipt.Seq, receipt.Index)), delivered.Select(message => (message.Seq, message.Index)));
        Assert.Equal(
            Enumerable.Range(0, ordered.Count).Select(number => $"{number}"),
            delivered.Select(message => message.Payload.ToStringUtf8().TrimEnd()));
    }

    [Fact]
    public async Task Call_that_does_not_open_its_session_times_out_while_an_open_session_continues()
    {
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        using var channel = daemons[0].OpenChannel();
        await using var opened = await OpenAsync(daemons[0]);
        using var silent = daemons[0].CreateGroupClient(channel).Session();

        var timedOut = await Assert.ThrowsAsync<RpcException>(
            () => time.AdvanceUntilCompletedAsync(silent.ResponseStream.MoveNext(CancellationToken.None), TimeSpan.FromSeconds(1)));
        await opened.JoinAsync("g");
        await opened.WaitForMemberCountAsync(1);

        Assert.Equal(
            (StatusCode.DeadlineExceeded, "NOT_OPENED_IN_TIME", "5000"),
            (timedOut.StatusCode, RichError.From(timedOut)?.Reason, RichError.From(timedOut)?.Metadata["limit_ms"]));
        Assert.Equal(1, daemons[0].Groups.SessionCount);
    }

    [Fact]
    public async Task ListGroups_paginates_and_GetGroup_returns_the_members_or_not_found()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var session = await OpenAsync(daemons[0]);
        for (uint i = 0; i < 25; i++) await session.JoinAsync($"g{i:d2}", handle: i + 1);
        for (var i = 0; i < 25; i++) await session.NextMembershipAsync();
        await using var other = await OpenAsync(daemons[1]);
        await other.JoinAsync("g03");
        await other.WaitForMemberCountAsync(2);
        using var channel = daemons[1].OpenChannel();
        var client = daemons[1].CreateGroupClient(channel);

        var first = await client.ListGroupsAsync(new Proto.ListGroupsRequest { Limit = 10 });
        var last = await client.ListGroupsAsync(new Proto.ListGroupsRequest { After = "g19", WithMembers = true });
        var one = await client.GetGroupAsync(new Proto.GetGroupRequest { Group = "g03" });
        var missing = await Assert.ThrowsAsync<RpcException>(
            async () => await client.GetGroupAsync(new Proto.GetGroupRequest { Group = "nobody\nhere" }));

        Assert.Equal((10, "g00", "g09", true), (first.Groups.Count, first.Groups[0].Name, first.Groups[^1].Name, first.More));
        Assert.Equal((5, "g20", false), (last.Groups.Count, last.Groups[0].Name, last.More));
        Assert.All(last.Groups, g => Assert.Equal([session.Self], g.Members));
        Assert.Equal([session.Self, other.Self], one.Group.Members);
        Assert.Equal((StatusCode.NotFound, "GROUP_NOT_FOUND"), (missing.StatusCode, RichError.From(missing)?.Reason));
        Assert.DoesNotContain('\n', missing.Status.Detail);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Watch_on_a_node_without_members_gets_the_member_list_changes_and_messages(bool payloads)
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var session = await OpenAsync(daemons[0]);
        await session.JoinAsync("g");
        await session.WaitForMemberCountAsync(1);
        using var channel = daemons[1].OpenChannel();
        using var watch = daemons[1].CreateGroupClient(channel)
            .WatchGroup(new Proto.WatchGroupRequest { Group = "g", Payloads = payloads });
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
        var initialMembership = Assert.Single(watch.ResponseStream.Current.Events).Membership;

        await session.SendAsync("hello");
        await session.LeaveAsync();
        List<Proto.GroupEvent> events = [];
        List<ByteString> hashes = [];
        while (events.Count < 2)
        {
            Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
            events.AddRange(watch.ResponseStream.Current.Events);
            hashes.AddRange(watch.ResponseStream.Current.Sha256);
        }

        Assert.Equal(("g", session.Self), (initialMembership.Group, Assert.Single(initialMembership.Members)));
        Assert.Equal(
            (payloads ? "hello" : "", 5U, session.Self),
            (events[0].Message.Payload.ToStringUtf8(), events[0].Message.Size, events[0].Message.Sender));
        Assert.Equal((Proto.GroupReason.Leave, 0), (events[1].Membership.Reason, events[1].Membership.Members.Count));
        if (payloads) Assert.Empty(hashes);
        else Assert.Equal(System.Security.Cryptography.SHA256.HashData("hello"u8)[..8], Assert.Single(hashes));
    }

    private Task<TestGroupSession> OpenAsync(InProcessDaemon daemon, uint window = 0, bool givesCredit = true) =>
        TestGroupSession.OpenAsync(daemon, window, givesCredit, usesFastPath: UsesFastPath);

    private static async Task<int> SendUntilSessionEndsAsync(TestGroupSession session, Proto.DeliveryLevel level)
    {
        for (var sent = 0; ; sent += 20)
        {
            try
            {
                // Large payloads, so that many messages queue up for the ring.
                await session.SendAsync(
                    Enumerable.Range(sent, 20).Select(number => ByteString.CopyFromUtf8($"{number}".PadRight(16 * 1024))), level: level);
            }
            catch (Exception ended) when (ended is RpcException or InvalidOperationException)
            {
                return sent + 20;   // an upper bound: the daemon may or may not have accepted the last batch
            }
        }
    }

    private static async Task<RpcException> ReadReceiptsUntilSessionEndsAsync(
        TestGroupSession session, List<Proto.Receipt> receipts, TaskCompletionSource firstReceipt)
    {
        try
        {
            while (true)
            {
                receipts.AddRange((await session.NextEventAsync(Proto.GroupEvent.EventOneofCase.Receipts)).Receipts.Receipts);
                firstReceipt.TrySetResult();   // messages are being delivered, and more are in flight
            }
        }
        catch (RpcException ended)
        {
            return ended;
        }
    }

    private static async Task<List<Proto.GroupMessage>> ReadMessagesUntilMemberLeavesAsync(
        TestGroupSession session, Proto.GroupMember leavingMember)
    {
        List<Proto.GroupMessage> messages = [];
        while (true)
        {
            var groupEvent = await session.NextEventAsync();
            if (groupEvent.EventCase == Proto.GroupEvent.EventOneofCase.Message) messages.Add(groupEvent.Message);
            else if (groupEvent.EventCase == Proto.GroupEvent.EventOneofCase.Membership
                && groupEvent.Membership.Left.Contains(leavingMember))
                return messages;
        }
    }

    private static async Task<List<(string Text, ulong Seq, uint Index)>> ReadMessagesAsync(TestGroupSession session, int count)
    {
        List<(string, ulong, uint)> messages = [];
        while (messages.Count < count)
        {
            var message = await session.NextMessageAsync();
            messages.Add((message.Payload.ToStringUtf8(), message.Seq, message.Index));
        }
        return messages;
    }
}
