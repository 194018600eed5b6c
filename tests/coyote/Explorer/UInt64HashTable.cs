namespace Membership.Explorer;

/// <summary>
/// A set of 64-bit hashes, optionally with a 64-bit value for each. A slot takes 8 or 16 bytes, and entries allocate no objects.
/// </summary>
/// <remarks>Once the table holds <see cref="EntriesMax"/> entries, it drops new hashes and sets <see cref="IsFull"/>.</remarks>
internal sealed class UInt64HashTable
{
    /// <summary>The default entry limit, which keeps the table within half a gigabyte.</summary>
    public const int EntriesMaxDefault = 1 << 24;

    private const int InitialCapacity = 1024;

    private ulong[] _keys = new ulong[InitialCapacity];
    private ulong[] _values;
    private bool _hasZero;
    private ulong _valueOfZeroHash;
    private ulong _scratchValue;
    private int _storedCount;

    public UInt64HashTable(int entriesMax = EntriesMaxDefault, bool hasValues = false)
    {
        EntriesMax = entriesMax;
        _values = hasValues ? new ulong[InitialCapacity] : [];
    }

    public int EntriesMax { get; }

    /// <summary>Whether a new hash was dropped because the table was full. If so, <see cref="Count"/> is a lower bound.</summary>
    public bool IsFull { get; private set; }

    /// <summary>Whether the most recent hash was new and was dropped because the table was full.</summary>
    private bool WasLastHashDropped { get; set; }

    public int Count => _storedCount + (_hasZero ? 1 : 0);

    /// <summary>Adds a hash. Returns true if the hash was new and has been stored.</summary>
    public bool Add(ulong hash)
    {
        if (hash != 0) return FindOrInsert(hash, out _) && !WasLastHashDropped;
        var isNew = !_hasZero;
        _hasZero = true;
        return isNew;
    }

    /// <summary>
    /// Returns a reference to the value of a hash, adding the hash with the value 0 if it is new. The reference is valid until the next
    /// call. If the table is full, a new hash gets a scratch value that is not stored.
    /// </summary>
    public ref ulong GetOrAddValue(ulong hash, out bool isNew)
    {
        if (hash == 0)
        {
            isNew = Add(hash);
            return ref _valueOfZeroHash;
        }
        isNew = FindOrInsert(hash, out var slot);
        if (!WasLastHashDropped) return ref _values[slot];
        _scratchValue = 0;
        return ref _scratchValue;
    }

    public void AddAll(UInt64HashTable other)
    {
        if (other._hasZero) Add(0);
        foreach (var key in other._keys)
        {
            if (key != 0) Add(key);
        }
        IsFull |= other.IsFull;
    }

    public void Clear()
    {
        Array.Clear(_keys);
        Array.Clear(_values);
        _hasZero = false;
        _valueOfZeroHash = 0;
        _storedCount = 0;
        IsFull = false;
    }

    /// <summary>Finds or inserts a hash. Returns true if the hash is new, whether it was stored or dropped.</summary>
    private bool FindOrInsert(ulong hash, out int slot)
    {
        slot = FindSlot(hash);
        WasLastHashDropped = false;
        if (_keys[slot] == hash) return false;
        if (_storedCount >= EntriesMax)
        {
            IsFull = true;
            WasLastHashDropped = true;
            return true;
        }
        if (++_storedCount * 2 > _keys.Length)
        {
            Grow();
            slot = FindSlot(hash);
        }
        _keys[slot] = hash;
        return true;
    }

    private int FindSlot(ulong hash)
    {
        var mask = _keys.Length - 1;
        var slot = (int)((hash * 0x9E3779B97F4A7C15) >> 32) & mask;
        while (_keys[slot] != 0 && _keys[slot] != hash) slot = (slot + 1) & mask;
        return slot;
    }

    private void Grow()
    {
        var (keys, values) = (_keys, _values);
        _keys = new ulong[keys.Length * 2];
        _values = values.Length == 0 ? values : new ulong[keys.Length * 2];
        for (var i = 0; i < keys.Length; i++)
        {
            if (keys[i] == 0) continue;
            var slot = FindSlot(keys[i]);
            _keys[slot] = keys[i];
            if (values.Length > 0) _values[slot] = values[i];
        }
    }
}
