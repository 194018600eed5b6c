namespace Membership.Dlm.Tests.Earlier;

/// <summary>The holders and waiters of one named lock. Frozen copy from the first release with locks.</summary>
internal sealed class LockQueue(string name)
{
    private EntryList _holders;
    private EntryList _waiting;
    private List<LockEntry>? _converting;

    public string Name { get; } = name;

    /// <summary>The lock's holders. A holder that waits for another mode is also in <see cref="Converting"/>.</summary>
    public ref EntryList Holders => ref _holders;

    /// <summary>The waiters that do not hold the lock yet, in FIFO order.</summary>
    public ref EntryList Waiting => ref _waiting;

    /// <summary>The holders that wait for another mode, in FIFO order. They are served before <see cref="Waiting"/>.</summary>
    public IReadOnlyList<LockEntry> Converting => _converting ?? [];

    /// <summary>The next request to be served, or null if there are no waiters.</summary>
    public LockEntry? Next => _converting is [var first, ..] ? first : _waiting.First;

    /// <summary>
    /// The latest era in which a sole, uninterrupted holder released the lock. During that era, no node outside the view holds it.
    /// </summary>
    public ulong GivenBackIn { get; set; }

    /// <summary>The lock value left by the last writer. It is kept as long as the lock has a holder or a waiter.</summary>
    public byte[] Value { get; set; } = [];

    /// <summary>Whether a holder that could have changed <see cref="Value"/> was lost.</summary>
    public bool IsInDoubt { get; set; }

    /// <summary>
    /// Whether the table must reevaluate this lock when a view starts or all earlier leases have expired. Set if the lock has waiters, or
    /// if it is known to be free and that fact must be kept.
    /// </summary>
    public bool IsUnsettled { get; set; }

    public void Convert(LockEntry entry) => (_converting ??= []).Add(entry);

    /// <summary>Removes an entry from the conversion queue after its conversion was granted or cancelled.</summary>
    public void EndConverting(LockEntry entry)
    {
        if (_converting is null) return;
        _converting.Remove(entry);
        if (_converting.Count == 0) _converting = null;
    }

    /// <summary>Returns whether the requested mode is compatible with all other holders.</summary>
    /// <param name="entry">The requesting entry.</param>
    /// <param name="mode">The requested mode.</param>
    /// <param name="passesKept">Whether to ignore holders that may only be caching the lock.</param>
    public bool IsFreeFor(LockEntry entry, LockMode mode, bool passesKept = false)
    {
        var slots = entry.Held is null ? entry.Slots : 1;   // a conversion does not share slots
        var beside = 0;
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            // A holder always has a held mode.
            if (holder == entry || LockModes.AreCompatible(holder.Held!.Value, mode)
                || (passesKept && holder is { Keeps: true, Owner.IsLost: false }))
                continue;
            if (holder.Slots == 1 || ++beside >= slots) return false;
        }

        return true;
    }

    /// <summary>
    /// Returns whether a holder in the view has a mode which proves that no node outside the view holds the lock in a mode that conflicts
    /// with this grant.
    /// </summary>
    public bool IsVouchedFor(LockEntry entry, LockMode mode)
    {
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            // The requester's own hold is proof only if the new mode is no stronger than the held one.
            // A holder always has a held mode.
            if (holder is { Owner.IsLost: false, Slots: 1 } && LockModes.HasFencingToken(holder.Held!.Value)
                && (holder != entry || LockModes.IsNoStrongerThan(mode, holder.Held.Value)))
                return true;
        }

        return false;
    }

    /// <summary>Orders locks by name with ordinal comparison, so that all nodes use the same order.</summary>
    public sealed class ByName : IComparer<LockQueue>
    {
        public int Compare(LockQueue? x, LockQueue? y) => string.CompareOrdinal(x?.Name, y?.Name);
    }
}

/// <summary>
/// An intrusive linked list of lock entries; an entry is in one list at a time. It needs almost no memory for a lock with one holder and no
/// waiters.
/// </summary>
internal struct EntryList
{
    /// <summary>The first entry, whose <see cref="LockEntry.Previous"/> points to the last entry.</summary>
    public LockEntry? First { get; private set; }

    public readonly IEnumerable<LockEntry> All
    {
        get
        {
            for (var entry = First; entry is not null; entry = entry.Next) yield return entry;
        }
    }

    /// <summary>Returns the entries that precede the given list entry, nearest first.</summary>
    public readonly IEnumerable<LockEntry> Before(LockEntry entry)
    {
        while (entry != First)
        {
            entry = entry.Previous!;   // not null for an entry in the list
            yield return entry;
        }
    }

    public void Add(LockEntry entry)
    {
        entry.Next = null;
        if (First is null) First = entry;
        else (entry.Previous, First.Previous!.Next) = (First.Previous, entry);   // the first entry's Previous is the last entry
        First.Previous = entry;
    }

    public void Remove(LockEntry entry)
    {
        if (entry == First) First = entry.Next;
        else entry.Previous!.Next = entry.Next;   // not null for an entry in the list
        if ((entry.Next ?? First) is { } hasPrevious) hasPrevious.Previous = entry.Previous;
        (entry.Previous, entry.Next) = (null, null);
    }
}
