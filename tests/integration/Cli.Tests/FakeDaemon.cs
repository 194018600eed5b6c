using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Cli.Run;
using Membership.Client;
using Membership.Grpc.Server;
using Membership.Testing;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>A fake daemon without a ring that returns the responses configured by the test. It runs in memory or on a real socket.</summary>
internal sealed class FakeDaemon
{
    /// <summary>The response to GetStatus. If null, the call never completes.</summary>
    public GetStatusResponse? Status { get; set; }

    /// <summary>The views that WatchViews streams. The stream then stays open unless <see cref="StreamsEnd"/> is set.</summary>
    public List<View> Views { get; } = [];

    /// <summary>The responses that Subscribe streams, with consecutive positions. The stream then stays open unless <see cref="StreamsEnd"/> is set.</summary>
    public List<SubscribeResponse> Stream { get; } = [];

    /// <summary>Produces further Subscribe responses after those in <see cref="Stream"/>.</summary>
    public Func<CancellationToken, IAsyncEnumerable<SubscribeResponse>>? Live { get; set; }

    /// <summary>Whether streams end after their last item, as they do when a daemon shuts down.</summary>
    public bool StreamsEnd { get; set; }

    /// <summary>The error with which every call fails, or null.</summary>
    public RpcException? Failure { get; set; }

    /// <summary>Creates the delivery receipt for a message. The default orders the message on ring 1.2a.9f3c51d0. If null, no receipts are sent.</summary>
    public Func<ulong, byte[], DeliveryLevel, Receipt>? Receipt { get; set; } = static (counter, _, _) =>
        new Receipt { Counter = counter, RingId = "1.2a.9f3c51d0", Seq = counter + 1, Index = 0, TNs = (long)counter * 1000 };

    /// <summary>Payloads received by Multicast, in order.</summary>
    public ConcurrentQueue<(byte[] Payload, DeliveryLevel Level)> Received { get; } = [];

    /// <summary>The quorum states that WatchQuorum streams. GetQuorum returns the last one, and never completes if the list is empty.</summary>
    public List<Quorum> Verdicts { get; } = [];

    /// <summary>All process groups of the cluster, sorted by name.</summary>
    public List<Group> GroupList { get; } = [];

    /// <summary>The responses that WatchGroup streams. The stream then stays open unless <see cref="StreamsEnd"/> is set.</summary>
    public List<WatchGroupResponse> GroupEvents { get; } = [];

    /// <summary>The error with which WatchGroup fails after <see cref="GroupEvents"/>. If null, <see cref="StreamsEnd"/> applies.</summary>
    public RpcException? WatchEnds { get; set; }

    /// <summary>The recorded requests in order: those that change or watch something, and all group session requests except flow control credits.</summary>
    public ConcurrentQueue<object> Requests { get; } = [];

    /// <summary>Handles one group session request, given the client's name. Returns null to send no response.</summary>
    public Func<string, GroupRequest, GroupResponse?> OnGroupRequest { get; set; } = static (_, _) => null;

    /// <summary>The current resource table, or null to simulate an older daemon without resource support.</summary>
    public ResourceTable? Resources { get; set; }

    /// <summary>The tables that WatchResources streams after <see cref="Resources"/>. The stream then stays open.</summary>
    public List<ResourceTable> ResourceSteps { get; } = [];

    /// <summary>Applies a request to a copy of <see cref="Resources"/>. The copy then becomes the current table.</summary>
    public Action<object, ResourceTable> OnResourceChange { get; set; } = static (_, _) => { };

    /// <summary>The response to ExplainResource, which explains the placement of a resource.</summary>
    public ExplainResourceResponse Explanation { get; set; } = new();

    /// <summary>The current power and fencing state of the nodes, or null to simulate an older daemon without fencing support.</summary>
    public MachineTable? Machines { get; set; }

    /// <summary>The tables that WatchMachines streams after <see cref="Machines"/>. The stream then stays open.</summary>
    public List<MachineTable> MachineSteps { get; } = [];

