using Membership.Daemon.Ring;
using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Locks;

/// <summary>Ends the long leases of local clients that have exited while they had no session, for example during a restart.</summary>
/// <param name="host">The ring thread, which owns the lock manager.</param>
/// <param name="self">The local node.</param>
/// <param name="leases">Decides how long to wait for a client that is no longer visible.</param>
/// <param name="time">The clock.</param>
internal sealed class AbsentClientMonitor(RingHost host, NodeId self, LockLeasePolicy leases, TimeProvider time)
{
    private static readonly TimeSpan ScanInterval = TimeSpan.FromMilliseconds(200);

    private Dictionary<SessionId, long> _goneSince = [];

    /// <summary>Scans after each change of the lock table, and periodically while there is such a client.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var (absent, timeouts, lease, changed) = await host.InvokeAsync(Read, cancellationToken);
                foreach (var ended in FindEndedLeases(absent, timeouts, lease))
                    await host.InvokeAsync(loop => loop.Node.EndLockLease(loop.Now, ended, loop), cancellationToken);
                if (absent.Length == 0) await await Task.WhenAny(changed.WaitAsync(cancellationToken), host.Completion);
                await Task.Delay(ScanInterval, time, cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private (AbsentClient[] Absent, Dictionary<SessionId, TimeSpan?> Timeouts, TimeSpan Lease, Task Changed) Read(RingLoop loop)
    {
        var locks = loop.Node.Locks;
        var timeouts = locks.UnlistedLeases.ToDictionary(static id => id, id => leases.GetReturnTimeout(locks.FindLongLease(id)?.Duration));
        var absent = locks.AbsentClients.Where(client => ClientProcesses.Parse(client.Processes)?.Node == self);
        return ([.. absent], timeouts, loop.Node.LeaseDuration, loop.LockChanges.WaitForChange(loop.Node));
    }

    /// <summary>After the exit of a guard, the keeper gets an ordinary lease to kill the guarded command.</summary>
    private List<SessionId> FindEndedLeases(AbsentClient[] absent, Dictionary<SessionId, TimeSpan?> timeouts, TimeSpan ordinaryLease)
    {
        var (earlier, ended) = (_goneSince, new List<SessionId>());
        _goneSince = [];
        foreach (var client in absent)
        {
            TimeSpan? wait = ClientProcesses.Parse(client.Processes) switch
            {
                { HaveExited: true } exited => exited.HasGuard ? ordinaryLease : TimeSpan.Zero,
                { AreVisible: true } => null,
                _ => timeouts.GetValueOrDefault(client.Lease),
            };
            if (wait is null) continue;
            var since = _goneSince[client.Lease] = earlier.GetValueOrDefault(client.Lease, time.GetTimestamp());
            if (time.GetElapsedTime(since) >= wait) ended.Add(client.Lease);
        }

        return ended;
    }
}
