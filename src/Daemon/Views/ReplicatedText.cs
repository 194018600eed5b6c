using System.Text.RegularExpressions;
using Membership.Links;

namespace Membership.Daemon.Views;

/// <summary>Shows node names in the sentences of the resource table.</summary>
/// <remarks>
/// Those sentences are replicated state, which older releases produce and compare byte for byte, so they cannot carry structured
/// references as <see cref="Quorum.NodeText"/> does. The result is only displayed; nothing is decided from it.
/// </remarks>
internal static partial class ReplicatedText
{
    /// <summary>Replaces the ids in "node 3" and "nodes 1, 2 and 3" with names.</summary>
    /// <param name="nameOf">Returns a node's name, or null to keep the id.</param>
    public static string ReplaceNodeIdsWithNames(string sentence, Func<NodeId, string?> nameOf)
    {
        return NodeListRegex()
            .Replace(sentence, nodes => nodes.Groups["word"].Value + NumberRegex().Replace(nodes.Groups["ids"].Value, Name));

        string Name(Match number) => ushort.TryParse(number.Value, out var id) && nameOf(new NodeId(id)) is { } name ? name : number.Value;
    }

    [GeneratedRegex(@"(?<word>\bnodes? )(?<ids>\d+(?:, \d+)*(?: and \d+)?)\b")]
    private static partial Regex NodeListRegex();

    [GeneratedRegex(@"\d+")]
    private static partial Regex NumberRegex();
}