    /// <summary>Applies an operator's power request to a copy of <see cref="Machines"/>. The copy then becomes the current table.</summary>
    public Action<SwitchMachineRequest, MachineTable> OnSwitch { get; set; } = static (_, _) => { };

    /// <summary>The response to TestMachine: the power state that the fence devices report.</summary>
    public TestMachineResponse PowerTest { get; set; } = new();

    /// <summary>The past fencing operations, newest first.</summary>
    public List<SwitchedOff> Shots { get; } = [];

    /// <summary>Called when the daemon receives a request to leave the cluster.</summary>
    public Action OnLeave { get; set; } = static () => { };

    /// <summary>The response to Reload. If null, the call never completes.</summary>
    public ReloadResponse? Reload { get; set; } = new();

    /// <summary>The successive responses to GetConfiguration. The last one is repeated. An empty queue simulates an older daemon without this call.</summary>
    public Queue<GetConfigurationResponse> Configurations { get; } = [];

    /// <summary>Handles WhoAmI, which returns the caller's identity and role.</summary>
    public Func<WhoAmIRequest, WhoAmIResponse> WhoAmI { get; set; } = static _ => new WhoAmIResponse { Identity = "uid:0 pid:1", Role = Role.Admin, Because = "root is admin" };

    /// <summary>Handles GetHistory. If null, the fake simulates an older daemon without an event history.</summary>
    public Func<GetHistoryRequest, GetHistoryResponse>? History { get; init; }

    /// <summary>Handles what-if simulation requests. If null, the fake simulates an older daemon without them.</summary>
    public Func<SimulateRequest, SimulateResponse>? WhatIf { get; init; }

    /// <summary>Creates the gRPC error with which a daemon rejects a call.</summary>
    public static RpcException Error(StatusCode code, string detail) => new(new global::Grpc.Core.Status(code, detail));

    /// <summary>A call invoker that reaches this fake in memory, without a socket.</summary>
    public InMemoryCallInvoker Calls => new(static () => CancellationToken.None, binder =>
    {
        MembershipService.BindService(binder, new RingCalls(this));
        QuorumService.BindService(binder, new QuorumCalls(this));
        GroupService.BindService(binder, new GroupCalls(this));
        AdminService.BindService(binder, new AdminCalls(this));
        ProblemService.BindService(binder, new ProblemCalls(this));
        if (Resources is not null) ResourceService.BindService(binder, new ResourceCalls(this));
        if (Machines is not null) FencingService.BindService(binder, new FencingCalls(this));
        if (History is not null) HistoryService.BindService(binder, new HistoryCalls(this));
        if (WhatIf is not null) WhatIfService.BindService(binder, new WhatIfCalls(this));
    });

    /// <summary>Starts a real gRPC server for the ring, quorum and group services of this fake.</summary>
    public Task<GrpcServer> ServeAsync(GrpcServerSettings settings) => GrpcServer.StartAsync(settings, endpoints =>
    {
        endpoints.MapGrpcService(new RingCalls(this));
        endpoints.MapGrpcService(new QuorumCalls(this));
        endpoints.MapGrpcService(new GroupCalls(this));
    }, CancellationToken.None);

    private async Task GiveAsync<T>(IEnumerable<T> items, IServerStreamWriter<T> stream, ServerCallContext context)
    {
        if (Failure is { } failure) throw failure;
        foreach (var item in items) await stream.WriteAsync(item, context.CancellationToken);
    }

    private Task StayAsync(ServerCallContext context) => StreamsEnd ? Task.CompletedTask : Task.Delay(Timeout.Infinite, context.CancellationToken);

    private async Task<T> AnswerAsync<T>(Func<T?> answer, ServerCallContext context) where T : class
    {
        if (Failure is { } failure) throw failure;
        if (answer() is { } given) return given;
        await Task.Delay(Timeout.Infinite, context.CancellationToken);
        throw new InvalidOperationException("the delay only ends by cancellation");
    }

    private Task<T> ChangeAsync<T>(object request, Func<T?> answer, ServerCallContext context) where T : class => AnswerAsync(
        () =>
        {
            Requests.Enqueue(request);
            return answer();
        }, context);

