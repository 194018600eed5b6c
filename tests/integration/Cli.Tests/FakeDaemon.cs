using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Cli.Run;
using Membership.Client;
using Membership.Grpc.Server;
using Membership.Testing;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>
/// A fake daemon without a ring that returns the responses configured by the test. It runs in memory or on a real socket.
/// </summary>
internal sealed class FakeDaemon
{
    /// <summary>Serves the managed configuration, or is null if the daemon lacks that service.</summary>
    public ConfigurationService.ConfigurationServiceBase? ManagedConfiguration { get; init; }

    /// <summary>Serves checkpoints, or is null if the daemon lacks that service.</summary>
    public CheckpointService.CheckpointServiceBase? Checkpoints { get; init; }

    /// <summary>Serves locks, or is null if the daemon lacks that service.</summary>
    public LockService.LockServiceBase? Locks { get; init; }

    /// <summary>The response to GetStatus. If null, the call never completes.</summary>
    public GetStatusResponse? Status { get; set; }

    /// <summary>
    /// The views that WatchViews streams. The stream then stays open unless <see cref="EndsStreamsAfterLastItem"/> is set.
    /// </summary>
    public List<View> ViewsToStream { get; } = [];

    /// <summary>
    /// The responses that Subscribe streams, with consecutive positions. The stream then stays open unless
    /// <see cref="EndsStreamsAfterLastItem"/> is set.
    /// </summary>
    public List<SubscribeResponse> SubscribeResponses { get; } = [];

    /// <summary>Produces further Subscribe responses after those in <see cref="SubscribeResponses"/>.</summary>
    public Func<CancellationToken, IAsyncEnumerable<SubscribeResponse>>? LiveSubscribeResponses { get; set; }

    /// <summary>Whether streams end after their last item, as they do when a daemon shuts down.</summary>
    public bool EndsStreamsAfterLastItem { get; set; }

    /// <summary>The error with which every call fails, or null.</summary>
    public RpcException? ErrorForAllCalls { get; set; }

    /// <summary>
    /// Creates the delivery receipt for a message. The default orders the message on ring 1.2a.9f3c51d0. If null, no receipts are sent.
    /// </summary>
    public Func<ulong, byte[], DeliveryLevel, Receipt>? ReceiptFactory { get; set; } = static (counter, _, _) =>
        new Receipt { Counter = counter, RingId = "1.2a.9f3c51d0", Seq = counter + 1, Index = 0, TNs = (long)counter * 1000 };

    /// <summary>Payloads received by Multicast, in order.</summary>
    public ConcurrentQueue<(byte[] Payload, DeliveryLevel Level)> ReceivedMulticasts { get; } = [];

    /// <summary>
    /// The quorum states that WatchQuorum streams. GetQuorum returns the last one, or a quorate state if the list is empty.
    /// </summary>
    public List<Quorum> QuorumStates { get; } = [];

    /// <summary>All process groups of the cluster, sorted by name.</summary>
    public List<Group> GroupList { get; } = [];

    /// <summary>
    /// The responses that WatchGroup streams. The stream then stays open unless <see cref="EndsStreamsAfterLastItem"/> is set.
    /// </summary>
    public List<WatchGroupResponse> GroupEvents { get; } = [];

    /// <summary>
    /// The error with which WatchGroup fails after <see cref="GroupEvents"/>. If null, <see cref="EndsStreamsAfterLastItem"/> applies.
    /// </summary>
    public RpcException? GroupWatchError { get; set; }

    /// <summary>
    /// The recorded requests in order: those that change or watch something, and all group session requests except flow control credits.
    /// </summary>
    public ConcurrentQueue<object> RecordedRequests { get; } = [];

    /// <summary>Handles one group session request, given the client's name. Returns null to send no response.</summary>
    public Func<string, GroupRequest, GroupResponse?> OnGroupRequest { get; set; } = static (_, _) => null;

    /// <summary>The current resource table.</summary>
    public ResourceTable Resources { get; set; } = new() { Quorate = true };

