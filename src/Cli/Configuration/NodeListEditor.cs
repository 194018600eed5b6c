using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Membership.Configuration;
using YamlDotNet.Core;

namespace Membership.Cli.Configuration;

/// <summary>Edits the node list in the text of a configuration file, preserving all other content and formatting. Does no I/O.</summary>
/// <remarks>
/// A new node copies the quoting, key order and spacing of the last node. A node removed from a block-style list leaves a comment that
/// reserves its id. If the node is added again, it gets its id and its position back.
/// </remarks>
internal sealed partial class NodeListEditor
{
    private const string NodesKey = "nodes";

    private readonly string _file;
    private readonly string _text;
    private readonly string _newLine;
    private readonly MappingSpan _root;
    private readonly SequenceSpan _list;
    private readonly List<NodeListEntry> _nodes = [];

    // The text with comments replaced by spaces, so that offsets are unchanged and punctuation in comments is not mistaken for YAML.
    private readonly string _textWithoutComments;

    /// <summary>Parses the text of a configuration file.</summary>
    /// <param name="file">The file name, used in error messages.</param>
    /// <param name="text">The file's content, without a byte order mark.</param>
    /// <exception cref="CliException">The text has no node list that can be edited.</exception>
    public NodeListEditor(string file, string text)
    {
        (_file, _text) = (file, text);
        _newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        try
        {
            _root = YamlSpan.Read(text) as MappingSpan ?? throw CreateCannotEditError("its top level is not a YAML mapping");
        }
        catch (YamlException parseError)
        {
            throw CreateCannotEditError($"line {parseError.Start.Line} is not valid YAML: {parseError.Message}");
        }
        _list = _root.Find(NodesKey) as SequenceSpan ?? throw CreateCannotEditError("it has no list of nodes");
        foreach (var item in _list.Items)
            _nodes.Add(NodeListEntry.FromYaml(item)
                ?? throw CreateCannotEditError($"line {LineNumberAt(item.Start)} is not a node with name, id and links"));
        _textWithoutComments = WithoutComments();
    }

    /// <summary>The nodes, in file order.</summary>
    public IReadOnlyList<NodeListEntry> ListedNodes => _nodes;

    /// <summary>The top-level mapping of the configuration, for reading settings other than the node list.</summary>
    public MappingSpan RootMapping => _root;

    /// <summary>
    /// Chooses the id for a new node: its former id if it was removed earlier and the id is free, otherwise the highest id ever assigned
    /// plus 1.
    /// </summary>
    public uint ChooseId(string name)
    {
        var former = FindRemovedNodes().FirstOrDefault(node => node.Name == name);
        return former is not null && _nodes.TrueForAll(node => node.Id != former.Id) ? former.Id : ChooseUnusedId();
    }

    /// <summary>Returns the highest id ever assigned plus 1.</summary>
    public uint ChooseUnusedId() =>
        _nodes.Select(static node => node.Id).Concat(FindRemovedNodes().Select(static node => node.Id)).Append(0U).Max() + 1;

    /// <summary>Returns the configuration text with the node added.</summary>
    public string WithNode(NodeListEntry node)
    {
        if (_list.Items is not [.., var last])
            throw CreateCannotEditError("its list of nodes is empty");
        var written = FindRemovedNodes().FirstOrDefault(former => former.Name == node.Name && former.Id == node.Id) is { } former
            ? string.Concat(_text.AsSpan(0, former.Start), FormatBlockItem(last, node), _text.AsSpan(former.End))
            : _list.IsFlow ? AppendToFlowList((MappingSpan)last, node) : AppendToBlockList(last, node);
        return VerifyEdit(written, node.Name, node);
    }

    /// <summary>Returns the configuration text with the node removed.</summary>
    public string WithoutNode(NodeListEntry node)
    {
        if (_nodes.Count == 1)
            throw CreateCannotEditError($"{node.Name} is its only node");
        var index = _nodes.IndexOf(node);
        return VerifyEdit(_list.IsFlow ? RemoveFromFlowList(index) : ReplaceWithIdComment(index, node), node.Name, null);
    }

    /// <summary>
    /// Returns the configuration text without a node's fence devices, watchdog and attributes. <see cref="WithNode"/> copies them from
    /// another node, and a copied fence device would power off the wrong host.
    /// </summary>
    public string WithoutHostSettings(string name)
    {
        var index = _nodes.FindLastIndex(node => node.Name == name);
        var item = (MappingSpan)_list.Items[index];
        var kept = item.Entries.Where(static entry => entry.Key is ScalarSpan { Text: "name" or "id" or "links" or "votes" }).ToList();
        if (kept.Count == item.Entries.Count)
            return _text;
        var plain = YamlFlowFormatter.Format(item with { Entries = kept }, asJson: _root.IsFlow);
        return VerifyEdit(_text[..item.Start] + plain + _text[item.End..], name, _nodes[index]);
    }

