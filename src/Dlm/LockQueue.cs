namespace Membership.Dlm;

/// <summary>The holders and waiters of one named lock.</summary>
internal sealed class LockQueue(string name)
{
    private EntryList _holders;
    private EntryList _waiting;
    private ConvertingHolders? _converting;

    public string Name { get; } = name;

    /// <summary>The current holders. A holder that waits for a different mode is also in <see cref="Converting"/>.</summary>
    public ref EntryList Holders => ref _holders;

    /// <summary>The waiters that hold nothing yet, in FIFO order.</summary>
    public ref EntryList Waiting => ref _waiting;

    /// <summary>The holders that wait for a different mode, in FIFO order. They are served before <see cref="Waiting"/>.</summary>
    public IReadOnlyCollection<LockEntry> Converting => _converting?.All ?? (IReadOnlyCollection<LockEntry>)[];

    /// <summary>The number of holders and waiters.</summary>
    public int Count { get; set; }

    /// <summary>True if the lock has no holders or waiters.</summary>
    public bool IsEmpty => Count == 0;

    /// <summary>The next entry to be served; null if none is waiting.</summary>
    public LockEntry? Next => _converting?.First ?? _waiting.First;

    /// <summary>The last era in which a sole exclusive holder released the lock after holding it without interruption. During that era no node outside the view can hold the lock.</summary>
    public ulong GivenBackIn { get; set; }

    /// <summary>The lock value left by the last writer. It is kept while the lock has a holder or a waiter.</summary>
    public byte[] Value { get; set; } = [];

    /// <summary>True if a holder that could have changed <see cref="Value"/> was lost.</summary>
    public bool IsInDoubt { get; set; }

    /// <summary>True if the lock has waiters, or is kept only to record that it is free. The table re-evaluates such locks when a view starts and when all earlier leases have expired.</summary>
    public bool IsUnsettled { get; set; }

    /// <summary>Returns true if holding the given mode blocks a pending conversion.</summary>
    public bool KeepsFromConverting(LockMode held) => _converting?.IsKeptOutBy(held) ?? false;

    /// <summary>Returns the waiters that are ahead of the given entry, nearest first.</summary>
    public IEnumerable<LockEntry> Before(LockEntry entry)
    {
        if (entry.Held is null)
        {
            foreach (var other in _waiting.Before(entry)) yield return other;
        }

        if (_converting is null) yield break;
        foreach (var other in _converting.Before(entry)) yield return other;
    }

    public void Convert(LockEntry entry) => (_converting ??= new ConvertingHolders()).Add(entry);

    /// <summary>Removes an entry from the conversion queue after its conversion was granted or cancelled.</summary>
    public void EndConverting(LockEntry entry)
    {
        _converting?.Remove(entry);
        if (_converting?.First is null) _converting = null;
    }

    /// <summary>Returns true if no other holder conflicts with granting the mode to the entry.</summary>
    /// <param name="entry">The requesting entry.</param>
    /// <param name="mode">The requested mode.</param>
    /// <param name="steps">Incremented for each holder visited.</param>
    /// <param name="passesKept">True to treat cached locks as released.</param>
    public bool IsFreeFor(LockEntry entry, LockMode mode, ref long steps, bool passesKept = false)
    {
        var slots = entry.Held is null ? entry.Slots : 1;   // a conversion cannot share slots
        var beside = 0;
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            steps++;
            if (holder == entry || LockModes.GoTogether(holder.Held!.Value, mode) || (passesKept && holder is { Keeps: true, Owner.IsLost: false })) continue;   // holders have Held set
            if (holder.Slots == 1 || ++beside >= slots) return false;
        }

        return true;
    }

    /// <summary>Returns true if a holder inside the view has a mode that rules out any conflicting holder outside the view. See <see cref="LockModes.KeepsOut"/>.</summary>
    public bool IsVouchedFor(LockEntry entry, LockMode mode, ref long steps)
    {
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            steps++;

            // The entry's own hold is proof only for a mode that is no stronger than the one it has.
            if (holder is { Owner.IsLost: false, Slots: 1 } && LockModes.KeepsOut(holder.Held!.Value) && (holder != entry || LockModes.IsWithin(mode, holder.Held.Value))) return true;   // holders have Held set
        }

        return false;
    }

    /// <summary>Orders locks by ordinal name comparison, which is the same on every node.</summary>
    public sealed class ByName : IComparer<LockQueue>
    {
        public int Compare(LockQueue? x, LockQueue? y) => string.CompareOrdinal(x?.Name, y?.Name);
    }
}

/// <summary>An intrusive doubly linked list of lock entries. An entry is in one list at a time. The list allocates nothing, which keeps uncontended locks small.</summary>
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
    public readonly IEnumerable<LockEntry> Before(LockEntry entry)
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
        if ((entry.Next ?? First) is { } hasPrevious) hasPrevious.Previous = entry.Previous;
        (entry.Previous, entry.Next) = (null, null);
    }
}

/// <summary>The FIFO queue of holders that wait for a different mode. It is usually short, and most locks have none.</summary>
internal sealed class ConvertingHolders
{
    private readonly LinkedList<LockEntry> _inOrder = [];
    private readonly Dictionary<LockEntry, LinkedListNode<LockEntry>> _places = [];
    private readonly int[] _wanted = new int[Enum.GetValues<LockMode>().Length];   // the number of conversions waiting for each mode

    public LockEntry? First => _inOrder.First?.Value;

    public IReadOnlyCollection<LockEntry> All => _inOrder;

    public bool IsKeptOutBy(LockMode held)
    {
        for (var mode = LockMode.Null; mode <= LockMode.Exclusive; mode++)
        {
            if (_wanted[(int)mode] > 0 && !LockModes.GoTogether(mode, held)) return true;
        }

        return false;
    }

    /// <summary>Returns the entries ahead of the given one, nearest first. Returns all entries if the given one is not converting.</summary>
    public IEnumerable<LockEntry> Before(LockEntry entry)
    {
        var place = _places.TryGetValue(entry, out var own) ? own.Previous : _inOrder.Last;
        for (; place is not null; place = place.Previous) yield return place.Value;
    }

    public void Add(LockEntry entry)
    {
        _places.Add(entry, _inOrder.AddLast(entry));
        _wanted[(int)entry.Wanted!.Value]++;   // a converting entry has Wanted set
    }

    public void Remove(LockEntry entry)
    {
        if (!_places.Remove(entry, out var place)) return;
        _inOrder.Remove(place);
        _wanted[(int)entry.Wanted!.Value]--;   // Wanted is cleared only after this call
    }
}