    /// <summary>The tables that WatchResources streams after <see cref="Resources"/>. The stream then stays open.</summary>
    public List<ResourceTable> ResourceUpdates { get; } = [];

    /// <summary>Applies a request to a copy of <see cref="Resources"/>. The copy then becomes the current table.</summary>
    public Action<object, ResourceTable> OnResourceChange { get; set; } = static (_, _) => { };

    /// <summary>Returns the companions and earlier holds to report for a change, given the table after it.</summary>
    public Func<ResourceTable, ActOnResourceResponse> CreateChangeDetails { get; set; } = static _ => new();

    /// <summary>The output of every resource, or null if there is none.</summary>
    public RecentOutput? RecentOutput { get; set; }

    /// <summary>The response to ExplainResource, which explains the placement of a resource.</summary>
    public ExplainResourceResponse ExplainResourceResult { get; set; } = new();

    /// <summary>The current power and fencing state of the nodes, or null if the daemon lacks that service.</summary>
    public MachineTable? Machines { get; set; }

    /// <summary>The tables that WatchMachines streams after <see cref="Machines"/>. The stream then stays open.</summary>
    public List<MachineTable> MachineUpdates { get; } = [];

    /// <summary>Applies an operator's power request to a copy of <see cref="Machines"/>. The copy then becomes the current table.</summary>
    public Action<SwitchMachineRequest, MachineTable> OnPowerRequest { get; set; } = static (_, _) => { };

    /// <summary>The response to TestMachine: the power state that the fence devices report.</summary>
    public TestMachineResponse FenceTestResponse { get; set; } = new();

    /// <summary>The past fencing operations, newest first.</summary>
    public List<SwitchedOff> FencingHistory { get; } = [];

    /// <summary>Called when the daemon receives a request to leave the cluster.</summary>
    public Action OnLeave { get; set; } = static () => { };

    /// <summary>The response to PreviewLeave.</summary>
    public PreviewLeaveResponse LeavePreview { get; set; } = new();

    public StopClusterResponse ClusterStopResult { get; set; } = new() { Members = { "n1", "n2" }, Absent = { "n3" } };

    /// <summary>The response to Reload. If null, the call never completes.</summary>
    public ReloadResponse? ReloadResult { get; set; } = new();

    /// <summary>
    /// The successive responses to GetConfiguration. The last one is repeated. An empty queue simulates an older daemon without this call.
    /// </summary>
    public Queue<GetConfigurationResponse> ConfigurationResponses { get; } = [];

    /// <summary>Handles WhoAmI, which returns the caller's identity and role.</summary>
    public Func<WhoAmIRequest, WhoAmIResponse> OnWhoAmI { get; set; } =
        static _ => new WhoAmIResponse { Identity = "uid:0 pid:1", Role = Role.Admin, Because = "root is admin", Withholds = true };

    /// <summary>Handles GetHistory. If null, the fake simulates an older daemon without an event history.</summary>
    public Func<GetHistoryRequest, GetHistoryResponse>? OnGetHistory { get; init; }

    /// <summary>Handles what-if simulation requests. If null, the fake simulates an older daemon without them.</summary>
    public Func<SimulateRequest, SimulateResponse>? OnSimulate { get; init; }

    /// <summary>Creates the gRPC error with which a daemon rejects a call.</summary>
    public static RpcException CreateRpcError(StatusCode code, string detail) => new(new global::Grpc.Core.Status(code, detail));

    /// <summary>A call invoker that reaches this fake in memory, without a socket.</summary>
    public InMemoryCallInvoker CallInvoker => new(static () => CancellationToken.None, binder =>
    {
        MembershipService.BindService(binder, new FakeMembershipService(this));
        QuorumService.BindService(binder, new FakeQuorumService(this));
        GroupService.BindService(binder, new FakeGroupService(this));
        AdminService.BindService(binder, new FakeAdminService(this));
        ProblemService.BindService(binder, new FakeProblemService(this));
        ResourceService.BindService(binder, new FakeResourceService(this));
        if (Machines is not null) FencingService.BindService(binder, new FakeFencingService(this));
        if (OnGetHistory is not null) HistoryService.BindService(binder, new FakeHistoryService(this));
        if (ManagedConfiguration is not null) ConfigurationService.BindService(binder, ManagedConfiguration);
        if (Checkpoints is not null) CheckpointService.BindService(binder, Checkpoints);
        if (Locks is not null) LockService.BindService(binder, Locks);
        if (OnSimulate is not null) WhatIfService.BindService(binder, new FakeWhatIfService(this));
    });

