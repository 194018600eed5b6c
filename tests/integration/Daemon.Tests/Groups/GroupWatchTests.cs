using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Daemon.Groups;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Namespaces;
using Membership.Tests;
using Microsoft.Extensions.Time.Testing;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>
/// Tests resuming a group watch after a disconnect or a lost connection. The watch either continues without gaps or duplicates, or fails
/// with an error that says why it cannot.
/// </summary>
public sealed class GroupWatchTests
{
    private static readonly TimeSpan OneTick = TimeSpan.FromTicks(1);

    [Fact]
    public async Task Watch_resumed_after_any_position_returns_the_later_events_and_then_live_ones()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        await using var sender = await TestGroupSession.OpenAsync(daemons[1]);
        await sender.JoinAsync("g");
        await sender.JoinAsync("other", handle: 2);
        await sender.WaitForMemberCountAsync(1);
        await sender.WaitForMemberCountAsync(1);
        using var channel = daemons[0].OpenChannel();
        await using var first = await GroupWatchClient.BeginAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", Payloads = true });
        await using var otherGroupWatch = await GroupWatchClient.BeginAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "other", Payloads = true });
        for (var i = 0; i < 40; i++) await sender.SendAsync($"{i}", handle: i % 4 == 0 ? 2U : 1U);
        await sender.SendAsync([ByteString.CopyFrom(new byte[40_000])]);   // large enough to be stored outside the circular buffer
        await sender.LeaveAsync();
        var all = await first.ReadUntilAsync(groupEvent => groupEvent.Membership is { Members.Count: 0 });
        Assert.Equal(33, all.Count);   // the initial membership, 30 small messages, the large message and the leave

        for (var at = 0; at < all.Count; at++)
        {
            await using var again = await GroupWatchClient.BeginAsync(
                daemons[0], channel,
                new Proto.WatchGroupRequest { Group = "g", Payloads = true, AfterPosition = all[at].Position, Boot = first.Incarnation });
            foreach (var expected in all.Skip(at + 1)) Assert.Equal(Summarize(expected), Summarize(await again.NextAsync()));
            if (at == all.Count - 1)
            {
                await sender.JoinAsync("g", handle: 3);
                Assert.Single((await again.NextAsync()).Membership.Members);
            }
        }

        static (ulong, long, string, int) Summarize(Proto.GroupEvent groupEvent) =>
            (groupEvent.Position, groupEvent.TNs, groupEvent.Message?.Payload.ToStringUtf8() ?? $"{groupEvent.Membership.Reason}",
                (int)(groupEvent.Message?.Seq ?? 0));
    }

    [Fact]
    public async Task Watch_starts_with_a_resumable_position_even_if_the_group_has_had_no_events()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        await using var first = await GroupWatchClient.BeginAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = "g" });
        var begin = await first.NextAsync();
        await first.DisposeAsync();
        await using var session = await TestGroupSession.OpenAsync(daemons[0]);
        await session.JoinAsync("g");
        await session.WaitForMemberCountAsync(1);

        await using var again = await GroupWatchClient.BeginAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = begin.Position, Boot = first.Incarnation });

        Assert.NotEqual(0UL, begin.Position);
        Assert.Equal(Proto.GroupReason.Join, (await again.NextAsync()).Membership.Reason);
    }

    [Fact]
    public async Task Unresumable_positions_fail_with_the_error_codes_of_Subscribe_and_the_oldest_position()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();
        await using var watch = await GroupWatchClient.BeginAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = "other" });
        var last = (await watch.NextAsync()).Position;

        var notRecorded = await ExpectOutOfRangeAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = last, Boot = watch.Incarnation });
        await using var begun = await GroupWatchClient.BeginAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = "g" });
        var since = (await begun.NextAsync()).Position;
        var before = await ExpectOutOfRangeAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = last });
        var ahead = await ExpectOutOfRangeAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = since + 1 });
        var beyondAll = await ExpectOutOfRangeAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = ulong.MaxValue });
        var otherIncarnation = await ExpectOutOfRangeAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = since, Boot = "00000000000000ff" });
        await OverwriteLogAsync(daemons[0], "g");
        var overwritten = await ExpectOutOfRangeAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g", AfterPosition = since });

        Assert.Equal(("POSITION_GONE", "0"), (notRecorded.Reason, notRecorded.Oldest));
        Assert.Contains("group g was not recorded continuously since position", notRecorded.Sentence, StringComparison.Ordinal);
        Assert.Equal(("POSITION_GONE", $"{since}"), (before.Reason, before.Oldest));
        Assert.Contains(
            $"Restart the watch with after_position {since}, or with 0 for new events only.", before.Sentence, StringComparison.Ordinal);
        Assert.Equal(("POSITION_AHEAD", $"{since}"), (ahead.Reason, ahead.Oldest));
        Assert.Equal(("POSITION_AHEAD", $"{since}"), (beyondAll.Reason, beyondAll.Oldest));
        Assert.Equal(("POSITION_GONE", "0"), (otherIncarnation.Reason, otherIncarnation.Oldest));
        Assert.Contains(watch.Incarnation, otherIncarnation.Sentence, StringComparison.Ordinal);
        Assert.Equal("POSITION_GONE", overwritten.Reason);
        Assert.Contains("no longer available", overwritten.Sentence, StringComparison.Ordinal);
        await using var resumed = await GroupWatchClient.BeginAsync(
            daemons[0], channel,
            new Proto.WatchGroupRequest { Group = "g", AfterPosition = ulong.Parse(overwritten.Oldest), Payloads = true });
        Assert.Equal(ulong.Parse(overwritten.Oldest) + 1, (await resumed.NextAsync()).Position);
    }

    [Fact]
    public async Task Stalled_watch_is_disconnected_and_can_resume_from_the_position_in_the_notice()
    {
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        await using var sender = await TestGroupSession.OpenAsync(daemons[0]);
        var writer = new BlockingWriter();
        var watching = daemons[0].Groups.WatchGroup(
            new Proto.WatchGroupRequest { Group = "g", Payloads = true }, writer, new StubServerCallContext());
        await writer.Blocked.WaitAsync(InProcessCluster.WaitTimeout);
        await sender.JoinAsync("g");
        await sender.WaitForMemberCountAsync(1);
        await sender.SendAsync("1");
        await sender.NextMessageAsync();

        time.Advance(GroupSession.StallTimeout - OneTick);
        await time.WaitForTimersAsync(TimeSpan.FromSeconds(1));   // The check for stalled clients has run.
        Assert.Equal(0, daemons[0].Groups.ClientStats.DisconnectedAsSlow);
        time.Advance(TimeSpan.FromSeconds(1));
        await Eventually.HoldsAsync("the log line about the disconnect", () => daemons[0].Log.GetLines(6018).Count == 1);
        writer.Release();
        await watching.WaitAsync(InProcessCluster.WaitTimeout);
        await sender.LeaveAsync();
        Assert.Empty((await sender.NextMembershipAsync()).Members);
        await using var other = await TestGroupSession.OpenAsync(daemons[0]);
        await other.JoinAsync("g");
        await other.WaitForMemberCountAsync(1);
        using var channel = daemons[0].OpenChannel();
        var cut = writer.Events[^1].Cut;
        await using var again = await GroupWatchClient.BeginAsync(
            daemons[0], channel,
            new Proto.WatchGroupRequest { Group = "g", Payloads = true, AfterPosition = cut.Resume, Boot = writer.Incarnation });
        var missed = await again.ReadUntilAsync(groupEvent => groupEvent.Membership?.Joined.Contains(other.Self) == true);

        Assert.Equal(
            (1, "did not read"),
            (daemons[0].Groups.ClientStats.DisconnectedAsSlow,
                cut.Reason.Contains("did not read", StringComparison.Ordinal) ? "did not read" : cut.Reason));
        Assert.Contains($"Restart the watch with after_position {cut.Resume}.", cut.Reason, StringComparison.Ordinal);
        // The first event is the initial membership.
        var all = writer.Events.Where(groupEvent => groupEvent.Cut is null).Concat(missed).Skip(1).ToList();
        Assert.Equal(all.Select(groupEvent => groupEvent.Position).Distinct().Order(), all.Select(groupEvent => groupEvent.Position));
        Assert.Equal(
            ["join", "1", "leave", "join"],
            all.Select(groupEvent => groupEvent.Message?.Payload.ToStringUtf8() ?? $"{groupEvent.Membership.Reason}".ToLowerInvariant()));
    }

    [Fact]
    public async Task Watch_that_does_not_read_its_disconnect_notice_fails_with_instructions_to_resume()
    {
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        var writer = new BlockingWriter();
        var watching = daemons[0].Groups.WatchGroup(new Proto.WatchGroupRequest { Group = "g" }, writer, new StubServerCallContext());
        await writer.Blocked.WaitAsync(InProcessCluster.WaitTimeout);

        await time.AdvanceUntilAsync("the end of the watch", TimeSpan.FromSeconds(5), () => watching.IsCompleted);

        var ended = await Assert.ThrowsAsync<RpcException>(() => watching);
        Assert.Equal((StatusCode.ResourceExhausted, "WATCH_CUT"), (ended.StatusCode, RichError.From(ended)?.Reason));
        Assert.Contains("Restart the watch after the position of the last event received.", ended.Status.Detail, StringComparison.Ordinal);
        Assert.Equal(0, daemons[0].Groups.WatchCount);
    }

    [Fact]
    public async Task Disconnected_session_can_read_the_events_it_missed_up_to_its_next_join()
    {
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(2, time);
        await using var sender = await TestGroupSession.OpenAsync(daemons[1], window: uint.MaxValue, givesCredit: false);
        await sender.JoinAsync("g");
        await sender.WaitForMemberCountAsync(1);
        await using var noCreditSession = await TestGroupSession.OpenAsync(daemons[0], window: 8 * 1024, givesCredit: false);
        await noCreditSession.JoinAsync("g");
        await sender.WaitForMemberCountAsync(2);
        await sender.SendAsync(Enumerable.Range(0, 50).Select(number => ByteString.CopyFromUtf8($"{number}".PadRight(1000))));
        await sender.ReadReceiptsAsync(50);
        var (sessionEvents, cut) = await ReadUntilDisconnectedAsync(noCreditSession, time);

        await sender.SendAsync("while nobody here was in it");
        await sender.ReadReceiptsAsync(1);
        await using var again = await TestGroupSession.OpenAsync(daemons[0]);
        await again.JoinAsync("g");
        var join = await again.NextEventAsync(Proto.GroupEvent.EventOneofCase.Membership);
        using var channel = daemons[0].OpenChannel();
        await using var watch = await GroupWatchClient.BeginAsync(
            daemons[0], channel,
            new Proto.WatchGroupRequest { Group = "g", Payloads = true, AfterPosition = cut.Resume, Boot = again.OpenedResponse.Boot });
        var missed = await watch.ReadUntilAsync(groupEvent => groupEvent.Position >= join.Position);

        Assert.Contains(
            "Open a new session and rejoin. To read a group's missed events, call WatchGroup with payloads after that position", cut.Reason,
            StringComparison.Ordinal);
        Assert.Equal(sessionEvents[^1].Position, cut.Resume);
        Assert.Equal(join.Position, missed[^1].Position);
        var texts = sessionEvents.Concat(missed)
            .Where(groupEvent => groupEvent.Message is not null)
            .Select(groupEvent => groupEvent.Message.Payload.ToStringUtf8().TrimEnd());
        Assert.Equal([.. Enumerable.Range(0, 50).Select(number => $"{number}"), "while nobody here was in it"], texts);
        Assert.Equal(
            [Proto.GroupReason.Join, Proto.GroupReason.ProcessDown, Proto.GroupReason.Join],
            sessionEvents.Concat(missed)
                .Where(groupEvent => groupEvent.Membership is not null)
                .Select(groupEvent => groupEvent.Membership.Reason));
    }

    [Fact]
    public async Task Group_is_retained_for_thirty_seconds_after_its_last_client_disconnects()
    {
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        using var channel = daemons[0].OpenChannel();
        await using var watch = await GroupWatchClient.BeginAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = "g" });
        var begin = (await watch.NextAsync()).Position;
        await watch.DisposeAsync();
        await Eventually.HoldsAsync("the end of the watch", () => daemons[0].Groups.WatchCount == 0);
        var request = new Proto.WatchGroupRequest { Group = "g", AfterPosition = begin };

        time.Advance(RetainedGroups.RetentionPeriod - RetainedGroups.ExpiryCheckInterval);
        await using (var early = await GroupWatchClient.BeginAsync(daemons[0], channel, request))
            Assert.Equal(watch.Incarnation, early.Incarnation);
        await Eventually.HoldsAsync("the end of the watch", () => daemons[0].Groups.WatchCount == 0);
        // The retention period counts from the most recent watch.
        time.Advance(RetainedGroups.RetentionPeriod - RetainedGroups.ExpiryCheckInterval);
        await using (var later = await GroupWatchClient.BeginAsync(daemons[0], channel, request))
            Assert.Equal(watch.Incarnation, later.Incarnation);
        await Eventually.HoldsAsync("the end of the watch", () => daemons[0].Groups.WatchCount == 0);
        await time.AdvanceUntilAsync(
            "the expiry of the group", RetainedGroups.RetentionPeriod + RetainedGroups.ExpiryCheckInterval,
            () => !daemons[0].Groups.HasRetainedGroups);

        Assert.Equal("POSITION_GONE", (await ExpectOutOfRangeAsync(daemons[0], channel, request)).Reason);
    }

    [Fact]
    public async Task At_the_retention_limit_the_daemon_keeps_the_most_recently_disconnected_groups()
    {
        await using var daemons = await InProcessCluster.StartAsync(1, new FakeTimeProvider());
        using var channel = daemons[0].OpenChannel();
        ulong first = 0;
        for (var i = 0; i <= RetainedGroups.RetainedGroupsMax; i++)
        {
            await using var watch = await GroupWatchClient.BeginAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = $"g{i}" });
            var begin = (await watch.NextAsync()).Position;
            if (i == 0) first = begin;
            await watch.DisposeAsync();
            await Eventually.HoldsAsync("the end of the watch", () => daemons[0].Groups.WatchCount == 0);
        }

        Assert.Equal(
            "0",
            (await ExpectOutOfRangeAsync(daemons[0], channel, new Proto.WatchGroupRequest { Group = "g0", AfterPosition = first })).Oldest);
        await using var second = await GroupWatchClient.BeginAsync(
            daemons[0], channel, new Proto.WatchGroupRequest { Group = "g1", AfterPosition = first + 1 });
    }

    private static async Task<(List<Proto.GroupEvent> Events, Proto.Cut Cut)> ReadUntilDisconnectedAsync(
        TestGroupSession session, ControlledClock time)
    {
        List<Proto.GroupEvent> events = [];
        while (true)
        {
            var groupEvent = await time.AdvanceUntilCompletedAsync(session.NextEventAsync(), GroupSession.StallTimeout / 4);
            if (groupEvent.Cut is { } cut) return (events, cut);
            if (groupEvent.Position > 0) events.Add(groupEvent);
        }
    }

    private static async Task<(string? Reason, string Oldest, string Sentence)> ExpectOutOfRangeAsync(
        InProcessDaemon daemon, GrpcChannel channel, Proto.WatchGroupRequest request)
    {
        using var call = daemon.CreateGroupClient(channel).WatchGroup(request);
        var refused = await Assert.ThrowsAsync<RpcException>(
            () => call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
        Assert.Equal(StatusCode.OutOfRange, refused.StatusCode);
        var error = RichError.From(refused);
        return (error?.Reason, error?.Metadata["oldest_position"] ?? "", refused.Status.Detail);
    }

    private static async Task OverwriteLogAsync(InProcessDaemon daemon, string group)
    {
        await using var sender = await TestGroupSession.OpenAsync(daemon);
        await sender.JoinAsync(group, withoutOwn: true);
        await sender.WaitForMemberCountAsync(1);
        var payload = ByteString.CopyFrom(new byte[16 * 1000]);
        for (var sent = 0; sent < 1200; sent += 100)
        {
            await sender.SendAsync(Enumerable.Repeat(payload, 100));
            await sender.ReadReceiptsAsync(100);
        }
    }

    /// <summary>A WatchGroup client that has received its first response.</summary>
    private sealed class GroupWatchClient : IAsyncDisposable
    {
        private readonly AsyncServerStreamingCall<Proto.WatchGroupResponse> _call;
        private readonly Queue<Proto.GroupEvent> _events = new();

        private GroupWatchClient(AsyncServerStreamingCall<Proto.WatchGroupResponse> call) => _call = call;

        public string Incarnation { get; private set; } = "";

        public static async Task<GroupWatchClient> BeginAsync(InProcessDaemon daemon, GrpcChannel channel, Proto.WatchGroupRequest request)
        {
            var watch = new GroupWatchClient(daemon.CreateGroupClient(channel).WatchGroup(request));
            await watch.ReadResponseAsync();
            watch.Incarnation = watch._call.ResponseStream.Current.Boot;
            Assert.Equal(16, watch.Incarnation.Length);
            return watch;
        }

        public async Task<Proto.GroupEvent> NextAsync()
        {
            while (_events.Count == 0) await ReadResponseAsync();
            return _events.Dequeue();
        }

        /// <summary>Reads events up to and including the first one that satisfies the predicate.</summary>
        public async Task<List<Proto.GroupEvent>> ReadUntilAsync(Func<Proto.GroupEvent, bool> isLast)
        {
            List<Proto.GroupEvent> events = [];
            do events.Add(await NextAsync());
            while (!isLast(events[^1]));
            return events;
        }

        public ValueTask DisposeAsync()
        {
            _call.Dispose();
            return ValueTask.CompletedTask;
        }

        private async Task ReadResponseAsync()
        {
            Assert.True(await _call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(InProcessCluster.WaitTimeout));
            foreach (var groupEvent in _call.ResponseStream.Current.Events) _events.Enqueue(groupEvent);
        }
    }

    /// <summary>
    /// A fake WatchGroup response stream that blocks the first write until the test releases it. Later writes complete immediately.
    /// </summary>
    private sealed class BlockingWriter : IServerStreamWriter<EncodedResponse>
    {
        private readonly TaskCompletionSource _blocked = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Blocked => _blocked.Task;

        public List<Proto.GroupEvent> Events { get; } = [];

        public string Incarnation { get; private set; } = "";

        public WriteOptions? WriteOptions { get; set; }

        public void Release() => _released.SetResult();

        public Task WriteAsync(EncodedResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(EncodedResponse message, CancellationToken cancellationToken)
        {
            var response = Proto.WatchGroupResponse.Parser.ParseFrom(message.Bytes.Span);
            if (response.Boot.Length > 0) Incarnation = response.Boot;
            Events.AddRange(response.Events);
            _blocked.TrySetResult();
            return _released.Task.WaitAsync(cancellationToken);
        }
    }
}
