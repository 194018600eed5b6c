using System.Globalization;
using System.Runtime.CompilerServices;
using Membership.Links;

namespace Membership.Quorum;

/// <summary>A message that refers to nodes by id, so that the host can show their names. Write it as an interpolated string.</summary>
/// <remarks>
/// The cores do not know node names. Each <see cref="NodeId"/> in an interpolation hole stays a reference until <see cref="Format"/>
/// resolves it. Only the compiler calls the <c>Append</c> methods; after that the value is immutable. A conditional
/// or switch expression whose branches are all strings is a string, so one of them needs a cast.
/// </remarks>
[InterpolatedStringHandler]
public sealed class NodeText : IEquatable<NodeText>
{
    /// <summary>Each part is a string or a <see cref="NodeId"/>.</summary>
    private readonly List<object> _parts;
    private string? _withIds;

    public NodeText(int literalLength, int formattedCount) => _parts = new(literalLength == 0 ? formattedCount : (2 * formattedCount) + 1);

    public static NodeText Empty { get; } = new(0, 0);

    public bool IsEmpty => _parts.Count == 0;

    public static implicit operator NodeText(string text) => $"{text}{Empty}";

    /// <summary>Refers to nodes as "node 3" or "nodes 1, 2 and 3".</summary>
    public static NodeText FromNodeList(IReadOnlyList<NodeId> nodes)
    {
        if (nodes.Count == 0) return "no node";
        if (nodes.Count == 1) return $"node {nodes[0]}";
        return $"nodes {Join(", ", nodes.SkipLast(1).Select(static NodeText (node) => $"{node}"))} and {nodes[^1]}";
    }

    /// <summary>Concatenates messages with a separator between them.</summary>
    public static NodeText Join(string separator, IEnumerable<NodeText> messages)
    {
        var joined = new NodeText(0, 0);
        foreach (var message in messages)
        {
            if (!joined.IsEmpty) joined.AppendLiteral(separator);
            joined.AppendFormatted(message);
        }

        return joined;
    }

    public void AppendLiteral(string text)
    {
        if (text.Length > 0) _parts.Add(text);
    }

    public void AppendFormatted(NodeId node) => _parts.Add(node);

    public void AppendFormatted(NodeId? node)
    {
        if (node is { } known) AppendFormatted(known);
    }

    public void AppendFormatted(NodeText message) => _parts.AddRange(message._parts);

    public void AppendFormatted(string? text) => AppendLiteral(text ?? "");

    public void AppendFormatted<T>(T number, string? format = null) where T : struct, IFormattable =>
        AppendLiteral(number.ToString(format, CultureInfo.InvariantCulture));

    /// <summary>Returns the message with node names.</summary>
    /// <param name="nameOf">Returns a node's name, or null to show its id.</param>
    public string Format(Func<NodeId, string?> nameOf) =>
        string.Concat(_parts.Select(part => part is NodeId node ? nameOf(node) ?? node.ToString() : (string)part));

    /// <summary>Returns the message with numeric node ids.</summary>
    public override string ToString() => _withIds ??= string.Concat(_parts);

    public bool Equals(NodeText? other) => other is not null && ToString() == other.ToString();

    public override bool Equals(object? obj) => Equals(obj as NodeText);

    public override int GetHashCode() => ToString().Length;
}
