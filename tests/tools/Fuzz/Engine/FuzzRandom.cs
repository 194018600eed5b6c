using Membership.Virtual;

namespace Membership.Fuzz.Engine;

/// <summary>
/// The random number generator of one fuzz execution. It depends only on the seed and the execution number, so any execution can be
/// repeated on its own.
/// </summary>
internal struct FuzzRandom(ulong seed, ulong number)
{
    private Xoshiro256 _stream = new(seed, number);

    public ulong NextUInt64() => _stream.NextUInt64();

    /// <summary>Returns a random number from 0 to <paramref name="end"/> - 1.</summary>
    public int Next(int end) => _stream.Next(end);

    /// <summary>Returns true with a probability of 1 in <paramref name="times"/>.</summary>
    public bool OneIn(int times) => Next(times) == 0;

    /// <summary>Returns a random item of a list.</summary>
    public T Pick<T>(IReadOnlyList<T> list) => list[Next(list.Count)];
}
