using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Fencing;

/// <summary>Sets up the daemon's fencing components: the fencing API, the fencing history and the monitor for blocked locks.</summary>
/// <param name="node">The local node.</param>
/// <param name="feed">Provides the resource and fencing state from the ring thread.</param>
/// <param name="operations">Submits operator commands to the cluster.</param>
internal sealed class FencingAbility(NodeHere node, ResourceFeed feed, ResourceOperations operations) : IAbility
{
    private readonly FencingHistory _history = new(node.StateDirectory, node.Current.NameOrNumberOf, node.Sentences.WithNames, node.Counters.DiskError, TimeProvider.System);

    public void Serve(IEndpointRouteBuilder services)
    {
        _history.Read();
        var machines = new ProtoMachines(node.Current, node.Sentences, node.Verdicts, feed.Power.SinceAnswer);
        services.MapGrpcService(new FencingApi(node.Id, operations, node.Current, feed.States, node.Verdicts, machines, new DeviceTest(node.Host, feed.Power), _history, TimeProvider.System));
    }

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [_history.RunAsync(feed.States, cancellationToken), new LockWaitWatch(node.Host, node.Id, node.Current, TimeProvider.System).RunAsync(cancellationToken)];
}
