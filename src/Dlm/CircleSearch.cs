namespace Membership.Dlm;

/// <summary>Searches the wait-for graph for a <see cref="Circle"/> through one work unit, the target. Results are cached across the searches of one lock operation.</summary>
/// <remarks>
/// An entry that was visited without reaching the target is not visited again. This is sound because only the target starts new waits within an operation.
/// All searches of one operation together are therefore linear in the number of waiters, and each finds the same cycle by the same path as an uncached search.
/// </remarks>
internal sealed class CircleSearch
{
    /// <summary>For a work unit with more locks than this, the quick check for "has no waiters" is skipped.</summary>
    private const int LonelyMax = 2 * LockOperation.TogetherMax;

    private readonly Dictionary<LockEntry, LockEntry?> _waitedFor = [];     // each waiting entry visited, with its predecessor on the path
    private readonly HashSet<FurtherLocks> _opened = [];                    // work units whose waiting entries have all been visited
    private readonly Dictionary<FurtherLocks, List<LockEntry>> _waits = [];   // each work unit's waiting entries at its first visit
    private readonly Queue<LockEntry> _open = new();
    private readonly List<LockEntry> _reachedNow = [];                      // visited by the current search
    private readonly List<FurtherLocks> _openedNow = [];
    private readonly HashSet<LockQueue> _lonely = [];                       // locks on which the target has an entry that nobody waits for
    private Dictionary<LockEntry, (int Compared, int All)> _passed = [];    // per waiter: the modes already checked against it and those ahead of it, and the modes that they request
    private Dictionary<LockQueue, (int Compared, LockEntry? Except)> _held = [];
    private readonly Dictionary<(LockOwner, ulong), (List<LockEntry> Way, int From)> _leading = [];   // work units known to wait for the target, each with its path
    private (LockOwner? Owner, ulong Work) _goal;
    private bool _isLonely;
    private bool _hasAskedAll;

    /// <summary>The cluster protocol version; see <see cref="LockTable.Rules"/>.</summary>
    public uint Rules { get; set; }

    /// <summary>The number of lock entries visited so far, as a measure of cost.</summary>
    public long Steps { get; private set; }

    /// <summary>Clears the cached results, which are valid for one operation only.</summary>
    public void Forget()
    {
        if (_goal.Owner is null) return;
        _goal = default;
        _waitedFor.Clear();
        _opened.Clear();
        _waits.Clear();
        _lonely.Clear();
        _leading.Clear();
        ForgetNames();
    }

    /// <summary>Returns the cycle that this entry created for its work unit, or null if there is none. Of several cycles, returns the one through the work unit's oldest waiting entry.</summary>
    public Circle? Of(LockEntry cause)
    {
        var isNew = _goal != (cause.Owner, cause.Work);
        if (isNew) Begin(cause);
        if (IsLonely(cause, isNew) || HasNothing(cause)) return null;   // the work unit has no lock that others wait for
        _held.Remove(cause.Queue);   // the work unit may have acquired another lock with this name since the last search
        if (KnownWay(cause) is { } known) return Circle.Of(known);
        foreach (var wait in _hasAskedAll ? [cause] : WaitsOf(cause))
        {
            if (Through(wait) is not { } way) continue;
            for (var index = 1; index < way.Count && wait.Work == cause.Work; index++) _leading.TryAdd((way[index].Owner, way[index].Work), (way, index));
            return Circle.Of(way);
        }

        _hasAskedAll = cause.Owner.Locks.GetValueOrDefault(cause.Work) is not { FirstOfWork: > 0 };
        return null;
    }

    /// <summary>
    /// Returns all cycles through this entry's work unit after others started to wait for it. They are ordered by request number, because a table restored from a snapshot does not know the arrival order.
    /// The caller must break each cycle, by refusing its victim, before it reads the next one.
    /// </summary>
    public IEnumerable<Circle> AllOf(LockEntry cause)
    {
        Begin(cause);
        if (HasNothing(cause) || IsLonely(cause, isNew: true)) yield break;
        foreach (var wait in WaitsOf(cause).OrderBy(static wait => wait.Request).ToList())
        {
            if (wait.Wanted is not null && Through(wait) is { } way) yield return Circle.Of(way);
        }
    }