    private string AppendToBlockList(YamlSpan last, NodeListEntry node)
    {
        var at = NextLineStart(last.End);
        var isEnd = at == _text.Length && !_text.EndsWith('\n');
        var lines = FormatBlockItem(last, node);
        if (_list.Items is [.., var before, _] && IsBlank(NextLineStart(before.End)))
            lines = _newLine + lines;
        return string.Concat(_text.AsSpan(0, at), isEnd ? _newLine + lines : lines + _newLine, _text.AsSpan(at));
    }

    private string FormatBlockItem(YamlSpan last, NodeListEntry node) =>
        CopyFromTemplate((MappingSpan)last, node, LineStart(_textWithoutComments.LastIndexOf('-', last.Start - 1)));

    private string AppendToFlowList(MappingSpan last, NodeListEntry node)
    {
        var copy = CopyFromTemplate(last, node, last.Start);
        var indentation = _text[LineStart(last.Start)..last.Start];
        var comma = FindCommaAfter(last);
        if (!string.IsNullOrWhiteSpace(indentation) || !_text[_list.Start..last.Start].Contains('\n', StringComparison.Ordinal))
        {
            var separator = _list.Items is [.., var before, _] ? _textWithoutComments[before.End..last.Start] : ", ";
            return string.Concat(_text.AsSpan(0, last.End), separator, copy, _text.AsSpan(last.End));
        }
        var rest = comma is { } trailing ? trailing + 1 : last.End;
        var lineEnd = LineEnd(rest);
        if (!string.IsNullOrWhiteSpace(_textWithoutComments[rest..lineEnd]))
            lineEnd = rest;   // The closing bracket is on this line.
        return string.Concat(
            $"{_text[..last.End]},{_text[rest..lineEnd]}{_newLine}{indentation}{copy}", comma is null ? "" : ",", _text.AsSpan(lineEnd));
    }

    private string ReplaceWithIdComment(int index, NodeListEntry node)
    {
        var item = _list.Items[index];
        var start = LineStart(_textWithoutComments.LastIndexOf('-', item.Start - 1));
        var indentation = _text[start..(start + _text.AsSpan(start).IndexOfAnyExcept(' '))];
        return string.Concat(
            _text.AsSpan(0, start), $"{indentation}# id {node.Id} was {node.Name}: do not reuse it for another node",
            _text.AsSpan(LineEnd(item.End)));
    }

    private string RemoveFromFlowList(int index)
    {
        var item = _list.Items[index];
        var isLast = index == _list.Items.Count - 1;
        var comma = FindCommaAfter(item);
        var (start, end) = (LineStart(item.Start), LineEnd((comma ?? item.End - 1) + 1));
        var hasOwnLines = string.IsNullOrWhiteSpace(_textWithoutComments[start..item.Start])
            && string.IsNullOrWhiteSpace(_textWithoutComments[((comma ?? item.End - 1) + 1)..end]);
        if (!hasOwnLines)
            return isLast
                ? _text.Remove(_list.Items[index - 1].End, item.End - _list.Items[index - 1].End)
                : _text.Remove(item.Start, _list.Items[index + 1].Start - item.Start);
        var rest = _text.Remove(start, NextLineStart(end) - start);
        return isLast && comma is null && FindCommaAfter(_list.Items[index - 1]) is { } danglingComma
            ? rest.Remove(danglingComma, 1)
            : rest;
    }

    // Copies the template node's text, starting at offset "from", substituting the new node's values and dropping comments.
    private string CopyFromTemplate(MappingSpan template, NodeListEntry node, int from)
    {
        var links = (SequenceSpan)template.Find("links")!;   // The constructor verified that every node has links.
        var values = new Dictionary<YamlSpan, string>(ReferenceEqualityComparer.Instance)
        {
            [template.Find("name")!] = node.Name,
            [template.Find("id")!] = node.Id.ToString(CultureInfo.InvariantCulture),
        };
        foreach (var (scalar, address) in links.Items.Zip(node.Links))
            values[scalar] = address.ToString();
        var votes = (node.Votes ?? 1).ToString(CultureInfo.InvariantCulture);
        if (template.Find("votes") is { } written)
            values[written] = votes;

        var copy = new StringBuilder();
        var at = from;
        foreach (var (scalar, value) in values.OrderBy(static each => each.Key.Start))
        {
            copy.Append(_textWithoutComments, at, scalar.Start - at).Append(FormatScalar(value, ((ScalarSpan)scalar).Style));
            at = scalar.End;
        }
        copy.Append(_textWithoutComments, at, template.End - at);
        if (node.Votes is not null && template.Find("votes") is null)
            AddVotes(copy, template, votes);
        return EmptyLinePattern().Replace(TrailingSpacePattern().Replace(copy.ToString(), ""), "");
    }

    private void AddVotes(StringBuilder copy, MappingSpan template, string votes)
    {
        var key = FormatScalar("votes", ((ScalarSpan)template.Entries[0].Key).Style);
        if (template.IsFlow)
            copy.Insert(copy.Length - (template.End - template.Entries[^1].Value.End), $", {key}: {votes}");
        else
            copy.Append(_newLine)
                .Append(' ', template.Start - LineStart(template.Start))
                .Append(CultureInfo.InvariantCulture, $"{key}: {votes}");
    }

