namespace Membership.ActivitySearch;

/// <summary>A 64-bit hash of a sequence of values, the same in every process.</summary>
internal struct Hash
{
    private ulong _state;

    public readonly ulong Value => _state;

    public void Add(ulong value)
    {
        var mixed = (_state + 0x9E3779B97F4A7C15 + value) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 31)) * 0x94D049BB133111EB;
        _state = mixed ^ (mixed >> 29);
    }

    public void Add(params ReadOnlySpan<bool> flags)
    {
        var bits = 1UL;
        foreach (var flag in flags) bits = (bits << 1) | (flag ? 1UL : 0);
        Add(bits);
    }
}
