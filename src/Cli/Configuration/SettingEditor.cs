using Membership.Configuration;
using YamlDotNet.Core;

namespace Membership.Cli.Configuration;

/// <summary>Sets or removes one setting in the text of a configuration file, preserving all other content. Does no I/O.</summary>
/// <remarks>A path names a key in a map, and an item's <c>name</c> in a list, as in <c>resources, web, health, http</c>.</remarks>
internal sealed class SettingEditor
{
    private readonly string _file;
    private readonly string _text;
    private readonly MappingSpan _root;

    /// <summary>Parses the text of a valid configuration file. The file name is used in error messages.</summary>
    public SettingEditor(string file, string text)
    {
        (_file, _text) = (file, text);
        try
        {
            _root = YamlSpan.Read(text) as MappingSpan ?? throw CreateLayoutError();
        }
        catch (YamlException)
        {
            throw CreateLayoutError();
        }
    }

    public string Text => _text;

    /// <summary>Returns the value at a path, or null.</summary>
    public YamlSpan? Find(IEnumerable<string> path) => path.Aggregate<string, YamlSpan?>(_root, FindChild);

    /// <summary>Returns an editor for the text with the value, or without the key if the value is null. Missing maps are created.</summary>
    public SettingEditor With(string[] path, YamlSpan? value)
    {
        if (value is null && Find(path) is null) return this;
        var parent = Find(path[..^1]);

        // A map that would become empty goes with its last key, and one that is missing comes with its first.
        if (value is null && parent is MappingSpan { Entries.Count: 1 }) return With(path[..^1], null);
        if (parent is not MappingSpan { Entries.Count: > 0 } map)
            return With(path[..^1], new MappingSpan([CreateEntry(path[^1], value!)], IsFlow: true, 0, 0));   // Not null: see above.

        var index = map.Entries.ToList().FindIndex(entry => entry.Key is ScalarSpan key && key.Text == path[^1]);
        var after = new SettingEditor(
            _file, value is null ? Remove(map, index) : index < 0 ? Append(map, path[^1], value) : Replace(map.Entries[index], value));
        var entries = map.Entries.ToList();
        if (index >= 0) entries.RemoveAt(index);
        if (value is not null) entries.Insert(index < 0 ? entries.Count : index, CreateEntry(path[^1], value));

        // An unusual layout leads to an error, and never to a change of another value.
        var expected = Substitute(_root, map, map with { Entries = entries });
        return after._root.CanonicalForm == expected.CanonicalForm ? after : throw CreateLayoutError();
    }

    private static YamlSpan? FindChild(YamlSpan? parent, string name) => parent switch
    {
        MappingSpan map => map.Find(name),
        SequenceSpan list => list.Items.FirstOrDefault(item => (item as MappingSpan)?.GetScalarText("name") == name),
        _ => null,
    };

    private static MappingSpanEntry CreateEntry(string key, YamlSpan value) => new(new ScalarSpan(key, ScalarStyle.Any, 0, 0), value);

    private static YamlSpan Substitute(YamlSpan node, YamlSpan old, YamlSpan next) => node switch
    {
        _ when ReferenceEquals(node, old) => next,
        MappingSpan map =>
            map with { Entries = [.. map.Entries.Select(entry => entry with { Value = Substitute(entry.Value, old, next) })] },
        SequenceSpan list => list with { Items = [.. list.Items.Select(item => Substitute(item, old, next))] },
        _ => node,
    };

    private string Replace(MappingSpanEntry entry, YamlSpan value) => $"{_text[..entry.Key.End]}: {Format(value)}{_text[EndOf(entry)..]}";

    private string Append(MappingSpan map, string key, YamlSpan value)
    {
        var (entry, last) = ($"{Format(CreateEntry(key, value).Key)}: {Format(value)}", map.Entries[^1]);
        if (map.IsFlow) return _text.Insert(EndOf(last), $", {entry}");
        var indentation = new string(' ', last.Key.Start - FindLineStart(last.Key.Start));
        return _text.Insert(FindLineEnd(last), $"{(_text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n")}{indentation}{entry}");
    }

    private string Remove(MappingSpan map, int index)
    {
        var entry = map.Entries[index];
        if (index == 0) return _text[..entry.Key.Start] + _text[map.Entries[1].Key.Start..];
        return map.IsFlow
            ? _text[..EndOf(map.Entries[index - 1])] + _text[EndOf(entry)..]
            : _text[..FindLineStart(entry.Key.Start)].TrimEnd('\n').TrimEnd('\r') + _text[FindLineEnd(entry)..];
    }

    private string Format(YamlSpan value) => YamlFlowFormatter.Format(value, asJson: _root.IsFlow);

    // The range of a block scalar includes the line breaks after it.
    private int EndOf(MappingSpanEntry entry) => _text.AsSpan(0, entry.Value.End).TrimEnd().Length;

    private int FindLineStart(int at) => _text.AsSpan(0, at).LastIndexOf('\n') + 1;

    private int FindLineEnd(MappingSpanEntry entry) =>
        _text.IndexOfAny(['\r', '\n'], EndOf(entry)) is >= 0 and var end ? end : _text.Length;

    private CliException CreateLayoutError() => new(
        ErrorCatalogue.CannotEditConfiguration, ("file", _file), ("problem", "its layout cannot be edited safely; use mbr config edit"));
}
