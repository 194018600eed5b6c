using System.Numerics;

namespace Membership.Virtual;

/// <summary>
/// The xoshiro256** generator (Blackman and Vigna), seeded by SplitMix64. It yields the same numbers on every platform and runtime.
/// </summary>
/// <remarks>This is a mutable struct: a copy continues independently from the same position in the stream.</remarks>
public struct Xoshiro256
{
    private const ulong GoldenRatio = 0x9E3779B97F4A7C15;
    private const ulong StreamIdMultiplier = 0xD1B54A32D192ED03;

    private ulong _a, _b, _c, _d;

    /// <summary>Creates the random stream for a seed.</summary>
    public Xoshiro256(ulong seed) =>
        (_a, _b, _c, _d) = (SplitMix64(ref seed), SplitMix64(ref seed), SplitMix64(ref seed), SplitMix64(ref seed));

    /// <summary>Creates one of the numbered streams of a seed. Each stream can be reproduced without the others.</summary>
    public Xoshiro256(ulong seed, ulong number)
        : this(seed ^ (number * StreamIdMultiplier))
    {
    }

    /// <summary>Derives the seed of another stream from this stream's current state and the given ID.</summary>
    public readonly ulong DeriveSeed(ulong name) => _a ^ (name * StreamIdMultiplier) ^ _d;

    /// <summary>Returns the next 64 random bits.</summary>
    public ulong NextUInt64()
    {
        var result = BitOperations.RotateLeft(_b * 5, 7) * 9;
        var shifted = _b << 17;
        _c ^= _a;
        _d ^= _b;
        _b ^= _c;
        _a ^= _d;
        _c ^= shifted;
        _d = BitOperations.RotateLeft(_d, 45);
        return result;
    }

    /// <summary>Returns a random integer from 0 to <paramref name="end"/> - 1.</summary>
    public int Next(int end) => (int)Math.BigMul(NextUInt64(), (ulong)end, out _);

    /// <summary>Returns a stable 64-bit hash of a name.</summary>
    public static ulong Hash(string name)
    {
        var hash = GoldenRatio;
        foreach (var letter in name) hash = SplitMix64(ref hash) ^ letter;
        return hash;
    }

    private static ulong SplitMix64(ref ulong state)
    {
        var z = state += GoldenRatio;
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }
}
