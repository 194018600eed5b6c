using Grpc.Core;
using Membership.Daemon.Configuration;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.KeeperContract;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Resources;

/// <summary>Implements ResourceService from proto/membership/v1/resources.proto.</summary>
/// <param name="operations">Submits operator commands through the ring.</param>
/// <param name="configuration">The active configuration, used to look up nodes.</param>
/// <param name="feed">Provides the resource state from the ring thread.</param>
/// <param name="protoResources">Converts the resource state to API messages.</param>
internal sealed class ResourceApi(ResourceOperations operations, CurrentConfiguration configuration, ResourceFeed feed, ProtoResources protoResources) : Proto.ResourceService.ResourceServiceBase
{
    /// <summary>The maximum number of concurrent watch streams.</summary>
    public const int WatchesMax = 1024;

    /// <summary>The maximum number of clients that can offer to serve resources at the same time.</summary>
    public const int ProgramsMax = 1024;

    private readonly StreamGate _watches = new(WatchesMax, "resources are being watched by");
    private readonly StreamGate _programs = new(ProgramsMax, "resources are being served by");

    private KnownResources Current => operations.Current;

    public override Task<Proto.GetResourcesResponse> GetResources(Proto.GetResourcesRequest request, ServerCallContext context) =>
        Task.FromResult(new Proto.GetResourcesResponse { Table = protoResources.Of(Current) });

    public override async Task WatchResources(Proto.WatchResourcesRequest request, IServerStreamWriter<Proto.WatchResourcesResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.Enter();
        while (true)
        {
            var known = Current;
            await responseStream.WriteAsync(new Proto.WatchResourcesResponse { Table = protoResources.Of(known) }, context.CancellationToken);
            await feed.States.WaitAsync(known.Revision, context.CancellationToken);
        }
    }

    public override async Task<Proto.ActOnResourceResponse> ActOnResource(Proto.ActOnResourceRequest request, ServerCallContext context)
    {
        var action = request.Action switch
        {
            Proto.ResourceAction.Move => ResourceAction.Move,
            Proto.ResourceAction.Start => ResourceAction.Start,
            Proto.ResourceAction.Stop => ResourceAction.Stop,
            Proto.ResourceAction.Hold => ResourceAction.Hold,
            Proto.ResourceAction.Release => ResourceAction.Release,
            Proto.ResourceAction.Clear => ResourceAction.Clear,
            _ => throw ApiErrors.Invalid("RESOURCE_ACTION", "the request does not specify an action for the resource"),
        };
        var node = request.Node == 0 ? default : Node(request.Node);
        Find(request.Name);
        var known = await operations.SayAsync(new Operation.Act(request.Name, action, node), null, context.CancellationToken);
        return new Proto.ActOnResourceResponse { Resource = protoResources.Of(Find(request.Name)), Era = known.State.Place.Era, Place = known.State.Place.Step };
    }

    public override async Task<Proto.SetNodeStandbyResponse> SetNodeStandby(Proto.SetNodeStandbyRequest request, ServerCallContext context) =>
        new() { Table = protoResources.Of(await operations.SayAsync(new Operation.Standby(Node(request.Node), request.Standby), null, context.CancellationToken)) };

    public override async Task<Proto.ConfirmNodeDownResponse> ConfirmNodeDown(Proto.ConfirmNodeDownRequest request, ServerCallContext context)
    {
        // A node that was removed from the configuration is accepted too, as long as the cluster is still waiting for it.
        var node = Current.State.Awaited.Select(static absence => absence.Node).FirstOrDefault(awaited => awaited.Value == request.Node) is { Value: > 0 } missing ? missing : Node(request.Node);
        var known = await operations.SayAsync(new Operation.ConfirmDown(node), "the node may be powered on again before quorum returns", context.CancellationToken);
        if (!known.State.ConfirmedDown.Contains(node))
            throw RichError.Of(StatusCode.FailedPrecondition, "NODE_PRESENT", $"node {NameOf(node)} cannot be confirmed down: it is a cluster member, or was one a moment ago. Use `mbr node standby {NameOf(node)}` to keep resources off it.").ToException();
        return new Proto.ConfirmNodeDownResponse { Table = protoResources.Of(known) };
    }

