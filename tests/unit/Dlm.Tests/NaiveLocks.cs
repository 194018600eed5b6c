namespace Membership.Dlm.Tests;

/// <summary>A deliberately simple and slow reference model of the lock table: one list of all holders and waiters, scanned in full for each request. It assumes a view in which all earlier leases have expired.</summary>
internal sealed class NaiveLocks
{
    // The mode compatibility matrix. Rows are held modes and columns are requested modes, both in the order of LockMode.
    private static readonly string[] GoTogether = ["yyyyyy", "yyyyyn", "yyynnn", "yynynn", "yynnnn", "ynnnnn"];

    private readonly List<Row> _rows = [];
    private int _turn;

    /// <summary>The protocol version to model. From version 1 on, a try-lock may queue behind identical try-locks, and a conversion to the held mode cancels a pending conversion.</summary>
    public uint Rules { get; init; }

    /// <summary>One session's request for one lock, either held or waiting.</summary>
    internal sealed class Row
    {
        public required uint Session { get; init; }

        public required ulong Request { get; init; }

        public required string Name { get; init; }

        public required (uint Session, ulong First) Work { get; init; }

        public LockMode? Held { get; set; }

        public LockMode? Wanted { get; set; }

        public int Slots { get; set; }

        public bool Keeps { get; set; }

        /// <summary>Whether this is a try-lock, which waits only for holders that may be caching the lock without using it.</summary>
        public bool Tries { get; set; }

        /// <summary>The sequence number at which this request started to wait.</summary>
        public int Turn { get; set; }
    }

    public IReadOnlyList<Row> Rows => _rows;

    public int Circles { get; private set; }

    public void Do(LockOperation operation)
    {
        switch (operation)
        {
            case LockOperation.Acquire asked:
                var work = (asked.Session, asked.FirstRequestOfWorkUnit > 0 ? asked.FirstRequestOfWorkUnit : asked.Request);
                Want(new Row { Session = asked.Session, Request = asked.Request, Name = asked.Name, Keeps = asked.IsCached, Slots = asked.Slots, Work = work }, asked.Mode, asked.Waits);
                break;
            case LockOperation.AcquireBatch asked:
                foreach (var one in asked.Locks) Do(one);
                break;
            case LockOperation.Convert asked when Rules > 0 && Find(asked.Session, asked.Request) is { Held: { } held, Wanted: not null } row && held == asked.Mode:
                row.Wanted = null;
                Go(row.Name);
                break;
            case LockOperation.Convert asked when Find(asked.Session, asked.Request) is { Held: not null, Wanted: null } row:
                Want(row, asked.Mode, asked.Waits);
                break;
            case LockOperation.Use asked when Find(asked.Session, asked.Request) is { Keeps: true } row:
                row.Keeps = false;
                BreakCircles(row);
                Go(row.Name);
                break;
            case LockOperation.Release asked when Find(asked.Session, asked.Request) is { } row: Remove(row); break;
            case LockOperation.Close asked:
                var left = _rows.Where(row => row.Session == asked.Session).ToList();
                _rows.RemoveAll(left.Contains);
                foreach (var row in left) Go(row.Name);
                break;
            default: break;
        }
    }

    public Row? Find(uint session, ulong request) => _rows.Find(row => row.Session == session && row.Request == request);

    /// <summary>Returns whether there is a deadlock, that is, a work unit that directly or indirectly waits for itself.</summary>
    public bool HasCircle() => _rows.Exists(row => row.Wanted is not null && IsInCircle(row));

