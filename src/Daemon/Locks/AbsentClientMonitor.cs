using Membership.Daemon.Ring;
using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Locks;

/// <summary>Ends the long leases of local clients that have exited while they had no session, for example during a restart.</summary>
internal sealed class AbsentClientMonitor(RingHost host, NodeId self, TimeProvider time)
{
    private static readonly TimeSpan ScanInterval = TimeSpan.FromMilliseconds(200);

    private Dictionary<SessionId, long> _exitedSince = [];

    /// <summary>Scans after each change of the lock table, and periodically while there is such a client.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var (absent, lease, changed) = await host.InvokeAsync(Read, cancellationToken);
                foreach (var ended in FindEndedLeases(absent, lease))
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

    private (AbsentClient[] Absent, TimeSpan Lease, Task Changed) Read(RingLoop loop) => (
        [.. loop.Node.Locks.AbsentClients.Where(client => ClientProcesses.Parse(client.Processes)?.Node == self)],
        loop.Node.LeaseDuration, loop.LockChanges.WaitForChange(loop.Node));

    /// <summary>After the exit of a guard, the keeper gets an ordinary lease to kill the guarded command.</summary>
    private List<SessionId> FindEndedLeases(AbsentClient[] absent, TimeSpan ordinaryLease)
    {
        var (earlier, ended) = (_exitedSince, new List<SessionId>());
        _exitedSince = [];
        foreach (var client in absent)
        {
            if (ClientProcesses.Parse(client.Processes) is not { HaveExited: true } processes) continue;
            var since = _exitedSince[client.Lease] = earlier.GetValueOrDefault(client.Lease, time.GetTimestamp());
            if (!processes.HasGuard || time.GetElapsedTime(since) >= ordinaryLease) ended.Add(client.Lease);
        }

        return ended;
    }
}