    private sealed class RingCalls(FakeDaemon daemon) : MembershipService.MembershipServiceBase
    {
        public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context) => daemon.AnswerAsync(() => daemon.Status, context);

        public override async Task WatchViews(WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream, ServerCallContext context)
        {
            await daemon.GiveAsync(daemon.Views.Select(static view => new WatchViewsResponse { View = view }), responseStream, context);
            await daemon.StayAsync(context);
        }

        public override async Task Subscribe(SubscribeRequest request, IServerStreamWriter<SubscribeResponse> responseStream, ServerCallContext context)
        {
            var position = request.AfterPosition;
            daemon.Requests.Enqueue(request);
            await daemon.GiveAsync(daemon.Stream.Select(Numbered), responseStream, context);
            if (daemon.Live is { } live)
                await foreach (var item in live(context.CancellationToken)) await responseStream.WriteAsync(Numbered(item), context.CancellationToken);
            await daemon.StayAsync(context);

            SubscribeResponse Numbered(SubscribeResponse response)
            {
                foreach (var item in response.Events) item.Position = ++position;
                return response;
            }
        }

        public override async Task Multicast(IAsyncStreamReader<MulticastRequest> requestStream, IServerStreamWriter<MulticastResponse> responseStream, ServerCallContext context)
        {
            if (daemon.Failure is { } failure) throw failure;
            ulong counter = 0;
            await foreach (var request in requestStream.ReadAllAsync(context.CancellationToken))
            {
                var response = new MulticastResponse();
                foreach (var payload in request.Payloads.Select(static payload => payload.ToByteArray()))
                {
                    daemon.Received.Enqueue((payload, request.Level));
                    if (daemon.Receipt is { } receipt) response.Receipts.Add(receipt(++counter, payload, request.Level));
                }
                await responseStream.WriteAsync(response, context.CancellationToken);
            }
        }
    }

    private sealed class QuorumCalls(FakeDaemon daemon) : QuorumService.QuorumServiceBase
    {
        public override Task<GetQuorumResponse> GetQuorum(GetQuorumRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => daemon.Verdicts is [.., var last] ? new GetQuorumResponse { Quorum = last } : null, context);

        public override async Task WatchQuorum(WatchQuorumRequest request, IServerStreamWriter<WatchQuorumResponse> responseStream, ServerCallContext context)
        {
            await daemon.GiveAsync(daemon.Verdicts.Select(static verdict => new WatchQuorumResponse { Quorum = verdict }), responseStream, context);
            await daemon.StayAsync(context);
        }
    }

    private sealed class AdminCalls(FakeDaemon daemon) : AdminService.AdminServiceBase
    {
        public override Task<SetVotesResponse> SetVotes(SetVotesRequest request, ServerCallContext context) =>
            daemon.ChangeAsync(request, static () => new SetVotesResponse { VotesExpected = 6 }, context);

        public override Task<SetExpectedVotesResponse> SetExpectedVotes(SetExpectedVotesRequest request, ServerCallContext context) =>
            daemon.ChangeAsync(request, () => new SetExpectedVotesResponse { VotesNeeded = (request.Votes / 2) + 1 }, context);

        public override Task<CancelWaitForAllResponse> CancelWaitForAll(CancelWaitForAllRequest request, ServerCallContext context) =>
            daemon.ChangeAsync(request, static () => new CancelWaitForAllResponse(), context);

        public override Task<LeaveResponse> Leave(LeaveRequest request, ServerCallContext context) => daemon.ChangeAsync(
            request, () =>
            {
                daemon.OnLeave();
                return new LeaveResponse();
            }, context);

        public override Task<ReloadResponse> Reload(ReloadRequest request, ServerCallContext context) => daemon.ChangeAsync(request, () => daemon.Reload, context);

        public override Task<GetConfigurationResponse> GetConfiguration(GetConfigurationRequest request, ServerCallContext context) => daemon.AnswerAsync(
            () => daemon.Configurations.Count switch
            {
                0 => throw Error(StatusCode.Unimplemented, "GetConfiguration"),
                1 => daemon.Configurations.Peek(),
                _ => daemon.Configurations.Dequeue(),
            }, context);

        public override Task<WhoAmIResponse> WhoAmI(WhoAmIRequest request, ServerCallContext context) => daemon.AnswerAsync(() => daemon.WhoAmI(request), context);
    }

    private sealed class ProblemCalls(FakeDaemon daemon) : ProblemService.ProblemServiceBase
    {
        public override Task<HideProblemResponse> HideProblem(HideProblemRequest request, ServerCallContext context) => daemon.ChangeAsync(
            request, () =>
            {
                var problem = daemon.Status!.Problems.FirstOrDefault(problem => problem.Id == request.Id) ?? throw Error(StatusCode.NotFound, $"there is no problem {request.Id} now");
                problem.HiddenMs = request.ForMs;
                return new HideProblemResponse { Problem = problem };
            }, context);
    }

    private sealed class ResourceCalls(FakeDaemon daemon) : ResourceService.ResourceServiceBase
    {
        public override Task<GetResourcesResponse> GetResources(GetResourcesRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => new GetResourcesResponse { Table = daemon.Resources }, context);

        public override async Task WatchResources(WatchResourcesRequest request, IServerStreamWriter<WatchResourcesResponse> responseStream, ServerCallContext context)
        {
            await daemon.GiveAsync(daemon.ResourceSteps.Prepend(daemon.Resources!).Select(static table => new WatchResourcesResponse { Table = table }), responseStream, context);
            await daemon.StayAsync(context);
        }

        public override Task<ActOnResourceResponse> ActOnResource(ActOnResourceRequest request, ServerCallContext context) => daemon.ChangeAsync(
            request, () =>
            {
                var table = Change(request);
                return new ActOnResourceResponse { Resource = table.Resources.Single(resource => resource.Name == request.Name), Era = table.Era, Place = table.Place };
            }, context);

        public override Task<SetNodeStandbyResponse> SetNodeStandby(SetNodeStandbyRequest request, ServerCallContext context) =>
            daemon.ChangeAsync(request, () => new SetNodeStandbyResponse { Table = Change(request) }, context);

        public override Task<ConfirmNodeDownResponse> ConfirmNodeDown(ConfirmNodeDownRequest request, ServerCallContext context) =>
            daemon.ChangeAsync(request, () => new ConfirmNodeDownResponse { Table = Change(request) }, context);

        public override Task<ExplainResourceResponse> ExplainResource(ExplainResourceRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => daemon.Explanation, context);

        private ResourceTable Change(object request)
        {
            var table = daemon.Resources!.Clone();
            table.Place++;
            daemon.OnResourceChange(request, table);
            return daemon.Resources = table;
        }
    }

    private sealed class HistoryCalls(FakeDaemon daemon) : HistoryService.HistoryServiceBase
    {
        public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) => daemon.AnswerAsync(() => daemon.History!(request), context);   // The service is bound only if History is set.

        public override Task<GetDecisionsResponse> GetDecisions(GetDecisionsRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => new GetDecisionsResponse { File = Google.Protobuf.ByteString.CopyFromUtf8(request.WithoutText ? "{}\n" : "{\"node\":2}\n") }, context);
    }

    private sealed class WhatIfCalls(FakeDaemon daemon) : WhatIfService.WhatIfServiceBase
    {
        public override Task<SimulateResponse> Simulate(SimulateRequest request, ServerCallContext context) => daemon.AnswerAsync(() => daemon.WhatIf!(request), context);   // The service is bound only if WhatIf is set.
    }

    private sealed class FencingCalls(FakeDaemon daemon) : FencingService.FencingServiceBase
    {
        public override Task<GetMachinesResponse> GetMachines(GetMachinesRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => new GetMachinesResponse { Table = daemon.Machines }, context);

        public override async Task WatchMachines(WatchMachinesRequest request, IServerStreamWriter<WatchMachinesResponse> responseStream, ServerCallContext context)
        {
            await daemon.GiveAsync(daemon.MachineSteps.Prepend(daemon.Machines!).Select(static table => new WatchMachinesResponse { Table = table }), responseStream, context);
            await daemon.StayAsync(context);
        }

        public override Task<TestMachineResponse> TestMachine(TestMachineRequest request, ServerCallContext context) => daemon.ChangeAsync(request, () => daemon.PowerTest, context);

        public override Task<SwitchMachineResponse> SwitchMachine(SwitchMachineRequest request, ServerCallContext context) => daemon.ChangeAsync(
            request, () =>
            {
                var table = daemon.Machines!.Clone();
                table.Place++;
                daemon.OnSwitch(request, table);
                return new SwitchMachineResponse { Table = daemon.Machines = table };
            }, context);

        public override Task<GetFencingHistoryResponse> GetFencingHistory(GetFencingHistoryRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => new GetFencingHistoryResponse { Events = { daemon.Shots } }, context);
    }

    private sealed class GroupCalls(FakeDaemon daemon) : GroupService.GroupServiceBase
    {
        private const int Page = 2; // Small, so that tests cover pagination.

        public override Task<ListGroupsResponse> ListGroups(ListGroupsRequest request, ServerCallContext context) => daemon.AnswerAsync(
            () =>
            {
                var rest = daemon.GroupList.Where(group => string.CompareOrdinal(group.Name, request.After) > 0).ToList();
                return new ListGroupsResponse { More = rest.Count > Page, Groups = { rest.Take(Page) } };
            }, context);

        public override Task<GetGroupResponse> GetGroup(GetGroupRequest request, ServerCallContext context) => daemon.AnswerAsync(
            () => daemon.GroupList.Find(each => each.Name == request.Group) is { } found
                ? new GetGroupResponse { Group = found, View = Clusters.View(1, [1, 2]) }
                : throw Error(StatusCode.NotFound, $"nobody is in group {request.Group}"), context);

        public override async Task WatchGroup(WatchGroupRequest request, IServerStreamWriter<WatchGroupResponse> responseStream, ServerCallContext context)
        {
            daemon.Requests.Enqueue(request);
            await daemon.GiveAsync(daemon.GroupEvents, responseStream, context);
            if (daemon.WatchEnds is { } end) throw end;
            await daemon.StayAsync(context);
        }

        public override async Task Session(IAsyncStreamReader<GroupRequest> requestStream, IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context)
        {
            if (daemon.Failure is { } failure) throw failure;
            var program = "";
            await foreach (var request in requestStream.ReadAllAsync(context.CancellationToken))
            {
                program = request.Open?.Name ?? program;
                if (request.Credit is null) daemon.Requests.Enqueue(request);
                if (daemon.OnGroupRequest(program, request) is { } answer) await responseStream.WriteAsync(answer, context.CancellationToken);
            }
        }
    }
}

