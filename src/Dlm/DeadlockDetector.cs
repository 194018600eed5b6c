namespace Membership.Dlm;

/// <summary>
/// Searches the wait-for graph for a <see cref="DeadlockCycle"/> through one work unit, the target. Results are cached across the searches
/// of one lock operation.
/// </summary>
/// <remarks>
/// An entry that was visited without reaching the target is not visited again. This is sound because only the target starts new waits
/// within an operation. All searches of one operation together are therefore linear in the number of waiters, and each finds the same cycle
/// by the same path as an uncached search.
/// </remarks>
internal sealed class DeadlockDetector
{
    /// <summary>For a work unit with more locks than this, the quick check for "has no waiters" is skipped.</summary>
    private const int QuickCheckLocksMax = 2 * LockOperation.BatchLocksMax;

    // Each waiting entry visited, with its predecessor on the path.
    private readonly Dictionary<LockEntry, LockEntry?> _predecessors = [];
    // Work units whose waiting entries have all been visited.
    private readonly HashSet<AdditionalWorkUnitLocks> _expandedWorkUnits = [];
    // Each work unit's waiting entries at its first visit.
    private readonly Dictionary<AdditionalWorkUnitLocks, List<LockEntry>> _waitingEntriesByWorkUnit = [];
    private readonly Queue<LockEntry> _frontier = new();
    private readonly List<LockEntry> _visitedThisSearch = [];                      // visited by the current search
    private readonly List<AdditionalWorkUnitLocks> _expandedThisSearch = [];
    // Locks on which the target has an entry that nobody waits for.
    private readonly HashSet<LockQueue> _uncontendedQueues = [];
    // Per waiter: the modes already checked against it and those ahead of it, and the modes that they request.
    private Dictionary<LockEntry, (int Compared, int All)> _checkedWaiters = [];
    private Dictionary<LockQueue, (int Compared, LockEntry? Except)> _checkedHolders = [];
    // Work units known to wait for the target, each with its path.
    private readonly Dictionary<(LockOwner, ulong), (List<LockEntry> Path, int From)> _pathsToTarget = [];
    private (LockOwner? Owner, ulong Work) _targetWorkUnit;
    private bool _hasNoWaiters;
    private bool _hasSearchedAllWaits;

    /// <summary>The number of lock entries visited so far, as a measure of cost.</summary>
    public long VisitedEntryCount { get; private set; }

    /// <summary>Clears the cached results, which are valid for one operation only.</summary>
    public void Reset()
    {
        if (_targetWorkUnit.Owner is null) return;
        _targetWorkUnit = default;
        _predecessors.Clear();
        _expandedWorkUnits.Clear();
        _waitingEntriesByWorkUnit.Clear();
        _uncontendedQueues.Clear();
        _pathsToTarget.Clear();
        ClearQueueCaches();
    }

    /// <summary>
    /// Returns the cycle that this entry created for its work unit, or null if there is none. Of several cycles, returns the one through
    /// the work unit's oldest waiting entry.
    /// </summary>
    public DeadlockCycle? FindCycle(LockEntry cause)
    {
        var isNew = _targetWorkUnit != (cause.Owner, cause.WorkUnit);
        if (isNew) SetTarget(cause);
        if (HasNoWaiters(cause, isNew) || WorkUnitHoldsNothing(cause)) return null;   // the work unit has no lock that others wait for
        _checkedHolders.Remove(cause.Queue);   // the work unit may have acquired another lock with this name since the last search
        if (FindCachedPath(cause) is { } known) return DeadlockCycle.FromPath(known);
        foreach (var wait in _hasSearchedAllWaits ? [cause] : GetWaitingEntries(cause))
        {
            if (SearchFrom(wait) is not { } path) continue;
            for (var index = 1; index < path.Count && wait.WorkUnit == cause.WorkUnit; index++)
                _pathsToTarget.TryAdd((path[index].Owner, path[index].WorkUnit), (path, index));
            return DeadlockCycle.FromPath(path);
        }

        _hasSearchedAllWaits = cause.Owner.Locks.GetValueOrDefault(cause.WorkUnit) is not { FirstRequestOfWorkUnit: > 0 };
        return null;
    }

    /// <summary>
    /// Returns all cycles through this entry's work unit after others started to wait for it. They are ordered by request number, because a
    /// table restored from a snapshot does not know the arrival order. The caller must break each cycle, by refusing its victim, before it
    /// reads the next one.
    /// </summary>
    public IEnumerable<DeadlockCycle> FindAllCycles(LockEntry cause)
    {
        SetTarget(cause);
        if (WorkUnitHoldsNothing(cause) || HasNoWaiters(cause, isNew: true)) yield break;
        foreach (var wait in GetWaitingEntries(cause).OrderBy(static wait => wait.RequestNumber).ToList())
        {
            if (wait.WantedMode is not null && SearchFrom(wait) is { } path) yield return DeadlockCycle.FromPath(path);
        }
    }

