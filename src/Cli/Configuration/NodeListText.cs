using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using YamlDotNet.Core;

namespace Membership.Cli.Configuration;

/// <summary>Edits the node list in the text of a configuration file, preserving all other content and formatting. Does no I/O.</summary>
/// <remarks>A new node copies the quoting, key order and spacing of the last node. A node removed from a block-style list leaves a comment that reserves its id. If the node is added again, it gets its id and its position back.</remarks>
internal sealed partial class NodeListText
{
    private const string Nodes = "nodes";

    private readonly string _file;
    private readonly string _text;
    private readonly string _newLine;
    private readonly WrittenMap _root;
    private readonly WrittenList _list;
    private readonly List<ListedNode> _nodes = [];

    // The text with comments replaced by spaces, so that offsets are unchanged and punctuation in comments is not mistaken for YAML.
    private readonly string _bare;

    /// <summary>Parses the text of a configuration file.</summary>
    /// <param name="file">The file name, used in error messages.</param>
    /// <param name="text">The file's content, without a byte order mark.</param>
    /// <exception cref="CliException">The text has no node list that can be edited.</exception>
    public NodeListText(string file, string text)
    {
        (_file, _text) = (file, text);
        _newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        try
        {
            _root = YamlPart.Read(text) as WrittenMap ?? throw Unusable("its top level is not a YAML mapping");
        }
        catch (YamlException broken)
        {
            throw Unusable($"line {broken.Start.Line} is not valid YAML: {broken.Message}");
        }
        _list = _root.Find(Nodes) as WrittenList ?? throw Unusable("it has no list of nodes");
        foreach (var item in _list.Items)
            _nodes.Add(ListedNode.Of(item) ?? throw Unusable($"line {LineOf(item.Start)} is not a node with name, id and links"));
        _bare = WithoutComments();
    }

    /// <summary>The nodes, in file order.</summary>
    public IReadOnlyList<ListedNode> Listed => _nodes;

    /// <summary>The top-level mapping of the configuration, for reading settings other than the node list.</summary>
    public WrittenMap Options => _root;

    /// <summary>Chooses the id for a new node: its former id if it was removed earlier and the id is free, otherwise the highest id ever assigned plus 1.</summary>
    public uint IdFor(string name)
    {
        var former = FormerNodes().ToList();
        var own = former.Find(node => node.Name == name);
        return own is not null && _nodes.TrueForAll(node => node.Id != own.Id) ? own.Id : _nodes.Select(static node => node.Id).Concat(former.Select(static node => node.Id)).Append(0U).Max() + 1;
    }

    /// <summary>Returns the configuration text with the node added.</summary>
    public string With(ListedNode node)
    {
        if (_list.Items is not [.., var last])
            throw Unusable("its list of nodes is empty");
        var written = FormerNodes().FirstOrDefault(former => former.Name == node.Name && former.Id == node.Id) is { } former
            ? string.Concat(_text.AsSpan(0, former.Start), BlockLines(last, node), _text.AsSpan(former.End))
            : _list.IsFlow ? InsertIntoBrackets((WrittenMap)last, node) : InsertBelow(last, node);
        return Verified(written, node.Name, node);
    }

    /// <summary>Returns the configuration text with the node removed.</summary>
    public string Without(ListedNode node)
    {
        if (_nodes.Count == 1)
            throw Unusable($"{node.Name} is its only node");
        var index = _nodes.IndexOf(node);
        return Verified(_list.IsFlow ? RemoveFromBrackets(index) : ReplaceByItsId(index, node), node.Name, null);
    }

    private string InsertBelow(YamlPart last, ListedNode node)
    {
        var at = AfterLine(last.End);
        var isEnd = at == _text.Length && !_text.EndsWith('\n');
        var lines = BlockLines(last, node);
        if (_list.Items is [.., var before, _] && IsBlank(AfterLine(before.End)))
            lines = _newLine + lines;
        return string.Concat(_text.AsSpan(0, at), isEnd ? _newLine + lines : lines + _newLine, _text.AsSpan(at));
    }

    private string BlockLines(YamlPart last, ListedNode node) =>
        Copy((WrittenMap)last, node, LineStart(_bare.LastIndexOf('-', last.Start - 1)));

