using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Groups;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Metrics;
using Membership.Daemon.Streams;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Tests.Access;
using Membership.Daemon.Tests.Groups;
using Membership.Daemon.Tests.Telemetry;
using Membership.Grpc.Server.Services;
using Membership.Grpc.Unix;
using Membership.Tests;
using Microsoft.Extensions.Time.Testing;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Tests how the disconnection of a slow client is logged and counted. SlowClientTests covers the disconnection itself.</summary>
public sealed class SlowClientLogTests
{
    // These messages exceed the log's capacity. Payloads of up to 16 KiB are stored inline in the log.
    private const int OverwritingMessages = 1200;
    private const int MessageBytes = 16 * 1000;

    [Fact]
    public async Task Overrun_watch_is_counted_and_logged_as_a_slow_client_disconnect()
    {
        // The frozen clock keeps the stall timeout from disconnecting the watch first.
        await using var daemons = await InProcessCluster.StartAsync(1, new FakeTimeProvider());
        var watch = new BlockingWriter();
        var watching = daemons[0].Groups.WatchGroup(new Proto.WatchGroupRequest { Group = "g" }, watch, new StubServerCallContext());
        await watch.Blocked.WaitAsync(InProcessCluster.WaitTimeout);

        await OverwriteLogAsync(daemons[0]);
        watch.Release();
        await watching.WaitAsync(InProcessCluster.WaitTimeout);

        Assert.Contains("read too slowly", watch.Last.Cut.Reason, StringComparison.Ordinal);
        Assert.Equal(1, daemons[0].Groups.ClientStats.DisconnectedAsSlow);
        Assert.Equal(
            [
                "client unknown was disconnected from its watch of group g: the client read too slowly, "
                + "and its unread events were overwritten. For 30 s the client can restart the watch from the resume position that it was "
                + "sent. Find out why the client is not reading"
            ],
            daemons[0].Log.GetLines(6018));
    }

    [Fact]
    public async Task Disconnect_log_line_names_the_clients_session_process_and_groups()
    {
        var time = new ControlledClock();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        await using var noCreditSession = await TestGroupSession.OpenAsync(daemons[0], window: 16 * 1024, givesCredit: false);
        await noCreditSession.JoinAsync("g");
        await noCreditSession.JoinAsync("another", handle: 2);
        await noCreditSession.WaitForMemberCountAsync(1);
        await noCreditSession.WaitForMemberCountAsync(1);

        await noCreditSession.SendAsync(Enumerable.Repeat(ByteString.CopyFrom(new byte[1024]), 100));
        var cut = await time.AdvanceUntilCompletedAsync(
            noCreditSession.NextEventAsync(Proto.GroupEvent.EventOneofCase.Cut), TimeSpan.FromMilliseconds(500));

        Assert.Null(await noCreditSession.NextEventOrNullAsync());

        Assert.Contains("granted no credit", cut.Cut.Reason, StringComparison.Ordinal);
        Assert.Equal(
            [
                $"client uid:{UnixPeer.OwnUserId} pid:{Environment.ProcessId} was disconnected from its session test (another, g): "
                + $"the client granted no credit for its flow-control window of 16384 bytes for 4 s "
                    + "while events were pending. The client must open a new session and rejoin. For 30 s it can read the missed events by "
                    + "watching its groups from the resume position that it was sent. Find out why the client is not reading"],
            daemons[0].Log.GetLines(6018));
    }

    [Fact]
    public async Task Session_that_reads_slowly_but_steadily_is_not_disconnected()
    {
        const uint Window = 16 * 1024;
        var time = new FakeTimeProvider();
        await using var daemons = await InProcessCluster.StartAsync(1, time);
        await using var slow = await TestGroupSession.OpenAsync(daemons[0], Window, givesCredit: false);
        await slow.JoinAsync("g");
        var read = await slow.NextEventAsync(Proto.GroupEvent.EventOneofCase.Membership);
        await slow.SendAsync(Enumerable.Repeat(ByteString.CopyFrom(new byte[1024]), 100));
        for (var bytes = read.CalculateSize(); bytes < Window; bytes += read.CalculateSize())
            read = await slow.NextEventAsync(Proto.GroupEvent.EventOneofCase.Message);

        for (var step = 0; step < 4; step++)
        {
            time.Advance(GroupSession.StallTimeout - TimeSpan.FromSeconds(1));
            await slow.WriteRequestAsync(new Proto.GroupRequest { Credit = new Proto.Credit { Bytes = (ulong)read.CalculateSize() } });
            read = await slow.NextEventAsync(Proto.GroupEvent.EventOneofCase.Message);
        }

        Assert.Equal(0, daemons[0].Groups.ClientStats.DisconnectedAsSlow);
    }

