namespace Membership.Dlm.Tests.Earlier;

/// <summary>
/// A session in the lock table, with all locks that it holds or waits for. Frozen copy from the first release with locks.
/// </summary>
internal sealed class LockOwner(SessionId id)
{
    private readonly Dictionary<ulong, LockEntry> _locks = [];
    private readonly Dictionary<ulong, List<LockEntry>> _furtherLocks = [];   // for work units with several locks, all but the first

    /// <summary>The session's id. It changes when the client migrates to another node.</summary>
    public SessionId Id { get; set; } = id;

    /// <summary>The session's lock entries, keyed by request number.</summary>
    public IReadOnlyDictionary<ulong, LockEntry> Locks => _locks;

    /// <summary>
    /// Whether the session's node has left the view. The client may use its locks a little longer, but no member reports the session any
    /// more.
    /// </summary>
    public bool IsLost { get; set; }

    /// <summary>Whether an operator revoked the session. It keeps its locks until its lease expires and cannot migrate them.</summary>
    public bool IsRevoked { get; set; }

    public void Add(LockEntry entry)
    {
        _locks[entry.Request] = entry;
        if (entry.FirstOfWork == 0) return;
        if (!_furtherLocks.TryGetValue(entry.FirstOfWork, out var further)) _furtherLocks[entry.FirstOfWork] = further = [];
        further.Add(entry);
    }

    public void Remove(LockEntry entry)
    {
        _locks.Remove(entry.Request);
        if (_furtherLocks.TryGetValue(entry.FirstOfWork, out var further) && further.Remove(entry) && further.Count == 0)
            _furtherLocks.Remove(entry.FirstOfWork);
    }

    /// <summary>Returns all lock entries of a work unit.</summary>
    /// <param name="work">See <see cref="LockEntry.Work"/>.</param>
    public IEnumerable<LockEntry> LocksOf(ulong work)
    {
        IEnumerable<LockEntry> further = _furtherLocks.GetValueOrDefault(work) ?? [];
        return _locks.TryGetValue(work, out var first) ? further.Prepend(first) : further;
    }
}

/// <summary>
/// One session's request for one lock, either held or waiting. A table may have a million entries, so each field's size matters.
/// </summary>
internal sealed class LockEntry(LockQueue queue, LockOwner owner, ulong request)
{
    public LockQueue Queue { get; } = queue;

    public LockOwner Owner { get; } = owner;

    /// <summary>The request number, which identifies this entry within its session.</summary>
    public ulong Request { get; } = request;

    /// <summary>The request number of the first lock in this entry's work unit, or 0 if this entry is the first.</summary>
    public ulong FirstOfWork { get; init; }

    /// <summary>
    /// The work unit (a client task) that holds or waits for this lock. A work unit finishes only after it has acquired all its locks.
    /// </summary>
    public ulong Work => FirstOfWork > 0 ? FirstOfWork : Request;

    /// <summary>The fencing token of the latest grant in a mode that has tokens, or 0 if there was none.</summary>
    public ulong Token { get; set; }

    /// <summary>The next entry in the lock's holder or waiter list, whichever contains this entry.</summary>
    public LockEntry? Next { get; set; }

    /// <summary>The previous entry in the same list as <see cref="Next"/>. For the first entry, this is the last entry.</summary>
    public LockEntry? Previous { get; set; }

    /// <summary>The granted mode, or null if the lock has not been granted yet.</summary>
    public LockMode? Held { get; set; }

    /// <summary>The mode that this entry waits for, or null if it is not waiting.</summary>
    public LockMode? Wanted { get; set; }

    /// <summary>The number of exclusive holders allowed at once, including this one.</summary>
    public ushort Slots { get; set; } = 1;

    /// <summary>
    /// Whether the client may be caching the lock without using it. On request, the client then releases the lock or reports that it is in
    /// use.
    /// </summary>
    public bool Keeps { get; set; }

    /// <summary>Whether this is a try-lock, which waits only until it is known whether the lock is free.</summary>
    public bool IsTrying { get; init; }

    /// <summary>
    /// Whether the holder has been notified of a waiter. Not part of the replicated state: the notification is repeated if the holder's
    /// daemon starts over.
    /// </summary>
    public bool IsAsked { get; set; }
}
