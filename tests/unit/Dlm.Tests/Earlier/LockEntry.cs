namespace Membership.Dlm.Tests.Earlier;

/// <summary>A session in the table, with all that it has or wants.</summary>
internal sealed class LockOwner(SessionId id)
{
    private readonly Dictionary<ulong, LockEntry> _locks = [];
    private readonly Dictionary<ulong, List<LockEntry>> _furtherLocks = [];   // of pieces of work with more than one

    /// <summary>Another one when its program goes on at another node.</summary>
    public SessionId Id { get; set; } = id;

    /// <summary>By their request.</summary>
    public IReadOnlyDictionary<ulong, LockEntry> Locks => _locks;

    /// <summary>Its node is gone. It may act on what it holds a little longer, but nobody speaks for it any more.</summary>
    public bool IsLost { get; set; }

    /// <summary>An operator ended it: it has what it has until its time is over, and takes it nowhere else.</summary>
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
        if (_furtherLocks.TryGetValue(entry.FirstOfWork, out var further) && further.Remove(entry) && further.Count == 0) _furtherLocks.Remove(entry.FirstOfWork);
    }

    /// <summary>All locks of a piece of work.</summary>
    /// <param name="work">See <see cref="LockEntry.Work"/>.</param>
    public IEnumerable<LockEntry> LocksOf(ulong work)
    {
        IEnumerable<LockEntry> further = _furtherLocks.GetValueOrDefault(work) ?? [];
        return _locks.TryGetValue(work, out var first) ? further.Prepend(first) : further;
    }
}

/// <summary>One session's interest in one name. There may be a million of them: each field counts.</summary>
internal sealed class LockEntry(LockQueue queue, LockOwner owner, ulong request)
{
    public LockQueue Queue { get; } = queue;

    public LockOwner Owner { get; } = owner;

    /// <summary>Names it within its session.</summary>
    public ulong Request { get; } = request;

    /// <summary>The first lock of the piece of work that this one belongs to as a further one; 0: it is the first itself.</summary>
    public ulong FirstOfWork { get; init; }

    /// <summary>The piece of work that has or wants this lock, and ends only when it has had all its locks.</summary>
    public ulong Work => FirstOfWork > 0 ? FirstOfWork : Request;

    /// <summary>Of the last grant that keeps others out; 0: there was none.</summary>
    public ulong Token { get; set; }

    /// <summary>Neighbours in the one list of its name that it is in.</summary>
    public LockEntry? Next { get; set; }

    /// <summary>As <see cref="Next"/>; that of the first one is the last one.</summary>
    public LockEntry? Previous { get; set; }

    /// <summary>What it holds; null: nothing yet.</summary>
    public LockMode? Held { get; set; }

    /// <summary>What it waits for; null: nothing.</summary>
    public LockMode? Wanted { get; set; }

    /// <summary>Together with how many others of its kind it may be exclusive, itself included.</summary>
    public ushort Slots { get; set; } = 1;

    /// <summary>Its program may keep the lock without using it. Asked for it, it gives it back, or says that it uses it.</summary>
    public bool Keeps { get; set; }

    /// <summary>It waits for nothing but to hear whether the lock is free.</summary>
    public bool IsTrying { get; init; }

    /// <summary>Its holder was told that somebody waits. Not part of the state: it is said again to a holder whose daemon begins anew.</summary>
    public bool IsAsked { get; set; }
}
