using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Fencing;

/// <summary>
/// Notifies the node when a local client has waited a long time for a lock that only a missing node can hold. Active only if the
/// configuration enables fencing for locks.
/// </summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="self">The id of the local node.</param>
/// <param name="configuration">The active configuration.</param>
/// <param name="time">The clock that schedules the scans.</param>
internal sealed class LockWaitMonitor(RingHost host, NodeId self, CurrentConfiguration configuration, TimeProvider time)
{
    private static readonly TimeSpan ScanInterval = TimeSpan.FromSeconds(2);

    /// <summary>The maximum number of locks scanned in one turn of the ring thread. The table can hold two million locks.</summary>
    private const int LocksPerPage = 2000;

    /// <summary>Scans the lock table periodically until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var waits = new LongLockWaitDetector(self);
            var timer = new HousekeepingTimer(ScanInterval, time);
            for (var lastReported = false; ; await timer.WaitForNextTickAsync(cancellationToken))
            {
                if (!lastReported && !configuration.Value.Fencing.FencesForBlockedLocks) continue;
                var hasLongWait = configuration.Value.Fencing.FencesForBlockedLocks && await ScanAsync(waits, cancellationToken);
                if (hasLongWait == lastReported) continue;
                lastReported = hasLongWait;
                await host.InvokeAsync(loop => loop.Node.OnLocksWait(loop.Now, hasLongWait, loop), cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    /// <summary>
    /// Scans all locks page by page and returns true if a client has waited too long. Skips the scan if no node outside the view can hold a
    /// lock.
    /// </summary>
    private async Task<bool> ScanAsync(LongLockWaitDetector waits, CancellationToken cancellationToken)
    {
        var last = "";
        while (true)
        {
            var (next, hasLongWait) = await host.QueryAsync(ring => ScanPage(ring, waits, last), cancellationToken);
            if (next is null) return hasLongWait;
            last = next;
        }
    }

    /// <summary>Scans one page of locks. Returns the last name scanned, or null and the result once the scan is complete.</summary>
    private static (string? Last, bool IsLong) ScanPage(RingQueryContext ring, LongLockWaitDetector waits, string after)
    {
        var locks = ring.Node.Locks;
        if (!locks.HasCurrentTableInPrimaryView || locks.EarlierLeasesExpired)
        {
            waits.Reset();
            return (null, false);
        }

        var scannedCount = 0;
        foreach (var state in locks.LocksAfter(after).Take(LocksPerPage))
        {
            waits.AddLockToScan(state, ring.Now);
            (scannedCount, after) = (scannedCount + 1, state.Name);
        }

        return scannedCount == LocksPerPage ? (after, false) : (null, waits.FinishScan(ring.Now));
    }
}
