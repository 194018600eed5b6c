namespace Membership.Explorer;

/// <summary>
/// The SplitMix64 random number generator (Steele et al., 2014). It has 64 bits of state, is good enough for random schedules, and gives
/// the same sequence on every platform.
/// </summary>
internal struct SplitMixRandom
{
    private ulong _state;

    public SplitMixRandom(ulong seed) => _state = Mix(seed);

    /// <summary>Hashes a value so that each input bit affects all 64 output bits.</summary>
    public static ulong Mix(ulong value)
    {
        value += 0x9E3779B97F4A7C15;
        value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9;
        value = (value ^ (value >> 27)) * 0x94D049BB133111EB;
        return value ^ (value >> 31);
    }

    public ulong Next()
    {
        var result = Mix(_state);
        _state += 0x9E3779B97F4A7C15;
        return result;
    }

    /// <summary>
    /// Returns a random integer from 0 up to, but excluding, <paramref name="exclusiveMax"/>. The bias of at most exclusiveMax / 2^32 is
    /// negligible here.
    /// </summary>
    public int NextBelow(int exclusiveMax) => (int)(((Next() >> 32) * (ulong)exclusiveMax) >> 32);
}