    /// <summary>Returns true if the entry is the first lock of its work unit and not granted, so the work unit holds nothing. A request resent after a view change may already have further locks; protocol version 0 ignores those.</summary>
    private bool HasNothing(LockEntry cause) => cause is { Held: null, FirstOfWork: 0 } && (Rules == 0 || cause.Owner.FurtherLocksOf(cause.Work) is null);

    /// <summary>Returns the waiting entries of an entry's work unit, oldest first.</summary>
    private static IEnumerable<LockEntry> WaitsOf(LockEntry entry) => entry.Owner.LocksOf(entry.Work).Where(static one => one.Wanted is not null);

    /// <summary>Returns a cycle built from a cached path, or null. When one operation requests many locks from a work unit that waits for the target, only the first request needs a full search. Later ones check just the holders and earlier waiters.</summary>
    private List<LockEntry>? KnownWay(LockEntry cause)
    {
        if (_leading.Count == 0 || cause is { Slots: > 1, Held: null }) return null;
        var modes = LockModes.Set(cause.Wanted!.Value);   // the entry is waiting, so Wanted is set
        foreach (var other in cause.Queue.Before(cause))
        {
            Steps++;
            if (!LockModes.GoesWithAll(other.Wanted!.Value, modes) && WayFrom(cause, other) is { } way) return way;   // waiters have Wanted set
            modes |= LockModes.Set(other.Wanted.Value);
        }

        for (var holder = cause.Queue.Holders.First; holder is not null; holder = holder.Next)
        {
            Steps++;
            if (holder != cause && !holder.Keeps && !LockModes.GoesWithAll(holder.Held!.Value, modes) && WayFrom(cause, holder) is { } way) return way;   // holders have Held set
        }

        return null;
    }

    private List<LockEntry>? WayFrom(LockEntry cause, LockEntry blocker) =>
        !blocker.Owner.IsLost && !blocker.Owner.HasEnded && _leading.TryGetValue((blocker.Owner, blocker.Work), out var known) ? [cause, .. known.Way.Skip(known.From)] : null;

    /// <summary>Searches breadth-first for a path from a waiting entry back to its own work unit. Returns null if there is none.</summary>
    private List<LockEntry>? Through(LockEntry first)
    {
        // A work unit's first lock may itself belong to another work unit. That is a different target, so the cache does not apply.
        if (_goal != (first.Owner, first.Work)) return new CircleSearch { Rules = Rules, _goal = (first.Owner, first.Work) }.Through(first);
        _reachedNow.Clear();
        _openedNow.Clear();
        _open.Clear();
        Reach(first, null);
        while (_open.TryDequeue(out var wait))
        {
            if (!IsForGoal(wait)) continue;
            var way = WayTo(wait);
            ForgetSearch();
            return way;
        }

        return null;
    }

    private void Begin(LockEntry cause)
    {
        Forget();
        _goal = (cause.Owner, cause.Work);
        _isLonely = _hasAskedAll = false;
    }

    /// <summary>Returns true if nobody waits for any lock of the target, so it cannot be in a cycle. Further requests of the same operation join the end of their queues and add no waiters.</summary>
    private bool IsLonely(LockEntry cause, bool isNew)
    {
        if (!isNew) return _isLonely = _isLonely && _lonely.Add(cause.Queue) && !IsWaitedFor(cause);
        var count = 0;
        foreach (var entry in cause.Owner.LocksOf(cause.Work))
        {
            Steps++;
            if (++count > LonelyMax || IsWaitedFor(entry)) return _isLonely = false;
            _lonely.Add(entry.Queue);
        }

        return _isLonely = true;
    }

    private static bool IsWaitedFor(LockEntry entry) =>
        entry.Held is null ? entry.Next is not null : entry.Queue.Waiting.First is not null || entry.Queue.Converting.Count > (entry.Wanted is null ? 0 : 1);

