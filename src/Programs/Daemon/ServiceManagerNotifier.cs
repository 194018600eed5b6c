using System.Diagnostics;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.KeeperContract;

namespace Membership.Daemon;

/// <summary>
/// Sends watchdog keep-alives to systemd while the ring thread is responsive, and reports the current view as the unit's status.
/// </summary>
/// <param name="manager">The service manager to notify.</param>
/// <param name="node">The local node.</param>
/// <param name="views">The history of recent views.</param>
internal sealed class ServiceManagerNotifier(SystemdNotifier manager, DaemonContext node, ViewHistory views) : IDaemonModule
{
    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [FeedWatchdogAsync(cancellationToken), ReportViewsAsync(cancellationToken)];

    private async Task FeedWatchdogAsync(CancellationToken cancellationToken)
    {
        if (manager.WatchdogFeedInterval is not { } interval) return;
        var lastResponse = Stopwatch.GetTimestamp();
        using var timer = new PeriodicTimer(interval / 2);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                try
                {
                    await node.Host.QueryAsync(_ => true, cancellationToken).WaitAsync(interval, cancellationToken);
                    lastResponse = Stopwatch.GetTimestamp();
                    manager.NotifyAlive();
                }
                catch (TimeoutException)
                {
                    Log.RingThreadUnresponsive(node.Logger, (long)Stopwatch.GetElapsedTime(lastResponse).TotalMilliseconds);
                }
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task ReportViewsAsync(CancellationToken cancellationToken)
    {
        try
        {
            for (ulong revision = 0; ; revision = views.LastRevision)
            {
                await views.WaitForNewerRevisionAsync(revision, cancellationToken);
                if (views.LastRegularView is { } installed)
                    manager.NotifyStatus(
                        $"node {node.Identity.Self.Name} of {node.CurrentConfiguration.Value.ClusterName}: view {installed.View.Number} "
                        + $"with {installed.View.Members.Count} of {node.CurrentConfiguration.Value.Nodes.Count} nodes");
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }
    }
}
