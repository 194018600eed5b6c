using Membership.Daemon.Ring;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>
/// Asks the keeper to scan this host for resources that are running although the cluster did not start them. Scans when the keeper
/// connects, in each new view and every ten seconds.
/// </summary>
/// <param name="node">The name of the local node.</param>
/// <param name="link">The connection to the keeper.</param>
/// <param name="host">Runs work on the ring thread, which provides the resources to scan for.</param>
/// <param name="feed">Signals new views.</param>
/// <param name="time">The clock that schedules the scans.</param>
internal sealed class UnmanagedResourceScanScheduler(
    string node, KeeperConnection link, RingHost host, ResourceOutputRouter feed, TimeProvider time)
{
    private static readonly TimeSpan ScanInterval = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _firstResult = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the first scan result arrives.</summary>
    public Task FirstResult => _firstResult.Task;

    /// <summary>Passes a scan result from the keeper to the node.</summary>
    public async Task HandleResultAsync(KeeperEvent.ScanResult result, CancellationToken cancellationToken)
    {
        feed.ScanWarnings = result.Remarks ?? [];
        await host.InvokeAsync(loop => loop.Node.OnSeen(loop.Now, result.Names, loop), cancellationToken);
        _firstResult.TrySetResult();
    }

    /// <summary>Requests scans until cancelled or disconnected.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            for (ulong number = 1; ; number++)
            {
                var era = feed.StateHistory.Current?.State.Position.Era;
                foreach (var spec in await host.QueryAsync(static ring => ring.Node.ResourcesToScanFor, cancellationToken))
                {
                    // The resource's script may read these environment variables.
                    var start = (KeeperCommand.Start)ResourceEnvironment.AddTo(
                        new KeeperCommand.Start(spec.Name, 0, spec.Type, spec.Settings, 0), node);
                    if (!await link.SendAsync(new KeeperCommand.AddScanTarget(start.Name, start.Type, start.Settings), cancellationToken))
                        return;
                }

                if (!await link.SendAsync(new KeeperCommand.Scan(number), cancellationToken)) return;
                await WaitForNextScanAsync(era, cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private async Task WaitForNextScanAsync(ulong? era, CancellationToken cancellationToken)
    {
        using var interval = new CancellationTokenSource(ScanInterval, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(interval.Token, cancellationToken);
        for (var revision = feed.StateHistory.LastRevision;
            !linked.IsCancellationRequested && feed.StateHistory.Current?.State.Position.Era == era; revision = feed.StateHistory.LastRevision)
            // Cancellation here normally means that the scan interval has elapsed.
            await feed.StateHistory.WaitForNewerRevisionAsync(revision, linked.Token)
                .AsTask()
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }
}
