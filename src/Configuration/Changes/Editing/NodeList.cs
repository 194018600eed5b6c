using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Configuration;
using static Membership.Changes.Editing.YamlEditor;

namespace Membership.Changes.Editing;

/// <summary>Reads and edits the nodes of a configuration file.</summary>
/// <remarks>
/// A node that is removed from a block list leaves a comment with its id, which is all that an unmanaged cluster remembers of it. If the
/// node is added again, it gets its id and its position back.
/// </remarks>
public sealed partial class NodeList
{
    private const string Key = "nodes";

    private readonly SequenceSpan _list;

    /// <exception cref="ChangeException">The file has no node list that can be edited.</exception>
    public NodeList(YamlEditor editor)
    {
        Editor = editor;
        _list = editor.Root.Find(Key) as SequenceSpan ?? throw editor.CreateError("it has no list of nodes");
        Nodes =
        [
            .. _list.Items.Select(item => NodeListEntry.FromYaml(item) ?? throw editor.CreateError(
                $"line {editor.Text.AsSpan(0, item.Start).Count('\n') + 1} is not a node with name, id and links")),
        ];
    }

    /// <summary>Parses the text of a file.</summary>
    public NodeList(string file, string text)
        : this(new YamlEditor(file, text))
    {
    }

    public YamlEditor Editor { get; }

    /// <summary>The nodes, in file order.</summary>
    public IReadOnlyList<NodeListEntry> Nodes { get; }

    /// <summary>The highest id that the cluster remembers, if it is managed.</summary>
    public uint HighestKnownId { get; init; }

    /// <summary>Chooses the id for a new node: its former id if it was removed and the id is free, otherwise an unused one.</summary>
    public uint ChooseId(string name) =>
        ListRemoved().FirstOrDefault(node => node.Name == name) is { Name: not null } former && Nodes.All(node => node.Id != former.Id)
            ? former.Id
            : ChooseUnusedId();

    /// <summary>Returns the highest id ever assigned plus 1.</summary>
    public uint ChooseUnusedId() =>
        Nodes.Select(static node => node.Id).Concat(ListRemoved().Select(static node => node.Id)).Append(HighestKnownId).Max() + 1;

    /// <summary>Adds a node with the layout of the last one, but without that node's fence devices and other settings.</summary>
    public YamlEditor With(NodeListEntry node)
    {
        if (_list.Items is not [.., MappingSpan last]) throw Editor.CreateError("its list of nodes is empty");
        if (Nodes.Any(each => each.Name == node.Name))
            throw new ChangeException(ChangeError.EditRejected, $"there already is a node named {node.Name}", Editor.File);
        var votes = CreateScalar((node.Votes ?? 1).ToString(CultureInfo.InvariantCulture));
        List<(string, YamlSpan)> settings =
        [
            ("name", CreateScalar(node.Name)), ("id", CreateScalar(node.Id.ToString(CultureInfo.InvariantCulture))),
            ("links", CreateList(node.Links.Select(static link => CreateScalar(link.ToString())))),
        ];
        if (last.Find("votes") is not null) settings.Add(("votes", votes));
        var former = ListRemoved().Where(each => (each.Name, each.Id) == (node.Name, node.Id)).Select(static Range? (each) => each.Line);
        var added = Editor.WithItemLikeLast(Key, CreateMap(settings), former.FirstOrDefault());
        return node.Votes is null ? added : added.With([Key, node.Name, "votes"], votes);
    }

    /// <summary>Removes a node's entry. <see cref="NodeRemoval"/> also removes the references to it.</summary>
    public YamlEditor Without(NodeListEntry node) => Nodes.Count == 1
        ? throw Editor.CreateError($"{node.Name} is its only node")
        : Editor.WithoutItem(Key, Nodes.ToList().IndexOf(node), $"id {node.Id} was {node.Name}: do not reuse it for another node");

    private IEnumerable<(string Name, uint Id, Range Line)> ListRemoved()
    {
        if (_list.IsFlow) yield break;
        var begin = Editor.Root.Entries.First(entry => ReferenceEquals(entry.Value, _list)).Key.End;
        var end = Editor.Root.Entries.Select(static entry => entry.Key.Start).FirstOrDefault(start => start > begin, Editor.Text.Length);
        foreach (Match match in FormerIdPattern().Matches(Editor.Text[..end]))
        {
            if (match.Index > begin && uint.TryParse(match.Groups["id"].Value, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
                yield return (match.Groups["name"].Value, id, match.Index..(match.Index + match.Length));
        }
    }

    [GeneratedRegex(@"^[ \t]*# id (?<id>[0-9]+) was (?<name>[A-Za-z0-9._-]+):[^\r\n]*", RegexOptions.Multiline)]
    private static partial Regex FormerIdPattern();
}
