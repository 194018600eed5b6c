using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.KeeperContract;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Asks the keeper to arm this host's configured watchdog, and notifies the node when the watchdog can be relied on. An instance lasts for
/// one keeper connection.
/// </summary>
/// <param name="node">The name of the local node.</param>
/// <param name="link">The connection to the keeper.</param>
/// <param name="host">Runs work on the ring thread, which announces the watchdog to the other members.</param>
/// <param name="keeperStatus">Stores the keeper's watchdog status for status output.</param>
/// <param name="getConfiguredWatchdog">Returns the watchdog settings from the active configuration, or null if there are none.</param>
/// <param name="time">The clock that schedules the checks for changed settings.</param>
internal sealed class KeeperWatchdogClient(
    string node,
    KeeperConnection link,
    RingHost host,
    KeeperStatus keeperStatus,
    Func<WatchdogConfiguration?> getConfiguredWatchdog,
    ILogger logger,
    TimeProvider time)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _firstResponse = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _timeoutMs;   // the watchdog timeout that the keeper last reported

    /// <summary>Completes when the keeper first reports the watchdog status.</summary>
    public Task FirstResponse => _firstResponse.Task;

    /// <summary>Tells the node the latest timeout. It is read on the ring thread, so a late report cannot undo a newer one.</summary>
    public void ReportTimeout(RingLoop loop) =>
        loop.Node.OnWatchdog(loop.Now, TimeSpan.FromMilliseconds(Volatile.Read(ref _timeoutMs)), loop);

    /// <summary>Handles the keeper's report that it has armed the watchdog, or why it has not.</summary>
    public async Task HandleStatusAsync(KeeperEvent.WatchdogStatus status, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _timeoutMs, status.WatchdogMs);
        keeperStatus.Watchdog = status;
        if (status.WatchdogMs > 0) KeeperSessionLog.WatchdogArmed(logger, node, status.Reason);
        else if (getConfiguredWatchdog() is not null) KeeperSessionLog.WatchdogUnusable(logger, node, status.Reason);
        await host.InvokeAsync(ReportTimeout, cancellationToken);
        _firstResponse.TrySetResult();
    }

    /// <summary>Keeps the keeper's watchdog settings in line with the configuration until cancelled or disconnected.</summary>
    /// <param name="holding">The keeper's initial report, which includes a watchdog that was armed earlier.</param>
    public async Task RunAsync(KeeperEvent.Inventory holding, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _timeoutMs, holding.WatchdogMs);
        try
        {
            var timer = new HousekeepingTimer(PollInterval, time);
            for (var applied = await ApplyConfigurationAsync(null, cancellationToken); ;
                await timer.WaitForNextTickAsync(cancellationToken))
            {
                if (getConfiguredWatchdog() != applied) applied = await ApplyConfigurationAsync(applied, cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private async Task<WatchdogConfiguration?> ApplyConfigurationAsync(WatchdogConfiguration? before, CancellationToken cancellationToken)
    {
        var watchdog = getConfiguredWatchdog();
        // The cluster must never rely on a disarmed watchdog, so the node is notified before the keeper disarms it.
        if (watchdog is null || (before is not null && before.Device != watchdog.Device))
        {
            Volatile.Write(ref _timeoutMs, 0);
            await host.InvokeAsync(loop => loop.Node.OnWatchdog(loop.Now, TimeSpan.Zero, loop), cancellationToken);
        }

        await link.SendAsync(new KeeperCommand.ConfigureWatchdog(watchdog?.Device, watchdog?.IsTrusted ?? false), cancellationToken);
        return watchdog;
    }
}
