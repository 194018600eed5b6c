using Membership.Dlm;
using Membership.Node;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>Runs the lock clients of a simulated host.</summary>
public sealed partial class SimulatedHost
{
    private ISimulatedLockClient[] _lockClients = [];
    private bool _isBetweenViews;

    /// <summary>The number of locks granted to this host's clients since the run began.</summary>
    public int LockGrantCount => _lockClients.Sum(client => client.GrantCount);

    internal IReadOnlyList<ISimulatedLockClient> LockClients => _lockClients;

    /// <summary>The log position at which this daemon's lock table was last checked.</summary>
    internal LogPosition LastCheckedLockPosition { get; private set; }

    /// <summary>Starts clients that use locks at random until <see cref="StopLockClients"/> is called.</summary>
    /// <param name="clientCount">The number of clients.</param>
    /// <param name="migrate">Whether the clients migrate their sessions between nodes.</param>
    public void StartLockClients(int clientCount, bool migrate)
    {
        var clients = Enumerable.Range(0, clientCount)
            .Select(number => new RandomLockClient(_world, this, _random.Fork(200 + (ulong)number), migrate))
            .ToList();
        _lockClients = [.. clients];
        foreach (var client in clients) client.Step();
    }

    /// <summary>Starts clients that contend for many locks until <see cref="StopLockClients"/> is called.</summary>
    internal void StartLockClients(LockContentionOptions contention, LockInvariantChecker checker) =>
        _lockClients =
        [
            .. Enumerable.Range(0, contention.ClientsPerHost)
                .Select(number => new ContendingLockClient(_world, this, _random.Fork(300 + (ulong)number), contention, checker)),
        ];

    /// <summary>Adds a lock client that the caller controls.</summary>
    internal void StartLockClients(ISimulatedLockClient client) => _lockClients = [.. _lockClients, client];

    /// <summary>Makes all lock clients release their locks and stop.</summary>
    public void StopLockClients()
    {
        foreach (var client in _lockClients) client.Stop();
    }

    /// <summary>
    /// Checks that, once the cluster is at rest, no client holds or waits for a lock and this node's lock table is empty.
    /// </summary>
    internal void CheckLocksAtRest()
    {
        if (_lockClients.Length == 0 || Node is not { } node) return;
        if (_lockClients.OfType<ContendingLockClient>().FirstOrDefault(static worker => worker.RemainingLocksText.Length > 0)
            is { } waiting)
            throw new InvariantViolationException(
                "I48",
                $"at rest, {waiting} has no response or could not release: {waiting.RemainingLocksText}; "
                + $"the lock table of node {Id} contains {string.Join("; ", node.Locks.Entries)}");
        if (node.Locks.HasLongLeases) throw new InvariantViolationException("I74", $"at rest, node {Id} still has a long lease");
        // No node has activated the lock service.
        var isUnused = _world.Hosts.All(static host => host.Node?.Locks is not { HasCurrentTableInPrimaryView: true });
        if (!node.Locks.EarlierLeasesExpired && !isUnused)
            throw new InvariantViolationException(
                "I46",
                $"at rest, node {Id} {(node.Locks.HasCurrentTableInPrimaryView ? "has not confirmed that all earlier lock leases have expired" : "has no lock table")}");
        if (node.Locks.Entries.FirstOrDefault() is { Name: not null } leftover)
            throw new InvariantViolationException(
                "I46", $"at rest, the lock table of node {Id} contains {leftover}, but no client holds or waits for a lock");
    }

    private void CheckLockTable(MembershipNode node)
    {
        if (_world.LockChecker is not { } checker || _isBetweenViews || !node.Locks.HasCurrentTableInPrimaryView
            || node.LockTablePosition == LastCheckedLockPosition)
            return;
        checker.CheckLockTable(this, node);
        LastCheckedLockPosition = node.LockTablePosition;
    }

    void INodeObserver.OnLockEvent(in LockEvent lockEvent)
    {
        var (number, eventCopy) = (lockEvent.Session.Number, lockEvent);
        _world.WriteTraceLine(
            this, $"notifies session {number}: {lockEvent.Kind} {lockEvent.Mode} of {lockEvent.Request}, token {lockEvent.Token:x}");
        if (lockEvent.Kind == LockEventKind.Granted && Node is { } node && node.LockLeaseExpiresAt <= node.LastInput.At)
            throw new InvariantViolationException(
                "I58", $"session {number} of node {Id} was granted a lock while the lock lease was not valid");
        (Array.Find(_lockClients, client => client.OwnsSession(this, number, DaemonGeneration))
            ?? _world.Hosts.SelectMany(static host => host._lockClients)
                .FirstOrDefault(client => client.OwnsSession(this, number, DaemonGeneration)))?.HandleEvent(eventCopy);
    }
}
