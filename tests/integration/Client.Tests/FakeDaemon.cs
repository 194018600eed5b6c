using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Server;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>
/// A fake daemon that serves the public API on a Unix socket, without a ring. Its state outlives its connections, so a test can either drop
/// the connections and keep the incarnation, or start a new incarnation whose counters begin at one.
/// </summary>
internal sealed class FakeDaemon : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("client-").FullName;
    private GrpcServer? _server;

    public FakeMembershipService MembershipFake { get; private set; } = new("00000000000000a1");

    public FakeQuorumService Quorum { get; private set; } = new("00000000000000a1");

    public FakeGroupService Groups { get; private set; } = new("00000000000000a1");

    public FakeResourceService Resources { get; } = new();

    public FakeLockService Locks { get; } = new();

    /// <summary>If false, the daemon omits the resource service from its next start on, like a release that predates resources.</summary>
    public bool HasResourceService { get; set; } = true;

    public string SocketPath => Path.Combine(_directory, "api.sock");

    public static async Task<FakeDaemon> StartAsync()
    {
        var daemon = new FakeDaemon();
        await daemon.ListenAsync();
        return daemon;
    }

    /// <summary>Starts a second daemon. Both then fail all probes, so that only the test's own cause moves a client.</summary>
    /// <remarks>If this daemon answered, the first probe after the move would bring the client back to it.</remarks>
    public async Task<FakeDaemon> StartSpareAsync()
    {
        var spare = await StartAsync();
        Quorum.FailsQueries = spare.Quorum.FailsQueries = true;
        return spare;
    }

    public MembershipClient CreateClient(Func<MembershipClientOptions, MembershipClientOptions>? configure = null)
    {
        var options = new MembershipClientOptions
        {
            Endpoint = "unix://" + SocketPath,
            CallTimeout = TimeSpan.FromSeconds(30),
            ReconnectDelayMin = TimeSpan.FromMilliseconds(5),
        };
        return MembershipClient.Create(configure?.Invoke(options) ?? options);
    }

    public async Task ListenAsync()
    {
        var options = new GrpcServerOptions { MaxReceiveBytes = 17 << 20 };
        _server = await GrpcServer.StartAsync(
            new GrpcServerSettings { SocketPath = SocketPath, Options = options }, endpoints =>
            {
                endpoints.MapGrpcService(MembershipFake);
                endpoints.MapGrpcService(Quorum);
                endpoints.MapGrpcService(Groups);
                endpoints.MapGrpcService(Locks);
                if (HasResourceService) endpoints.MapGrpcService(Resources);
            }, CancellationToken.None);
    }

    /// <summary>Closes all connections and stops listening.</summary>
    public async Task StopAsync()
    {
        if (_server is not null) await _server.DisposeAsync();
        _server = null;
    }

    public async Task DropConnectionsAsync()
    {
        await StopAsync();
        await ListenAsync();
    }

    public async Task RestartAsNewIncarnationAsync(string incarnationId)
    {
        await StopAsync();
        MembershipFake = new FakeMembershipService(incarnationId);
        Quorum = new FakeQuorumService(incarnationId);
        Groups = new FakeGroupService(incarnationId);
        await ListenAsync();
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await StopAsync();
        }
        finally
        {
            Directory.Delete(_directory, recursive: true);
        }
    }
}

/// <summary>A fake membership service. It keeps views and events in lists and returns receipts as the test configures them.</summary>
internal sealed class FakeMembershipService(string incarnationId) : MembershipService.MembershipServiceBase
{
    private readonly Lock _gate = new();
    private readonly List<View> _views = [];
    private readonly List<RingEvent> _events = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ulong _counter;

    /// <summary>The number of receipts after which a multicast stream fails. If null, the stream never fails.</summary>
    public int? ReceiptsBeforeStreamFailure { get; set; }

    /// <summary>The payload text of messages that the service rejects.</summary>
    public string? RejectedPayload { get; set; }

    /// <summary>If set, the service withholds receipts until this task completes.</summary>
    public TaskCompletionSource? ReceiptGate { get; set; }

    /// <summary>The last log position that the service treats as overwritten.</summary>
    public ulong LastOverwrittenPosition { get; set; }

    /// <summary>If true, a resumed stream repeats an event that the client has already received.</summary>
    public bool SendsDuplicates { get; set; }

    public int MulticastRequestCount { get; private set; }

    public int MulticastMessageCount { get; private set; }

    public List<WatchViewsRequest> WatchRequests { get; } = [];

    public Status? StatusFailure { get; set; }

    /// <summary>The problems that the status response reports.</summary>
    public List<Problem> Problems { get; } = [];

    /// <summary>If set, every status call and subscription fails with this exception.</summary>
    public RpcException? Failure { get; set; }

    public void InstallView()
    {
        lock (_gate)
        {
            ulong revision = (ulong)_views.Count + 1;
            _views.Add(new View { Id = $"1.{revision:x}.{incarnationId[..8]}", Number = revision, Revision = revision });
            SignalChange();
        }
    }

