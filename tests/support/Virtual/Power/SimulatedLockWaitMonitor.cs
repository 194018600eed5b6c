using Membership.Node;

namespace Membership.Virtual;

/// <summary>Notifies one daemon run when a local client has waited long for a lock that only an absent node can hold.</summary>
internal sealed class SimulatedLockWaitMonitor(SimulatedCluster world, SimulatedHost host)
{
    private const long ScanInterval = 2_000_000_000;

    /// <summary>The number of consecutive scans that span the daemon's threshold of 10 s.</summary>
    private const int ScansForLongWait = 6;

    private readonly int _daemonGeneration = host.DaemonGeneration;
    private int _scansWithWaiter;

    public void ScheduleScan() => world.ScheduleAt(world.Now + ScanInterval, () => host.DeliverToNode(_daemonGeneration, Scan));

    private void Scan(MembershipNode node)
    {
        var hadLongWait = _scansWithWaiter >= ScansForLongWait;
        _scansWithWaiter = HasBlockedWaiter(node) ? _scansWithWaiter + 1 : 0;
        if (hadLongWait != _scansWithWaiter >= ScansForLongWait) node.OnLocksWait(host.LocalTime, !hadLongWait, host);
        ScheduleScan();
    }

    private bool HasBlockedWaiter(MembershipNode node) =>
        node.Locks is { HasCurrentTableInPrimaryView: true, EarlierLeasesExpired: false }
        && node.Locks.LocksAfter("").Any(state =>
            !state.Entries.Any(static entry => entry is { Held: not null, IsLost: false })
            && state.Entries.Any(entry => entry.Held is null && entry.Session.Node == host.Id));
}
