using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Balancing;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;
using Membership.ResourceTypes;
using Proto = Membership.V1;

namespace Membership.Daemon.Resources;

/// <summary>Implements ResourceService from proto/membership/v1/resources.proto.</summary>
/// <param name="operations">Submits operator commands through the ring.</param>
/// <param name="configuration">The active configuration, used to look up nodes.</param>
/// <param name="resourceStates">Provides the resource state from the ring thread.</param>
/// <param name="mapper">Converts the resource state to API messages.</param>
/// <param name="quorumText">Replaces node ids with names in messages.</param>
/// <param name="getQuorum">Returns the current quorum state.</param>
internal sealed class ResourceApi(
    ResourceOperationSubmitter operations,
    CurrentConfiguration configuration,
    ResourceHistory resourceStates,
    ResourceStateMapper mapper,
    QuorumProtoMapper quorumText,
    Func<QuorumState?> getQuorum) : Proto.ResourceService.ResourceServiceBase
{
    /// <summary>The maximum number of concurrent watch streams.</summary>
    public const int WatchesMax = 1024;

    /// <summary>The maximum number of clients that can offer to serve resources at the same time.</summary>
    public const int ConsumerClientsMax = 1024;

    private readonly StreamLimiter _watches = new(WatchesMax, "resources are being watched by");
    private readonly StreamLimiter _consumerStreams = new(ConsumerClientsMax, "resources are being served by");
    private readonly CopyCommandChecks _copyChecks = new(configuration.GetDisplayName);

    /// <summary>Returns a member that has fresh evidence that the daemon with which a node was lost still exists, or null.</summary>
    public Func<NodeId, CancellationToken, Task<NodeId?>> FindObserverOfDaemon { get; init; } =
        static (_, _) => Task.FromResult<NodeId?>(null);

    /// <summary>Returns the content of this node's configuration file.</summary>
    public Func<byte[]> ReadFile { get; init; } = static () => [];

    /// <summary>Returns the runner of the resources that clients serve, or null if this node has none.</summary>
    public Func<ConsumerResourceRunner?> GetConsumers { get; init; } = static () => null;

    /// <summary>Reads the recent output of the named resources.</summary>
    public RecentOutputSource ReadOutput { get; init; } = static (_, _) => Task.FromResult<Proto.RecentOutput?>(null);

    private ResourceSnapshot Current => operations.Current;

    public override Task<Proto.GetResourcesResponse> GetResources(Proto.GetResourcesRequest request, ServerCallContext context) =>
        Task.FromResult(new Proto.GetResourcesResponse { Table = mapper.ToProto(Current) });

    public override async Task WatchResources(
        Proto.WatchResourcesRequest request, IServerStreamWriter<Proto.WatchResourcesResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.AdmitStream();
        while (true)
        {
            var known = Current;
            await responseStream.WriteAsync(new Proto.WatchResourcesResponse { Table = mapper.ToProto(known) }, context.CancellationToken);
            await resourceStates.WaitForNewerRevisionAsync(known.Revision, context.CancellationToken);
        }
    }

    public override async Task<Proto.ActOnResourceResponse> ActOnResource(Proto.ActOnResourceRequest request, ServerCallContext context)
    {
        var action = request.Action switch
        {
            Proto.ResourceAction.Move => ResourceAction.Move,
            Proto.ResourceAction.Start => ResourceAction.Start,
            Proto.ResourceAction.Stop => ResourceAction.Stop,
            Proto.ResourceAction.StopUnmanaged => ResourceAction.StopUnmanaged,
            Proto.ResourceAction.Hold => ResourceAction.Hold,
            Proto.ResourceAction.Release => ResourceAction.Release,
            Proto.ResourceAction.Clear => ResourceAction.Clear,
            Proto.ResourceAction.Restart => ResourceAction.Restart,
            _ => throw ApiErrors.InvalidArgument("RESOURCE_ACTION", "the request does not specify an action for the resource"),
        };
        var node = request.Node == 0 ? default : FindNode(request.Node);
        var plan = PlanCommand(request.Name, action, node);
        return await SubmitAsync(request.Name, plan, context.CancellationToken);
    }

    public override async Task<Proto.StartResourceWithoutResponse> StartResourceWithout(
        Proto.StartResourceWithoutRequest request, ServerCallContext context)
    {
        if (request.Nodes.Count == 0) throw ApiErrors.InvalidArgument("NO_NODES", "the request does not name a node whose probe to skip");
        var awaited = FindResource(request.Name).AwaitedProbes;
        var nodes = request.Nodes.Distinct().Select(number => FindNode(number, awaited)).ToList();
        if (!Current.State.IsPrimary) throw ResourceOperationSubmitter.CreateNotQuorateError();
        foreach (var node in nodes)
            await operations.SubmitAsync(
                new Operation.SkipProbe(request.Name, node), "the resource might be running on that node by the time quorum returns",
                context.CancellationToken);
        var start = new ResourceCommandPlan([new(request.Name, ResourceAction.Start, default)]);
        return new Proto.StartResourceWithoutResponse { Change = await SubmitAsync(request.Name, start, context.CancellationToken) };
    }

    public override async Task<Proto.ConfirmResourceStoppedResponse> ConfirmResourceStopped(
        Proto.ConfirmResourceStoppedRequest request, ServerCallContext context)
    {
        var (named, node) = (FindResources(request.Name), FindNode(request.Node));
        if (!Current.State.IsPrimary) throw ResourceOperationSubmitter.CreateNotQuorateError();
        var resource = StopCommandChecks.FindUnconfirmed(named, node, getQuorum(), NameOf(node));
        var known = await operations.SubmitAsync(
            new Operation.ConfirmStopped(resource.Spec.Name, node, resource.StartNumber),
            "the resource might be running on that node by the time quorum returns",
            context.CancellationToken);
        return new Proto.ConfirmResourceStoppedResponse { Change = DescribeChange(known, resource) };
    }

    public override async Task<Proto.SetNodeStandbyResponse> SetNodeStandby(
        Proto.SetNodeStandbyRequest request, ServerCallContext context)
    {
        var node = FindNode(request.Node);
        if (request.Standby) _copyChecks.CheckStandby(Current.State, node);
        var known = await operations.SubmitAsync(new Operation.Standby(node, request.Standby), null, context.CancellationToken);
        return new Proto.SetNodeStandbyResponse { Table = mapper.ToProto(known) };
    }

    public override async Task<Proto.PromoteCopyResponse> PromoteCopy(Proto.PromoteCopyRequest request, ServerCallContext context)
    {
        var (role, node) = (FindResource(request.Name), FindNode(request.Node));
        if (!Current.State.IsPrimary) throw ResourceOperationSubmitter.CreateNotQuorateError();
        NodeId[] stayedDown = [.. request.StayedDown.Distinct().Select(FindNode).Order()];
        if (stayedDown.Length > 0 && request.LoseWrites)
            throw ApiErrors.InvalidArgument("RESOURCE_ACTION", "stayed_down and lose_writes exclude each other");
        if (stayedDown.Length > 0) _copyChecks.CheckStatement(role, node, stayedDown);
        else _copyChecks.CheckPromotion(role, node, request.LoseWrites);
        var known = await operations.SubmitAsync(
            new Operation.Promote(request.Name, node, request.LoseWrites) { StayedDown = stayedDown },
            "the copies might have changed by the time quorum returns", context.CancellationToken);
        return new Proto.PromoteCopyResponse { Change = DescribeChange(known, FindResource(request.Name)) };
    }

    public override async Task<Proto.RebuildCopyResponse> RebuildCopy(Proto.RebuildCopyRequest request, ServerCallContext context)
    {
        var (role, node) = (FindResource(request.Name), FindNode(request.Node));
        if (!Current.State.IsPrimary) throw ResourceOperationSubmitter.CreateNotQuorateError();
        _copyChecks.CheckRebuild(CopyCommandChecks.RequireRoles(role), node);
        var copy = FindResources(request.Name).First(each => each.Spec.CopyOf is not null && each.Spec.MayRunOn(node));
        var known = await operations.SubmitAsync(
            new Operation.Rebuild(request.Name, node), "the copies might have changed by the time quorum returns",
            context.CancellationToken);
        return new Proto.RebuildCopyResponse { Change = DescribeChange(known, copy) };
    }

    public override async Task<Proto.SetBalancerServerResponse> SetBalancerServer(
        Proto.SetBalancerServerRequest request, ServerCallContext context)
    {
        var command = ServerCommandParser.Parse(request, FindResource(request.Name).Spec);
        var known = await operations.SubmitAsync(command, null, context.CancellationToken);
        return new Proto.SetBalancerServerResponse { Change = DescribeChange(known, FindResource(request.Name)) };
    }

    public override async Task<Proto.ConfirmNodeDownResponse> ConfirmNodeDown(
        Proto.ConfirmNodeDownRequest request, ServerCallContext context)
    {
        var node = FindNode(request.Node, Current.State.Awaited.Select(static absence => absence.Node));
        await operations.RequirePrimaryAsync(context.CancellationToken);
        if (await FindObserverOfDaemon(node, context.CancellationToken).WithStoppedAsRpcError() is { } observer)
            throw getQuorum()?.View?.Members.Any(member => member.Node == node) == true ? RefuseMember() : Refuse(
                $"its daemon still exists, because its host has just answered {NameOf(observer)} on that daemon's connection. "
                + $"The daemon is frozen or cut off, and its resources may be running. Power {NameOf(node)} off, then repeat the command.");
        var known = await operations.SubmitAsync(
            new Operation.ConfirmDown(node), "the node might be running again by the time quorum returns", context.CancellationToken);
        if (!known.State.ConfirmedDown.Contains(node)) throw RefuseMember();
        return new Proto.ConfirmNodeDownResponse { Table = mapper.ToProto(known) };

        RpcException RefuseMember() =>
            Refuse($"it is a cluster member, or was one a moment ago. Use `mbr node standby {NameOf(node)}` to keep resources off it.");

        RpcException Refuse(string reason) => RichError
            .Of(StatusCode.FailedPrecondition, "NODE_PRESENT", $"node {NameOf(node)} cannot be confirmed down: {reason}").ToException();
    }

    public override Task<Proto.ExplainResourceResponse> ExplainResource(Proto.ExplainResourceRequest request, ServerCallContext context) =>
        Task.FromResult(mapper.Explain(Current, FindResources(request.Name)));

    public override async Task<Proto.GetResourceDetailsResponse> GetResourceDetails(
        Proto.GetResourceDetailsRequest request, ServerCallContext context)
    {
        var known = Current;
        var named = ResourceLookup.Find(known.State.Resources, request.Name);
        var possible = new PossibleCommands(known.State, named, _copyChecks, (action, node) => PlanCommand(request.Name, action, node));
        var eligible = named[0].Spec.CopyOf is not null ? []
            : mapper.Explain(known, new ColocationGroups(known.State.Resources).FindHead(named[0])).Nodes
                .Where(static choice => choice.Possible).Select(static choice => new NodeId((ushort)choice.Node)).Order().ToList();
        var written = WrittenResource.FindRedacted(TextFileDecoder.Decode(ReadFile()), named[0].Spec.ConfiguredName);
        return new Proto.GetResourceDetailsResponse
        {
            Settings =
            {
                (written?.Settings.Prepend(new("type", written.Type)) ?? [])
                .Select(static setting => new Proto.ResourceSetting { Key = setting.Key, Value = setting.Value }),
            },
            Actions =
            {
                possible.ListActions(eligible).Select(each => new Proto.ActOnResourceRequest
                {
                    Name = request.Name,
                    Action = (Proto.ResourceAction)each.Action,
                    Node = each.Node.Value,
                }),
            },
            Promotable = { possible.ListPromotable().Select(static node => (uint)node.Value) },
            RecentOutput = request.WithOutput ? await ReadOutput(named, context) : null,
        };
    }

    public override async Task Serve(
        IAsyncStreamReader<Proto.ServeRequest> requestStream,
        IServerStreamWriter<Proto.ServeResponse> responseStream,
        ServerCallContext context)
    {
        using var open = _consumerStreams.AdmitStream();
        var first = await requestStream.MoveNext(context.CancellationToken) ? requestStream.Current.Offer : null;
        if (first is null)
            throw ApiErrors.InvalidArgument(
                "NO_OFFER", "the first message of this call must be an offer that names the resource to serve.");
        var consumers = GetConsumerHost(first.Name);
        using var callCancellation = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        var client = new ResourceServingClient(first.Name);
        var reading = ReadRequestsAsync(consumers, client, first, requestStream, callCancellation.Token);
        try
        {
            await foreach (var response in client.Responses.ReadAllAsync(context.CancellationToken))
                await responseStream.WriteAsync(response, context.CancellationToken);
        }
        finally
        {
            await callCancellation.CancelAsync();
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            reading.LogOnFailure("reading the requests of a consumer");
        }
    }

    private ResourceCommandPlan PlanCommand(string name, ResourceAction action, NodeId node)
    {
        var named = FindResources(name);

        // The planner must not refuse a request on the basis of a state that may be out of date.
        if (!Current.State.IsPrimary) throw ResourceOperationSubmitter.CreateNotQuorateError();
        var planner = new ResourceCommandPlanner(Current.State.Resources, quorumText.Format);
        if (action is ResourceAction.Stop or ResourceAction.Restart) StopCommandChecks.RequireUnpinned(named);
        switch (action)
        {
            case ResourceAction.Move: return planner.PlanMove(named[0], node);
            case ResourceAction.StopUnmanaged: return planner.PlanUnmanagedStop(named, node);
            case ResourceAction.Restart: return planner.PlanRestart(named);
            default: return new ResourceCommandPlan([new(name, action, node)]);
        }
    }

    private async Task<Proto.ActOnResourceResponse> SubmitAsync(string name, ResourceCommandPlan plan, CancellationToken cancellationToken)
    {
        var (known, before) = (Current, FindResources(name));
        foreach (var command in plan.Commands) known = await operations.SubmitAsync(command, null, cancellationToken);
        var named = before.ConvertAll(each => FindAgain(known, each));
        return new Proto.ActOnResourceResponse
        {
            Resource = mapper.ToProto(named[0]),
            Era = known.State.Position.Era,
            Place = known.State.Position.Step,
            Companions =
            {
                named.Skip(1).Where(_ => plan.Commands[^1].Action != ResourceAction.Move).Select(mapper.ToProto),
                plan.Companions.Join(
                    known.State.Resources, static before => before.Spec.Name, static after => after.Spec.Name,
                    (_, after) => mapper.ToProto(after)),
            },
            HoldsBeforeRestart = { plan.Restarted.ToDictionary(static before => before.Spec.Name, static before => before.StartNumber) },
        };
    }

    private Proto.ActOnResourceResponse DescribeChange(ResourceSnapshot known, ResourceStatus before) => new()
    {
        Resource = mapper.ToProto(FindAgain(known, before)),
        Era = known.State.Position.Era,
        Place = known.State.Position.Step,
    };

    private static async Task ReadRequestsAsync(
        ConsumerResourceRunner consumers,
        ResourceServingClient client,
        Proto.ServeOffer offer,
        IAsyncStreamReader<Proto.ServeRequest> requests,
        CancellationToken cancellationToken)
    {
        try
        {
            await consumers.InvokeAsync((table, time) => table.HandleServeOffer(client, offer.Hold, time), cancellationToken);
            while (await requests.MoveNext(cancellationToken))
            {
                var request = requests.Current;
                await consumers.InvokeAsync((table, time) => HandleRequest(table, client, request, time), cancellationToken);
            }
        }
        finally
        {
            consumers.RemoveClient(client);
            client.CompleteResponses();
        }
    }

    private static void HandleRequest(
        ConsumerResourceTable table, ResourceServingClient client, Proto.ServeRequest request, LeaseClockReading time)
    {
        switch (request.MessageCase)
        {
            case Proto.ServeRequest.MessageOneofCase.Ask: table.HandleRenewalRequest(client, request.Ask, time); break;
            case Proto.ServeRequest.MessageOneofCase.Started: table.HandleStarted(client, request.Started); break;
            case Proto.ServeRequest.MessageOneofCase.Ended:
                table.HandleEnded(client, new(request.Ended) { Reason = ConfidentialText.Mark(request.Ended.Reason) }, time);
                break;
            default: break;   // ignore message types from a newer client
        }
    }

    /// <summary>
    /// Checks that a resource is of type consumer and returns the host for such resources. The resource may be in the local configuration
    /// before the cluster has agreed on it.
    /// </summary>
    private ConsumerResourceRunner GetConsumerHost(string name)
    {
        var type = Current.State.Resources.FirstOrDefault(resource => resource.Spec.Name == name)?.Spec.Type
            ?? configuration.Value.Resources.FirstOrDefault(resource => resource.Name == name)?.Type ?? FindResource(name).Spec.Type;
        if (!ResourceDescriptor.Named(type).RunsInClient)
            throw ApiErrors.InvalidArgument(
                "NO_CONSUMER",
                $"resource {name} is of type {type}, which the cluster starts itself. "
                + $"Clients can serve only resources of type {ResourceDescriptor.For<ConsumerSettings>().Name}.");
        return GetConsumers()
            ?? throw RichError
                .Of(
                    StatusCode.FailedPrecondition, "NO_RESOURCES_HERE",
                    "this node's configuration file has no resources. Add them to the file, then run `mbr config apply`, "
                    + "or `mbr config reload` in a manual setup.")
                .ToException();
    }

    /// <summary>A resource that was removed from the configuration leaves the table as soon as it has stopped.</summary>
    private static ResourceStatus FindAgain(ResourceSnapshot known, ResourceStatus before) =>
        known.State.Resources.FirstOrDefault(each => each.Spec.Name == before.Spec.Name)
        ?? before with
        {
            State = ResourceState.Stopped,
            Owner = null,
            IsHeld = false,
            Outlook = new Quorum.Outlook.Idle(),
            Code = ReasonCodes.Removed,
        };

    private List<ResourceStatus> FindResources(string name) => ResourceLookup.Find(Current.State.Resources, name);

    private ResourceStatus FindResource(string name) => FindResources(name)[0];

    private NodeId FindNode(uint number) => ApiErrors.FindNode(configuration.Value, number);

    /// <summary>Also accepts a node that was removed from the configuration, as long as the cluster is still waiting for it.</summary>
    private NodeId FindNode(uint number, IEnumerable<NodeId> awaited) =>
        awaited.FirstOrDefault(node => node.Value == number) is { Value: > 0 } missing ? missing : FindNode(number);

    private string NameOf(NodeId node) => configuration.GetDisplayName(node);
}