    private void Want(Row row, LockMode mode, bool waits)
    {
        var isNew = !_rows.Contains(row);
        var isFirst = !_rows.Exists(other => other.Name == row.Name && other.Wanted is not null && (isNew || other.Held is not null));
        if (isFirst && IsFree(row, mode))
        {
            if (isNew) _rows.Add(row);
            else row.Slots = 1;
            row.Held = mode;
            if (!isNew) BreakCircles(row);
            Go(row.Name);
            return;
        }

        var isDeadlock = !isNew && _rows.Exists(other => other.Name == row.Name && other is { Held: not null, Wanted: { } wanted } && !Fit(wanted, row.Held!.Value));
        var isBehindTries = Rules > 0 && (row.Slots > 1 || Fit(mode, mode)) && !_rows.Exists(other => other.Name == row.Name && other.Wanted is { } wanted && !(other.Tries && wanted == mode && other.Slots == row.Slots));
        if (isDeadlock || (!waits && !(isNew && (isFirst || isBehindTries) && IsFree(row, mode, passesKept: true)))) return;
        (row.Wanted, row.Turn, row.Tries) = (mode, ++_turn, !waits);
        if (isNew) _rows.Add(row);
        if (waits && _rows.Exists(other => other.Work == row.Work && other.Wanted is not null && IsInCircle(other))) Refuse(row);
        Go(row.Name);
    }

    private void Refuse(Row row)
    {
        Circles++;
        row.Wanted = null;
        if (row.Held is null) _rows.Remove(row);
    }

    private void BreakCircles(Row row)
    {
        foreach (var other in _rows.Where(other => other.Work == row.Work && other.Wanted is not null).ToList())
        {
            if (other.Wanted is null || !IsInCircle(other)) continue;
            Refuse(other);
            Go(other.Name);
        }
    }

    private void Remove(Row row)
    {
        _rows.Remove(row);
        Go(row.Name);
    }

    private void Go(string name)
    {
        while (Queue(name).FirstOrDefault() is { } next && IsFree(next, next.Wanted!.Value))
        {
            if (next.Held is not null) next.Slots = 1;
            (next.Held, next.Wanted) = (next.Wanted, null);
        }

        if (_rows.Find(row => row.Name == name && row is { Held: null, Tries: true }) is not { } trying) return;
        if (Queue(name).First() == trying && IsFree(trying, trying.Wanted!.Value, passesKept: true)) return;
        _rows.Remove(trying);
        Go(name);
    }

    private IEnumerable<Row> Queue(string name) => _rows.Where(row => row.Name == name && row.Wanted is not null).OrderBy(row => row.Held is null).ThenBy(row => row.Turn);

    private bool IsInCircle(Row row)
    {
        var (seen, open) = (new HashSet<Row> { row }, new Queue<Row>([row]));
        while (open.TryDequeue(out var wait))
        {
            foreach (var blocker in _rows.Where(other => MustEndBefore(other, wait)))
            {
                if (blocker.Work == row.Work) return true;
                foreach (var next in _rows.Where(next => next.Work == blocker.Work && next.Wanted is not null && seen.Add(next))) open.Enqueue(next);
            }
        }

        return false;
    }

    /// <summary>Returns whether another request blocks the waiter, by conflicting with it or with a request that is queued ahead of it.</summary>
    private bool MustEndBefore(Row other, Row wait)
    {
        if (other == wait || other.Name != wait.Name || wait is { Held: null, Slots: > 1 }) return false;
        var upToHim = Queue(wait.Name).TakeWhile(row => row != wait).Append(wait).ToList();
        var holds = other is { Held: { } held, Keeps: false } && upToHim.Exists(row => !Fit(held, row.Wanted!.Value));
        return holds || (upToHim.Contains(other) && upToHim.SkipWhile(row => row != other).Skip(1).Any(row => !Fit(other.Wanted!.Value, row.Wanted!.Value)));
    }

    private bool IsFree(Row row, LockMode mode, bool passesKept = false)
    {
        var against = _rows.Where(other => other != row && other.Name == row.Name && other.Held is { } held && !Fit(held, mode) && !(passesKept && other.Keeps)).ToList();
        var slots = row.Held is null ? row.Slots : 1;
        return against.Count == 0 || (against.Count < slots && against.TrueForAll(other => other.Slots > 1));
    }

    private static bool Fit(LockMode held, LockMode asked) => GoTogether[(int)held][(int)asked] == 'y';
}
