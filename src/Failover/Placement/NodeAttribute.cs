using Membership.Quorum;

namespace Membership.Failover;

/// <summary>A transient attribute of a node, which a resource agent has set. It lasts while the node is a member.</summary>
/// <param name="Name">The attribute's name.</param>
/// <param name="Value">The attribute's value.</param>
/// <param name="IsUnhealthy">
/// The attribute marks the node as unhealthy. The table reads only this, so that it decides alike when a replay has anonymized the texts.
/// </param>
public readonly record struct NodeAttribute(string Name, string Value, bool IsUnhealthy)
{
    /// <summary>The attribute that a daemon itself sets to <c>red</c> while its node keeps losing its lease.</summary>
    public const string LeaseHealthName = "#health-lease";

    /// <summary>The attribute that a daemon itself sets while the disk of its state directory is full or hangs.</summary>
    public const string DiskHealthName = "#health-state-disk";

    /// <summary>Creates an attribute by Pacemaker's convention: a <c>#health</c> attribute that is <c>red</c> marks a fault.</summary>
    public static NodeAttribute Create(string name, string value) => new(
        name, value, name.StartsWith("#health", StringComparison.Ordinal) && value.Equals("red", StringComparison.OrdinalIgnoreCase));

    /// <summary>Returns the attributes with one of the daemon's own health attributes added.</summary>
    internal static IReadOnlyList<NodeAttribute> Add(IReadOnlyList<NodeAttribute> attributes, string name, string value) =>
    [
        .. attributes.Prepend(Create(name, value)).DistinctBy(static each => each.Name)
            .OrderBy(static each => each.Name, StringComparer.Ordinal),
    ];

    internal static string[] ListUnhealthy(IEnumerable<NodeAttribute> attributes) =>
        [.. attributes.Where(static each => each.IsUnhealthy).Select(static each => each.Name)];

    internal static void WriteAll(StateWriter writer, IReadOnlyList<NodeAttribute> attributes)
    {
        writer.WriteUInt16((ushort)attributes.Count);
        foreach (var (name, value, isUnhealthy) in attributes)
        {
            writer.WriteString(name);
            writer.WriteString(value);
            writer.WriteBoolean(isUnhealthy);
        }
    }

    internal static NodeAttribute[] ReadAll(ref StateReader reader)
    {
        var attributes = new NodeAttribute[reader.ReadCount(sizeof(uint) + sizeof(uint) + 1)];
        for (var i = 0; i < attributes.Length; i++)
            attributes[i] = new NodeAttribute(reader.ReadString(), reader.ReadString(), reader.ReadBoolean());
        return attributes;
    }
}