    // Names, numbers and addresses contain no characters that need escaping.
    private static string FormatScalar(string value, ScalarStyle style) => style switch
    {
        ScalarStyle.SingleQuoted => $"'{value}'",
        ScalarStyle.Plain when !value.StartsWith('[') => value,
        _ => $"\"{value}\"",
    };

    // Reparses the edited text to verify that the node was added or removed and that no other value changed, whatever the file's layout.
    private string VerifyEdit(string changed, string name, NodeListEntry? expected)
    {
        const string LayoutError = "its layout cannot be edited safely by mbr and must be changed by hand";
        NodeListEditor after;
        try
        {
            after = new NodeListEditor(_file, changed);
        }
        catch (CliException)
        {
            throw CreateCannotEditError(LayoutError);
        }
        var found = after._nodes.FindLast(node => node.Name == name);
        var isAsExpected = expected is null ? found is null
            : found is not null && found.Id == expected.Id && found.Links.SequenceEqual(expected.Links)
                && (found.Votes ?? 1) == (expected.Votes ?? 1);
        return isAsExpected && after.CanonicalFormsWithout(name).SequenceEqual(CanonicalFormsWithout(name))
            ? changed
            : throw CreateCannotEditError(LayoutError);
    }

    private IEnumerable<string> CanonicalFormsWithout(string name) =>
        _root.Entries.Where(entry => entry.Value != _list).Select(static entry => entry.Key.CanonicalForm + entry.Value.CanonicalForm)
            .Concat(_list.Items.Where((_, index) => _nodes[index].Name != name).Select(static item => item.CanonicalForm));

    private string WithoutComments()
    {
        var bare = new StringBuilder(_text);
        var at = 0;
        foreach (var scalar in EnumerateScalars(_root).Append(new ScalarSpan("", ScalarStyle.Any, _text.Length, _text.Length)))
        {
            foreach (var comment in CommentPattern().EnumerateMatches(_text.AsSpan(at, scalar.Start - at)))
                for (var i = 0; i < comment.Length; i++)
                    bare[at + comment.Index + i] = ' ';
            at = scalar.End;
        }
        return bare.ToString();
    }

    private static IEnumerable<ScalarSpan> EnumerateScalars(YamlSpan part) => part switch
    {
        SequenceSpan list => list.Items.SelectMany(EnumerateScalars),
        MappingSpan map => map.Entries.SelectMany(static entry => EnumerateScalars(entry.Key).Concat(EnumerateScalars(entry.Value))),
        _ => [(ScalarSpan)part],
    };

    private IEnumerable<RemovedNodeComment> FindRemovedNodes()
    {
        if (_list.IsFlow)
            yield break;
        var begin = _root.Entries.First(entry => entry.Value == _list).Key.End;
        var end = _root.Entries.Select(static entry => entry.Key.Start).Where(start => start > begin).DefaultIfEmpty(_text.Length).First();
        foreach (Match match in FormerIdPattern().Matches(_text[..end]))
            if (match.Index > begin && uint.TryParse(match.Groups["id"].Value, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
                yield return new RemovedNodeComment(match.Groups["name"].Value, id, match.Index, match.Index + match.Length);
    }

    private int? FindCommaAfter(YamlSpan item)
    {
        var next = item.End + _textWithoutComments.AsSpan(item.End).IndexOfAnyExcept(" \t\r\n");
        return next >= item.End && _textWithoutComments[next] == ',' ? next : null;
    }

    private int LineStart(int at) => at == 0 ? 0 : _text.LastIndexOf('\n', at - 1) + 1;

    // Returns the offset at which the line ends, excluding the line terminator.
    private int LineEnd(int at)
    {
        var length = _text.AsSpan(at).IndexOf('\n');
        var end = length < 0 ? _text.Length : at + length;
        return end > at && _text[end - 1] == '\r' ? end - 1 : end;
    }

    private int NextLineStart(int at)
    {
        var length = _text.AsSpan(at).IndexOf('\n');
        return length < 0 ? _text.Length : at + length + 1;
    }

    private bool IsBlank(int at) => _text.AsSpan(at, LineEnd(at) - at).IsWhiteSpace();

    private int LineNumberAt(int at) => _text.AsSpan(0, at).Count('\n') + 1;

    private CliException CreateCannotEditError(string problem) =>
        new(ErrorCatalogue.CannotEditConfiguration, ("file", _file), ("problem", problem));

    private sealed record RemovedNodeComment(string Name, uint Id, int Start, int End);

    [GeneratedRegex(@"(?<!\S)#[^\r\n]*")]
    private static partial Regex CommentPattern();

    [GeneratedRegex(@"^[ \t]*# id (?<id>[0-9]+) was (?<name>[A-Za-z0-9._-]+):[^\r\n]*", RegexOptions.Multiline)]
    private static partial Regex FormerIdPattern();

    [GeneratedRegex(@"[ \t]+(?=\r?\n)")]
    private static partial Regex TrailingSpacePattern();

    [GeneratedRegex(@"(?<=\n)\r?\n")]
    private static partial Regex EmptyLinePattern();
}