    /// <summary>Returns true if this entry waits directly for the target. Queues every other work unit that it waits for.</summary>
    private bool IsForGoal(LockEntry wait)
    {
        if (wait is { Slots: > 1, Held: null }) return false;
        var modes = LockModes.Set(wait.Wanted!.Value);   // accumulates the modes of this waiter and of those that must be served first
        return IsForThoseBefore(wait, ref modes) || IsForHolders(wait, modes);
    }

    private bool IsForThoseBefore(LockEntry wait, ref int modes)
    {
        var passed = new List<(LockEntry Entry, int Compared)>();
        var ahead = 0;
        foreach (var other in wait.Queue.Before(wait))
        {
            Steps++;
            var known = _passed.GetValueOrDefault(other);
            if ((modes & ~known.Compared) == 0)
            {
                ahead = known.All;
                break;
            }

            if (!LockModes.GoesWithAll(other.Wanted!.Value, modes) && IsOfGoal(other, wait)) return true;   // waiters have Wanted set
            passed.Add((other, modes | known.Compared));
            modes |= LockModes.Set(other.Wanted.Value);
        }

        modes |= ahead;
        for (var index = passed.Count - 1; index >= 0; index--)
        {
            ahead |= LockModes.Set(passed[index].Entry.Wanted!.Value);
            _passed[passed[index].Entry] = (passed[index].Compared, ahead);
        }

        return false;
    }

    private bool IsForHolders(LockEntry wait, int modes)
    {
        bool IsFor(LockEntry holder) => holder != wait && !holder.Keeps && !holder.Owner.IsLost && !LockModes.GoesWithAll(holder.Held!.Value, modes) && IsOfGoal(holder, wait);   // holders have Held set
        var (compared, except) = _held.GetValueOrDefault(wait.Queue);
        if ((modes & ~compared) == 0) return except is not null && IsFor(except);
        for (var holder = wait.Queue.Holders.First; holder is not null; holder = holder.Next)
        {
            Steps++;
            if (IsFor(holder)) return true;
        }

        _held[wait.Queue] = (compared | modes, wait.Held is null ? null : wait);
        return false;
    }

    /// <summary>Returns true if the blocking entry belongs to the target. Otherwise queues the waiting entries of the blocker's work unit.</summary>
    private bool IsOfGoal(LockEntry blocker, LockEntry wait)
    {
        if (_goal == (blocker.Owner, blocker.Work)) return true;
        if (blocker.Owner.HasEnded || blocker.Owner.IsLost) return false;   // its locks are released without any action by the client
        if (blocker.Owner.FurtherLocksOf(blocker.Work) is { } further)
        {
            if (!_opened.Add(further)) return false;
            _openedNow.Add(further);
            if (!_waits.TryGetValue(further, out var waits)) _waits[further] = waits = Looked(blocker);
            foreach (var next in waits) Reach(next, wait);
        }
        else if (blocker.Owner.Locks.GetValueOrDefault(blocker.Work) is { } only) Reach(only, wait);

        return false;
    }

    private List<LockEntry> Looked(LockEntry blocker)
    {
        List<LockEntry> waits = [];
        foreach (var entry in blocker.Owner.LocksOf(blocker.Work))
        {
            Steps++;
            if (entry.Wanted is not null) waits.Add(entry);
        }

        return waits;
    }

    private void Reach(LockEntry next, LockEntry? wait)
    {
        Steps++;
        if (next.Wanted is null || !_waitedFor.TryAdd(next, wait)) return;
        _reachedNow.Add(next);
        _open.Enqueue(next);
    }

    private List<LockEntry> WayTo(LockEntry end)
    {
        var way = new List<LockEntry>();
        for (var wait = end; wait is not null; wait = _waitedFor[wait]) way.Add(wait);
        way.Reverse();
        return way;
    }

    /// <summary>Discards what the current search visited. The search stopped at a cycle, so some of those entries do lead to the target.</summary>
    private void ForgetSearch()
    {
        foreach (var wait in _reachedNow) _waitedFor.Remove(wait);
        foreach (var work in _openedNow) _opened.Remove(work);
        ForgetNames();
    }

    private void ForgetNames()
    {
        if (_passed.Count > 0) _passed = [];
        if (_held.Count > 0) _held = [];
    }
}
