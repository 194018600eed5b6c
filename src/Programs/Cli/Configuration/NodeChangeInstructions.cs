using Membership.Changes.Editing;
using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Builds the ordered list of steps that an operator must take after changing the node list. Does no I/O.</summary>
internal static class NodeChangeInstructions
{
    private const string ReloadInstruction = "run once, on any node: mbr config reload";

    /// <summary>Returns the steps to take after a node was added.</summary>
    /// <param name="file">The path of the configuration file.</param>
    /// <param name="text">The configuration after the edit.</param>
    /// <param name="node">The new node.</param>
    public static IReadOnlyList<string> AfterAdding(string file, NodeList text, NodeListEntry node)
    {
        List<string> steps =
        [
            $"copy {file} to {JoinNodeNames(text, node)}",
            $"copy the key file {text.Editor.Root.GetScalarText("key_file")} to {node.Name} as well, with mode 0600",
        ];
        if (text.Editor.Root.Find("api") is MappingSpan api && api.GetScalarText("tcp") is not null)
        {
            var tls = api.Find("tls") as MappingSpan;
            steps.Add($"copy {tls?.GetScalarText("ca") ?? "tls/ca.pem"} to {node.Name}, and issue its own "
                + $"{tls?.GetScalarText("certificate") ?? "tls/node.pem"} and {tls?.GetScalarText("key") ?? "tls/node.key"}: " +
                $"mbr ca issue {node.Name} --node --san {node.Links[0].Host} --dir DIR");
        }
        if ((text.Editor.Root.Find("quorum") as MappingSpan)?.Find("witness") is MappingSpan witness && witness.Find("key_id") is null)
            steps.Add($"for the witness, copy {witness.GetScalarText("ca_file")} to {node.Name}, "
                + $"and issue its own {witness.GetScalarText("certificate_file")} and {witness.GetScalarText("key_file")}: " +
                $"mbr ca issue {node.Name} --san membership://{text.Editor.Root.GetScalarText("cluster")}/node/{node.Name} --dir DIR");
        return [.. steps, $"start membershipd on {node.Name}{ExplainStartBeforeReload(text, node)}", ReloadInstruction];
    }

    /// <summary>
    /// Explains why the new node must start before the reload, which makes its vote count. Returns an empty string unless the cluster has
    /// at least three nodes, one vote each and no quorum section.
    /// </summary>
    private static string ExplainStartBeforeReload(NodeList text, NodeListEntry node)
    {
        if (text.Editor.Root.Find("quorum") is not null || text.Nodes.Any(static each => each.Votes is not (null or 1))
            || text.Nodes.Count < 3)
            return "";
        var tolerableFailures = text.Nodes.Count - 1 - ((text.Nodes.Count / 2) + 1);
        return $" before the next step: if it is not running by then, "
            + $"{(tolerableFailures == 0 ? "the cluster loses quorum when any other node fails" : $"only {tolerableFailures} of the other nodes can fail without loss of quorum")}";
    }

    /// <summary>Returns the steps to take after a node was removed.</summary>
    /// <param name="file">The path of the configuration file.</param>
    /// <param name="text">The configuration after the edit.</param>
    /// <param name="node">The removed node. It also gets the new file, which prevents its daemon from starting again.</param>
    public static IReadOnlyList<string> AfterRemoving(string file, NodeList text, NodeListEntry node) =>
        [
            $"copy {file} to {JoinNodeNames(text, node)}", ReloadInstruction,
            $"then stop {node.Name}, which no longer has a vote: systemctl disable --now membershipd",
        ];

    private static string JoinNodeNames(NodeList text, NodeListEntry extraNode) =>
        string.Join(' ', text.Nodes.Where(node => node.Name != extraNode.Name).Append(extraNode).Select(static node => node.Name));
}
