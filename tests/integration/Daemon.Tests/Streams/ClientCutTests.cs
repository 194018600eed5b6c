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
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Streams;

/// <summary>Tests how the disconnection of a slow client is logged and counted. SlowClientTests covers the disconnection itself.</summary>
public sealed class ClientCutTests
{
    // These messages exceed the log's capacity. Payloads of up to 16 KiB are stored inline in the log.
    private const int OverwritingMessages = 1200;
    private const int MessageBytes = 16 * 1000;

    [Fact]
    public async Task A_watch_that_is_overtaken_counts_as_cut_off()
    {
        await using var daemons = await TestDaemons.StartAsync(1, new HandTime());   // the frozen clock keeps the stall timeout from disconnecting the watch first
        var watch = new HeldWatch();
        var watching = daemons[0].Groups.WatchGroup(new Proto.WatchGroupRequest { Group = "g" }, watch, new NoContext());
        await watch.IsHeld.WaitAsync(TestDaemons.Limit);

        await OverwriteAsync(daemons[0]);
        watch.GoOn();
        await watching.WaitAsync(TestDaemons.Limit);

        Assert.Contains("read too slowly", watch.Last.Cut.Reason, StringComparison.Ordinal);
        Assert.Equal(1, daemons[0].Groups.Clients.DisconnectedAsSlow);
        Assert.Equal(
            ["client unknown was disconnected from its watch of group g: the client read too slowly, and its unread events were overwritten. For 30 s the client can restart the watch from the resume position that it was sent. Find out why the client is not reading"],
            daemons[0].Log.Of(6018));
    }

    [Fact]
    public async Task The_log_names_a_client_whose_session_is_cut_off_by_its_name_process_and_groups()
    {
        await using var daemons = await TestDaemons.StartAsync(1, new HastyTime(10));
        await using var stingy = await TestSession.OpenAsync(daemons[0], window: 16 * 1024, givesCredit: false);
        await stingy.JoinAsync("g");
        await stingy.JoinAsync("another", handle: 2);
        await stingy.UntilMembersAsync(1);
        await stingy.UntilMembersAsync(1);

        await stingy.SendAsync(Enumerable.Repeat(ByteString.CopyFrom(new byte[1024]), 100));
        var cut = await stingy.NextAsync(Proto.GroupEvent.EventOneofCase.Cut);

        Assert.Null(await stingy.NextOrEndAsync());

        Assert.Contains("granted no credit", cut.Cut.Reason, StringComparison.Ordinal);
        Assert.Equal(
            [$"client uid:{UnixPeer.OwnUserId} pid:{Environment.ProcessId} was disconnected from its session test (another, g): the client granted no credit for its flow-control window of 16384 bytes for 4 s "
                + "while events were pending. The client must open a new session and rejoin. For 30 s it can read the missed events by watching its groups from the resume position that it was sent. Find out why the client is not reading"],
            daemons[0].Log.Of(6018));
    }

    [Fact]
    public async Task A_session_that_reads_slowly_and_steadily_is_waited_for()
    {
        const uint Window = 16 * 1024;
        var time = new HandTime();
        await using var daemons = await TestDaemons.StartAsync(1, time);
        await using var slow = await TestSession.OpenAsync(daemons[0], Window, givesCredit: false);
        await slow.JoinAsync("g");
        var read = await slow.NextAsync(Proto.GroupEvent.EventOneofCase.Membership);
        await slow.SendAsync(Enumerable.Repeat(ByteString.CopyFrom(new byte[1024]), 100));
        for (var bytes = read.CalculateSize(); bytes < Window; bytes += read.CalculateSize()) read = await slow.NextAsync(Proto.GroupEvent.EventOneofCase.Message);

        for (var step = 0; step < 4; step++)
        {
            time.Pass(GroupSession.StallTimeout - TimeSpan.FromSeconds(1));
            await slow.AskAsync(new Proto.GroupRequest { Credit = new Proto.Credit { Bytes = (ulong)read.CalculateSize() } });
            read = await slow.NextAsync(Proto.GroupEvent.EventOneofCase.Message);
        }

        Assert.Equal(0, daemons[0].Groups.Clients.DisconnectedAsSlow);
    }

