using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>The periodic work on one keeper connection: it pings the keeper, and updates its readiness checks and cluster state.</summary>
/// <param name="link">The connection to the keeper.</param>
/// <param name="status">Stores whether the keeper is frozen.</param>
/// <param name="startupResources">The resources to watch until a configuration is active, so that the first placement can use it.</param>
internal sealed class KeeperMonitor(
    KeeperConnection link, RingHost host,
    KeeperStatus status, ResourceHistory resources, NodeId self, IReadOnlyList<ResourceSpec> startupResources,
    ClusterStatePublisher? clusterState, RouterPublisher routers, TimeProvider time)
{
    private readonly KeeperHeartbeat _heartbeat = new(
        command => link.SendAsync(command, CancellationToken.None).AsTask(), isFrozen => status.IsFrozen = isFrozen);

    public void OnMessage() => _heartbeat.OnMessage();

    /// <summary>Runs until the connection ends.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(KeeperHeartbeat.TickInterval, time);
        ulong? watchedDigest = null;
        var (sending, isReportedFrozen) = (Task.CompletedTask, false);
        try
        {
            do
            {
                _heartbeat.OnTick();
                if (status.IsFrozen is var isFrozen && isFrozen != isReportedFrozen)
                    await host.InvokeAsync(loop => loop.Node.OnKeeperFrozen(loop.Now, isFrozen, loop), cancellationToken);
                isReportedFrozen = isFrozen;
                var state = resources.Current?.State ?? FailoverState.Unknown;
                if (!sending.IsCompleted) continue;
                await sending;
                sending = state.ConfigurationDigest == watchedDigest
                    ? SendChangesAsync(cancellationToken)
                    : SendTargetsAsync(
                        state.ConfigurationDigest == 0 ? startupResources : [.. state.Resources.Select(static each => each.Spec)],
                        cancellationToken);
                watchedDigest = state.ConfigurationDigest;
            }
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            status.IsFrozen = false;   // the connection has ended, which is reported by itself
        }
    }

    private async Task SendChangesAsync(CancellationToken cancellationToken)
    {
        if (clusterState is not null) await clusterState.SendIfChangedAsync(cancellationToken);
        await routers.SendIfChangedAsync(cancellationToken);
    }

    /// <summary>The routers go first, because an address is not ready until its router has listened.</summary>
    private async Task SendTargetsAsync(IReadOnlyList<ResourceSpec> resources, CancellationToken cancellationToken)
    {
        await routers.SendIfChangedAsync(cancellationToken);
        foreach (var command in KeeperReadiness.CreateCommands(resources, self))
        {
            if (!await link.SendAsync(command, CancellationToken.None)) return;
        }
    }
}