    /// <summary>
    /// Returns true if the entry is the first lock of its work unit and not granted, so the work unit holds nothing. A request resent after
    /// a view change may already have further locks.
    /// </summary>
    private static bool WorkUnitHoldsNothing(LockEntry cause) =>
        cause is { HeldMode: null, FirstRequestOfWorkUnit: 0 } && cause.Owner.AdditionalLocksOf(cause.WorkUnit) is null;

    /// <summary>Returns the waiting entries of an entry's work unit, oldest first.</summary>
    private static IEnumerable<LockEntry> GetWaitingEntries(LockEntry entry) =>
        entry.Owner.GetWorkUnitLocks(entry.WorkUnit).Where(static one => one.WantedMode is not null);

    /// <summary>
    /// Returns a cycle built from a cached path, or null. When one operation requests many locks from a work unit that waits for the
    /// target, only the first request needs a full search. Later ones check just the holders and earlier waiters.
    /// </summary>
    private List<LockEntry>? FindCachedPath(LockEntry cause)
    {
        if (_pathsToTarget.Count == 0 || cause is { SemaphoreSlots: > 1, HeldMode: null }) return null;
        var modes = LockModes.ToMask(cause.WantedMode!.Value);   // the entry is waiting, so Wanted is set
        foreach (var other in cause.Queue.GetEntriesAhead(cause))
        {
            VisitedEntryCount++;
            // Waiters have Wanted set.
            if (!LockModes.IsCompatibleWithAll(other.WantedMode!.Value, modes) && CachedPathVia(cause, other) is { } path) return path;
            modes |= LockModes.ToMask(other.WantedMode.Value);
        }

        for (var holder = cause.Queue.Holders.First; holder is not null; holder = holder.Next)
        {
            VisitedEntryCount++;
            // Holders have Held set.
            if (holder != cause && !holder.IsCached && !LockModes.IsCompatibleWithAll(holder.HeldMode!.Value, modes)
                && CachedPathVia(cause, holder) is { } path)
                return path;
        }

        return null;
    }

    private List<LockEntry>? CachedPathVia(LockEntry cause, LockEntry blocker) =>
        !blocker.Owner.HasNodeLeftView && !blocker.Owner.HasEnded
            && _pathsToTarget.TryGetValue((blocker.Owner, blocker.WorkUnit), out var known)
            ? [cause, .. known.Path.Skip(known.From)]
            : null;

    /// <summary>Searches breadth-first for a path from a waiting entry back to its own work unit. Returns null if there is none.</summary>
    private List<LockEntry>? SearchFrom(LockEntry first)
    {
        // A work unit's first lock may itself belong to another work unit. That is a different target, so the cache does not apply.
        if (_targetWorkUnit != (first.Owner, first.WorkUnit))
            return new DeadlockDetector { _targetWorkUnit = (first.Owner, first.WorkUnit) }.SearchFrom(first);
        _visitedThisSearch.Clear();
        _expandedThisSearch.Clear();
        _frontier.Clear();
        Enqueue(first, null);
        while (_frontier.TryDequeue(out var wait))
        {
            if (!WaitsForTarget(wait)) continue;
            var path = BuildPath(wait);
            DiscardCurrentSearch();
            return path;
        }

        return null;
    }

    private void SetTarget(LockEntry cause)
    {
        Reset();
        _targetWorkUnit = (cause.Owner, cause.WorkUnit);
        _hasNoWaiters = _hasSearchedAllWaits = false;
    }

    /// <summary>
    /// Returns true if nobody waits for any lock of the target, so it cannot be in a cycle. Further requests of the same operation join the
    /// end of their queues and add no waiters.
    /// </summary>
    private bool HasNoWaiters(LockEntry cause, bool isNew)
    {
        if (!isNew) return _hasNoWaiters = _hasNoWaiters && _uncontendedQueues.Add(cause.Queue) && !IsWaitedFor(cause);
        var count = 0;
        foreach (var entry in cause.Owner.GetWorkUnitLocks(cause.WorkUnit))
        {
            VisitedEntryCount++;
            if (++count > QuickCheckLocksMax || IsWaitedFor(entry)) return _hasNoWaiters = false;
            _uncontendedQueues.Add(entry.Queue);
        }

        return _hasNoWaiters = true;
    }

    private static bool IsWaitedFor(LockEntry entry) =>
        entry.HeldMode is null
            ? entry.Next is not null
            : entry.Queue.Waiters.First is not null || entry.Queue.PendingConversions.Count > (entry.WantedMode is null ? 0 : 1);

