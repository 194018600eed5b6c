using System.Globalization;
using System.Text;
using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Namespaces;
using Membership.Tests;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class GroupFailureTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Permission_denied_is_reported_even_if_the_daemon_ends_the_call_immediately()
    {
        var folder = Directory.CreateTempSubdirectory("client-").FullName;
        var socket = Path.Combine(folder, "api.sock");
        await using (await GrpcServer.StartAsync(
            new GrpcServerSettings { SocketPath = socket }, endpoints => endpoints.MapGrpcService(new DenyingGroupService()),
            CancellationToken.None))
        {
            for (int attempt = 0; attempt < 300; attempt++)   // The race reports a lost connection in about one of thirty attempts.
            {
                await using var client = MembershipClient.Create(socket);
                var refused = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("orders"));
                Assert.Equal((MembershipReason.Denied, "Groups: no role"), (refused.Reason, refused.Message));
            }
        }
        Directory.Delete(folder, recursive: true);
    }

    private sealed class DenyingGroupService : GroupService.GroupServiceBase
    {
        public override Task Session(
            IAsyncStreamReader<GroupRequest> requestStream, IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context) =>
            throw new RpcException(new Status(StatusCode.PermissionDenied, "no role"));
    }

    [Fact]
    public async Task Group_is_rejoined_after_a_lost_connection_and_the_stream_marks_the_interruption()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        await group.SendAsync(Bytes("before")).WaitAsync(TestTimeout);
        var before = group.Self;

        await daemon.RestartAsNewIncarnationAsync("00000000000000b2");
        var seen = await GroupUpdateReader.ReadAsync(group, 4, TestTimeout);
        await group.SendAsync(Bytes("after")).WaitAsync(TestTimeout);
        seen.AddRange(await GroupUpdateReader.ReadAsync(group, 1, TestTimeout));

        Assert.Equal(["+1 =1", "before", "interrupted Unavailable", "+1 =1", "after"], seen.Select(GroupUpdateReader.Describe));
        Assert.True(Assert.IsType<GroupUpdate.MembersChanged>(seen[3]).IsOwnJoin);
        Assert.Equal(((GroupUpdate.MembersChanged)seen[3]).Self, group.Self);
        Assert.Equal(1U, before.Session);
    }

    [Fact]
    public async Task After_a_lost_connection_an_in_flight_send_is_indeterminate_and_a_queued_send_is_not()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.SendGate = new TaskCompletionSource();
        await using var client = daemon.CreateClient(options => options with { GroupOutstandingMax = 1 });
        await using var group = await client.JoinAsync("orders");
        var written = group.SendAsync(Bytes("written"));
        await Eventually.HoldsAsync("a message in flight", () => written.IsCompleted || client.OutstandingGroupMessages == 1);
        var waiting = group.SendAsync(Bytes("waiting"));

        await daemon.StopAsync();

        var indeterminate = await Assert.ThrowsAsync<GroupSendException>(() => written.WaitAsync(TestTimeout));
        var unsent = await Assert.ThrowsAsync<GroupSendException>(() => waiting.WaitAsync(TestTimeout));
        Assert.True(indeterminate.IsIndeterminate);
        Assert.False(unsent.IsIndeterminate);
        Assert.True(indeterminate.IsTransient);
    }

    [Fact]
    public async Task Send_while_the_daemon_is_down_survives_failed_reconnects_and_then_completes()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        int lost = 0;
        await using var client = daemon.CreateClient(
            options => options with { ConnectionChanged = state => Interlocked.Add(ref lost, state.IsConnected ? 0 : 1) });
        await using var group = await client.JoinAsync("orders");
        await daemon.StopAsync();
        await Eventually.HoldsAsync("the loss of the connection", () => Volatile.Read(ref lost) > 0);

        var waiting = group.SendAsync(Bytes("a"));
        int before = Volatile.Read(ref lost);
        await Eventually.HoldsAsync("two failed reconnects", () => Volatile.Read(ref lost) > before + 1);
        await daemon.ListenAsync();

        await waiting.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Rejected_message_is_a_definite_failure_and_does_not_affect_other_messages()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.RejectedPayload = "b";
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");

        var sends = new[] { "a", "b", "c" }.Select(text => group.SendAsync(Bytes(text))).ToArray();

        await sends[0].WaitAsync(TestTimeout);
        await sends[2].WaitAsync(TestTimeout);
        var refused = await Assert.ThrowsAsync<GroupSendException>(() => sends[1]);
        Assert.False(refused.IsIndeterminate);
        Assert.Contains("the message is not wanted", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Oversized_message_is_rejected_before_it_is_sent()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.MessageBytesMax = 100;
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");

        var tooLarge = await Assert.ThrowsAsync<GroupSendException>(() => group.SendAsync(new byte[101]));

        Assert.Equal((MembershipReason.LimitReached, false), (tooLarge.Reason, tooLarge.IsIndeterminate));
        await group.SendAsync(new byte[100]).WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Send_to_an_unresponsive_daemon_times_out_with_an_indeterminate_outcome()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.SendGate = new TaskCompletionSource();
        var time = new ControlledClock();
        await using var client = daemon.CreateClient(
            options => options with { SendTimeout = TimeSpan.FromMilliseconds(300), TimeProvider = time });
        await using var group = await client.JoinAsync("orders");

        var slow = await Assert.ThrowsAsync<GroupSendException>(
            () => time.AdvanceUntilCompletedAsync(group.SendAsync(Bytes("a")), TimeSpan.FromMilliseconds(100)));
        daemon.Groups.SendGate.SetResult();   // Lets the client leave the group.

        Assert.Equal((MembershipReason.TimedOut, true), (slow.Reason, slow.IsIndeterminate));
    }

    [Fact]
    public async Task Cancelled_send_that_was_still_queued_is_never_delivered()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.SendGate = new TaskCompletionSource();
        await using var client = daemon.CreateClient(options => options with { GroupOutstandingMax = 1 });
        await using var group = await client.JoinAsync("orders");
        var first = group.SendAsync(Bytes("first"));
        using var cancel = new CancellationTokenSource();
        var second = group.SendAsync(Bytes("second"), cancellationToken: cancel.Token);
        var third = group.SendAsync(Bytes("third"));

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => second.WaitAsync(TestTimeout));
        daemon.Groups.SendGate.SetResult();
        await Task.WhenAll(first, third).WaitAsync(TestTimeout);

        Assert.Equal(
            ["+1 =1", "first", "third"], (await GroupUpdateReader.ReadAsync(group, 3, TestTimeout)).Select(GroupUpdateReader.Describe));
    }

    [Fact]
    public async Task Lost_connection_ends_the_group_permanently_when_reconnecting_is_disabled()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { ReconnectFor = TimeSpan.Zero });
        await using var group = await client.JoinAsync("orders");

        await daemon.StopAsync();

        var ended = await ReadUntilFailureAsync(group).WaitAsync(TestTimeout);
        Assert.Equal(MembershipReason.Unavailable, ended.Reason);
        var unsent = await Assert.ThrowsAsync<GroupSendException>(() => group.SendAsync(Bytes("a")));
        Assert.False(unsent.IsIndeterminate);
    }

    [Fact]
    public async Task ConnectionChanged_throwing_on_disconnect_ends_the_groups_but_a_later_join_succeeds()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(
            options => options with { ConnectionChanged = state => Assert.True(state.IsConnected, "the callback broke") });
        await using var group = await client.JoinAsync("orders");

        await daemon.StopAsync();

        var ended = await ReadUntilFailureAsync(group).WaitAsync(TestTimeout);
        Assert.Equal(MembershipReason.Internal, ended.Reason);
        Assert.Contains("ConnectionChanged threw: the callback broke", ended.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<GroupSendException>(() => group.SendAsync(Bytes("a")));
        await daemon.ListenAsync();
        await using var next = await client.JoinAsync("orders").WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task ConnectionChanged_throwing_on_connect_fails_the_join_without_a_retry()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(
            options => options with { ConnectionChanged = static _ => throw new InvalidOperationException("the callback broke") });

        var refused = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("orders").WaitAsync(TestTimeout));

        Assert.Equal(MembershipReason.Internal, refused.Reason);
        Assert.Contains("ConnectionChanged threw: the callback broke", refused.Message, StringComparison.Ordinal);
        Assert.Equal(1, daemon.Groups.OpenedSessionCount);
    }

    [Fact]
    public async Task Client_that_does_not_read_buffers_no_more_than_its_flow_control_window()
    {
        const int window = 64 * 1024;
        await using var daemon = await FakeDaemon.StartAsync();
        await using var slow = daemon.CreateClient(options => options with { GroupWindowBytes = window });
        await using var sender = daemon.CreateClient();
        await using var reading = await slow.JoinAsync("orders");
        await using var sending = await sender.JoinAsync("orders", new GroupOptions { WithoutUpdates = true });

        for (int number = 0; number < 200; number++) await sending.SendAsync(CreateNumberedPayload(number, 1000)).WaitAsync(TestTimeout);
        Assert.True(daemon.Groups.InFlightBytesMax <= window, $"{daemon.Groups.InFlightBytesMax} bytes in flight");
        Assert.True(slow.GroupBytesUnread is > window / 2 and <= window, $"{slow.GroupBytesUnread} bytes unread");

        var seen = await GroupUpdateReader.ReadAsync(reading, 202, TestTimeout);
        Assert.Equal(
            Enumerable.Range(0, 200),
            seen.OfType<GroupUpdate.Message>().Select(message => int.Parse(message.Text, CultureInfo.InvariantCulture)));
        await Eventually.HoldsAsync("the return of all credit", () => daemon.Groups.InFlightBytes == 0);
        Assert.Equal(0, slow.GroupBytesUnread);
    }

    [Fact]
    public async Task Disconnected_slow_client_reconnects_only_after_reading_its_buffered_updates()
    {
        const int window = 64 * 1024;
        await using var daemon = await FakeDaemon.StartAsync();
        await using var slow = daemon.CreateClient(options => options with { GroupWindowBytes = window });
        await using var sender = daemon.CreateClient();
        await using var reading = await slow.JoinAsync("orders");
        await using (var sending = await sender.JoinAsync("orders", new GroupOptions { WithoutUpdates = true }))
        {
            for (int number = 0; number < 200; number++)
                await sending.SendAsync(CreateNumberedPayload(number, 1000)).WaitAsync(TestTimeout);
        }
        await sender.DisposeAsync();
        await Eventually.HoldsAsync("a nearly full window", () => slow.GroupBytesUnread > window * 9 / 10);

        daemon.Groups.DisconnectAll();
        var seen = new List<GroupUpdate>();
        using var limit = new CancellationTokenSource(TestTimeout);
        await foreach (var update in reading.ReadAllAsync(limit.Token))
        {
            if (seen.Count == 0) Assert.Equal(2, daemon.Groups.OpenedSessionCount);   // The client has not reconnected yet.
            seen.Add(update);
            if (seen.Count > 3 && update is GroupUpdate.MembersChanged) break;
        }

        Assert.Equal(3, daemon.Groups.OpenedSessionCount);
        Assert.Equal("interrupted CutOff", GroupUpdateReader.Describe(seen[^2]));
        Assert.Equal("+1 =1", GroupUpdateReader.Describe(seen[^1]));
    }

    [Fact]
    public async Task Leaving_a_group_during_a_rejoin_removes_the_member_at_the_daemon()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var group = await client.JoinAsync("orders");
        await daemon.StopAsync();
        daemon.Groups.JoinGate = new TaskCompletionSource();
        await daemon.ListenAsync();
        await Eventually.HoldsAsync("a waiting join", () => daemon.Groups.WaitingJoinCount == 1);

        var leaving = group.DisposeAsync().AsTask();
        daemon.Groups.JoinGate.SetResult();
        await leaving.WaitAsync(TestTimeout);

        await Eventually.HoldsAsync("an empty group", () => daemon.Groups.CountMembers("orders") == 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]   // The reader is still processing the first update.
    public async Task Leaving_a_group_with_a_full_window_discards_unread_updates_and_completes(bool isBusy)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var slow = daemon.CreateClient(
            options => options with { GroupWindowBytes = 64 * 1024, CallTimeout = TimeSpan.FromMinutes(10) });
        await using var sender = daemon.CreateClient();
        var unread = await slow.JoinAsync("orders");
        await using var sending = await sender.JoinAsync("orders", new GroupOptions { WithoutUpdates = true });
        for (int number = 0; number < 200; number++) await sending.SendAsync(CreateNumberedPayload(number, 1000)).WaitAsync(TestTimeout);

        await using var reader = unread.ReadAllAsync().GetAsyncEnumerator();
        if (isBusy) await reader.MoveNextAsync();
        await unread.DisposeAsync().AsTask().WaitAsync(TestTimeout);

        Assert.Equal(0, slow.GroupBytesUnread);
    }

    [Fact]
    public async Task Slow_reader_returns_flow_control_credit_after_each_update()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        for (int number = 0; number < 9; number++) await group.SendAsync(Bytes("a")).WaitAsync(TestTimeout);
        await using var updates = group.ReadAllAsync().GetAsyncEnumerator();
        await updates.MoveNextAsync();
        long before = daemon.Groups.InFlightBytes;

        await Task.Delay(TimeSpan.FromSeconds(0.6));   // Simulates slow processing, which the reader measures in real time.
        await updates.MoveNextAsync();

        await Eventually.HoldsAsync("returned credit", () => daemon.Groups.InFlightBytes < before);
    }

    private static Task<MembershipException> ReadUntilFailureAsync(ProcessGroup group) =>
        Assert.ThrowsAsync<MembershipException>(async () =>
        {
            await foreach (var _ in group.ReadAllAsync()) { }
        });

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static byte[] CreateNumberedPayload(int number, int size) => Bytes(number.ToString(CultureInfo.InvariantCulture).PadLeft(size));
}