    public override Task<Proto.ExplainResourceResponse> ExplainResource(Proto.ExplainResourceRequest request, ServerCallContext context) =>
        Task.FromResult(protoResources.Explain(Current, Find(request.Name)));

    public override async Task Serve(IAsyncStreamReader<Proto.ServeRequest> requestStream, IServerStreamWriter<Proto.ServeResponse> responseStream, ServerCallContext context)
    {
        using var open = _programs.Enter();
        var first = await requestStream.MoveNext(context.CancellationToken) ? requestStream.Current.Offer : null;
        if (first is null) throw ApiErrors.Invalid("NO_OFFER", "the first message of this call must be an offer that names the resource to serve.");
        var consumers = FindConsumers(first.Name);
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        var program = new ConsumerProgram(first.Name);
        var reading = ReadAsync(consumers, program, first, requestStream, ends.Token);
        try
        {
            await foreach (var answer in program.Answers.ReadAllAsync(context.CancellationToken)) await responseStream.WriteAsync(answer, context.CancellationToken);
        }
        finally
        {
            await ends.CancelAsync();
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            reading.LogOnFailure("reading the requests of a consumer");
        }
    }

    private static async Task ReadAsync(ConsumerHost consumers, ConsumerProgram program, Proto.ServeOffer offer, IAsyncStreamReader<Proto.ServeRequest> requests, CancellationToken cancellationToken)
    {
        try
        {
            await consumers.TellAsync((table, time) => table.Offer(program, offer.Hold, time), cancellationToken);
            while (await requests.MoveNext(cancellationToken))
            {
                var request = requests.Current;
                await consumers.TellAsync((table, time) => Hear(table, program, request, time), cancellationToken);
            }
        }
        finally
        {
            consumers.Leave(program);
            program.End();
        }
    }

    private static void Hear(ConsumerTable table, ConsumerProgram program, Proto.ServeRequest request, ConsumerTime time)
    {
        switch (request.MessageCase)
        {
            case Proto.ServeRequest.MessageOneofCase.Ask: table.Ask(program, request.Ask, time); break;
            case Proto.ServeRequest.MessageOneofCase.Started: table.Started(program, request.Started); break;
            case Proto.ServeRequest.MessageOneofCase.Ended: table.Ended(program, request.Ended, time); break;
            default: break;   // ignore message types from a newer client
        }
    }

    /// <summary>Checks that a resource is of type consumer and returns the host for such resources. The resource may be in the local configuration before the cluster has agreed on it.</summary>
    private ConsumerHost FindConsumers(string name)
    {
        var type = Current.State.Resources.FirstOrDefault(resource => resource.Spec.Name == name)?.Spec.Type ?? configuration.Value.Resources.FirstOrDefault(resource => resource.Name == name)?.Type ?? Find(name).Spec.Type;
        if (type != ResourceTypeNames.Consumer) throw ApiErrors.Invalid("NO_CONSUMER", $"resource {name} is of type {type}, which the cluster starts itself. Clients can serve only resources of type {ResourceTypeNames.Consumer}.");
        return feed.Consumers ?? throw RichError.Of(StatusCode.FailedPrecondition, "NO_RESOURCES_HERE", "this daemon was started with no resources in its configuration. Restart the daemon to serve resources.").ToException();
    }

    private ResourceStatus Find(string name)
    {
        var resources = Current.State.Resources;
        if (resources.FirstOrDefault(resource => resource.Spec.Name == name) is { } found) return found;
        var known = resources.Count == 0 ? "no resources are configured" : $"known resources: {string.Join(", ", resources.Select(resource => resource.Spec.Name))}";
        throw RichError.Of(StatusCode.NotFound, "RESOURCE_NOT_FOUND", $"resource {name} not found; {known}.", ("resource", name)).ToException();
    }

    private NodeId Node(uint number) => ApiErrors.FindNode(configuration.Value, number);

    private string NameOf(NodeId node) => configuration.NameOrNumberOf(node);
}
