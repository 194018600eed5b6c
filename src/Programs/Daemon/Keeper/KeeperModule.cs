using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;

namespace Membership.Daemon.Keeper;

/// <summary>Runs the daemon's work with the local keeper, and hands the node's resources over at shutdown.</summary>
/// <param name="startupConfiguration">The configuration that the daemon started with.</param>
/// <param name="activation">Runs the session with the keeper once the node needs one.</param>
internal sealed class KeeperModule(
    DaemonContext node, ClusterConfiguration startupConfiguration, LocalKeeper keeper, ResourceHistory resources,
    KeeperActivation activation) : IDaemonModule
{
    /// <summary>True once a handover has begun. The node's departure is its last step.</summary>
    public bool HasBegunHandover { get; private set; }

    public HandoverDriver Handover { get; } = new(node.Identity.Self.Name, node.Host, keeper, node.Logger);

    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
    [
        activation.RunAsync(cancellationToken),
        keeper.FenceTasks.RunAsync(node, keeper.Fencing, cancellationToken),
        new ProbeScheduler(node.LocalNodeId, node.Host, resources, keeper.Probes, keeper.Status, TimeProvider.System)
            .RunAsync(cancellationToken),
    ];

    public Task HandOverAsync(bool isSigTerm)
    {
        HasBegunHandover = startupConfiguration.Resources.Count > 0
            || (keeper.Lease.HasPage && resources.Current?.State is { Resources.Count: > 0 } or { LocalResources.Count: > 0 });
        if (!HasBegunHandover) return Task.CompletedTask;
        var handover = Handover.HandOverAsync(isSigTerm, node.CurrentConfiguration.Value, startupConfiguration.Resources);
        return Task.WhenAll(handover, SystemdJobs.ExpediteKeeperStartAsync(handover, () => keeper.Status.IsResponding == false));
    }
}
