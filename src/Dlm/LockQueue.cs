namespace Membership.Dlm;

/// <summary>The holders and waiters of one named lock.</summary>
internal sealed class LockQueue(string name)
{
    private EntryList _holders;
    private EntryList _waiting;
    private ConvertingHolders? _converting;

    public string Name { get; } = name;

    /// <summary>The current holders. A holder that waits for a different mode is also in <see cref="PendingConversions"/>.</summary>
    public ref EntryList Holders => ref _holders;

    /// <summary>The waiters that hold nothing yet, in FIFO order.</summary>
    public ref EntryList Waiters => ref _waiting;

    /// <summary>The holders that wait for a different mode, in FIFO order. They are served before <see cref="Waiters"/>.</summary>
    public IReadOnlyCollection<LockEntry> PendingConversions => _converting?.All ?? (IReadOnlyCollection<LockEntry>)[];

    /// <summary>The number of holders and waiters.</summary>
    public int EntryCount { get; set; }

    /// <summary>True if the lock has no holders or waiters.</summary>
    public bool IsEmpty => EntryCount == 0;

    /// <summary>The next entry to be served; null if none is waiting.</summary>
    public LockEntry? NextWaiter => _converting?.First ?? _waiting.First;

    /// <summary>
    /// The last era in which a sole exclusive holder released the lock after holding it without interruption. During that era no node
    /// outside the view can hold the lock.
    /// </summary>
    public ulong ReleasedInEra { get; set; }

    /// <summary>The lock value left by the last writer. It is kept while the lock has a holder or a waiter.</summary>
    public byte[] Value { get; set; } = [];

    /// <summary>True if a holder that could have changed <see cref="Value"/> was lost.</summary>
    public bool IsValueInDoubt { get; set; }

    /// <summary>
    /// True if the lock has waiters, or is kept only to record that it is free. The table re-evaluates such locks when a view starts and
    /// when all earlier leases have expired.
    /// </summary>
    public bool NeedsReevaluation { get; set; }

    /// <summary>Returns true if holding the given mode blocks a pending conversion.</summary>
    public bool BlocksConversion(LockMode held) => _converting?.IsBlockedBy(held) ?? false;

    /// <summary>Returns the waiters that are ahead of the given entry, nearest first.</summary>
    public IEnumerable<LockEntry> GetEntriesAhead(LockEntry entry)
    {
        if (entry.HeldMode is null)
        {
            foreach (var other in _waiting.GetEntriesAhead(entry)) yield return other;
        }

        if (_converting is null) yield break;
        foreach (var other in _converting.GetEntriesAhead(entry)) yield return other;
    }

    public void BeginConverting(LockEntry entry) => (_converting ??= new ConvertingHolders()).Add(entry);

    /// <summary>Removes an entry from the conversion queue after its conversion was granted or cancelled.</summary>
    public void EndConverting(LockEntry entry)
    {
        _converting?.Remove(entry);
        if (_converting?.First is null) _converting = null;
    }

    /// <summary>Returns a different semaphore size that a holder or the first waiter has requested, or null if there is none.</summary>
    public int? FindOtherSlotCount(int slots)
    {
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            if (holder.SemaphoreSlots > 1 && holder.SemaphoreSlots != slots) return holder.SemaphoreSlots;
        }

        return _waiting.First is { SemaphoreSlots: > 1 } waiter && waiter.SemaphoreSlots != slots ? waiter.SemaphoreSlots : null;
    }

    /// <summary>Returns true if no other holder conflicts with granting the mode to the entry.</summary>
    /// <param name="entry">The requesting entry.</param>
    /// <param name="mode">The requested mode.</param>
    /// <param name="steps">Incremented for each holder visited.</param>
    /// <param name="ignoresCached">True to treat cached locks as released.</param>
    public bool IsFreeFor(LockEntry entry, LockMode mode, ref long steps, bool ignoresCached = false)
    {
        var slots = entry.HeldMode is null ? entry.SemaphoreSlots : 1;   // a conversion cannot share slots
        var conflicting = 0;
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            steps++;
            // Holders have Held set.
            if (holder == entry || LockModes.AreCompatible(holder.HeldMode!.Value, mode)
                || (ignoresCached && holder is { IsCached: true, Owner.HasNodeLeftView: false }))
                continue;
            if (holder.SemaphoreSlots == 1 || ++conflicting >= slots) return false;
        }

        return true;
    }

    /// <summary>
    /// Returns true if a holder inside the view has a mode that rules out any conflicting holder outside the view. See
    /// <see cref="LockModes.HasFencingToken"/>.
    /// </summary>
    public bool HolderRulesOutRemoteConflict(LockEntry entry, LockMode mode, ref long steps)
    {
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            steps++;

            // The entry's own hold is proof only for a mode that is no stronger than the one it has.
            // Holders have Held set.
            if (holder is { Owner.HasNodeLeftView: false, SemaphoreSlots: 1 } && LockModes.HasFencingToken(holder.HeldMode!.Value)
                && (holder != entry || LockModes.IsNoStrongerThan(mode, holder.HeldMode.Value)))
                return true;
        }

        return false;
    }

    /// <summary>Orders locks by ordinal name comparison, which is the same on every node.</summary>
    public sealed class NameComparer : IComparer<LockQueue>
    {
        public int Compare(LockQueue? x, LockQueue? y) => string.CompareOrdinal(x?.Name, y?.Name);
    }
}