    private string InsertIntoBrackets(WrittenMap last, ListedNode node)
    {
        var copy = Copy(last, node, last.Start);
        var indentation = _text[LineStart(last.Start)..last.Start];
        var comma = CommaBehind(last);
        if (!string.IsNullOrWhiteSpace(indentation) || !_text[_list.Start..last.Start].Contains('\n', StringComparison.Ordinal))
        {
            var separator = _list.Items is [.., var before, _] ? _bare[before.End..last.Start] : ", ";
            return string.Concat(_text.AsSpan(0, last.End), separator, copy, _text.AsSpan(last.End));
        }
        var rest = comma is { } trailing ? trailing + 1 : last.End;
        var lineEnd = LineEnd(rest);
        if (!string.IsNullOrWhiteSpace(_bare[rest..lineEnd]))
            lineEnd = rest;   // The closing bracket is on this line.
        return string.Concat($"{_text[..last.End]},{_text[rest..lineEnd]}{_newLine}{indentation}{copy}", comma is null ? "" : ",", _text.AsSpan(lineEnd));
    }

    private string ReplaceByItsId(int index, ListedNode node)
    {
        var item = _list.Items[index];
        var start = LineStart(_bare.LastIndexOf('-', item.Start - 1));
        var indentation = _text[start..(start + _text.AsSpan(start).IndexOfAnyExcept(' '))];
        return string.Concat(_text.AsSpan(0, start), $"{indentation}# id {node.Id} was {node.Name}: do not reuse it for another node", _text.AsSpan(LineEnd(item.End)));
    }

    private string RemoveFromBrackets(int index)
    {
        var item = _list.Items[index];
        var isLast = index == _list.Items.Count - 1;
        var comma = CommaBehind(item);
        var (start, end) = (LineStart(item.Start), LineEnd((comma ?? item.End - 1) + 1));
        var hasOwnLines = string.IsNullOrWhiteSpace(_bare[start..item.Start]) && string.IsNullOrWhiteSpace(_bare[((comma ?? item.End - 1) + 1)..end]);
        if (!hasOwnLines)
            return isLast ? _text.Remove(_list.Items[index - 1].End, item.End - _list.Items[index - 1].End) : _text.Remove(item.Start, _list.Items[index + 1].Start - item.Start);
        var rest = _text.Remove(start, AfterLine(end) - start);
        return isLast && comma is null && CommaBehind(_list.Items[index - 1]) is { } idle ? rest.Remove(idle, 1) : rest;
    }

    // Copies the template node's text, starting at offset "from", substituting the new node's values and dropping comments.
    private string Copy(WrittenMap model, ListedNode node, int from)
    {
        var links = (WrittenList)model.Find("links")!;   // The constructor verified that every node has links.
        var values = new Dictionary<YamlPart, string>(ReferenceEqualityComparer.Instance)
        {
            [model.Find("name")!] = node.Name,
            [model.Find("id")!] = node.Id.ToString(CultureInfo.InvariantCulture),
        };
        foreach (var (place, address) in links.Items.Zip(node.Links))
            values[place] = address.ToString();
        var votes = (node.Votes ?? 1).ToString(CultureInfo.InvariantCulture);
        if (model.Find("votes") is { } written)
            values[written] = votes;

        var copy = new StringBuilder();
        var at = from;
        foreach (var (place, value) in values.OrderBy(static each => each.Key.Start))
        {
            copy.Append(_bare, at, place.Start - at).Append(Written(value, ((YamlWord)place).Style));
            at = place.End;
        }
        copy.Append(_bare, at, model.End - at);
        if (node.Votes is not null && model.Find("votes") is null)
            AddVotes(copy, model, votes);
        return EmptyLine().Replace(TrailingSpace().Replace(copy.ToString(), ""), "");
    }

    private void AddVotes(StringBuilder copy, WrittenMap model, string votes)
    {
        var key = Written("votes", ((YamlWord)model.Entries[0].Key).Style);
        if (model.IsFlow)
            copy.Insert(copy.Length - (model.End - model.Entries[^1].Value.End), $", {key}: {votes}");
        else
            copy.Append(_newLine).Append(' ', model.Start - LineStart(model.Start)).Append(CultureInfo.InvariantCulture, $"{key}: {votes}");
    }

    // Names, numbers and addresses contain no characters that need escaping.
    private static string Written(string value, ScalarStyle style) => style switch
    {
        ScalarStyle.SingleQuoted => $"'{value}'",
        ScalarStyle.Plain when !value.StartsWith('[') => value,
        _ => $"\"{value}\"",
    };

