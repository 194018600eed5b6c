using Membership.Daemon.Configuration;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Resources;

/// <summary>Sets up the daemon's support for resources, which are services that the cluster runs on exactly one node.</summary>
/// <param name="node">The local node.</param>
/// <param name="startupConfiguration">The configuration that the daemon started with.</param>
/// <param name="feed">Provides the resource state from the ring thread.</param>
/// <param name="operations">Submits operator commands to the cluster.</param>
/// <param name="keeper">The session with the local keeper, or null if this node has no keeper.</param>
internal sealed class ResourceModule(
    DaemonContext node,
    ClusterConfiguration startupConfiguration,
    ResourceOutputRouter feed,
    ResourceOperationSubmitter operations,
    KeeperSession? keeper) : IDaemonModule
{
    public void MapServices(IEndpointRouteBuilder services) =>
        services.MapGrpcService(new ResourceApi(
            operations, node.CurrentConfiguration, feed,
            new ResourceStateMapper(node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory),
            node.QuorumHistory, node.QuorumFormatter));

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
    [
        keeper?.RunAsync(cancellationToken) ?? Task.CompletedTask,
        feed.Consumers?.RunAsync(node.Host, cancellationToken) ?? Task.CompletedTask,
        feed.FenceTasks.RunAsync(node.Host, feed.FencingClient, node.CurrentConfiguration, node.LocalNodeId, cancellationToken),
        new ProbeScheduler(node.Host, feed.StateHistory, feed.ProbeClient, TimeProvider.System).RunAsync(cancellationToken),
    ];

    public Task HandOverAsync(bool isSigTerm) => startupConfiguration.Resources.Count == 0
        ? Task.CompletedTask
        : new ShutdownHandover(
            node.Identity.Self.Name, node.Host, feed,
            ResourceStopTimeEstimator.GetWorstCase(
                feed.StateHistory.Current is { State.Resources: { Count: > 0 } activeResources }
                    ? [.. activeResources.Select(static resource => resource.Spec)]
                    : startupConfiguration.Resources),
            node.CurrentConfiguration.Value.Quorum.Witness is not null, node.Logger).HandOverAsync(isSigTerm);
}
