using System.Text.RegularExpressions;
using Membership.Configuration;
using YamlDotNet.Core;

namespace Membership.Cli.Configuration;

/// <summary>Adds and removes resources in the text of a configuration file, preserving all other content. Does no I/O.</summary>
internal sealed partial class ResourceListEditor
{
    private const string Key = "resources";

    private readonly string _file;
    private readonly string _text;
    private readonly string _newLine;
    private readonly MappingSpan _root;
    private readonly MappingSpanEntry? _section;
    private readonly IReadOnlyList<YamlSpan> _items;

    /// <summary>Parses the text of a valid configuration file. The file name is used in error messages.</summary>
    public ResourceListEditor(string file, string text)
    {
        (_file, _text) = (file, text);
        _newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        try
        {
            _root = YamlSpan.Read(text) is MappingSpan { Entries.Count: > 0 } root ? root : throw CreateLayoutError();
        }
        catch (YamlException)
        {
            throw CreateLayoutError();
        }

        _section = _root.Entries.FirstOrDefault(static entry => entry.Key is ScalarSpan { Text: Key });
        _items = (_section?.Value as SequenceSpan)?.Items ?? [];
    }

    /// <summary>Returns the text with the resource appended to the list, which is created if necessary.</summary>
    public string WithResource(MappingSpan resource)
    {
        var item = YamlFlowFormatter.Format(resource, asJson: _root.IsFlow);
        var (indentation, end) = (GetIndentation(_root.Start), _root.Entries[^1].Value.End);
        var edited = _section?.Value switch
        {
            null when _root.IsFlow => _text.Insert(end, $"{GetSeparator(_root.Entries[^1].Key)}\"{Key}\": [{item}]"),
            null => $"{_text}{(_text.EndsWith('\n') ? "" : _newLine)}{indentation}{Key}:{_newLine}{indentation}  - {item}{_newLine}",
            SequenceSpan { IsFlow: true, Items: [.., var last] } => _text.Insert(last.End, GetSeparator(last) + item),
            SequenceSpan { Items: [.., var last] } =>
                _text.Insert(FindLineEnd(last), $"{_newLine}{GetIndentation(FindDashLine(last))}- {item}"),
            SequenceSpan empty when _root.IsFlow || _text[empty.Start..empty.End] != "[]" => _text.Insert(empty.Start + 1, item),
            var empty => RemoveWithLeadingSpaces(_text.Insert(FindLineEnd(empty), $"{_newLine}{indentation}  - {item}"), empty),
        };
        return Verify(edited, [.. _items, resource]);
    }

    /// <summary>Returns the text without the resource. Only the comments on the resource's own lines are removed with it.</summary>
    public string WithoutResource(string name)
    {
        var index = Require(name);
        var edited = _section is { Value: SequenceSpan { IsFlow: false }, Key: var key }
            ? RemoveFromBlockList(_items[index], key)
            : RemoveFromFlowList(index);
        return Verify(edited, _items.Where((_, each) => each != index));
    }

    /// <summary>Returns the position of a resource in the list.</summary>
    /// <exception cref="CliException">The file has no such resource.</exception>
    public int Require(string name)
    {
        var names = _items.Select(static item => (item as MappingSpan)?.GetScalarText("name")).ToList();
        return names.IndexOf(name) is >= 0 and var index
            ? index
            : throw new CliException(
                ErrorCatalogue.NoSuchResource, ("resource", name), ("names", string.Join(", ", names.DefaultIfEmpty("none"))));
    }

    private string RemoveFromBlockList(YamlSpan item, YamlSpan key)
    {
        var next = _text.IndexOf('\n', FindLineEnd(item));
        var rest = _text[..FindDashLine(item)] + (next < 0 ? "" : _text[(next + 1)..]);
        return _items.Count > 1 ? rest : rest.Insert(_text.IndexOf(':', key.End) + 1, " []");
    }

    private string RemoveFromFlowList(int index)
    {
        var item = _items[index];
        if (FindCommaAfter(item) is { } following) return RemoveWithLeadingSpaces(_text.Remove(following, 1), item);
        var rest = RemoveWithLeadingSpaces(_text, item);
        return index > 0 && FindCommaAfter(_items[index - 1]) is { } preceding ? rest.Remove(preceding, 1) : rest;
    }

    // A line that becomes empty is removed too.
    private string RemoveWithLeadingSpaces(string text, YamlSpan value)
    {
        var (head, tail) = (text[..value.Start].TrimEnd(' '), text[value.End..]);
        if (!head.EndsWith('\n')) return head + tail;
        return tail.StartsWith(_newLine, StringComparison.Ordinal) ? head + tail[_newLine.Length..] : text[..value.Start] + tail;
    }

    // Parses the result, so that an unusual layout leads to an error and never to a change of another value.
    private string Verify(string edited, IEnumerable<YamlSpan> expectedItems)
    {
        var after = new ResourceListEditor(_file, edited);
        return after.ListValues(after._items).SequenceEqual(ListValues(expectedItems)) ? edited : throw CreateLayoutError();
    }

    private IEnumerable<string> ListValues(IEnumerable<YamlSpan> items) =>
        _root.Entries.Where(entry => entry != _section).Select(static entry => entry.Key.CanonicalForm + entry.Value.CanonicalForm)
            .Concat(items.Select(static item => item.CanonicalForm));

    private int? FindCommaAfter(YamlSpan item) =>
        CommaPattern().Match(_text, item.End) is { Success: true } match ? match.Index + match.Length - 1 : null;

    private int FindDashLine(YamlSpan item) => DashPattern().Match(_text, item.Start).Index;

    // The range of a block scalar includes the line breaks after it.
    private int FindLineEnd(YamlSpan value) =>
        _text.IndexOfAny(['\r', '\n'], _text.AsSpan(0, value.End).TrimEnd().Length) is >= 0 and var end ? end : _text.Length;

    private int FindLineStart(int at) => _text.AsSpan(0, at).LastIndexOf('\n') + 1;

    private string GetIndentation(int at) => new(' ', _text.AsSpan(FindLineStart(at)).IndexOfAnyExcept(' '));

    private string GetSeparator(YamlSpan last) =>
        string.IsNullOrWhiteSpace(_text[FindLineStart(last.Start)..last.Start]) ? $",{_newLine}{GetIndentation(last.Start)}" : ", ";

    private CliException CreateLayoutError() => new(
        ErrorCatalogue.CannotEditConfiguration, ("file", _file), ("problem", "its layout cannot be edited safely; use mbr config edit"));

    [GeneratedRegex(@"\G(?>\s|#.*)*,")]
    private static partial Regex CommaPattern();

    [GeneratedRegex("^ *-", RegexOptions.Multiline | RegexOptions.RightToLeft)]
    private static partial Regex DashPattern();
}
