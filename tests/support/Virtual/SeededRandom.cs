using System.Runtime.InteropServices;

namespace Membership.Virtual;

/// <summary>
/// The only source of randomness in a run. It yields the same numbers on every platform and runtime. Streams are forked by ID, so that
/// consuming more numbers in one component does not affect another.
/// </summary>
public sealed class SeededRandom(ulong seed)
{
    private Xoshiro256 _stream = new(seed);

    /// <summary>Creates the stream of a name. It shares nothing with the stream of another name, or with that of the seed itself.</summary>
    public static SeededRandom Named(ulong seed, string name) =>
        new(KeyedHashCipherSuite.ComputeHash(seed, MemoryMarshal.AsBytes(name.AsSpan())));

    /// <summary>Creates an independent stream that depends only on this stream's state and the given ID.</summary>
    public SeededRandom Fork(ulong streamId) => new(_stream.DeriveSeed(streamId));

    public ulong NextUInt64() => _stream.NextUInt64();

    /// <summary>Returns a random integer from 0 to <paramref name="end"/> - 1.</summary>
    public int Next(int end) => _stream.Next(end);

    /// <summary>Returns a random integer from <paramref name="low"/> to <paramref name="high"/>, inclusive.</summary>
    public long Between(long low, long high) => low + (long)Math.BigMul(NextUInt64(), (ulong)(high - low) + 1, out _);

    /// <summary>Returns a random number that is at least 0 and less than 1.</summary>
    public double NextDouble() => (NextUInt64() >> 11) * (1.0 / (1UL << 53));

    public bool Chance(double probability) => probability > 0 && NextDouble() < probability;

    /// <summary>Returns a random value between the bounds, distributed uniformly on a logarithmic scale.</summary>
    public double NextLogUniform(double low, double high) => low * Math.Pow(high / low, NextDouble());
}
