using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>
/// Spreads bulk releases over several operations. They occur when a large session ends, when a node fails,
/// or when all earlier leases expire. One step marks the sessions. Each later operation sweeps a fixed number of locks in name order, so
/// all members do the same work. A marked lock counts as held until it is swept. Small releases are not marked: they are applied, and their
/// waiters served, immediately.
/// </content>
internal sealed partial class LockTable
{
    private const int ReportedNamesMax = 3;

    private readonly HashSet<LockOwner> _endedSessions = [];   // ended sessions that still have entries to sweep
    private string? _lastSweptLockName;                        // the last name swept; null if no sweep is in progress
    private bool _needsAnotherSweep;                         // more was marked during the sweep, so another pass is needed
    private int _grantsLeftInStep;
    private int _waiterCount;

    /// <summary>The maximum number of locks released or granted in one step.</summary>
    public int LocksPerStepMax { get; init; } = 10_000;

    /// <summary>The number of lock names that each operation sweeps.</summary>
    public int NamesPerSweep { get; init; } = 1000;

    /// <summary>True while a sweep is in progress. Every operation advances it, whatever its kind.</summary>
    public bool IsSweeping => _lastSweptLockName is not null;

    private void BeginSweep()
    {
        if (_lastSweptLockName is null) _lastSweptLockName = "";
        else _needsAnotherSweep = true;
    }

    private void Sweep()
    {
        if (_lastSweptLockName is null) return;
        List<LockQueue> names = [];
        var count = 0;
        foreach (var queue in QueuesAfter(_lastSweptLockName))
        {
            names.Add(queue);
            // Empty queues are not in snapshots, so counting them would make the members' tables diverge.
            if (!queue.IsEmpty && ++count == NamesPerSweep) break;
        }

        (_lastSweptLockName, _needsAnotherSweep) = count == NamesPerSweep
            ? (names[^1].Name, _needsAnotherSweep)
            : (_needsAnotherSweep ? "" : null, false);
        foreach (var queue in names) Sweep(queue);
    }

    private void Sweep(LockQueue queue)
    {
        _entryVisitCount += queue.EntryCount;
        foreach (var entry in queue.Holders.All.Concat(queue.Waiters.All)
            .Where(static entry => entry.Owner.HasEnded || entry is { Owner.HasNodeLeftView: true, WantedMode: not null })
            .ToList())
        {
            if (entry.Owner.HasEnded) EndEntry(entry, entry.Owner.IsClosedCleanly);
            else CancelWaiting(entry);
        }

        ServeWaiters(queue);
    }

    /// <summary>Marks a session as ended. The sweep later removes its entries and serves their waiters.</summary>
    private void MarkSessionEnded(LockOwner owner, bool isClosedCleanly)
    {
        owner.SaveForSnapshot(_snapshotNumber);
        (owner.HasEnded, owner.IsClosedCleanly) = (true, isClosedCleanly);
        _owners.Remove(owner.Id);   // a client that reuses this session id starts with no locks
        _endedSessions.Add(owner);
        BeginSweep();
    }

    /// <summary>
    /// Removes the sessions that have ended and cancels the waiting requests of the others. Large batches are deferred to a sweep, by a
    /// threshold that all members evaluate identically.
    /// </summary>
    private void EndLostSessions(List<LockOwner> owners, Func<LockOwner, bool> hasEnded)
    {
        foreach (var reserved in owners.Where(static owner => owner.ReservedFor is not null)) CancelWaiting(reserved);
        owners.RemoveAll(static owner => owner.ReservedFor is not null);
        var isBulk = owners.Sum(static owner => (long)owner.Locks.Count) > LocksPerStepMax;
        foreach (var lost in owners.Where(hasEnded).GroupBy(static owner => owner.Id.Node)) RecordFreedLocks(lost.Key, lost, isBulk);
        foreach (var owner in owners)
        {
            if (isBulk && hasEnded(owner)) MarkSessionEnded(owner, isClosedCleanly: false);
            else if (hasEnded(owner)) RemoveSessionEntries(owner);
            else if (!isBulk) CancelWaiting(owner);
        }

        if (isBulk) BeginSweep();
    }

    private void RecordFreedLocks(NodeId node, IEnumerable<LockOwner> owners, bool isBulk)
    {
        List<string> held = isBulk
            ? []
            :
            [
                .. owners.SelectMany(static owner => owner.Locks.Values)
                    .Where(static entry => entry.HeldMode is not null)
                    .Select(static entry => entry.Queue.Name)
                    .Order(StringComparer.Ordinal),
            ];
        var count = isBulk ? owners.Sum(static owner => owner.Locks.Count) : held.Count;
        if (count > 0) LocksFreedByFailures.Add(new LocksFreedByDaemonFailure(node, count, [.. held.Take(ReportedNamesMax)]));
    }

    /// <summary>Re-evaluates every lock that has waiters, or starts a sweep if there are too many.</summary>
    private void ServeAllWaiters()
    {
        if (_waiterCount > LocksPerStepMax) BeginSweep();
        else
        {
            foreach (var queue in _needingReevaluation.ToList()) ServeWaiters(queue);
        }
    }

    private void BeginStep(LogPosition position)
    {
        _position = position;
        _grantsLeftInStep = LocksPerStepMax;
    }
}