    public void Deliver(string text, int ring = 1)
    {
        lock (_gate)
        {
            ulong position = (ulong)_events.Count + 1;
            var message = new RingMessage
            {
                RingId = $"1.{ring:x}.{incarnationId[..8]}",
                Seq = position,
                Sender = 1,
                Boot = incarnationId,
                Payload = ByteString.CopyFromUtf8(text),
            };
            _events.Add(new RingEvent { Position = position, Message = message });
            SignalChange();
        }
    }

    /// <summary>The daemon's monotonic clock.</summary>
    public long ClockNs { get; set; }

    public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context) =>
        Failure is { } chosen ? throw chosen
        : StatusFailure is { } failure ? throw new RpcException(failure)
        : Task.FromResult(new GetStatusResponse { Cluster = "fake", Boot = incarnationId, Problems = { Problems }, TNs = ClockNs });

    public override async Task WatchViews(
        WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream, ServerCallContext context)
    {
        lock (_gate) WatchRequests.Add(request);
        bool isSameIncarnation = request.Boot.Length == 0 || request.Boot == incarnationId;
        bool fromCurrent = !isSameIncarnation || request.AfterRevision == 0;
        int next = fromCurrent ? Math.Max(_views.Count - 1, 0) : (int)request.AfterRevision - (SendsDuplicates ? 1 : 0);
        await responseStream.WriteAsync(new WatchViewsResponse { Boot = incarnationId });
        while (true)
        {
            Task changed;
            List<View> fresh;
            lock (_gate)
            {
                changed = _changed.Task;
                fresh = _views[next..];
                next = _views.Count;
            }
            foreach (var view in fresh) await responseStream.WriteAsync(new WatchViewsResponse { View = view.Clone() });
            await changed.WaitAsync(context.CancellationToken);
        }
    }

    public override async Task Subscribe(
        SubscribeRequest request, IServerStreamWriter<SubscribeResponse> responseStream, ServerCallContext context)
    {
        if (Failure is { } chosen) throw chosen;
        ulong next = request.AfterPosition - (SendsDuplicates && request.AfterPosition > 0 ? 1UL : 0UL);
        await responseStream.WriteAsync(new SubscribeResponse { Boot = incarnationId });
        string ringId = "";
        while (true)
        {
            Task changed;
            var response = new SubscribeResponse();
            lock (_gate)
            {
                changed = _changed.Task;
                if (next < LastOverwrittenPosition && request.AfterPosition > 0)
                {
                    response.Events.Add(
                        new RingEvent { Cut = new Cut { Resume = LastOverwrittenPosition, Reason = "the client read too slowly" } });
                }
                else
                {
                    foreach (var stored in _events[(int)next..]) response.Events.Add(OmitRepeatedFields(stored, ref ringId));
                    next = (ulong)_events.Count;
                }
            }
            if (response.Events.Count > 0) await responseStream.WriteAsync(response);
            if (response.Events is [{ EventCase: RingEvent.EventOneofCase.Cut }]) return;
            await changed.WaitAsync(context.CancellationToken);
        }
    }

    public override async Task Multicast(
        IAsyncStreamReader<MulticastRequest> requestStream,
        IServerStreamWriter<MulticastResponse> responseStream,
        ServerCallContext context)
    {
        int receiptCount = 0;
        await foreach (var request in requestStream.ReadAllAsync(context.CancellationToken))
        {
            MulticastRequestCount++;
            MulticastMessageCount += request.Payloads.Count;
            if (ReceiptGate is { } hold) await hold.Task.WaitAsync(context.CancellationToken);
            var response = new MulticastResponse();
            foreach (var payload in request.Payloads)
            {
                if (receiptCount++ == ReceiptsBeforeStreamFailure) break;
                response.Receipts.Add(CreateReceipt(payload));
            }
            await responseStream.WriteAsync(response);
            if (receiptCount > ReceiptsBeforeStreamFailure)
                throw new RpcException(new Status(StatusCode.Unavailable, "the ring thread stopped"));
        }
    }

    private static RingEvent OmitRepeatedFields(RingEvent stored, ref string ringId)
    {
        var sent = stored.Clone();
        if (sent.Message.RingId == ringId)
        {
            sent.Message.RingId = "";
            sent.Message.Boot = "";
        }
        else
        {
            ringId = sent.Message.RingId;
        }
        return sent;
    }

    private Receipt CreateReceipt(ByteString payload)
    {
        bool refused = RejectedPayload is not null && payload.ToStringUtf8() == RejectedPayload;
        return refused
            ? new Receipt { Failure = "the message is not wanted" }
            : new Receipt { Counter = ++_counter, RingId = "1.1.00000000", Seq = _counter };
    }

    private void SignalChange()
    {
        var changed = _changed;
        _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        changed.TrySetResult();
    }
}
