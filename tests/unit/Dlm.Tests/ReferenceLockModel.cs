namespace Membership.Dlm.Tests;

/// <summary>
/// A deliberately simple and slow reference model of the lock table: one list of all holders and waiters, scanned in full for each request.
/// It assumes a view in which all earlier leases have expired.
/// </summary>
internal sealed class ReferenceLockModel
{
    // The mode compatibility matrix. Rows are held modes and columns are requested modes, both in the order of LockMode.
    private static readonly string[] ModeCompatibilityMatrix = ["yyyyyy", "yyyyyn", "yyynnn", "yynynn", "yynnnn", "ynnnnn"];

    private readonly List<LockRequestRow> _rows = [];
    private int _waitSequence;

    /// <summary>One session's request for one lock, either held or waiting.</summary>
    internal sealed class LockRequestRow
    {
        public required uint Session { get; init; }

        public required ulong Request { get; init; }

        public required string Name { get; init; }

        public required (uint Session, ulong First) WorkUnit { get; init; }

        public LockMode? HeldMode { get; set; }

        public LockMode? RequestedMode { get; set; }

        public int SemaphoreSlotCount { get; set; }

        public bool IsCached { get; set; }

        /// <summary>Whether this is a try-lock, which waits only for holders that may be caching the lock without using it.</summary>
        public bool IsTryLock { get; set; }

        /// <summary>The sequence number at which this request started to wait.</summary>
        public int WaitSequence { get; set; }
    }

    public IReadOnlyList<LockRequestRow> Rows => _rows;

    public int DeadlockCount { get; private set; }

    public void Apply(LockOperation operation)
    {
        switch (operation)
        {
            case LockOperation.Acquire requested:
                var workUnit =
                    (requested.Session, requested.FirstRequestOfWorkUnit > 0 ? requested.FirstRequestOfWorkUnit : requested.Request);
                RequestMode(
                    new LockRequestRow
                    {
                        Session = requested.Session,
                        Request = requested.Request,
                        Name = requested.Name,
                        IsCached = requested.IsCached,
                        SemaphoreSlotCount = requested.Slots,
                        WorkUnit = workUnit,
                    },
                    requested.Mode, requested.Waits);
                break;
            case LockOperation.AcquireBatch requested:
                foreach (var one in requested.Locks) Apply(one);
                break;
            case LockOperation.Convert requested
                when Find(requested.Session, requested.Request) is { HeldMode: { } held, RequestedMode: not null } row
                    && held == requested.Mode:
                row.RequestedMode = null;
                GrantToWaiters(row.Name);
                break;
            case LockOperation.Convert requested
                when Find(requested.Session, requested.Request) is { HeldMode: not null, RequestedMode: null } row:
                RequestMode(row, requested.Mode, requested.Waits);
                break;
            case LockOperation.Use requested when Find(requested.Session, requested.Request) is { IsCached: true } row:
                row.IsCached = false;
                BreakDeadlocks(row);
                GrantToWaiters(row.Name);
                break;
            case LockOperation.Release requested when Find(requested.Session, requested.Request) is { } row: Remove(row); break;
            case LockOperation.Close requested:
                var left = _rows.Where(row => row.Session == requested.Session).ToList();
                _rows.RemoveAll(left.Contains);
                foreach (var row in left) GrantToWaiters(row.Name);
                break;
            default: break;
        }
    }

    public LockRequestRow? Find(uint session, ulong request) => _rows.Find(row => row.Session == session && row.Request == request);

    /// <summary>Returns whether there is a deadlock, that is, a work unit that directly or indirectly waits for itself.</summary>
    public bool HasDeadlock() => _rows.Exists(row => row.RequestedMode is not null && IsDeadlocked(row));

    private void RequestMode(LockRequestRow row, LockMode mode, bool waits)
    {
        var isNew = !_rows.Contains(row);
        var isFirst =
            !_rows.Exists(other => other.Name == row.Name && other.RequestedMode is not null && (isNew || other.HeldMode is not null));
        if (isFirst && CanGrant(row, mode))
        {
            if (isNew) _rows.Add(row);
            else row.SemaphoreSlotCount = 1;
            row.HeldMode = mode;
            if (!isNew) BreakDeadlocks(row);
            GrantToWaiters(row.Name);
            return;
        }

        var isDeadlock = !isNew
            && _rows.Exists(other =>
                other.Name == row.Name && other is { HeldMode: not null, RequestedMode: { } wanted }
                && !AreCompatible(wanted, row.HeldMode!.Value));
        var isBehindTries = (row.SemaphoreSlotCount > 1 || AreCompatible(mode, mode))
            && !_rows.Exists(other =>
                other.Name == row.Name && other.RequestedMode is { } wanted
                && !(other.IsTryLock && wanted == mode && other.SemaphoreSlotCount == row.SemaphoreSlotCount));
        if (isDeadlock || (!waits && !(isNew && (isFirst || isBehindTries) && CanGrant(row, mode, ignoresCached: true)))) return;
        (row.RequestedMode, row.WaitSequence, row.IsTryLock) = (mode, ++_waitSequence, !waits);
        if (isNew) _rows.Add(row);
        if (waits && _rows.Exists(other => other.WorkUnit == row.WorkUnit && other.RequestedMode is not null && IsDeadlocked(other)))
            Refuse(row);
        GrantToWaiters(row.Name);
    }

