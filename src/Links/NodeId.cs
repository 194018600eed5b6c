using System.Globalization;

namespace Membership.Links;

/// <summary>The configured id of a node, 1 to 65535. Zero is never a valid id.</summary>
public readonly record struct NodeId(ushort Value) : IComparable<NodeId>
{
    /// <summary>Compares node ids numerically, which is also the order of nodes in the ring.</summary>
    public int CompareTo(NodeId other) => Value.CompareTo(other.Value);

    public static bool operator <(NodeId left, NodeId right) => left.Value < right.Value;

    public static bool operator >(NodeId left, NodeId right) => left.Value > right.Value;

    public static bool operator <=(NodeId left, NodeId right) => left.Value <= right.Value;

    public static bool operator >=(NodeId left, NodeId right) => left.Value >= right.Value;

    /// <summary>Formats the node id in decimal.</summary>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}