    [Fact]
    public async Task Clients_that_are_cut_off_again_and_again_are_a_few_lines()
    {
        var (log, time) = (new RecordingLog(), new HandTime());
        var cuts = new SlowClientLog(log, time);
        using var open = new StreamLimiter(1, "tests are run by").Enter();
        using var ended = new CancellationTokenSource();
        await ended.CancelAsync();

        for (var i = 0; i < 100; i++) cuts.RecordDisconnect(open, "pid:1", "its session", "It did not read.", "It has to join again");
        for (var i = 0; i < 100; i++) cuts.RecordDisconnect(open, $"pid:{i + 2}", "its session", "It did not read.", "It has to join again");
        await cuts.RunAsync(ended.Token);

        Assert.Equal(LogRateLimiter.LinesPerSecondMax, log.Of(6018).Count);
        Assert.Equal(["client disconnected again: pid:1 from its session (x 99 in 10 s)"], log.Of(6019));
        Assert.StartsWith("91 client disconnections", Assert.Single(log.Of(6020)), StringComparison.Ordinal);
    }

    [Fact]
    public void Many_groups_of_a_client_are_counted_not_named()
    {
        Assert.Equal("no group", SlowClientLog.FormatGroupList([]));
        Assert.Equal("a, b", SlowClientLog.FormatGroupList(["b", "a"]));
        Assert.Equal("g10, g11, g12, g13, g14, g15, g16, g17 and 12 more", SlowClientLog.FormatGroupList([.. Enumerable.Range(10, 20).Select(i => $"g{i}")]));
    }

    [Fact]
    public async Task An_hour_after_a_cut_that_nobody_looked_at_it_is_an_hour_old()
    {
        await using var node = await OneNode.StartAsync();
        var time = new HandTime();
        var cuts = new SlowClientLog(new RecordingLog(), time);
        node.Clients = () => new ClientStreamStats(0, 0, 0, 1, cuts.SinceLastDisconnect);
        using var open = new StreamLimiter(1, "tests are run by").Enter();
        Assert.Null(cuts.SinceLastDisconnect);
        cuts.RecordDisconnect(open, "pid:1", "its session", "It did not read.", "It has to join again");
        var now = HealthChecks.Evaluate(await node.Source.TakeSnapshotAsync(CancellationToken.None), HealthNames.ClientsSlow);

        time.Pass(TimeSpan.FromHours(1));
        var later = HealthChecks.Evaluate(await node.Source.TakeSnapshotAsync(CancellationToken.None), HealthNames.ClientsSlow);

        Assert.Equal(TimeSpan.FromHours(1), cuts.SinceLastDisconnect);
        Assert.Equal((false, true), (now.IsHealthy, later.IsHealthy));
    }

    private static async Task OverwriteAsync(TestDaemon daemon)
    {
        await using var sender = await TestSession.OpenAsync(daemon);
        await sender.JoinAsync("g", withoutOwn: true);
        await sender.UntilMembersAsync(1);
        var payload = ByteString.CopyFrom(new byte[MessageBytes]);
        for (var sent = 0; sent < OverwritingMessages; sent += 100)
        {
            await sender.SendAsync(Enumerable.Repeat(payload, 100));
            await sender.ReceiptsAsync(100);
        }
    }

    /// <summary>A fake WatchGroup response stream that blocks the first write until the test releases it. Later writes complete immediately.</summary>
    private sealed class HeldWatch : IServerStreamWriter<EncodedResponse>
    {
        private readonly TaskCompletionSource _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _goOn = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task IsHeld => _held.Task;

        public Proto.GroupEvent Last { get; private set; } = new();

        public WriteOptions? WriteOptions { get; set; }

        public void GoOn() => _goOn.SetResult();

        public Task WriteAsync(EncodedResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(EncodedResponse message, CancellationToken cancellationToken)
        {
            if (Proto.WatchGroupResponse.Parser.ParseFrom(message.Bytes.Span).Events is [.., var last]) Last = last;
            _held.TrySetResult();
            return _goOn.Task;
        }
    }
}
