namespace Membership.Dlm.Tests.Earlier;

/// <summary>Everybody who has, or wants, the lock of one name.</summary>
internal sealed class LockQueue(string name)
{
    private EntryList _holders;
    private EntryList _waiting;
    private List<LockEntry>? _converting;

    public string Name { get; } = name;

    /// <summary>Who holds it. Whoever also wants another mode is in <see cref="Converting"/> too.</summary>
    public ref EntryList Holders => ref _holders;

    /// <summary>Who waits and holds nothing, first come first served.</summary>
    public ref EntryList Waiting => ref _waiting;

    /// <summary>Holders that wait for another mode, first come first served, before <see cref="Waiting"/>.</summary>
    public IReadOnlyList<LockEntry> Converting => _converting ?? [];

    /// <summary>Who gets something next; null: nobody waits.</summary>
    public LockEntry? Next => _converting is [var first, ..] ? first : _waiting.First;

    /// <summary>The last era in which somebody gave it back who had had it alone, without a break. While that lasts nobody outside the view has it.</summary>
    public ulong GivenBackIn { get; set; }

    /// <summary>What the last holder that was alone left for the next one; it lasts as long as somebody has or wants the lock.</summary>
    public byte[] Value { get; set; } = [];

    /// <summary>A holder was lost who could have changed <see cref="Value"/>.</summary>
    public bool IsInDoubt { get; set; }

    /// <summary>Somebody waits, or nobody has it and that is worth knowing: the table looks at it again when a view begins or is clear.</summary>
    public bool IsUnsettled { get; set; }

    public void Convert(LockEntry entry) => (_converting ??= []).Add(entry);

    /// <summary>It has what it wanted, or wants it no more.</summary>
    public void EndConverting(LockEntry entry)
    {
        if (_converting is null) return;
        _converting.Remove(entry);
        if (_converting.Count == 0) _converting = null;
    }

    /// <summary>All others that hold it let this one have a mode.</summary>
    /// <param name="entry">Who wants it.</param>
    /// <param name="mode">What for.</param>
    /// <param name="passesKept">As if those had given it back who may only keep it.</param>
    public bool IsFreeFor(LockEntry entry, LockMode mode, bool passesKept = false)
    {
        var slots = entry.Held is null ? entry.Slots : 1;   // another mode is wanted alone
        var beside = 0;
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            if (holder == entry || LockModes.AreCompatible(holder.Held!.Value, mode) || (passesKept && holder is { Keeps: true, Owner.IsLost: false })) continue;   // holders hold
            if (holder.Slots == 1 || ++beside >= slots) return false;
        }

        return true;
    }

    /// <summary>Somebody who is in the view has it in a way that shows that nobody outside has what a certain grant would disturb.</summary>
    public bool IsVouchedFor(LockEntry entry, LockMode mode)
    {
        for (var holder = _holders.First; holder is not null; holder = holder.Next)
        {
            // Of himself he knows only that he gets no more than he has.
            if (holder is { Owner.IsLost: false, Slots: 1 } && LockModes.HasFencingToken(holder.Held!.Value) && (holder != entry || LockModes.IsNoStrongerThan(mode, holder.Held.Value))) return true;   // holders hold
        }

        return false;
    }

    /// <summary>Ordinal, and so the same everywhere.</summary>
    public sealed class ByName : IComparer<LockQueue>
    {
        public int Compare(LockQueue? x, LockQueue? y) => string.CompareOrdinal(x?.Name, y?.Name);
    }
}

/// <summary>Entries in an order, each in one such list at a time. It costs a name that one program has, and nobody wants, next to nothing.</summary>
internal struct EntryList
{
    /// <summary>Its <see cref="LockEntry.Previous"/> is the last one.</summary>
    public LockEntry? First { get; private set; }

    public readonly IEnumerable<LockEntry> All
    {
        get
        {
            for (var entry = First; entry is not null; entry = entry.Next) yield return entry;
        }
    }

    /// <summary>Those before one of the list, from the nearest on.</summary>
    public readonly IEnumerable<LockEntry> Before(LockEntry entry)
    {
        while (entry != First)
        {
            entry = entry.Previous!;   // it is in the list
            yield return entry;
        }
    }

    public void Add(LockEntry entry)
    {
        entry.Next = null;
        if (First is null) First = entry;
        else (entry.Previous, First.Previous!.Next) = (First.Previous, entry);   // the first one has the last
        First.Previous = entry;
    }

    public void Remove(LockEntry entry)
    {
        if (entry == First) First = entry.Next;
        else entry.Previous!.Next = entry.Next;   // it is in the list
        if ((entry.Next ?? First) is { } hasPrevious) hasPrevious.Previous = entry.Previous;
        (entry.Previous, entry.Next) = (null, null);
    }
}