    /// <summary>Starts a real gRPC server for the ring, quorum, group and resource services of this fake.</summary>
    public Task<GrpcServer> ServeAsync(GrpcServerSettings settings) => GrpcServer.StartAsync(settings, endpoints =>
    {
        endpoints.MapGrpcService(new FakeMembershipService(this));
        endpoints.MapGrpcService(new FakeQuorumService(this));
        endpoints.MapGrpcService(new FakeGroupService(this));
        endpoints.MapGrpcService(new FakeResourceService(this));
    }, CancellationToken.None);

    private async Task WriteItemsAsync<T>(IEnumerable<T> items, IServerStreamWriter<T> stream, ServerCallContext context)
    {
        if (ErrorForAllCalls is { } failure) throw failure;
        foreach (var item in items) await stream.WriteAsync(item, context.CancellationToken);
    }

    private Task KeepOpenAsync(ServerCallContext context) =>
        EndsStreamsAfterLastItem ? Task.CompletedTask : Task.Delay(Timeout.Infinite, context.CancellationToken);

    private async Task<T> RespondAsync<T>(Func<T?> answer, ServerCallContext context) where T : class
    {
        if (ErrorForAllCalls is { } failure) throw failure;
        if (answer() is { } result) return result;
        await Task.Delay(Timeout.Infinite, context.CancellationToken);
        throw new InvalidOperationException("the delay only ends by cancellation");
    }

    private Task<T> RecordAndRespondAsync<T>(object request, Func<T?> answer, ServerCallContext context) where T : class => RespondAsync(
        () =>
        {
            RecordedRequests.Enqueue(request);
            return answer();
        }, context);

    private sealed class FakeMembershipService(FakeDaemon daemon) : MembershipService.MembershipServiceBase
    {
        public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => daemon.Status, context);

        public override async Task WatchViews(
            WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream, ServerCallContext context)
        {
            await daemon.WriteItemsAsync(
                daemon.ViewsToStream.Select(static view => new WatchViewsResponse { View = view }), responseStream, context);
            await daemon.KeepOpenAsync(context);
        }

        public override async Task Subscribe(
            SubscribeRequest request, IServerStreamWriter<SubscribeResponse> responseStream, ServerCallContext context)
        {
            var position = request.AfterPosition;
            daemon.RecordedRequests.Enqueue(request);
            await daemon.WriteItemsAsync(daemon.SubscribeResponses.Select(AssignPositions), responseStream, context);
            if (daemon.LiveSubscribeResponses is { } live)
                await foreach (var item in live(context.CancellationToken))
                    await responseStream.WriteAsync(AssignPositions(item), context.CancellationToken);
            await daemon.KeepOpenAsync(context);

            SubscribeResponse AssignPositions(SubscribeResponse response)
            {
                foreach (var item in response.Events) item.Position = ++position;
                return response;
            }
        }

