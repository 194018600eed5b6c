namespace Membership.Dlm.Tests;

/// <summary>A deliberately simple and slow reference model of the lock table: one list of all holders and waiters, scanned in full for each request. It assumes a view in which all earlier leases have expired.</summary>
internal sealed class ReferenceLockModel
{
    // The mode compatibility matrix. Rows are held modes and columns are requested modes, both in the order of LockMode.
    private static readonly string[] Compatibility = ["yyyyyy", "yyyyyn", "yyynnn", "yynynn", "yynnnn", "ynnnnn"];

    private readonly List<Row> _rows = [];
    private int _waitSequence;

    /// <summary>The protocol version to model. From version 1 on, a try-lock may queue behind identical try-locks, and a conversion to the held mode cancels a pending conversion.</summary>
    public uint ProtocolVersion { get; init; }

    /// <summary>One session's request for one lock, either held or waiting.</summary>
    internal sealed class Row
    {
        public required uint Session { get; init; }

        public required ulong Request { get; init; }

        public required string Name { get; init; }

        public required (uint Session, ulong First) WorkUnit { get; init; }

        public LockMode? Held { get; set; }

        public LockMode? Wanted { get; set; }

        public int Slots { get; set; }

        public bool IsCached { get; set; }

        /// <summary>Whether this is a try-lock, which waits only for holders that may be caching the lock without using it.</summary>
        public bool IsTryLock { get; set; }

        /// <summary>The sequence number at which this request started to wait.</summary>
        public int WaitSequence { get; set; }
    }

    public IReadOnlyList<Row> Rows => _rows;

    public int Deadlocks { get; private set; }

    public void Apply(LockOperation operation)
    {
        switch (operation)
        {
            case LockOperation.Acquire requested:
                var workUnit = (requested.Session, requested.FirstRequestOfWorkUnit > 0 ? requested.FirstRequestOfWorkUnit : requested.Request);
                RequestMode(new Row { Session = requested.Session, Request = requested.Request, Name = requested.Name, IsCached = requested.IsCached, Slots = requested.Slots, WorkUnit = workUnit }, requested.Mode, requested.Waits);
                break;
            case LockOperation.AcquireBatch requested:
                foreach (var one in requested.Locks) Apply(one);
                break;
            case LockOperation.Convert requested when ProtocolVersion > 0 && Find(requested.Session, requested.Request) is { Held: { } held, Wanted: not null } row && held == requested.Mode:
                row.Wanted = null;
                ServeWaiters(row.Name);
                break;
            case LockOperation.Convert requested when Find(requested.Session, requested.Request) is { Held: not null, Wanted: null } row:
                RequestMode(row, requested.Mode, requested.Waits);
                break;
            case LockOperation.Use requested when Find(requested.Session, requested.Request) is { IsCached: true } row:
                row.IsCached = false;
                BreakDeadlocks(row);
                ServeWaiters(row.Name);
                break;
            case LockOperation.Release requested when Find(requested.Session, requested.Request) is { } row: Remove(row); break;
            case LockOperation.Close requested:
                var left = _rows.Where(row => row.Session == requested.Session).ToList();
                _rows.RemoveAll(left.Contains);
                foreach (var row in left) ServeWaiters(row.Name);
                break;
            default: break;
        }
    }

    public Row? Find(uint session, ulong request) => _rows.Find(row => row.Session == session && row.Request == request);

    /// <summary>Returns whether there is a deadlock, that is, a work unit that directly or indirectly waits for itself.</summary>
    public bool HasDeadlock() => _rows.Exists(row => row.Wanted is not null && IsDeadlocked(row));

