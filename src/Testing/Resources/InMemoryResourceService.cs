using Grpc.Core;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>The in-memory resource service of one test node: consumers, their state and the operator commands for them.</summary>
internal sealed class InMemoryResourceService(TestNode node, TestApplication? application) : Proto.ResourceService.ResourceServiceBase
{
    /// <summary>The virtual time for a change to reach all nodes of a healthy ring.</summary>
    private static readonly TimeSpan PropagationDelay = TimeSpan.FromMilliseconds(20);

    private FailoverState State => node.ProtocolStack.Resources;

    public override Task<Proto.GetResourcesResponse> GetResources(Proto.GetResourcesRequest request, ServerCallContext context)
    {
        lock (node.World.Gate) return Task.FromResult(new Proto.GetResourcesResponse { Table = TestResourceMapper.ToProto(node, State) });
    }

    public override async Task WatchResources(
        Proto.WatchResourcesRequest request, IServerStreamWriter<Proto.WatchResourcesResponse> responseStream, ServerCallContext context)
    {
        while (true)
        {
            Proto.ResourceTable table;
            Task changed;
            lock (node.World.Gate) (table, changed) = (TestResourceMapper.ToProto(node, State), node.ResourceChanges.WaitForNextRaise());
            await responseStream.WriteAsync(new Proto.WatchResourcesResponse { Table = table }).ConfigureAwait(false);
            await changed.WaitAsync(context.CancellationToken).ConfigureAwait(false);
        }
    }

    public override Task<Proto.ActOnResourceResponse> ActOnResource(Proto.ActOnResourceRequest request, ServerCallContext context)
    {
        lock (node.World.Gate)
        {
            RequireQuorum();
            var plan = PlanCommand(request);
            foreach (var command in plan.Commands) Submit(command);
            return Task.FromResult(new Proto.ActOnResourceResponse
            {
                Resource = TestResourceMapper.ToProto(State, ResourceLookup.Find(State.Resources, request.Name)[0]),
                Era = State.Position.Era,
                Place = State.Position.Step,
                HoldsBeforeRestart = { plan.Restarted.ToDictionary(static each => each.Spec.Name, static each => each.StartNumber) },
            });
        }
    }

    public override Task<Proto.SetNodeStandbyResponse> SetNodeStandby(Proto.SetNodeStandbyRequest request, ServerCallContext context)
    {
        lock (node.World.Gate)
        {
            RequireQuorum();
            Submit(new Operation.Standby(FindNode(request.Node), request.Standby));
            return Task.FromResult(new Proto.SetNodeStandbyResponse { Table = TestResourceMapper.ToProto(node, State) });
        }
    }

    public override async Task Serve(
        IAsyncStreamReader<Proto.ServeRequest> requestStream,
        IServerStreamWriter<Proto.ServeResponse> responseStream,
        ServerCallContext context)
    {
        if (!await requestStream.MoveNext(context.CancellationToken).ConfigureAwait(false)) return;
        var offer = requestStream.Current.Offer;
        // An in-memory write completes synchronously, so it need not be awaited.
        var call = new TestConsumerCall(offer.Name, application, response => _ = responseStream.WriteAsync(response));
        var host = Open(call, offer, context.CancellationToken);
        try
        {
            while (await requestStream.MoveNext(context.CancellationToken).ConfigureAwait(false))
            {
                lock (node.World.Gate)
                {
                    context.CancellationToken.ThrowIfCancellationRequested();
                    host.HandleRequest(call, requestStream.Current);
                    if (requestStream.Current.Ask is null) node.World.RunFor(PropagationDelay);
                }
            }
        }
        finally
        {
            lock (node.World.Gate) host.Close(call);
        }
    }

    private TestConsumerHost Open(TestConsumerCall call, Proto.ServeOffer offer, CancellationToken callEnded)
    {
        lock (node.World.Gate)
        {
            callEnded.ThrowIfCancellationRequested();
            if (node.Consumers is not { } host || node.World.Resources.All(spec => spec.Name != offer.Name))
                throw Refuse(
                    StatusCode.NotFound, "RESOURCE_NOT_FOUND",
                    $"resource {offer.Name} not found; declare it with {nameof(TestCluster.StartWithConsumersAsync)}.");
            host.Open(call, offer);
            return host;
        }
    }

    private ResourceCommandPlan PlanCommand(Proto.ActOnResourceRequest request)
    {
        var resource = ResourceLookup.Find(State.Resources, request.Name)[0];
        var target = request.Node == 0 ? default : FindNode(request.Node);
        var planner = new ResourceCommandPlanner(State.Resources, static sentence => sentence.ToString());
        return Enum.Parse<ResourceAction>(request.Action.ToString()) switch
        {
            ResourceAction.Move => planner.PlanMove(resource, target),
            ResourceAction.Restart => planner.PlanRestart(resource),
            var action => new ResourceCommandPlan([new(request.Name, action, target)]),
        };
    }

    private void RequireQuorum()
    {
        if (node.Consumers is null) throw Refuse(StatusCode.NotFound, "RESOURCE_NOT_FOUND", "this test cluster has no resources.");
        node.World.RunUntil(() => State.IsPrimary || !node.ProtocolStack.Quorum.IsQuorate, TestCluster.SettleLimit);
        if (!State.IsPrimary) throw Refuse(StatusCode.FailedPrecondition, "NOT_QUORATE", "resources cannot be changed without quorum.");
    }

    private void Submit(Operation operation)
    {
        var core = node.ProtocolStack;
        var number = core.Operate(node.World.Now, operation, node);
        if (!node.World.RunUntil(() => number > 0 && core.Replication.LastCompletedOperation >= number, TestCluster.SettleLimit))
            throw Refuse(StatusCode.DeadlineExceeded, "OPERATION_UNKNOWN", "the operation timed out, but may still take effect.");
        node.World.RunFor(PropagationDelay);
    }

    private NodeId FindNode(uint number) =>
        node.World.Nodes.Find(other => other.Id.Value == number)?.Id
        ?? throw Refuse(StatusCode.NotFound, "NODE_NOT_FOUND", $"node {number} is not part of this test cluster.");

    private static RpcException Refuse(StatusCode status, string code, string message) => RichError.Of(status, code, message).ToException();
}
