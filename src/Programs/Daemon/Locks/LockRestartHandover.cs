using Membership.Daemon.Ring;
using Membership.Dlm;
using Membership.V1;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Locks;

/// <summary>Gives the lock clients a restart lease when the daemon shuts down and another daemon is expected.</summary>
/// <param name="node">The name of the local node.</param>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="router">Knows the connected clients.</param>
/// <param name="logger">Logs whether the clients keep their locks.</param>
internal sealed class LockRestartHandover(string node, RingHost host, LockEventRouter router, ILogger logger)
{
    /// <summary>How long clients keep their locks without a daemon.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(15);

    /// <summary>The timeout for the members to write the lease to disk.</summary>
    private static readonly TimeSpan AcknowledgementTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The time for clients to release cached and briefly held locks, which would otherwise wait for the next daemon.</summary>
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    private readonly Dictionary<uint, ulong> _leaseStarts = [];   // by session; used only on the ring thread

    /// <summary>Performs the handover and returns when the node may leave the cluster.</summary>
    public async Task HandOverAsync()
    {
        try
        {
            if (!await host.InvokeAsync(Announce, CancellationToken.None))
            {
                if (await host.InvokeAsync(AreLocksInUse, CancellationToken.None))
                    Log.LocksNotKept(logger, node, "too few nodes are present, or the protocol version is below 4");
            }
            else if (await PollAsync(TryGiveLeases, AcknowledgementTimeout))
            {
                if (!await PollAsync(static loop => loop.Node.Locks.RestartState == LockRestartState.NothingReserved, DrainTimeout))
                    Log.LocksKept(logger, node, (int)GracePeriod.TotalSeconds);
            }
            else
            {
                await host.InvokeAsync(static loop => loop.Node.WithdrawLockRestart(loop.Now, loop), CancellationToken.None);
                Log.LocksNotKept(logger, node, "the other nodes did not store the restart lease in time");
            }
        }
        catch (RingStoppedException)
        {
            // No handover is possible. The clients lose their locks when their leases expire.
        }
    }

    private bool Announce(RingLoop loop)
    {
        // The lease must start before any member can learn of it, so later renewals do not count.
        foreach (var (session, client) in router.Clients)
        {
            if (client.RestartLeaseStart is { } sent) _leaseStarts[session] = sent;
        }

        return loop.Node.AnnounceLockRestart(loop.Now, _leaseStarts.Keys, GracePeriod, loop);
    }

    private bool AreLocksInUse(RingLoop loop) =>
        _leaseStarts.Keys.Any(session => loop.Node.Locks.CountSessionLocks(loop.Node.Locks.GetSessionId(session)) > 0);

    private bool TryGiveLeases(RingLoop loop)
    {
        if (loop.Node.Locks.RestartState == LockRestartState.Pending) return false;
        foreach (var (session, sent) in _leaseStarts)
        {
            if (!loop.Node.Locks.MayGiveRestartLease(session) || !router.Clients.TryGetValue(session, out var client)) continue;
            var lease = new LockTime
            {
                Sent = sent,
                RunMs = (uint)GracePeriod.TotalMilliseconds,
                OrdinaryRunMs = (uint)loop.Node.LeaseDuration.TotalMilliseconds,
            };
            client.Send(new HoldResponse { Restarting = lease });
        }

        return true;
    }

    private async Task<bool> PollAsync(Func<RingLoop, bool> isDone, TimeSpan timeout)
    {
        var since = TimeProvider.System.GetTimestamp();
        while (!await host.InvokeAsync(isDone, CancellationToken.None))
        {
            if (TimeProvider.System.GetElapsedTime(since) >= timeout) return false;
            await Task.Delay(PollInterval, TimeProvider.System);
        }

        return true;
    }
}