    // Reparses the edited text to verify that the node was added or removed and that no other value changed, whatever the file's layout.
    private string Verified(string changed, string name, ListedNode? expected)
    {
        const string Layout = "its layout cannot be edited safely by mbr and must be changed by hand";
        NodeListText after;
        try
        {
            after = new NodeListText(_file, changed);
        }
        catch (CliException)
        {
            throw Unusable(Layout);
        }
        var found = after._nodes.FindLast(node => node.Name == name);
        var isAsMeant = expected is null ? found is null
            : found is not null && found.Id == expected.Id && found.Links.SequenceEqual(expected.Links) && (found.Votes ?? 1) == (expected.Votes ?? 1);
        return isAsMeant && after.MeaningWithout(name).SequenceEqual(MeaningWithout(name)) ? changed : throw Unusable(Layout);
    }

    private IEnumerable<string> MeaningWithout(string name) =>
        _root.Entries.Where(entry => entry.Value != _list).Select(static entry => entry.Key.Meaning + entry.Value.Meaning)
            .Concat(_list.Items.Where((_, index) => _nodes[index].Name != name).Select(static item => item.Meaning));

    private string WithoutComments()
    {
        var bare = new StringBuilder(_text);
        var at = 0;
        foreach (var word in Words(_root).Append(new YamlWord("", ScalarStyle.Any, _text.Length, _text.Length)))
        {
            foreach (var comment in Comment().EnumerateMatches(_text.AsSpan(at, word.Start - at)))
                for (var i = 0; i < comment.Length; i++)
                    bare[at + comment.Index + i] = ' ';
            at = word.End;
        }
        return bare.ToString();
    }

    private static IEnumerable<YamlWord> Words(YamlPart part) => part switch
    {
        WrittenList list => list.Items.SelectMany(Words),
        WrittenMap map => map.Entries.SelectMany(static entry => Words(entry.Key).Concat(Words(entry.Value))),
        _ => [(YamlWord)part],
    };

    private IEnumerable<FormerNode> FormerNodes()
    {
        if (_list.IsFlow)
            yield break;
        var begin = _root.Entries.First(entry => entry.Value == _list).Key.End;
        var end = _root.Entries.Select(static entry => entry.Key.Start).Where(start => start > begin).DefaultIfEmpty(_text.Length).First();
        foreach (Match match in FormerId().Matches(_text[..end]))
            if (match.Index > begin && uint.TryParse(match.Groups["id"].Value, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
                yield return new FormerNode(match.Groups["name"].Value, id, match.Index, match.Index + match.Length);
    }

    private int? CommaBehind(YamlPart item)
    {
        var next = item.End + _bare.AsSpan(item.End).IndexOfAnyExcept(" \t\r\n");
        return next >= item.End && _bare[next] == ',' ? next : null;
    }

    private int LineStart(int at) => at == 0 ? 0 : _text.LastIndexOf('\n', at - 1) + 1;

    // Returns the offset at which the line ends, excluding the line terminator.
    private int LineEnd(int at)
    {
        var length = _text.AsSpan(at).IndexOf('\n');
        var end = length < 0 ? _text.Length : at + length;
        return end > at && _text[end - 1] == '\r' ? end - 1 : end;
    }

    private int AfterLine(int at)
    {
        var length = _text.AsSpan(at).IndexOf('\n');
        return length < 0 ? _text.Length : at + length + 1;
    }

    private bool IsBlank(int at) => _text.AsSpan(at, LineEnd(at) - at).IsWhiteSpace();

    private int LineOf(int at) => _text.AsSpan(0, at).Count('\n') + 1;

    private CliException Unusable(string problem) => new(ErrorCatalogue.CannotChange, ("file", _file), ("problem", problem));

    private sealed record FormerNode(string Name, uint Id, int Start, int End);

    [GeneratedRegex(@"(?<!\S)#[^\r\n]*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"^[ \t]*# id (?<id>[0-9]+) was (?<name>[A-Za-z0-9._-]+):[^\r\n]*", RegexOptions.Multiline)]
    private static partial Regex FormerId();

    [GeneratedRegex(@"[ \t]+(?=\r?\n)")]
    private static partial Regex TrailingSpace();

    [GeneratedRegex(@"(?<=\n)\r?\n")]
    private static partial Regex EmptyLine();
}
