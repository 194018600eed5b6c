using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Fencing;

/// <summary>Sets up the daemon's fencing components: the fencing API, the fencing history and the monitor for blocked locks.</summary>
/// <param name="node">The local node.</param>
/// <param name="feed">Provides the resource and fencing state from the ring thread.</param>
/// <param name="operations">Submits operator commands to the cluster.</param>
internal sealed class FencingModule(DaemonContext node, ResourceFeed feed, ResourceOperations operations) : IDaemonModule
{
    private readonly FencingHistory _history = new(node.StateDirectory, node.Current.GetDisplayName, node.QuorumFormatter.WithNames, node.Counters.RecordDiskError, TimeProvider.System);

    public void MapServices(IEndpointRouteBuilder services)
    {
        _history.Load();
        var machines = new FencingStateMapper(node.Current, node.QuorumFormatter, node.QuorumHistory, feed.Fencing.GetTimeSinceResponse);
        services.MapGrpcService(new FencingApi(node.Id, operations, node.Current, feed.States, node.QuorumHistory, machines, new FenceDeviceTester(node.Host, feed.Fencing), _history, TimeProvider.System));
    }

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [_history.RunAsync(feed.States, cancellationToken), new LockWaitMonitor(node.Host, node.Id, node.Current, TimeProvider.System).RunAsync(cancellationToken)];
}
