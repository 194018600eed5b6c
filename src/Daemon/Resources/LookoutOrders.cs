using Membership.Daemon.Ring;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>Asks the keeper to scan this host for resources that are running although the cluster did not start them. Scans when the keeper connects, in each new view and every ten seconds.</summary>
/// <param name="node">The name of the local node.</param>
/// <param name="link">The connection to the keeper.</param>
/// <param name="host">Runs work on the ring thread, which provides the resources to scan for.</param>
/// <param name="feed">Signals new views.</param>
/// <param name="time">The clock that schedules the scans.</param>
internal sealed class LookoutOrders(string node, KeeperLink link, RingHost host, ResourceFeed feed, TimeProvider time)
{
    private static readonly TimeSpan Pace = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _first = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the first scan result arrives.</summary>
    public Task First => _first.Task;

    /// <summary>Passes a scan result from the keeper to the node.</summary>
    public async Task TakeAsync(KeeperEvent.Seen seen, CancellationToken cancellationToken)
    {
        feed.Remarks = seen.Remarks ?? [];
        await host.ActAsync(loop => loop.Node.OnSeen(loop.Now, seen.Names, loop), cancellationToken);
        _first.TrySetResult();
    }

    /// <summary>Requests scans until cancelled or disconnected.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            for (ulong number = 1; ; number++)
            {
                var era = feed.States.Current?.State.Place.Era;
                foreach (var spec in await host.QueryAsync(static ring => ring.Node.SoughtResources, cancellationToken))
                {
                    var start = (KeeperCommand.Start)ProgramVariables.AddTo(new KeeperCommand.Start(spec.Name, 0, spec.Type, spec.Settings, 0), node);   // the resource's script may read these environment variables
                    if (!await link.SendAsync(new KeeperCommand.Seek(start.Name, start.Type, start.Settings), cancellationToken)) return;
                }

                if (!await link.SendAsync(new KeeperCommand.Look(number), cancellationToken)) return;
                await RestAsync(era, cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private async Task RestAsync(ulong? era, CancellationToken cancellationToken)
    {
        using var rest = new CancellationTokenSource(Pace, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(rest.Token, cancellationToken);
        for (var revision = feed.States.LastRevision; !either.IsCancellationRequested && feed.States.Current?.State.Place.Era == era; revision = feed.States.LastRevision)
            await feed.States.WaitAsync(revision, either.Token).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);   // cancellation here normally means that the scan interval has elapsed
        cancellationToken.ThrowIfCancellationRequested();
    }
}
