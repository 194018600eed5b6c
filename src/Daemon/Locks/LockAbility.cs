using Membership.Daemon.Streams.Lanes;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Membership.Replication;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Locks;

/// <summary>The daemon module that serves cluster-wide locks to clients.</summary>
/// <param name="node">The local node.</param>
/// <param name="feed">Routes lock events from the ring thread to the sessions.</param>
/// <param name="names">Issues and verifies session names.</param>
/// <param name="lanes">The fast-path sockets for local clients; null if they are not available.</param>
internal sealed class LockAbility(NodeHere node, LockFeed feed, SessionNames names, ILanes? lanes) : IAbility
{
    public void Serve(IEndpointRouteBuilder services) => services.MapGrpcService(new LockApi(node.Host, feed, names, TimeProvider.System, lanes));

    /// <summary>Waits for clients to migrate to another node, for at most two leases: one to connect and one to complete the migration.</summary>
    public Task GiveBackAsync(bool isSignal) => Task.WhenAny(feed.LetMoveAsync(), Task.Delay(2 * ReplicationOptions.LeaseOf(node.Current.Value.Timing.LinkDown), TimeProvider.System));
}
