using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Server;
using Membership.Links;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Resources;

/// <summary>Returns what the caller may see of the output of one resource or of a clone's copies. Null if there is nothing.</summary>
internal delegate Task<V1.RecentOutput?> RecentOutputSource(IReadOnlyList<ResourceStatus> named, ServerCallContext context);

/// <summary>Serves the API for resources, which are services that the cluster runs on exactly one node.</summary>
/// <param name="operations">Submits operator commands to the cluster.</param>
/// <param name="getConsumers">Returns the runner of the resources that clients serve, or null while the node has no resources.</param>
/// <param name="getFile">Returns the latest valid configuration file.</param>
internal sealed class ResourceModule(
    DaemonContext node, ResourceHistory resources, ResourceOperationSubmitter operations, Func<ConsumerResourceRunner?> getConsumers,
    Func<ClusterConfiguration> getFile, RecentOutputSource readOutput,
    Func<NodeId, CancellationToken, Task<NodeId?>> findObserverOfDaemon) : IDaemonModule
{
    public void MapServices(IEndpointRouteBuilder services) =>
        services.MapGrpcService(new ResourceApi(
            operations, node.CurrentConfiguration, resources,
            new ResourceStateMapper(node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory),
            node.QuorumFormatter, () => node.QuorumHistory.Current?.State)
        {
            ReadFile = () => getFile().FileContent,
            GetConsumers = getConsumers,
            ReadOutput = readOutput,
            FindObserverOfDaemon = findObserverOfDaemon,
        });
}