    /// <summary>Returns true if this entry waits directly for the target. Queues every other work unit that it waits for.</summary>
    private bool WaitsForTarget(LockEntry wait)
    {
        if (wait is { SemaphoreSlots: > 1, HeldMode: null }) return false;
        // Accumulates the modes of this waiter and of those that must be served first.
        var modes = LockModes.ToMask(wait.WantedMode!.Value);
        return VisitEarlierWaiters(wait, ref modes) || VisitHolders(wait, modes);
    }

    private bool VisitEarlierWaiters(LockEntry wait, ref int modes)
    {
        var passed = new List<(LockEntry Entry, int Compared)>();
        var ahead = 0;
        foreach (var other in wait.Queue.GetEntriesAhead(wait))
        {
            VisitedEntryCount++;
            var known = _checkedWaiters.GetValueOrDefault(other);
            if ((modes & ~known.Compared) == 0)
            {
                ahead = known.All;
                break;
            }

            // Waiters have Wanted set.
            if (!LockModes.IsCompatibleWithAll(other.WantedMode!.Value, modes) && VisitBlocker(other, wait)) return true;
            passed.Add((other, modes | known.Compared));
            modes |= LockModes.ToMask(other.WantedMode.Value);
        }

        modes |= ahead;
        for (var index = passed.Count - 1; index >= 0; index--)
        {
            ahead |= LockModes.ToMask(passed[index].Entry.WantedMode!.Value);
            _checkedWaiters[passed[index].Entry] = (passed[index].Compared, ahead);
        }

        return false;
    }

    private bool VisitHolders(LockEntry wait, int modes)
    {
        // Holders have Held set.
        bool BlocksViaTarget(LockEntry holder) =>
            holder != wait && !holder.IsCached && !holder.Owner.HasNodeLeftView
            && !LockModes.IsCompatibleWithAll(holder.HeldMode!.Value, modes) && VisitBlocker(holder, wait);
        var (compared, except) = _checkedHolders.GetValueOrDefault(wait.Queue);
        if ((modes & ~compared) == 0) return except is not null && BlocksViaTarget(except);
        for (var holder = wait.Queue.Holders.First; holder is not null; holder = holder.Next)
        {
            VisitedEntryCount++;
            if (BlocksViaTarget(holder)) return true;
        }

        _checkedHolders[wait.Queue] = (compared | modes, wait.HeldMode is null ? null : wait);
        return false;
    }

    /// <summary>
    /// Returns true if the blocking entry belongs to the target. Otherwise queues the waiting entries of the blocker's work unit.
    /// </summary>
    private bool VisitBlocker(LockEntry blocker, LockEntry wait)
    {
        if (_targetWorkUnit == (blocker.Owner, blocker.WorkUnit)) return true;
        // Its locks are released without any action by the client.
        if (blocker.Owner.HasEnded || blocker.Owner.HasNodeLeftView) return false;
        if (blocker.Owner.AdditionalLocksOf(blocker.WorkUnit) is { } further)
        {
            if (!_expandedWorkUnits.Add(further)) return false;
            _expandedThisSearch.Add(further);
            if (!_waitingEntriesByWorkUnit.TryGetValue(further, out var waits))
                _waitingEntriesByWorkUnit[further] = waits = CollectWaitingEntries(blocker);
            foreach (var next in waits) Enqueue(next, wait);
        }
        else if (blocker.Owner.Locks.GetValueOrDefault(blocker.WorkUnit) is { } only) Enqueue(only, wait);

        return false;
    }

    private List<LockEntry> CollectWaitingEntries(LockEntry blocker)
    {
        List<LockEntry> waits = [];
        foreach (var entry in blocker.Owner.GetWorkUnitLocks(blocker.WorkUnit))
        {
            VisitedEntryCount++;
            if (entry.WantedMode is not null) waits.Add(entry);
        }

        return waits;
    }

    private void Enqueue(LockEntry next, LockEntry? wait)
    {
        VisitedEntryCount++;
        if (next.WantedMode is null || !_predecessors.TryAdd(next, wait)) return;
        _visitedThisSearch.Add(next);
        _frontier.Enqueue(next);
    }

    private List<LockEntry> BuildPath(LockEntry end)
    {
        var path = new List<LockEntry>();
        for (var wait = end; wait is not null; wait = _predecessors[wait]) path.Add(wait);
        path.Reverse();
        return path;
    }

    /// <summary>
    /// Discards what the current search visited. The search stopped at a cycle, so some of those entries do lead to the target.
    /// </summary>
    private void DiscardCurrentSearch()
    {
        foreach (var wait in _visitedThisSearch) _predecessors.Remove(wait);
        foreach (var work in _expandedThisSearch) _expandedWorkUnits.Remove(work);
        ClearQueueCaches();
    }

    private void ClearQueueCaches()
    {
        if (_checkedWaiters.Count > 0) _checkedWaiters = [];
        if (_checkedHolders.Count > 0) _checkedHolders = [];
    }
}
