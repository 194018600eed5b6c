namespace Membership.Explorer;

/// <summary>
/// Maps actor or event ids to 64-bit values, and is cleared in one step at the start of each iteration. The table stops allocating once it
/// has grown to fit the largest iteration.
/// </summary>
internal sealed class EventIdValueMap
{
    private const int InitialCapacity = 64;

    private int[] _ids = new int[InitialCapacity];
    private uint[] _generations = new uint[InitialCapacity];
    private ulong[] _values = new ulong[InitialCapacity];
    private uint _generation = 1;
    private int _count;

    public void Clear()
    {
        _count = 0;
        if (++_generation != 0) return;
        Array.Clear(_generations);
        _generation = 1;
    }

    /// <summary>
    /// Returns a reference to the value of an id, adding the id if it is new. The reference is valid until the next call.
    /// </summary>
    public ref ulong GetOrAddValue(int id, out bool isNew)
    {
        if (_count * 2 >= _ids.Length) Grow();
        var slot = FindSlot(id);
        isNew = _generations[slot] != _generation;
        if (isNew)
        {
            _generations[slot] = _generation;
            _ids[slot] = id;
            _count++;
        }
        return ref _values[slot];
    }

    private int FindSlot(int id)
    {
        var mask = _ids.Length - 1;
        var slot = (int)((uint)id * 2654435769u >> 8) & mask;
        while (_generations[slot] == _generation && _ids[slot] != id) slot = (slot + 1) & mask;
        return slot;
    }

    private void Grow()
    {
        var (ids, generations, values) = (_ids, _generations, _values);
        _ids = new int[ids.Length * 2];
        _generations = new uint[ids.Length * 2];
        _values = new ulong[ids.Length * 2];
        for (var i = 0; i < ids.Length; i++)
        {
            if (generations[i] != _generation) continue;
            var slot = FindSlot(ids[i]);
            (_ids[slot], _generations[slot], _values[slot]) = (ids[i], generations[i], values[i]);
        }
    }
}
