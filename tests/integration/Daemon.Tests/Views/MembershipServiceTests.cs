using System.Net;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.Views;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Grpc.Unix;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Microsoft.Extensions.Logging.Abstractions;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Views;

/// <summary>Tests the membership and fault services over a real Unix socket, with a one-node ring running in the test process.</summary>
public sealed class MembershipServiceTests : IAsyncLifetime
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-services-");
    private readonly DeliveryLog _log = new();
    private readonly ViewHistory _views = new();
    private readonly QuorumHistory _quorumHistory;
    private readonly ReceiptTable _receipts = new(16 * 1024 * 1024);
    private StateDirectory _state = null!;   // InitializeAsync sets all six null! fields
    private RingHost _host = null!;
    private CancellationTokenSource _leaving = null!;
    private readonly UnexpectedErrorCollector _errors = new();
    private MembershipApi _api = null!;
    private GrpcServer _server = null!;
    private GrpcChannel _channel = null!;

    public MembershipServiceTests() => _quorumHistory = new QuorumHistory(_views);

    private Proto.MembershipService.MembershipServiceClient Client => new(_channel);

    public async Task InitializeAsync()
    {
        _leaving = CancellationTokenSource.CreateLinkedTokenSource(CancellationToken.None);
        var configuration = CreateConfiguration();
        var self = configuration.Nodes[0];
        _state = StateDirectory.Open(Path.Combine(_directory.FullName, "state"), acceptNewIdentity: false);
        var incarnation = new IncarnationId(1, 0xabcdef);
        var states = new MembershipStatusTracker(self.Id);
        var observer = new RingObserver(
            self.Id, incarnation.ShortId,
            new RingEventStores(
                _log, _views, _quorumHistory, new PendingChanges(), new GroupEventRouter(self.Id, new GroupEventLog()), _receipts, states),
            _ => { });
        ClusterKey[] keys = [new(1, true, SHA256.HashData("k"u8))];
        var start = new NodeStartOptions(
            configuration.CreateLinkOptions(self.Id, keys), configuration.CreateTotemOptions(self.Id),
            configuration.CreateQuorumOptions(self.Id), null, ClusterConfiguration.CreateGroupOptions(self.Id), incarnation,
            _state.RingSequence, _state.RingSequence, 1);
        _host = RingHost.Start(
            new RingHostOptions { Peers = [.. configuration.Nodes.Select(n => new RingPeer(n.Id, n.Links))], Self = self.Id }, start,
            new AesGcmSuite(), observer, _state);

        var current = new CurrentConfiguration(configuration);
        var protoViews = new ViewProtoMapper(current);
        var protoQuorum = new QuorumProtoMapper(current, protoViews);
        var report =
            new StatusResponseBuilder(new DaemonIdentity(current, self, incarnation, AllowFaultInjection: false), protoViews, protoQuorum);
        var status = new RingSnapshotSource<RingSnapshot>(
            cancel => _host.QueryAsync(ring => RingSnapshot.Capture(ring, states, observer.Metrics, configuration), cancel),
            TimeProvider.System);
        var member = new ReportingMember(self.Id, TimeProvider.System);
        var problems = new ProblemMonitor(_host, member.Registry, member.Reports, async cancel =>
        {
            var (ring, isFresh) = await status.GetAsync(cancel);
            return new ProblemFacts(
                configuration, self, ring, isFresh, _quorumHistory.Current?.State, null,
                ProcessMetricsSnapshot.Capture(new DaemonCounters(TimeProvider.System), configuration.KeyFile, _directory.FullName),
                protoQuorum);
        }, TimeProvider.System);
        _api = new MembershipApi(
            _host, _log, _views, _quorumHistory, _receipts, problems.GetStatusAsync, report, protoViews, configuration.Ring.MessageBytesMax,
            incarnation.ShortId, new SlowClientLog(NullLogger.Instance, TimeProvider.System), _leaving.Token);
        var socket = Path.Combine(_directory.FullName, "api.sock");
        var settings =
            new GrpcServerSettings { SocketPath = socket, Options = new GrpcServerOptions { MaxReceiveBytes = 64 * 1024 * 1024 } };
        _server = await GrpcServer.StartAsync(
            settings with { LoggerFactory = UnexpectedErrorLogger.Create(_errors) },
            map =>
            {
                map.MapGrpcService(_api);
                map.MapGrpcService(new FaultInjectionApi(_host, current, isAllowed: false));
            },
            CancellationToken.None);
        _channel = UnixChannel.Open(socket, maxReceiveBytes: 64 * 1024 * 1024);
        await _views.WaitForNewerRevisionAsync(0, CancellationToken.None).AsTask().WaitAsync(WaitTimeout);
        await Eventually.HoldsAsync("quorum", () => _quorumHistory.Current is { State.IsQuorate: true });
    }

    public async Task DisposeAsync()
    {
        _channel.Dispose();
        await _server.DisposeAsync();
        await _host.DisposeAsync();
        _state.Dispose();
        _leaving.Dispose();
        _directory.Delete(true);
        await UnexpectedErrorLogger.InspectExitAsync(_host, _errors);
        _errors.ThrowIfAny();
    }

    [Fact]
    public async Task Subscriber_gets_the_current_view_and_then_messages_at_the_positions_in_their_receipts()
    {
        using var events = Client.Subscribe(new Proto.SubscribeRequest());
        var reader = new EventReader(events);
        var view = await reader.NextAsync();
        using var sending = Client.Multicast();
        await sending.RequestStream.WriteAsync(new Proto.MulticastRequest
        {
            Payloads = { ByteString.CopyFromUtf8("one"), ByteString.CopyFromUtf8("two") },
            Level = Proto.DeliveryLevel.Safe,
        });
        await sending.RequestStream.CompleteAsync();
        var receipts = await ReadAllReceiptsAsync(sending.ResponseStream);

        Assert.Equal([1U], view.View.Members.Select(m => m.Node));
        Assert.Equal(["", ""], receipts.Select(r => r.Failure));
        foreach (var (text, receipt) in new[] { "one", "two" }.Zip(receipts))
        {
            var message = (await reader.NextAsync()).Message;
            Assert.Equal(
                (text, receipt.Counter, receipt.Seq, receipt.Index),
                (message.Payload.ToStringUtf8(), message.Counter, message.Seq, message.Index));
        }
        Assert.Equal(view.View.Id, receipts[0].RingId);
    }

    [Fact]
    public async Task A_subscriber_resumes_after_a_position_without_gap_or_repeat()
    {
        using var all = Client.Subscribe(new Proto.SubscribeRequest());
        var reader = new EventReader(all);
        await reader.NextAsync();
        await SendAsync(50);
        var events = new List<Proto.RingEvent>();
        while (events.Count < 50) events.Add(await reader.NextAsync());

        using var resumed = Client.Subscribe(new Proto.SubscribeRequest { AfterPosition = events[19].Position });
        var again = new EventReader(resumed);

        for (var i = 20; i < 50; i++)
            Assert.Equal(
                (events[i].Position, events[i].Message.Counter),
                (await again.NextAsync()) is var e ? (e.Position, e.Message.Counter) : default);
    }

    [Fact]
    public async Task Oversized_message_fails_and_the_next_one_is_delivered()
    {
        using var sending = Client.Multicast();
        await sending.RequestStream.WriteAsync(new Proto.MulticastRequest
        {
            Payloads = { ByteString.CopyFrom(new byte[16 * 1024 * 1024 + 1]), ByteString.CopyFromUtf8("small") },
        });
        await sending.RequestStream.CompleteAsync();

        var receipts = await ReadAllReceiptsAsync(sending.ResponseStream);

        Assert.Contains("16777216 bytes", receipts[0].Failure, StringComparison.Ordinal);
        Assert.Equal("", receipts[1].Failure);
    }

    [Fact]
    public async Task Future_position_or_revision_fails_as_out_of_range_and_reports_the_last_position()
    {
        using var ahead = Client.Subscribe(new Proto.SubscribeRequest { AfterPosition = 1_000_000 });
        using var later = Client.WatchViews(new Proto.WatchViewsRequest { AfterRevision = 99 });

        var position = await Assert.ThrowsAsync<RpcException>(() => ahead.ResponseStream.MoveNext(CancellationToken.None));
        var revision = await Assert.ThrowsAsync<RpcException>(() => later.ResponseStream.MoveNext(CancellationToken.None));

        Assert.Equal((StatusCode.OutOfRange, StatusCode.OutOfRange), (position.StatusCode, revision.StatusCode));
        Assert.Contains("is ahead of the last position", position.Status.Detail, StringComparison.Ordinal);
        Assert.Equal(
            ("POSITION_AHEAD", _log.LastPosition.ToString(System.Globalization.CultureInfo.InvariantCulture)),
            (RichError.From(position)?.Reason, RichError.From(position)?.Metadata["last_position"]));
    }

    [Fact]
    public async Task Resuming_from_another_incarnation_ends_with_a_notice_to_start_from_the_current_view()
    {
        await SendAsync(3);
        using var resumed = Client.Subscribe(new Proto.SubscribeRequest { AfterPosition = 1_000_000, Boot = "00000000deadbeef" });

        Assert.True(await resumed.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        var first = resumed.ResponseStream.Current;
        Assert.False(await resumed.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));

        Assert.Equal("0000000000abcdef", first.Boot);   // the client can see that this is another incarnation of the daemon
        var cut = Assert.Single(first.Events).Cut;
        Assert.Equal(0UL, cut.Resume);
        Assert.Contains("the daemon was restarted", cut.Reason, StringComparison.Ordinal);
        Assert.Contains("Start again from the current view", cut.Reason, StringComparison.Ordinal);
        Assert.Equal(0, _api.StreamStats.DisconnectedAsSlow);   // a restart does not count as a slow-client disconnect
        using var restarted = Client.Subscribe(new Proto.SubscribeRequest { AfterPosition = cut.Resume });
        Assert.NotNull((await new EventReader(restarted).NextAsync()).View);
    }

    [Fact]
    public async Task Overwritten_position_fails_as_out_of_range_and_reports_the_oldest_position()
    {
        while (_log.GetOldestResumablePosition() < 2) await SendAsync(Enumerable.Repeat(ByteString.CopyFrom(new byte[65536]), 32));
        using var gone = Client.Subscribe(new Proto.SubscribeRequest { AfterPosition = 1 });

        var refused = await Assert.ThrowsAsync<RpcException>(
            () => gone.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));

        Assert.Equal((StatusCode.OutOfRange, "POSITION_GONE"), (refused.StatusCode, RichError.From(refused)?.Reason));
        Assert.Equal(
            _log.GetOldestResumablePosition().ToString(System.Globalization.CultureInfo.InvariantCulture),
            RichError.From(refused)?.Metadata["oldest_position"]);
    }

    [Fact]
    public async Task Status_shows_the_view_the_votes_and_every_configured_node()
    {
        var status = await Client.GetStatusAsync(new Proto.GetStatusRequest());

        Assert.Equal(("web", "n1", "operational", true), (status.Cluster, status.NodeName, status.RingState, status.Quorate));
        Assert.Equal((Proto.ClusterState.Healthy, "1 of 1 votes, need 1"), (status.State, status.QuorumReason));
        Assert.Equal(Proto.NodeState.Member, Assert.Single(status.Nodes).State);
        Assert.True(status.Counters.ContainsKey("tokens_received") && status.Dropped.ContainsKey("bad_tag"));
    }

    [Fact]
    public async Task WatchViews_starts_with_the_current_view()
    {
        using var watch = Client.WatchViews(new Proto.WatchViewsRequest());

        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));

        Assert.Equal(_views.LastRevision, watch.ResponseStream.Current.View.Revision);
    }

    [Fact]
    public async Task Fault_service_returns_unimplemented_unless_fault_injection_is_enabled()
    {
        var faults = new Proto.FaultService.FaultServiceClient(_channel);

        var refused = await Assert.ThrowsAsync<RpcException>(async () => await faults.SetFaultsAsync(new Proto.SetFaultsRequest()));

        Assert.Equal(StatusCode.Unimplemented, refused.StatusCode);
        Assert.Contains("--allow-fault-injection", refused.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Streams_end_with_unavailable_when_the_node_has_left()
    {
        using var events = Client.Subscribe(new Proto.SubscribeRequest());
        var reader = new EventReader(events);
        await reader.NextAsync();

        _host.Leave();
        await _host.Completion.WaitAsync(WaitTimeout);

        RpcException? ended = null;
        while (ended is null) ended = await reader.ReadOrGetErrorAsync();
        Assert.Equal(StatusCode.Unavailable, ended.StatusCode);
    }

    [Fact]
    public async Task When_the_node_leaves_every_accepted_message_gets_a_receipt_before_the_call_fails()
    {
        const int Messages = 4000;   // enough receipts for several responses, which are read only after the node has left
        var request = new Proto.MulticastRequest();
        for (var i = 0; i < Messages; i++) request.Payloads.Add(ByteString.CopyFromUtf8($"m{i}"));
        using var sending = Client.Multicast();
        await sending.RequestStream.WriteAsync(request);
        Assert.True(await sending.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        List<Proto.Receipt> receipts = [.. sending.ResponseStream.Current.Receipts];

        await _leaving.CancelAsync();
        _host.Leave();
        await _host.Completion.WaitAsync(WaitTimeout);
        var ended = _api.DrainMulticastsAsync();
        var late = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            using var another = Client.Multicast();
            await another.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout);
        });
        var end = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (await sending.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout))
                receipts.AddRange(sending.ResponseStream.Current.Receipts);
        });
        await ended.WaitAsync(WaitTimeout);

        Assert.Equal(Messages, receipts.Count);
        Assert.All(
            receipts,
            receipt => Assert.True(
                receipt.Failure.Length == 0 || receipt.Failure.StartsWith("not sent: this node ", StringComparison.Ordinal),
                receipt.Failure));
        Assert.Equal((StatusCode.Unavailable, StatusCode.Unavailable), (end.StatusCode, late.StatusCode));
        Assert.Contains("Messages without a receipt were not sent", end.Status.Detail, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, ReceiptWindow.QueuedBytesMax)]
    [InlineData(12, RingThreadMailbox.SubmitBytesMax)]
    public async Task Senders_wait_at_the_byte_limit_while_the_ring_thread_is_blocked_and_then_continue(int senders, long limit)
    {
        const int Messages = 10;
        using var release = new ManualResetEventSlim();
        var blocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var blockingCall = _host.InvokeAsync(
            _ =>
            {
                blocked.SetResult();
                return release.Wait(WaitTimeout);
            },
            CancellationToken.None);
        await blocked.Task.WaitAsync(WaitTimeout);

        var large = new Proto.MulticastRequest { Payloads = { ByteString.CopyFrom(new byte[1024 * 1024]) } };
        var sending = Enumerable.Range(0, senders).Select(_ => new FakeMulticastClient(Enumerable.Repeat(large, Messages))).ToList();
        // Each call runs synchronously until it has to wait.
        var calls = sending.Select(sender => _api.Multicast(sender, sender, sender.Context)).ToList();

        Assert.Equal(limit, _host.QueuedBytes);
        Assert.All(calls, call => Assert.False(call.IsCompleted));
        release.Set();
        Assert.True(await blockingCall.WaitAsync(WaitTimeout));
        await Task.WhenAll(calls).WaitAsync(WaitTimeout);
        Assert.All(sending, sender => Assert.Equal(Enumerable.Repeat("", Messages), sender.Receipts.Select(receipt => receipt.Failure)));
    }

    private Task SendAsync(int count) =>
        SendAsync(Enumerable.Range(0, count).Select(static number => ByteString.CopyFromUtf8($"m{number}")));

    private async Task SendAsync(IEnumerable<ByteString> payloads)
    {
        using var sending = Client.Multicast();
        foreach (var payload in payloads) await sending.RequestStream.WriteAsync(new Proto.MulticastRequest { Payloads = { payload } });
        await sending.RequestStream.CompleteAsync();
        Assert.All(await ReadAllReceiptsAsync(sending.ResponseStream), receipt => Assert.Equal("", receipt.Failure));
    }

    private static async Task<List<Proto.Receipt>> ReadAllReceiptsAsync(IAsyncStreamReader<Proto.MulticastResponse> responses)
    {
        List<Proto.Receipt> receipts = [];
        while (await responses.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout)) receipts.AddRange(responses.Current.Receipts);
        return receipts;
    }

    private static ClusterConfiguration CreateConfiguration()
    {
        var link = FreePorts.AllocateEndpoint(IPAddress.Loopback);
        var text = $"cluster: web\nkey_file: k\ntiming: wan\nnodes:\n  - {{ name: n1, id: 1, links: [\"{link}\"] }}\n";
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(text), "n1");
        return result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
    }

    /// <summary>
    /// A fake Multicast client without a connection. All its requests are available immediately, and it reads receipts without delay.
    /// </summary>
    private sealed class FakeMulticastClient(IEnumerable<Proto.MulticastRequest> requests)
        : IAsyncStreamReader<Proto.MulticastRequest>, IServerStreamWriter<EncodedResponse>
    {
        private readonly IEnumerator<Proto.MulticastRequest> _requests = requests.GetEnumerator();

        public List<Proto.Receipt> Receipts { get; } = [];

        public ServerCallContext Context { get; } = new StubServerCallContext();

        public WriteOptions? WriteOptions { get; set; }

        public Proto.MulticastRequest Current => _requests.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(_requests.MoveNext());

        public Task WriteAsync(EncodedResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(EncodedResponse message, CancellationToken cancellationToken)
        {
            Receipts.AddRange(Proto.MulticastResponse.Parser.ParseFrom(message.Bytes.Span).Receipts);
            return Task.CompletedTask;
        }
    }

    /// <summary>Reads the events of a Subscribe stream one at a time.</summary>
    private sealed class EventReader(AsyncServerStreamingCall<Proto.SubscribeResponse> call)
    {
        private readonly Queue<Proto.RingEvent> _events = new();

        public async Task<Proto.RingEvent> NextAsync()
        {
            while (_events.Count == 0)
            {
                Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout), "the stream ended");
                foreach (var ringEvent in call.ResponseStream.Current.Events) _events.Enqueue(ringEvent);
            }
            return _events.Dequeue();
        }

        /// <summary>Reads one response. Returns the exception that ended the stream, or null if the stream is still open.</summary>
        public async Task<RpcException?> ReadOrGetErrorAsync()
        {
            try
            {
                Assert.True(
                    await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout), "the stream ended without a status");
                return null;
            }
            catch (RpcException ended)
            {
                return ended;
            }
        }
    }
}
