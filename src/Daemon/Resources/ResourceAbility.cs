using Membership.Daemon.Configuration;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Resources;

/// <summary>Sets up the daemon's support for resources, which are services that the cluster runs on exactly one node.</summary>
/// <param name="node">The local node.</param>
/// <param name="start">The configuration that the daemon started with.</param>
/// <param name="feed">Provides the resource state from the ring thread.</param>
/// <param name="operations">Submits operator commands to the cluster.</param>
/// <param name="keeper">The session with the local keeper, or null if this node has no keeper.</param>
internal sealed class ResourceAbility(NodeHere node, ClusterConfiguration start, ResourceFeed feed, ResourceOperations operations, KeeperSession? keeper) : IAbility
{
    public void Serve(IEndpointRouteBuilder services) => services.MapGrpcService(new ResourceApi(operations, node.Current, feed, new ProtoResources(node.Current, node.Sentences, node.Verdicts)));

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
    [
        keeper?.RunAsync(cancellationToken) ?? Task.CompletedTask,
        feed.Consumers?.RunAsync(node.Host, cancellationToken) ?? Task.CompletedTask,
        feed.Errands.RunAsync(node.Host, feed.Power, node.Current, node.Id, cancellationToken),
        new ProbeRunner(node.Host, feed.States, feed.Probes, TimeProvider.System).RunAsync(cancellationToken),
    ];

    public Task GiveBackAsync(bool isSignal) => start.Resources.Count == 0
        ? Task.CompletedTask
        : new Farewell(node.Identity.Self.Name, node.Host, feed, StopTimes.OfAll(feed.States.Current is { State.Resources: { Count: > 0 } inForce } ? [.. inForce.Select(static resource => resource.Spec)] : start.Resources), node.Current.Value.Quorum.Witness is not null, node.Logger).SayAsync(isSignal);
}