/// <summary>
/// An intrusive doubly linked list of lock entries. An entry is in one list at a time. The list allocates nothing, which keeps uncontended
/// locks small.
/// </summary>
internal struct EntryList
{
    /// <summary>The first entry. Its <see cref="LockEntry.Previous"/> points to the last entry.</summary>
    public LockEntry? First { get; private set; }

    public readonly IEnumerable<LockEntry> All
    {
        get
        {
            for (var entry = First; entry is not null; entry = entry.Next) yield return entry;
        }
    }

    /// <summary>Returns the entries ahead of the given one, nearest first. The entry must be in this list.</summary>
    public readonly IEnumerable<LockEntry> GetEntriesAhead(LockEntry entry)
    {
        while (entry != First)
        {
            entry = entry.Previous!;   // entries in a list have Previous set
            yield return entry;
        }
    }

    public void Add(LockEntry entry)
    {
        entry.Next = null;
        if (First is null) First = entry;
        else (entry.Previous, First.Previous!.Next) = (First.Previous, entry);   // First.Previous is the last entry
        First.Previous = entry;
    }

    public void AddFirst(LockEntry entry)
    {
        if (First is null) Add(entry);
        else (entry.Next, entry.Previous, First.Previous, First) = (First, First.Previous, entry, entry);
    }

    public void Remove(LockEntry entry)
    {
        if (entry == First) First = entry.Next;
        else entry.Previous!.Next = entry.Next;   // entries in a list have Previous set
        if ((entry.Next ?? First) is { } successor) successor.Previous = entry.Previous;
        (entry.Previous, entry.Next) = (null, null);
    }
}

/// <summary>The FIFO queue of holders that wait for a different mode. It is usually short, and most locks have none.</summary>
internal sealed class ConvertingHolders
{
    private readonly LinkedList<LockEntry> _queue = [];
    private readonly Dictionary<LockEntry, LinkedListNode<LockEntry>> _nodes = [];
    private readonly int[] _countsByMode = new int[Enum.GetValues<LockMode>().Length];   // the number of conversions waiting for each mode

    public LockEntry? First => _queue.First?.Value;

    public IReadOnlyCollection<LockEntry> All => _queue;

    public bool IsBlockedBy(LockMode held)
    {
        for (var mode = LockMode.Null; mode <= LockMode.Exclusive; mode++)
        {
            if (_countsByMode[(int)mode] > 0 && !LockModes.AreCompatible(mode, held)) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the entries ahead of the given one, nearest first. Returns all entries if the given one is not converting.
    /// </summary>
    public IEnumerable<LockEntry> GetEntriesAhead(LockEntry entry)
    {
        var node = _nodes.TryGetValue(entry, out var own) ? own.Previous : _queue.Last;
        for (; node is not null; node = node.Previous) yield return node.Value;
    }

    public void Add(LockEntry entry)
    {
        _nodes.Add(entry, _queue.AddLast(entry));
        _countsByMode[(int)entry.WantedMode!.Value]++;   // a converting entry has Wanted set
    }

    public void Remove(LockEntry entry)
    {
        if (!_nodes.Remove(entry, out var node)) return;
        _queue.Remove(node);
        _countsByMode[(int)entry.WantedMode!.Value]--;   // Wanted is cleared only after this call
    }
}
