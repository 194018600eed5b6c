using Membership.Configuration;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Resources;

/// <summary>Sets up the daemon's support for resources, which are services that the cluster runs on exactly one node.</summary>
/// <param name="node">The local node.</param>
/// <param name="startupConfiguration">The configuration that the daemon started with.</param>
/// <param name="feed">Provides the resource state from the ring thread.</param>
/// <param name="operations">Submits operator commands to the cluster.</param>
/// <param name="keeper">Runs the session with the local keeper once the node needs one.</param>
/// <param name="getFile">Returns the latest valid configuration file.</param>
internal sealed class ResourceModule(
    DaemonContext node,
    ClusterConfiguration startupConfiguration,
    ResourceOutputRouter feed,
    ResourceOperationSubmitter operations,
    KeeperActivation keeper,
    Func<ClusterConfiguration> getFile) : IDaemonModule
{
    /// <summary>True once a handover has begun. The node's departure is its last step.</summary>
    public bool HasBegunHandover { get; private set; }

    public void MapServices(IEndpointRouteBuilder services) =>
        services.MapGrpcService(new ResourceApi(
            operations, node.CurrentConfiguration, feed,
            new ResourceStateMapper(node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory),
            node.QuorumFormatter, () => node.QuorumHistory.Current?.State)
        { ReadFile = () => getFile().FileContent });

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
    [
        keeper.RunAsync(cancellationToken),
        feed.FenceTasks.RunAsync(node.Host, feed.FencingClient, node.CurrentConfiguration, node.LocalNodeId, cancellationToken),
        new ProbeScheduler(node.LocalNodeId, node.Host, feed.StateHistory, feed.ProbeClient, TimeProvider.System)
            .RunAsync(cancellationToken),
    ];

    public Task HandOverAsync(bool isSigTerm)
    {
        HasBegunHandover = startupConfiguration.Resources.Count > 0
            || (feed.HasKeeper && feed.StateHistory.Current?.State is { Resources.Count: > 0 } or { LocalResources.Count: > 0 });
        if (!HasBegunHandover) return Task.CompletedTask;
        var handover = new ShutdownHandover(
            node.Identity.Self.Name, node.Host, feed,
            new ReleaseDeadline(
                feed.StateHistory.Current is { State.Resources: { Count: > 0 } activeResources }
                    ? [.. activeResources.Select(static resource => resource.Spec)]
                    : startupConfiguration.Resources),
            node.CurrentConfiguration.Value, node.Logger).HandOverAsync(isSigTerm);
        return Task.WhenAll(handover, SystemdJobs.ExpediteStartsAsync(handover, () => feed.IsKeeperResponding == false));
    }
}
