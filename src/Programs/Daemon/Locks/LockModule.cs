using Membership.Daemon.Streams.FastPath;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Membership.Replication;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Locks;

/// <summary>The daemon module that serves cluster-wide locks to clients.</summary>
/// <param name="node">The local node.</param>
/// <param name="router">Routes lock events from the ring thread to the sessions.</param>
/// <param name="names">Issues and verifies session names.</param>
/// <param name="leases">Decides which lease a client gets.</param>
/// <param name="fastPaths">The fast-path sockets for local clients; null if they are not available.</param>
internal sealed class LockModule(
    DaemonContext node, LockEventRouter router, LockSessionNameSigner names, LockLeasePolicy leases, IFastPathProvider? fastPaths)
    : IDaemonModule
{
    public void MapServices(IEndpointRouteBuilder services) =>
        services.MapGrpcService(new LockApi(node.Host, router, names, leases, TimeProvider.System, fastPaths));

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [new AbsentClientMonitor(node.Host, node.LocalNodeId, leases, TimeProvider.System).RunAsync(cancellationToken)];

    /// <summary>
    /// Waits for clients to migrate to another node, for at most two leases: one to connect and one to complete the migration.
    /// </summary>
    public Task HandOverAsync(bool isSigTerm) =>
        Task.WhenAny(
            router.MigrateSessionsAsync(),
            Task.Delay(
                2 * ReplicationOptions.LeaseDurationFor(node.CurrentConfiguration.Value.Timing.LinkDownTimeout), TimeProvider.System));
}
