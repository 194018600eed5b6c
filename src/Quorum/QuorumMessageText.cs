using System.Text.RegularExpressions;
using Membership.Links;

namespace Membership.Quorum;

/// <summary>Formats node references in quorum messages. The core writes numeric node ids, and the host replaces them with node names.</summary>
public static partial class QuorumMessageText
{
    /// <summary>Replaces the numeric node ids in a message with node names.</summary>
    /// <param name="message">A message from the core, such as <see cref="QuorumState.Reason"/>.</param>
    /// <param name="nameOf">Returns a node's name, or null to keep the id.</param>
    public static string WithNames(string message, Func<NodeId, string?> nameOf)
    {
        ArgumentNullException.ThrowIfNull(nameOf);
        return Nodes().Replace(message, nodes => nodes.Groups["word"].Value + Number().Replace(nodes.Groups["ids"].Value, Name));

        string Name(Match number) => ushort.TryParse(number.Value, out var id) && nameOf(new NodeId(id)) is { } name ? name : number.Value;
    }

    /// <summary>Formats node ids as "node 3" or "nodes 1, 2 and 3".</summary>
    public static string FormatNodes(IReadOnlyList<NodeId> nodes) =>
        nodes.Count == 1 ? $"node {nodes[0]}" : $"nodes {string.Join(", ", nodes.SkipLast(1))} and {nodes[^1]}";

    // Matches the forms that the core writes: "node 3" and "nodes 1, 2 and 3".
    [GeneratedRegex(@"(?<word>\bnodes? )(?<ids>\d+(?:, \d+)*(?: and \d+)?)\b")]
    private static partial Regex Nodes();

    [GeneratedRegex(@"\d+")]
    private static partial Regex Number();
}
