using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.KeeperContract;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Resources;

/// <summary>Asks the keeper to arm this host's configured watchdog, and notifies the node when the watchdog can be relied on. An instance lasts for one keeper connection.</summary>
/// <param name="node">The name of the local node.</param>
/// <param name="link">The connection to the keeper.</param>
/// <param name="host">Runs work on the ring thread, which announces the watchdog to the other members.</param>
/// <param name="feed">Stores the keeper's watchdog status for status output.</param>
/// <param name="wanted">Returns the watchdog settings from the active configuration, or null if there are none.</param>
/// <param name="time">The clock that schedules the checks for changed settings.</param>
internal sealed class KeeperWatchdog(string node, KeeperLink link, RingHost host, ResourceFeed feed, Func<WatchdogConfiguration?> wanted, ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan LookAgain = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _first = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _milliseconds;   // the watchdog timeout that the keeper last reported

    /// <summary>Completes when the keeper first reports the watchdog status.</summary>
    public Task First => _first.Task;

    /// <summary>Returns the keeper's initial report with the current watchdog timeout, because the watchdog may have been armed since that report.</summary>
    public KeeperEvent.Holding Renew(KeeperEvent.Holding holding) => holding with { WatchdogMs = Volatile.Read(ref _milliseconds) };

    /// <summary>Handles the keeper's report that it has armed the watchdog, or why it has not.</summary>
    public async Task TakeAsync(KeeperEvent.Guarded guarded, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _milliseconds, guarded.WatchdogMs);
        feed.Guarded = guarded;
        if (guarded.WatchdogMs > 0) KeeperSessionLog.Guarded(logger, node, guarded.Reason);
        else if (wanted() is not null) KeeperSessionLog.Unguarded(logger, node, guarded.Reason);
        await host.ActAsync(loop => loop.Node.OnWatchdog(loop.Now, TimeSpan.FromMilliseconds(guarded.WatchdogMs), loop), cancellationToken);
        _first.TrySetResult();
    }

    /// <summary>Keeps the keeper's watchdog settings in line with the configuration until cancelled or disconnected.</summary>
    /// <param name="holding">The keeper's initial report, which includes a watchdog that was armed earlier.</param>
    public async Task RunAsync(KeeperEvent.Holding holding, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _milliseconds, holding.WatchdogMs);
        if (!holding.Fences)
        {
            _first.SetResult();   // an older keeper does not support watchdogs
            return;
        }

        try
        {
            for (var named = await NameAsync(null, cancellationToken); ; await Task.Delay(LookAgain, time, cancellationToken))
            {
                if (wanted() != named) named = await NameAsync(named, cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private async Task<WatchdogConfiguration?> NameAsync(WatchdogConfiguration? before, CancellationToken cancellationToken)
    {
        var watchdog = wanted();
        // The cluster must never rely on a disarmed watchdog, so the node is notified before the keeper disarms it.
        if (watchdog is null || (before is not null && before.Device != watchdog.Device))
        {
            Volatile.Write(ref _milliseconds, 0);
            await host.ActAsync(loop => loop.Node.OnWatchdog(loop.Now, TimeSpan.Zero, loop), cancellationToken);
        }

        await link.SendAsync(new KeeperCommand.Guard(watchdog?.Device, watchdog?.IsTrusted ?? false), cancellationToken);
        return watchdog;
    }
}
