using Membership.Configuration;

namespace Membership.Changes.Editing;

/// <summary>Removes a node from the text of a configuration, with the settings that make no sense without it. Does no I/O.</summary>
public static class NodeRemoval
{
    /// <exception cref="ChangeException">A resource can run only on that node.</exception>
    public static string Apply(NodeList nodes, NodeListEntry node)
    {
        var editor = nodes.Without(node);
        if (nodes.Nodes.Count == 2)
        {
            editor = editor.With(["quorum", "witness"], null);
            if (editor.Find(["quorum", "mode"]) is ScalarSpan { Text: "two-node" }) editor = editor.With(["quorum", "mode"], null);
        }

        var resources = (editor.Find(["resources"]) as SequenceSpan)?.Items.OfType<MappingSpan>() ?? [];
        foreach (var name in resources.Select(static item => item.GetScalarText("name")).OfType<string>())
        {
            foreach (var key in (string[])["prefer", "only", "copies", "run_on"])
            {
                var value = editor.Find(["resources", name, key]);
                IReadOnlyList<YamlSpan> items = value is ScalarSpan ? [value] : (value as SequenceSpan)?.Items ?? [];
                var kept = items.Where(item => (item as ScalarSpan)?.Text != node.Name).ToList();
                if (kept.Count == items.Count) continue;
                if (kept.Count == 0 && key != "prefer")
                    throw new ChangeException(
                        ChangeError.EditRejected, $"{name} can run only on {node.Name}; first change its key {key}, or remove it",
                        editor.File);
                editor = editor.With(["resources", name, key], kept.Count == 0 ? null : YamlEditor.CreateList(kept));
            }
        }

        return editor.Text;
    }
}
