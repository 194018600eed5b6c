using System.Numerics;
using System.Text;

namespace Membership.Links;

/// <summary>A set of nodes, stored as a bitmask of their positions in a <see cref="NodeTable"/>.</summary>
public readonly record struct NodeSet(ulong Bits)
{
    /// <summary>The empty set.</summary>
    public static readonly NodeSet Empty;

    /// <summary>The number of nodes in the set.</summary>
    public int Count => BitOperations.PopCount(Bits);

    /// <summary>True if the set contains no nodes.</summary>
    public bool IsEmpty => Bits == 0;

    /// <summary>The lowest position in the set, or 64 if the set is empty.</summary>
    public int FirstPosition => BitOperations.TrailingZeroCount(Bits);

    /// <summary>Creates a set that contains only the given position.</summary>
    public static NodeSet FromPosition(int position) => new(1UL << position);

    public bool Contains(int position) => (Bits >> position & 1) != 0;

    public bool Contains(NodeSet other) => (other.Bits & ~Bits) == 0;

    public NodeSet With(int position) => new(Bits | (1UL << position));

    public NodeSet Without(int position) => new(Bits & ~(1UL << position));

    public static NodeSet operator |(NodeSet left, NodeSet right) => new(left.Bits | right.Bits);

    public static NodeSet operator &(NodeSet left, NodeSet right) => new(left.Bits & right.Bits);

    /// <summary>Members of <paramref name="left"/> that are not in <paramref name="right"/>.</summary>
    public static NodeSet operator -(NodeSet left, NodeSet right) => new(left.Bits & ~right.Bits);

    /// <summary>
    /// Returns the first member at or after <paramref name="position"/>, or -1 if there is none. Intended for allocation-free loops.
    /// </summary>
    public int NextPositionFrom(int position)
    {
        if (position >= 64) return -1;
        var rest = Bits >> position << position;
        return rest == 0 ? -1 : BitOperations.TrailingZeroCount(rest);
    }

    /// <summary>Enumerates the positions in ascending order.</summary>
    public Enumerator GetEnumerator() => new(Bits);

    /// <summary>Formats the positions, for example {0,2}.</summary>
    public override string ToString()
    {
        var text = new StringBuilder("{");
        foreach (var position in this) text.Append(text.Length > 1 ? "," : "").Append(position);
        return text.Append('}').ToString();
    }

    /// <summary>Enumerates the positions of a set in ascending order.</summary>
    public struct Enumerator(ulong bits)
    {
        private ulong _remainingBits = bits;

        /// <summary>The current position.</summary>
        public int Current { get; private set; }

        /// <summary>Advances to the next position.</summary>
        public bool MoveNext()
        {
            if (_remainingBits == 0) return false;
            Current = BitOperations.TrailingZeroCount(_remainingBits);
            _remainingBits &= _remainingBits - 1;
            return true;
        }
    }
}
