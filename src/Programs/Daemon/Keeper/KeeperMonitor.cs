using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Daemon.Keeper;

/// <summary>The periodic work on one keeper connection: it pings the keeper, and updates its readiness checks and cluster state.</summary>
/// <param name="link">The connection to the keeper.</param>
/// <param name="status">Stores whether the keeper is frozen.</param>
/// <param name="startupResources">The resources to watch until a configuration is active, so that the first placement can use it.</param>
/// <param name="getOwnResources">Returns the resources in this node's file, as the same list until the next reload.</param>
internal sealed class KeeperMonitor(
    KeeperConnection link, RingHost host,
    KeeperStatus status, ResourceHistory resources, NodeId self, IReadOnlyList<ResourceSpec> startupResources,
    Func<IReadOnlyList<ResourceSpec>> getOwnResources, ClusterStatePublisher? clusterState, RouterPublisher routers,
    HookPublisher hooks, TimeProvider time)
{
    private readonly KeeperHeartbeat _heartbeat = new(
        command => link.SendAsync(command, CancellationToken.None).AsTask(), isFrozen => status.IsFrozen = isFrozen);

    /// <summary>Makes a path in the configuration absolute.</summary>
    public required Func<string, string> ResolvePath { get; init; }

    public void OnMessage() => _heartbeat.OnMessage();

    /// <summary>Runs until the connection ends.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(KeeperHeartbeat.TickInterval, time);
        (ulong Digest, IReadOnlyList<ResourceSpec> Own, int Trials)? watched = null;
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
                var own = getOwnResources();
                var trials = state.Resources.Count(HasCheckOnTrial);   // Under one digest, trials only end.
                sending = (state.ConfigurationDigest, own, trials) == watched
                    ? SendChangesAsync(cancellationToken)
                    : SendTargetsAsync(state.ConfigurationDigest == 0 ? startupResources : ListActive(state, own), cancellationToken);
                watched = (state.ConfigurationDigest, own, trials);
            }
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            status.IsFrozen = false;   // the connection has ended, which is reported by itself
        }
    }

    /// <summary>Returns the active resources, with what only this node's file knows about their stop timeouts.</summary>
    private static List<ResourceSpec> ListActive(FailoverState state, IReadOnlyList<ResourceSpec> own)
    {
        var pinned = own.Where(static spec => spec.PinsDefaultStopTimeout).Select(static spec => spec.Name).ToHashSet();
        return [.. state.Resources.Select(each => GetWatched(each) with { PinsDefaultStopTimeout = pinned.Contains(each.Spec.Name) })];
    }

    /// <summary>The standbys of an address run the check that is in effect, and not a new one that may be mistyped.</summary>
    private static ResourceSpec GetWatched(ResourceStatus resource) =>
        resource is { Spec: { Capabilities.IsAddress: true } spec, ProvenSettings: { } proven }
            ? spec with { Settings = HealthCheckChange.WithCheckOf(spec.Capabilities, spec.Settings, proven) }
            : resource.Spec;

    private static bool HasCheckOnTrial(ResourceStatus resource) =>
        resource is { ProvenSettings: not null, Spec.Capabilities.IsAddress: true };

    private async Task SendChangesAsync(CancellationToken cancellationToken)
    {
        if (clusterState is not null) await clusterState.SendIfChangedAsync(cancellationToken);
        await routers.SendIfChangedAsync(cancellationToken);
        await hooks.SendIfChangedAsync(cancellationToken);
    }

    /// <summary>The routers go first, because an address is not ready until its router has listened.</summary>
    private async Task SendTargetsAsync(IReadOnlyList<ResourceSpec> resources, CancellationToken cancellationToken)
    {
        await routers.SendIfChangedAsync(cancellationToken);
        foreach (var command in KeeperReadiness.CreateCommands(resources, self, ResolvePath))
        {
            if (!await link.SendAsync(command, CancellationToken.None)) return;
        }
    }
}