        public override async Task Multicast(
            IAsyncStreamReader<MulticastRequest> requestStream,
            IServerStreamWriter<MulticastResponse> responseStream,
            ServerCallContext context)
        {
            if (daemon.ErrorForAllCalls is { } failure) throw failure;
            ulong counter = 0;
            await foreach (var request in requestStream.ReadAllAsync(context.CancellationToken))
            {
                var response = new MulticastResponse();
                foreach (var payload in request.Payloads.Select(static payload => payload.ToByteArray()))
                {
                    daemon.ReceivedMulticasts.Enqueue((payload, request.Level));
                    if (daemon.ReceiptFactory is { } receipt) response.Receipts.Add(receipt(++counter, payload, request.Level));
                }
                await responseStream.WriteAsync(response, context.CancellationToken);
            }
        }
    }

    private sealed class FakeQuorumService(FakeDaemon daemon) : QuorumService.QuorumServiceBase
    {
        public override Task<GetQuorumResponse> GetQuorum(GetQuorumRequest request, ServerCallContext context) =>
            daemon.RespondAsync(
                () => new GetQuorumResponse { Quorum = daemon.QuorumStates.LastOrDefault() ?? new() { Quorate = true } }, context);

        public override async Task WatchQuorum(
            WatchQuorumRequest request, IServerStreamWriter<WatchQuorumResponse> responseStream, ServerCallContext context)
        {
            await daemon.WriteItemsAsync(
                daemon.QuorumStates.Select(static state => new WatchQuorumResponse { Quorum = state }), responseStream, context);
            await daemon.KeepOpenAsync(context);
        }
    }

    private sealed class FakeAdminService(FakeDaemon daemon) : AdminService.AdminServiceBase
    {
        public override Task<SetVotesResponse> SetVotes(SetVotesRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, static () => new SetVotesResponse { VotesExpected = 6 }, context);

        public override Task<SetExpectedVotesResponse> SetExpectedVotes(SetExpectedVotesRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () => new SetExpectedVotesResponse { VotesNeeded = (request.Votes / 2) + 1 }, context);

        public override Task<CancelWaitForAllResponse> CancelWaitForAll(CancelWaitForAllRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, static () => new CancelWaitForAllResponse(), context);

        public override Task<LeaveResponse> Leave(LeaveRequest request, ServerCallContext context) => daemon.RecordAndRespondAsync(
            request, () =>
            {
                daemon.OnLeave();
                return new LeaveResponse();
            }, context);

        public override Task<PreviewLeaveResponse> PreviewLeave(PreviewLeaveRequest request, ServerCallContext context) =>
            Task.FromResult(daemon.LeavePreview);

        public override Task<StopClusterResponse> StopCluster(StopClusterRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () =>
            {
                daemon.OnLeave();
                return daemon.ClusterStopResult;
            }, context);

        public override Task<ReloadResponse> Reload(ReloadRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () => daemon.ReloadResult, context);

        public override Task<GetConfigurationResponse> GetConfiguration(GetConfigurationRequest request, ServerCallContext context) =>
            daemon.RespondAsync(
                () => daemon.ConfigurationResponses.Count switch
                {
                    0 => throw CreateRpcError(StatusCode.Unimplemented, "GetConfiguration"),
                    1 => daemon.ConfigurationResponses.Peek(),
                    _ => daemon.ConfigurationResponses.Dequeue(),
                }, context);

        public override Task<WhoAmIResponse> WhoAmI(WhoAmIRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => daemon.OnWhoAmI(request), context);
    }

    private sealed class FakeProblemService(FakeDaemon daemon) : ProblemService.ProblemServiceBase
    {
        public override Task<HideProblemResponse> HideProblem(HideProblemRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(
                request, () =>
                {
                    var problem = daemon.Status!.Problems.FirstOrDefault(problem => problem.Id == request.Id)
                        ?? throw CreateRpcError(StatusCode.NotFound, $"there is no problem {request.Id} now");
                    problem.HiddenMs = request.ForMs;
                    return new HideProblemResponse { Problem = problem };
                }, context);
    }

    private sealed class FakeResourceService(FakeDaemon daemon) : ResourceService.ResourceServiceBase
    {
        public override Task<GetResourcesResponse> GetResources(GetResourcesRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => new GetResourcesResponse { Table = daemon.Resources }, context);

        public override Task<GetResourceDetailsResponse> GetResourceDetails(GetResourceDetailsRequest request, ServerCallContext context) =>
            Task.FromResult(new GetResourceDetailsResponse { RecentOutput = request.WithOutput ? daemon.RecentOutput : null });

        public override async Task WatchResources(
            WatchResourcesRequest request, IServerStreamWriter<WatchResourcesResponse> responseStream, ServerCallContext context)
        {
            await daemon.WriteItemsAsync(
                daemon.ResourceUpdates.Prepend(daemon.Resources).Select(static table => new WatchResourcesResponse { Table = table }),
                responseStream, context);
            await daemon.KeepOpenAsync(context);
        }

        public override Task<ActOnResourceResponse> ActOnResource(ActOnResourceRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () => ApplyChange(request, request.Name), context);

        public override Task<StartResourceWithoutResponse> StartResourceWithout(
            StartResourceWithoutRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(
                request, () => new StartResourceWithoutResponse { Change = ApplyChange(request, request.Name) }, context);

        public override Task<ConfirmResourceStoppedResponse> ConfirmResourceStopped(
            ConfirmResourceStoppedRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(
                request, () => new ConfirmResourceStoppedResponse { Change = ApplyChange(request, request.Name) }, context);

        public override Task<SetNodeStandbyResponse> SetNodeStandby(SetNodeStandbyRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () => new SetNodeStandbyResponse { Table = ApplyChange(request) }, context);

        public override Task<ConfirmNodeDownResponse> ConfirmNodeDown(ConfirmNodeDownRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () => new ConfirmNodeDownResponse { Table = ApplyChange(request) }, context);

        public override Task<ExplainResourceResponse> ExplainResource(ExplainResourceRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => daemon.ExplainResourceResult, context);

        private ActOnResourceResponse ApplyChange(object request, string name)
        {
            var table = ApplyChange(request);
            return new ActOnResourceResponse(daemon.CreateChangeDetails(table))
            {
                Resource = table.Resources.Single(resource => resource.Name == name),
                Era = table.Era,
                Place = table.Place,
            };
        }

        private ResourceTable ApplyChange(object request)
        {
            var table = daemon.Resources.Clone();
            table.Place++;
            daemon.OnResourceChange(request, table);
            return daemon.Resources = table;
        }
    }

    private sealed class FakeHistoryService(FakeDaemon daemon) : HistoryService.HistoryServiceBase
    {
        // The service is bound only if History is set.
        public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => daemon.OnGetHistory!(request), context);

        public override Task<GetDecisionsResponse> GetDecisions(GetDecisionsRequest request, ServerCallContext context) =>
            daemon.RespondAsync(
                () => new GetDecisionsResponse
                {
                    File = Google.Protobuf.ByteString.CopyFromUtf8(request.WithoutText ? "{}\n" : "{\"node\":2}\n"),
                }, context);
    }

    private sealed class FakeWhatIfService(FakeDaemon daemon) : WhatIfService.WhatIfServiceBase
    {
        // The service is bound only if WhatIf is set.
        public override Task<SimulateResponse> Simulate(SimulateRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => daemon.OnSimulate!(request), context);
    }

    private sealed class FakeFencingService(FakeDaemon daemon) : FencingService.FencingServiceBase
    {
        public override Task<GetMachinesResponse> GetMachines(GetMachinesRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => new GetMachinesResponse { Table = daemon.Machines }, context);

        public override async Task WatchMachines(
            WatchMachinesRequest request, IServerStreamWriter<WatchMachinesResponse> responseStream, ServerCallContext context)
        {
            await daemon.WriteItemsAsync(
                daemon.MachineUpdates.Prepend(daemon.Machines!).Select(static table => new WatchMachinesResponse { Table = table }),
                responseStream, context);
            await daemon.KeepOpenAsync(context);
        }

        public override Task<TestMachineResponse> TestMachine(TestMachineRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, () => daemon.FenceTestResponse, context);

        public override Task<SwitchMachineResponse> SwitchMachine(SwitchMachineRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(
                request, () =>
                {
                    var table = daemon.Machines!.Clone();
                    table.Place++;
                    daemon.OnPowerRequest(request, table);
                    return new SwitchMachineResponse { Table = daemon.Machines = table };
                }, context);

        public override Task<RequestFencingResponse> RequestFencing(RequestFencingRequest request, ServerCallContext context) =>
            daemon.RecordAndRespondAsync(request, static () => new RequestFencingResponse { Evidence = FencingEvidence.NodeDown }, context);

        public override Task<GetFencingHistoryResponse> GetFencingHistory(GetFencingHistoryRequest request, ServerCallContext context) =>
            daemon.RespondAsync(() => new GetFencingHistoryResponse { Events = { daemon.FencingHistory } }, context);
    }

    private sealed class FakeGroupService(FakeDaemon daemon) : GroupService.GroupServiceBase
    {
        private const int PageSize = 2; // Small, so that tests cover pagination.

        public override Task<ListGroupsResponse> ListGroups(ListGroupsRequest request, ServerCallContext context) => daemon.RespondAsync(
            () =>
            {
                var rest = daemon.GroupList.Where(group => string.CompareOrdinal(group.Name, request.After) > 0).ToList();
                return new ListGroupsResponse { More = rest.Count > PageSize, Groups = { rest.Take(PageSize) } };
            }, context);

        public override Task<GetGroupResponse> GetGroup(GetGroupRequest request, ServerCallContext context) => daemon.RespondAsync(
            () => daemon.GroupList.Find(each => each.Name == request.Group) is { } found
                ? new GetGroupResponse { Group = found, View = SampleClusterStatuses.CreateView(1, [1, 2]) }
                : throw CreateRpcError(StatusCode.NotFound, $"nobody is in group {request.Group}"), context);

        public override async Task WatchGroup(
            WatchGroupRequest request, IServerStreamWriter<WatchGroupResponse> responseStream, ServerCallContext context)
        {
            daemon.RecordedRequests.Enqueue(request);
            await daemon.WriteItemsAsync(daemon.GroupEvents, responseStream, context);
            if (daemon.GroupWatchError is { } end) throw end;
            await daemon.KeepOpenAsync(context);
        }

        public override async Task Session(
            IAsyncStreamReader<GroupRequest> requestStream, IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context)
        {
            if (daemon.ErrorForAllCalls is { } failure) throw failure;
            var clientName = "";
            await foreach (var request in requestStream.ReadAllAsync(context.CancellationToken))
            {
                clientName = request.Open?.Name ?? clientName;
                if (request.Credit is null) daemon.RecordedRequests.Enqueue(request);
                if (daemon.OnGroupRequest(clientName, request) is { } answer)
                    await responseStream.WriteAsync(answer, context.CancellationToken);
            }
        }
    }
}

/// <summary>Connects to in-memory fake daemons, selected by socket path.</summary>
internal sealed class FakeConnector : IDaemonConnector
{
    private readonly Dictionary<string, FakeDaemon> _daemons = [];

    /// <summary>Creates a connector with one daemon at the default socket path.</summary>
    public static FakeConnector ForDaemon(FakeDaemon daemon) => new FakeConnector().Add(CommonOptions.DefaultSocket, daemon);

    /// <summary>Registers a daemon at a socket path.</summary>
    public FakeConnector Add(string socket, FakeDaemon daemon)
    {
        _daemons.Add(socket, daemon);
        return this;
    }

    public Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
        _daemons.TryGetValue(options.Endpoint, out var daemon)
            ? Task.FromResult(MembershipClient.Create(options, static () => new Random(1), daemon.CallInvoker))
            : throw new CliException(ErrorCatalogue.SocketMissing, ("socket", options.Endpoint));

    public int? GetListenerProcessId(string socket) => Environment.ProcessId;
}

/// <summary>Simulates a daemon that accepts the connection but never responds.</summary>
internal sealed class UnresponsiveConnector : IDaemonConnector
{
    public async Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
    {
        await Task.Delay(Timeout.Infinite, cancellationToken);
        throw new InvalidOperationException("the delay only ends by cancellation");
    }

    public int? GetListenerProcessId(string socket) => null;
}
