using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Removes a node from the text of a configuration, with the settings that make no sense without it. Does no I/O.</summary>
internal static class NodeRemoval
{
    /// <exception cref="CliException">A resource can run only on that node.</exception>
    public static string Apply(string file, NodeListEditor nodes, NodeListEntry node)
    {
        var editor = new SettingEditor(file, nodes.WithoutNode(node));
        if (nodes.ListedNodes.Count == 2)
        {
            editor = editor.With(["quorum", "witness"], null);
            if (editor.Find(["quorum", "mode"]) is ScalarSpan { Text: "two-node" }) editor = editor.With(["quorum", "mode"], null);
        }

        var resources = (editor.Find(["resources"]) as SequenceSpan)?.Items.OfType<MappingSpan>() ?? [];
        foreach (var name in resources.Select(static item => item.GetScalarText("name")).OfType<string>())
        {
            foreach (var key in (string[])["prefer", "only", "copies"])
            {
                var value = editor.Find(["resources", name, key]);
                IReadOnlyList<YamlSpan> items = value is ScalarSpan ? [value] : (value as SequenceSpan)?.Items ?? [];
                var kept = items.Where(item => (item as ScalarSpan)?.Text != node.Name).ToList();
                if (kept.Count == items.Count) continue;
                if (kept.Count == 0 && key != "prefer")
                    throw new CliException(
                        ErrorCatalogue.ConfigurationEditRejected, ("file", file),
                        ("problem", $"{name} can run only on {node.Name}; first change its key {key}, or remove it"));
                editor = editor.With(["resources", name, key], kept.Count == 0 ? null : new SequenceSpan(kept, IsFlow: true, 0, 0));
            }
        }

        return editor.Text;
    }
}