    private void RequestMode(Row row, LockMode mode, bool waits)
    {
        var isNew = !_rows.Contains(row);
        var isFirst = !_rows.Exists(other => other.Name == row.Name && other.Wanted is not null && (isNew || other.Held is not null));
        if (isFirst && IsFree(row, mode))
        {
            if (isNew) _rows.Add(row);
            else row.Slots = 1;
            row.Held = mode;
            if (!isNew) BreakDeadlocks(row);
            ServeWaiters(row.Name);
            return;
        }

        var isDeadlock = !isNew && _rows.Exists(other => other.Name == row.Name && other is { Held: not null, Wanted: { } wanted } && !AreCompatible(wanted, row.Held!.Value));
        var isBehindTries = ProtocolVersion > 0 && (row.Slots > 1 || AreCompatible(mode, mode)) && !_rows.Exists(other => other.Name == row.Name && other.Wanted is { } wanted && !(other.IsTryLock && wanted == mode && other.Slots == row.Slots));
        if (isDeadlock || (!waits && !(isNew && (isFirst || isBehindTries) && IsFree(row, mode, ignoresCached: true)))) return;
        (row.Wanted, row.WaitSequence, row.IsTryLock) = (mode, ++_waitSequence, !waits);
        if (isNew) _rows.Add(row);
        if (waits && _rows.Exists(other => other.WorkUnit == row.WorkUnit && other.Wanted is not null && IsDeadlocked(other))) Refuse(row);
        ServeWaiters(row.Name);
    }

    private void Refuse(Row row)
    {
        Deadlocks++;
        row.Wanted = null;
        if (row.Held is null) _rows.Remove(row);
    }

    private void BreakDeadlocks(Row row)
    {
        foreach (var other in _rows.Where(other => other.WorkUnit == row.WorkUnit && other.Wanted is not null).ToList())
        {
            if (other.Wanted is null || !IsDeadlocked(other)) continue;
            Refuse(other);
            ServeWaiters(other.Name);
        }
    }

    private void Remove(Row row)
    {
        _rows.Remove(row);
        ServeWaiters(row.Name);
    }

    private void ServeWaiters(string name)
    {
        while (Queue(name).FirstOrDefault() is { } next && IsFree(next, next.Wanted!.Value))
        {
            if (next.Held is not null) next.Slots = 1;
            (next.Held, next.Wanted) = (next.Wanted, null);
        }

        if (_rows.Find(row => row.Name == name && row is { Held: null, IsTryLock: true }) is not { } trying) return;
        if (Queue(name).First() == trying && IsFree(trying, trying.Wanted!.Value, ignoresCached: true)) return;
        _rows.Remove(trying);
        ServeWaiters(name);
    }

    private IEnumerable<Row> Queue(string name) => _rows.Where(row => row.Name == name && row.Wanted is not null).OrderBy(row => row.Held is null).ThenBy(row => row.WaitSequence);

    private bool IsDeadlocked(Row row)
    {
        var (seen, open) = (new HashSet<Row> { row }, new Queue<Row>([row]));
        while (open.TryDequeue(out var waiter))
        {
            foreach (var blocker in _rows.Where(other => MustEndBefore(other, waiter)))
            {
                if (blocker.WorkUnit == row.WorkUnit) return true;
                foreach (var next in _rows.Where(next => next.WorkUnit == blocker.WorkUnit && next.Wanted is not null && seen.Add(next))) open.Enqueue(next);
            }
        }

        return false;
    }

    /// <summary>Returns whether another request blocks the waiter, by conflicting with it or with a request that is queued ahead of it.</summary>
    private bool MustEndBefore(Row other, Row waiter)
    {
        if (other == waiter || other.Name != waiter.Name || waiter is { Held: null, Slots: > 1 }) return false;
        var queueUpToWaiter = Queue(waiter.Name).TakeWhile(row => row != waiter).Append(waiter).ToList();
        var holds = other is { Held: { } held, IsCached: false } && queueUpToWaiter.Exists(row => !AreCompatible(held, row.Wanted!.Value));
        return holds || (queueUpToWaiter.Contains(other) && queueUpToWaiter.SkipWhile(row => row != other).Skip(1).Any(row => !AreCompatible(other.Wanted!.Value, row.Wanted!.Value)));
    }

    private bool IsFree(Row row, LockMode mode, bool ignoresCached = false)
    {
        var conflicting = _rows.Where(other => other != row && other.Name == row.Name && other.Held is { } held && !AreCompatible(held, mode) && !(ignoresCached && other.IsCached)).ToList();
        var slots = row.Held is null ? row.Slots : 1;
        return conflicting.Count == 0 || (conflicting.Count < slots && conflicting.TrueForAll(other => other.Slots > 1));
    }

    private static bool AreCompatible(LockMode held, LockMode requested) => Compatibility[(int)held][(int)requested] == 'y';
}
