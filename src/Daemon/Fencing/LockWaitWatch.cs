using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Fencing;

/// <summary>Notifies the node when a local client has waited a long time for a lock that only a missing node can hold. Active only if the configuration enables fencing for locks.</summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="self">The id of the local node.</param>
/// <param name="configuration">The active configuration.</param>
/// <param name="time">The clock that schedules the scans.</param>
internal sealed class LockWaitWatch(RingHost host, NodeId self, CurrentConfiguration configuration, TimeProvider time)
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    /// <summary>The maximum number of locks scanned in one turn of the ring thread. The table can hold two million locks.</summary>
    private const int PageMax = 2000;

    /// <summary>Scans the lock table periodically until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var waits = new LongWaits(self);
            for (var isSaid = false; ; await Task.Delay(Pause, time, cancellationToken))
            {
                if (!isSaid && !configuration.Value.Fencing.ForLocks) continue;
                var isLong = configuration.Value.Fencing.ForLocks && await LookAsync(waits, cancellationToken);
                if (isLong == isSaid) continue;
                isSaid = isLong;
                await host.ActAsync(loop => loop.Node.OnLocksWait(loop.Now, isLong, loop), cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    /// <summary>Scans all locks page by page and returns true if a client has waited too long. Skips the scan if no node outside the view can hold a lock.</summary>
    private async Task<bool> LookAsync(LongWaits waits, CancellationToken cancellationToken)
    {
        var last = "";
        while (true)
        {
            var (next, isLong) = await host.QueryAsync(ring => Look(ring, waits, last), cancellationToken);
            if (next is null) return isLong;
            last = next;
        }
    }

    /// <summary>Scans one page of locks. Returns the last name scanned, or null and the result once the scan is complete.</summary>
    private static (string? Last, bool IsLong) Look(RingView ring, LongWaits waits, string after)
    {
        var locks = ring.Node.Locks;
        if (!locks.IsLive || locks.IsClear)
        {
            waits.Forget();
            return (null, false);
        }

        var seen = 0;
        foreach (var state in locks.After(after).Take(PageMax))
        {
            waits.See(state, ring.Now);
            (seen, after) = (seen + 1, state.Name);
        }

        return seen == PageMax ? (after, false) : (null, waits.End(ring.Now));
    }
}