    [Fact]
    public async Task Repeated_disconnects_are_collapsed_into_a_few_log_lines()
    {
        var (log, time) = (new RecordingLog(), new FakeTimeProvider());
        var slowClients = new SlowClientLog(log, time);
        using var open = new StreamLimiter(1, "tests are run by").AdmitStream();
        using var ended = new CancellationTokenSource();
        await ended.CancelAsync();

        for (var i = 0; i < 100; i++)
            slowClients.RecordDisconnect(open, "pid:1", "its session", "It did not read.", "It has to join again");
        for (var i = 0; i < 100; i++)
            slowClients.RecordDisconnect(open, $"pid:{i + 2}", "its session", "It did not read.", "It has to join again");
        await slowClients.RunAsync(ended.Token);

        Assert.Equal(LogRateLimiter.LinesPerSecondMax, log.GetLines(6018).Count);
        Assert.Equal(["client disconnected again: pid:1 from its session (x 99 in 10 s)"], log.GetLines(6019));
        Assert.StartsWith("91 client disconnections", Assert.Single(log.GetLines(6020)), StringComparison.Ordinal);
    }

    [Fact]
    public void Long_group_list_is_truncated_and_the_rest_is_counted()
    {
        Assert.Equal("no group", SlowClientLog.FormatGroupList([]));
        Assert.Equal("a, b", SlowClientLog.FormatGroupList(["b", "a"]));
        Assert.Equal(
            "g10, g11, g12, g13, g14, g15, g16, g17 and 12 more",
            SlowClientLog.FormatGroupList([.. Enumerable.Range(10, 20).Select(i => $"g{i}")]));
    }

    [Fact]
    public async Task Slow_client_health_check_recovers_an_hour_after_a_disconnect_without_being_polled()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var time = new FakeTimeProvider();
        var slowClients = new SlowClientLog(new RecordingLog(), time);
        node.GetClientStreamStats = () => new ClientStreamStats(0, 0, 0, 1, slowClients.TimeSinceLastDisconnect);
        using var open = new StreamLimiter(1, "tests are run by").AdmitStream();
        Assert.Null(slowClients.TimeSinceLastDisconnect);
        slowClients.RecordDisconnect(open, "pid:1", "its session", "It did not read.", "It has to join again");
        var now = HealthChecks.Evaluate(await node.Source.TakeSnapshotAsync(CancellationToken.None), HealthNames.ClientsSlow);

        time.Advance(TimeSpan.FromHours(1));
        var later = HealthChecks.Evaluate(await node.Source.TakeSnapshotAsync(CancellationToken.None), HealthNames.ClientsSlow);

        Assert.Equal(TimeSpan.FromHours(1), slowClients.TimeSinceLastDisconnect);
        Assert.Equal((false, true), (now.IsHealthy, later.IsHealthy));
    }

    private static async Task OverwriteLogAsync(InProcessDaemon daemon)
    {
        await using var sender = await TestGroupSession.OpenAsync(daemon);
        await sender.JoinAsync("g", withoutOwn: true);
        await sender.WaitForMemberCountAsync(1);
        var payload = ByteString.CopyFrom(new byte[MessageBytes]);
        for (var sent = 0; sent < OverwritingMessages; sent += 100)
        {
            await sender.SendAsync(Enumerable.Repeat(payload, 100));
            await sender.ReadReceiptsAsync(100);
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

        public Proto.GroupEvent Last { get; private set; } = new();

        public WriteOptions? WriteOptions { get; set; }

        public void Release() => _released.SetResult();

        public Task WriteAsync(EncodedResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(EncodedResponse message, CancellationToken cancellationToken)
        {
            if (Proto.WatchGroupResponse.Parser.ParseFrom(message.Bytes.Span).Events is [.., var last]) Last = last;
            _blocked.TrySetResult();
            return _released.Task;
        }
    }
}