    private void Refuse(LockRequestRow row)
    {
        DeadlockCount++;
        row.RequestedMode = null;
        if (row.HeldMode is null) _rows.Remove(row);
    }

    private void BreakDeadlocks(LockRequestRow row)
    {
        foreach (var other in _rows.Where(other => other.WorkUnit == row.WorkUnit && other.RequestedMode is not null).ToList())
        {
            if (other.RequestedMode is null || !IsDeadlocked(other)) continue;
            Refuse(other);
            GrantToWaiters(other.Name);
        }
    }

    private void Remove(LockRequestRow row)
    {
        _rows.Remove(row);
        GrantToWaiters(row.Name);
    }

    private void GrantToWaiters(string name)
    {
        while (GetWaiters(name).FirstOrDefault() is { } next && CanGrant(next, next.RequestedMode!.Value))
        {
            if (next.HeldMode is not null) next.SemaphoreSlotCount = 1;
            (next.HeldMode, next.RequestedMode) = (next.RequestedMode, null);
        }

        if (_rows.Find(row => row.Name == name && row is { HeldMode: null, IsTryLock: true }) is not { } trying) return;
        if (GetWaiters(name).First() == trying && CanGrant(trying, trying.RequestedMode!.Value, ignoresCached: true)) return;
        _rows.Remove(trying);
        GrantToWaiters(name);
    }

    private IEnumerable<LockRequestRow> GetWaiters(string name) =>
        _rows.Where(row => row.Name == name && row.RequestedMode is not null)
            .OrderBy(row => row.HeldMode is null)
            .ThenBy(row => row.WaitSequence);

    private bool IsDeadlocked(LockRequestRow row)
    {
        var (seen, open) = (new HashSet<LockRequestRow> { row }, new Queue<LockRequestRow>([row]));
        while (open.TryDequeue(out var waiter))
        {
            foreach (var blocker in _rows.Where(other => BlocksWaiter(other, waiter)))
            {
                if (blocker.WorkUnit == row.WorkUnit) return true;
                foreach (var next in _rows.Where(
                    next => next.WorkUnit == blocker.WorkUnit && next.RequestedMode is not null && seen.Add(next)))
                    open.Enqueue(next);
            }
        }

        return false;
    }

    /// <summary>
    /// Returns whether another request blocks the waiter, by conflicting with it or with a request that is queued ahead of it.
    /// </summary>
    private bool BlocksWaiter(LockRequestRow other, LockRequestRow waiter)
    {
        if (other == waiter || other.Name != waiter.Name || waiter is { HeldMode: null, SemaphoreSlotCount: > 1 }) return false;
        var queueUpToWaiter = GetWaiters(waiter.Name).TakeWhile(row => row != waiter).Append(waiter).ToList();
        var holds = other is { HeldMode: { } held, IsCached: false }
            && queueUpToWaiter.Exists(row => !AreCompatible(held, row.RequestedMode!.Value));
        return holds
            || (queueUpToWaiter.Contains(other)
                && queueUpToWaiter.SkipWhile(row => row != other)
                    .Skip(1)
                    .Any(row => !AreCompatible(other.RequestedMode!.Value, row.RequestedMode!.Value)));
    }

    private bool CanGrant(LockRequestRow row, LockMode mode, bool ignoresCached = false)
    {
        var conflicting = _rows
            .Where(other =>
                other != row && other.Name == row.Name && other.HeldMode is { } held && !AreCompatible(held, mode)
                && !(ignoresCached && other.IsCached))
            .ToList();
        var slots = row.HeldMode is null ? row.SemaphoreSlotCount : 1;
        return conflicting.Count == 0 || (conflicting.Count < slots && conflicting.TrueForAll(other => other.SemaphoreSlotCount > 1));
    }

    private static bool AreCompatible(LockMode held, LockMode requested) => ModeCompatibilityMatrix[(int)held][(int)requested] == 'y';
}
