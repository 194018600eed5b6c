using Membership.Configuration;
using YamlDotNet.Core;

namespace Membership.Changes.Editing;

/// <summary>Edits the text of a configuration file, and keeps all other content, comments and formatting. Immutable; does no I/O.</summary>
/// <remarks>
/// A path names a key in a map, and an item's <c>name</c> in a list, as in <c>resources, web, health, http</c>. Each result is parsed
/// again, so an unusual layout leads to a <see cref="ChangeException"/> and never to a change of another value.
/// </remarks>
public sealed class YamlEditor
{
    private readonly YamlText _source;

    /// <param name="file">The file's name, for error messages.</param>
    /// <param name="text">The file's content, without a byte order mark.</param>
    public YamlEditor(string file, string text)
    {
        File = file;
        try
        {
            Root = YamlSpan.Read(text) as MappingSpan ?? throw CreateError("its top level is not a YAML mapping");
        }
        catch (YamlException error)
        {
            throw CreateError($"line {error.Start.Line} is not valid YAML: {error.Message}");
        }

        _source = new YamlText(text, Root);
    }

    public string File { get; }

    public string Text => _source.Text;

    public MappingSpan Root { get; }

    public static ScalarSpan CreateScalar(string text) => new(text, ScalarStyle.Any, 0, 0);

    public static SequenceSpan CreateList(IEnumerable<YamlSpan> items) => new([.. items], IsFlow: true, 0, 0);

    public static MappingSpan CreateMap(IEnumerable<(string Key, YamlSpan Value)> entries) =>
        new([.. entries.Select(static each => new MappingSpanEntry(CreateScalar(each.Key), each.Value))], IsFlow: true, 0, 0);

    /// <summary>Returns the value at a path, or null.</summary>
    public YamlSpan? Find(IEnumerable<string> path) => path.Aggregate<string, YamlSpan?>(Root, FindChild);

    /// <summary>Returns the names of the items in a top-level list.</summary>
    public List<string?> ListNames(string list) => [.. ((Root.Find(list) as SequenceSpan)?.Items ?? []).Select(GetName)];

    /// <summary>Sets a value, or removes the key if the value is null. Missing maps are created.</summary>
    public YamlEditor With(string[] path, YamlSpan? value)
    {
        if (Find(path)?.CanonicalForm == value?.CanonicalForm) return this;
        var parent = Find(path[..^1]);
        if (path.Length == 1 && Root.Entries.Count <= (value is null ? 1 : 0)) throw CreateError("it has no settings");

        // A map that would become empty goes with its last key, and one that is missing comes with its first.
        if (value is null && parent is MappingSpan { Entries.Count: 1 }) return With(path[..^1], null);
        if (parent is not MappingSpan { Entries.Count: > 0 } map)
            return With(path[..^1], CreateMap([(path[^1], value!)]));   // Not null: there is nothing to remove here.

        var (entries, layout) = (map.Entries.ToList(), new MapLayout(_source, map));
        var index = entries.FindIndex(entry => entry.Key is ScalarSpan key && key.Text == path[^1]);
        if (index >= 0) entries.RemoveAt(index);
        if (value is null) return Verify(layout.Remove(index), map, map with { Entries = entries });
        var added = new MappingSpanEntry(CreateScalar(path[^1]), value);
        entries.Insert(index < 0 ? entries.Count : index, added);
        return Verify(index < 0 ? layout.Append(added) : layout.Replace(map.Entries[index], value), map, map with { Entries = entries });
    }

    /// <summary>Appends an item on one line to a top-level list, which is created if necessary.</summary>
    public YamlEditor WithItem(string list, MappingSpan item) => Root.Find(list) is null
        ? With([list], new SequenceSpan([item], IsFlow: false, 0, 0))
        : Insert(list, item, static (layout, added) => layout.FormatItem(added), null);

    /// <summary>Adds an item with the layout of the list's last one.</summary>
    /// <param name="replaced">Comment lines in a block list whose place the item takes, or null to append it.</param>
    public YamlEditor WithItemLikeLast(string list, MappingSpan item, Range? replaced) =>
        Insert(list, item, static (layout, added) => layout.FormatLikeLast(added), replaced);

    /// <summary>Removes the item at an index from a top-level list.</summary>
    /// <param name="comment">A comment that takes its place in a block list, or null.</param>
    public YamlEditor WithoutItem(string list, int index, string? comment = null)
    {
        var (section, layout) = OpenList(list);
        return Verify(layout.Remove(index, comment), section.Value, CreateList(layout.Items.Where((_, each) => each != index)));
    }

    internal ChangeException CreateError(string problem) => new(ChangeError.CannotEdit, problem, File);

    private static string? GetName(YamlSpan item) => (item as MappingSpan)?.GetScalarText("name");

    private static YamlSpan? FindChild(YamlSpan? parent, string name) => parent switch
    {
        MappingSpan map => map.Find(name),
        SequenceSpan list => list.Items.FirstOrDefault(item => GetName(item) == name),
        _ => null,
    };

    /// <summary>The order of keys has no meaning, and a copied layout has its own.</summary>
    internal static string Describe(YamlSpan value, YamlSpan? old = null, YamlSpan? next = null) => value switch
    {
        _ when ReferenceEquals(value, old) && next is not null => Describe(next),
        MappingSpan map => $"{{{string.Join(',', map.Entries.Select(each => each.Key.CanonicalForm + Describe(each.Value, old, next))
            .Order(StringComparer.Ordinal))}}}",
        SequenceSpan list => $"[{string.Join(',', list.Items.Select(item => Describe(item, old, next)))}]",
        _ => value.CanonicalForm,
    };

    private (MappingSpanEntry Section, ListLayout Layout) OpenList(string list)
    {
        var section = Root.Entries.First(entry => entry.Key is ScalarSpan key && key.Text == list);
        return section.Value is SequenceSpan or ScalarSpan { Text: "" or "null" or "~" }
            ? (section, new ListLayout(_source, section, Root.IsFlow))
            : throw CreateError($"{list} is not a list");
    }

    private YamlEditor Insert(string list, MappingSpan item, Func<ListLayout, YamlSpan, string> format, Range? replaced)
    {
        var (section, layout) = OpenList(list);
        var (items, formatted) = (layout.Items.ToList(), format(layout, item));
        items.Insert(replaced is { } range ? items.Count(each => each.Start < range.Start.Value) : items.Count, item);
        var text = replaced is { Start: var start, End: var end } ? Text[..start] + formatted + Text[end..] : layout.Append(formatted);
        return Verify(text, section.Value, CreateList(items));
    }

    private YamlEditor Verify(string text, YamlSpan old, YamlSpan next)
    {
        const string Unsafe = "its layout cannot be edited safely, and must be changed by hand";
        try
        {
            var after = new YamlEditor(File, text);
            if (Describe(after.Root) == Describe(Root, old, next)) return after;
        }
        catch (ChangeException error)
        {
            throw new ChangeException(ChangeError.CannotEdit, Unsafe, File, error);
        }

        throw CreateError(Unsafe);
    }
}