/// <summary>Connects to in-memory fake daemons, selected by socket path.</summary>
internal sealed class FakeConnector : IDaemonConnector
{
    private readonly Dictionary<string, FakeDaemon> _daemons = [];

    /// <summary>Creates a connector with one daemon at the default socket path.</summary>
    public static FakeConnector To(FakeDaemon daemon) => new FakeConnector().Add(CommonOptions.DefaultSocket, daemon);

    /// <summary>Registers a daemon at a socket path.</summary>
    public FakeConnector Add(string socket, FakeDaemon daemon)
    {
        _daemons.Add(socket, daemon);
        return this;
    }

    public Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
        _daemons.TryGetValue(options.Endpoint, out var daemon)
            ? Task.FromResult(MembershipClient.Create(options, static () => new Random(1), daemon.Calls))
            : throw new CliException(ErrorCatalogue.SocketMissing, ("socket", options.Endpoint));

    public int? GetListenerProcessId(string socket) => Environment.ProcessId;
}

/// <summary>Simulates a daemon that accepts the connection but never responds.</summary>
internal sealed class SilentConnector : IDaemonConnector
{
    public async Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
    {
        await Task.Delay(Timeout.Infinite, cancellationToken);
        throw new InvalidOperationException("the delay only ends by cancellation");
    }

    public int? GetListenerProcessId(string socket) => null;
}
