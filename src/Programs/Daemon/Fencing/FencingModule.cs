using Membership.Daemon.Keeper;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Fencing;

/// <summary>Sets up the daemon's fencing components: the fencing API, the fencing history and the monitor for blocked locks.</summary>
/// <param name="node">The local node.</param>
/// <param name="resourceStates">Provides the resource and fencing state from the ring thread.</param>
/// <param name="operations">Submits operator commands to the cluster.</param>
internal sealed class FencingModule(
    DaemonContext node, ResourceHistory resourceStates, KeeperFencingClient devices, ResourceOperationSubmitter operations) : IDaemonModule
{
    private readonly FencingHistory _history = new(
        node.StateDirectory, node.CurrentConfiguration.GetDisplayName, node.Counters.RecordDiskError, TimeProvider.System);

    public void MapServices(IEndpointRouteBuilder services)
    {
        _history.Load();
        var machines = new FencingStateMapper(
            node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory, devices.GetTimeSinceResponse);
        services.MapGrpcService(new FencingApi(
            node.LocalNodeId, operations, node.CurrentConfiguration, resourceStates, machines,
            new FenceDeviceTester(node.Host, devices), new FencingRequestWaiter(node.Host, resourceStates), _history,
            TimeProvider.System));
    }

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [
            _history.RunAsync(resourceStates, cancellationToken),
            new LockWaitMonitor(node.Host, node.LocalNodeId, node.CurrentConfiguration, TimeProvider.System).RunAsync(cancellationToken),
        ];
}
