using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Cli.Run;
using Membership.Client;
using Membership.Grpc.Server;
using Membership.Testing;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>A daemon without a ring, in memory or behind a real socket: answers with what the test put in.</summary>
internal sealed class FakeDaemon
{
    /// <summary>The answer to GetStatus; null never answers.</summary>
    public GetStatusResponse? Status { get; set; }

    /// <summary>What WatchViews yields; afterwards it stays open unless <see cref="StreamsEnd"/>.</summary>
    public List<View> Views { get; } = [];

    /// <summary>What Subscribe yields, numbered; afterwards it stays open unless <see cref="StreamsEnd"/>.</summary>
    public List<SubscribeResponse> Stream { get; } = [];

    /// <summary>What Subscribe yields behind <see cref="Stream"/>.</summary>
    public Func<CancellationToken, IAsyncEnumerable<SubscribeResponse>>? Live { get; set; }

    /// <summary>Streams end after their last item, as on a shutdown.</summary>
    public bool StreamsEnd { get; set; }

    /// <summary>What every call fails with.</summary>
    public RpcException? Failure { get; set; }

    /// <summary>Makes the receipt of a message; the default orders it on ring 1.2a.9f3c51d0, null gives none.</summary>
    public Func<ulong, byte[], DeliveryLevel, Receipt>? Receipt { get; set; } = static (counter, _, _) =>
        new Receipt { Counter = counter, RingId = "1.2a.9f3c51d0", Seq = counter + 1, Index = 0, TNs = (long)counter * 1000 };

    /// <summary>Payloads received by Multicast, in order.</summary>
    public ConcurrentQueue<(byte[] Payload, DeliveryLevel Level)> Received { get; } = [];

    /// <summary>What WatchQuorum yields; GetQuorum answers with the last. Without one GetQuorum never answers.</summary>
    public List<Quorum> Verdicts { get; } = [];

    /// <summary>All groups of the cluster, by name.</summary>
    public List<Group> GroupList { get; } = [];

    /// <summary>What WatchGroup yields; afterwards it stays open unless <see cref="StreamsEnd"/>.</summary>
    public List<WatchGroupResponse> GroupEvents { get; } = [];

    /// <summary>How WatchGroup ends after these; null: as above.</summary>
    public RpcException? WatchEnds { get; set; }

    /// <summary>Requests that change or watch something, and those of group sessions but for credit, in order.</summary>
    public ConcurrentQueue<object> Requests { get; } = [];

    /// <summary>Answers one request of the group session of a program; null is no answer.</summary>
    public Func<string, GroupRequest, GroupResponse?> OnGroupRequest { get; set; } = static (_, _) => null;

    /// <summary>The resources now; null: a daemon from before them.</summary>
    public ResourceTable? Resources { get; set; }

    /// <summary>What WatchResources yields behind <see cref="Resources"/>; afterwards it stays open.</summary>
    public List<ResourceTable> ResourceSteps { get; } = [];

    /// <summary>What a request does to a copy of <see cref="Resources"/>, which takes its place.</summary>
    public Action<object, ResourceTable> OnResourceChange { get; set; } = static (_, _) => { };

    /// <summary>The answer to why a resource is where it is.</summary>
    public ExplainResourceResponse Explanation { get; set; } = new();

    /// <summary>The machines now; null: a daemon from before fencing.</summary>
    public MachineTable? Machines { get; set; }

    /// <summary>What WatchMachines yields behind <see cref="Machines"/>; afterwards it stays open.</summary>
    public List<MachineTable> MachineSteps { get; } = [];

    /// <summary>What an operator's word does to a copy of <see cref="Machines"/>, which takes its place.</summary>
    public Action<SwitchMachineRequest, MachineTable> OnSwitch { get; set; } = static (_, _) => { };

    /// <summary>What the power devices say.</summary>
    public TestMachineResponse PowerTest { get; set; } = new();

    /// <summary>What was switched off, the latest first.</summary>
    public List<SwitchedOff> Shots { get; } = [];

    /// <summary>Called when the daemon is asked to leave.</summary>
    public Action OnLeave { get; set; } = static () => { };

    /// <summary>The answer to Reload; null never answers.</summary>
    public ReloadResponse? Reload { get; set; } = new();

    /// <summary>The answers to GetConfiguration, one after the other, the last for ever; empty: a daemon from before it.</summary>
    public Queue<GetConfigurationResponse> Configurations { get; } = [];

    /// <summary>Answers to who the caller is.</summary>
    public Func<WhoAmIRequest, WhoAmIResponse> WhoAmI { get; set; } = static _ => new WhoAmIResponse { Identity = "uid:0 pid:1", Role = Role.Admin, Because = "root is admin" };

    /// <summary>Tells what happened; null: the daemon is older than that.</summary>
    public Func<GetHistoryRequest, GetHistoryResponse>? History { get; init; }

    /// <summary>Answers what if; null: the daemon is older than that.</summary>
    public Func<SimulateRequest, SimulateResponse>? WhatIf { get; init; }

    /// <summary>What a daemon says when it refuses.</summary>
    public static RpcException Error(StatusCode code, string detail) => new(new global::Grpc.Core.Status(code, detail));

    /// <summary>Calls to it without a socket.</summary>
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

    /// <summary>Listens with these settings.</summary>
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
        public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) => daemon.AnswerAsync(() => daemon.History!(request), context);   // bound only then

        public override Task<GetDecisionsResponse> GetDecisions(GetDecisionsRequest request, ServerCallContext context) =>
            daemon.AnswerAsync(() => new GetDecisionsResponse { File = Google.Protobuf.ByteString.CopyFromUtf8(request.WithoutText ? "{}\n" : "{\"node\":2}\n") }, context);
    }

    private sealed class WhatIfCalls(FakeDaemon daemon) : WhatIfService.WhatIfServiceBase
    {
        public override Task<SimulateResponse> Simulate(SimulateRequest request, ServerCallContext context) => daemon.AnswerAsync(() => daemon.WhatIf!(request), context);   // bound only then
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
        private const int Page = 2; // small, so that a test sees several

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

/// <summary>Connects to fake daemons by the path they are asked for at.</summary>
internal sealed class FakeConnector : IDaemonConnector
{
    private readonly Dictionary<string, FakeDaemon> _daemons = [];

    /// <summary>A connector that reaches one daemon at the default socket.</summary>
    public static FakeConnector To(FakeDaemon daemon) => new FakeConnector().Add(CommonOptions.DefaultSocket, daemon);

    /// <summary>Adds a daemon at a path.</summary>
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

/// <summary>Connects to a daemon that accepts and never says a word.</summary>
internal sealed class SilentConnector : IDaemonConnector
{
    public async Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
    {
        await Task.Delay(Timeout.Infinite, cancellationToken);
        throw new InvalidOperationException("the delay only ends by cancellation");
    }

    public int? GetListenerProcessId(string socket) => null;
}
