using System.Globalization;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Reads the values of one YAML map as typed settings, and reports every unknown or duplicate key.</summary>
/// <remarks>After an error, each method returns its fallback value, so that the rest of the file is still validated.</remarks>
public sealed class YamlMapBinder
{
    private readonly ConfigurationErrorList _errors;
    private readonly YamlMap _map;
    private readonly Dictionary<string, YamlNode> _values = new(StringComparer.Ordinal);

    /// <param name="path">The key path of the map; empty for the top level.</param>
    /// <param name="known">All keys that are allowed in this map.</param>
    public YamlMapBinder(YamlMap map, string path, ConfigurationErrorList errors, params string[] known)
    {
        _map = map;
        _errors = errors;
        Path = path;
        string[]? missing = null;   // the allowed keys that are absent: candidates for a mistyped key
        foreach (var (key, value) in map.Entries)
        {
            if (!known.Contains(key.Text))
                ReportUnknownKey(key, known, missing ??= [.. known.Except(map.Entries.Select(entry => entry.Key.Text))]);
            else if (!_values.TryAdd(key.Text, value))
                errors.Add(key, PathOf(key.Text), $"is defined twice, first on line {_values[key.Text].Line}. Delete one of them.");
        }
    }

    /// <summary>Creates a binder whose keys, with their ranges and defaults, come from the table.</summary>
    internal YamlMapBinder(
        YamlMap map, string path, ConfigurationErrorList errors, KeySection section, IEnumerable<string>? alsoKnown = null)
        : this(map, path, errors, [.. section.Keys.Select(static key => key.Name).Union(alsoKnown ?? [])]) => Sections.Add(section);

    /// <summary>
    /// Parses a file and returns a binder for its top-level map. Reports an error and returns null if the file is not a YAML map.
    /// </summary>
    /// <param name="bytes">The contents of the file.</param>
    /// <param name="exampleLine">An example of a valid first line, for the error message.</param>
    /// <param name="known">All keys that are allowed at the top level.</param>
    public static YamlMapBinder? FromFile(
        ReadOnlySpan<byte> bytes, ConfigurationErrorList errors, string exampleLine, params string[] known)
    {
        var root = YamlReader.Read(bytes, errors);
        if (root is YamlMap map) return new YamlMapBinder(map, "", errors, known);
        if (root is not null)
            errors.Add(root, "", $"the file is {root.Kind}, but must be a map. Start it with a line such as {exampleLine}.");
        return null;
    }

    /// <summary>The key path of this map in the file.</summary>
    public string Path { get; }

    internal YamlMap Map => _map;

    /// <summary>The errors and warnings of the file.</summary>
    public ConfigurationErrorList Errors => _errors;

    /// <summary>The parts of the table that describe this map. A resource has two: that of all types, and that of its own.</summary>
    internal List<KeySection> Sections { get; } = [];

    /// <summary>Returns the full path of a key in this map.</summary>
    public string PathOf(string key) => (Path.Length == 0 ? "" : $"{Path}.") + FormatKey(key);

    /// <summary>Returns a key as part of a path. After a typo such as <c>PGPASSWORD=x</c>, the key contains a password.</summary>
    public static string FormatKey(string key) =>
        Printable.Escape(key.AsSpan().ContainsAny("=: ") ? InlineSecrets.Redact(key) : key);   // Matching every key would allocate much.

    /// <summary>Returns the value of a key, or null if the key is absent.</summary>
    public YamlNode? Find(string key) => _values.GetValueOrDefault(key);

    /// <summary>Returns the source location for errors about a key: its value, or this map if the key is absent.</summary>
    public YamlNode LocationOf(string key) => Find(key) ?? _map;

    /// <summary>Reports an error about a key's value.</summary>
    public void AddError(string key, string text) => _errors.Add(LocationOf(key), PathOf(key), text);

    /// <summary>Reports a warning about a key's value.</summary>
    public void AddWarning(WarningKind kind, string key, string text) => _errors.AddWarning(kind, LocationOf(key), PathOf(key), text);

    /// <summary>Returns the value of a key like <see cref="Find"/>, and reports an error if the key is absent.</summary>
    public YamlNode? Require(string key, string remedy)
    {
        var node = Find(key);
        if (node is null) _errors.Add(_map, PathOf(key), $"is missing. {remedy}");
        return node;
    }

    /// <summary>Reads a key as a string. Returns null if the key is absent, or after reporting that the value is not a scalar.</summary>
    public string? ReadString(string key, string expected, string remedy) =>
        Find(key) is { } node ? ReadScalar(node, PathOf(key), expected, remedy) : null;

    /// <summary>Returns the text of a scalar node. Reports an error and returns null for any other node.</summary>
    public string? ReadScalar(YamlNode node, string path, string expected, string remedy)
    {
        if (node is YamlScalar scalar && (scalar.IsQuoted || scalar.Text.Length > 0)) return scalar.Text;
        _errors.Add(node, path, $"is {node.Kind}, but must be {expected}. {remedy}");
        return null;
    }

    /// <summary>
    /// Reads a key as a file path and resolves it against <paramref name="directory"/>. Returns null if the key is absent, or after
    /// reporting an invalid value.
    /// </summary>
    public string? ReadFilePath(string key, string directory, string remedy, string expected = "the name of a file")
    {
        if (ReadString(key, expected, remedy) is not { } text) return null;
        if (text.Length > 0) return System.IO.Path.GetFullPath(text, directory);
        AddError(key, $"is \"\", but must be {expected}. {remedy}");
        return null;
    }

    /// <summary>Reads a key whose value must be one of the given keywords.</summary>
    public T ReadChoice<T>(string key, T fallback, params (string Word, T Meaning)[] choices)
    {
        var all = JoinWithOr(choices.Select(c => c.Word));
        if (ReadString(key, all, "Use one of these values.") is not { } text) return fallback;
        foreach (var (word, meaning) in choices)
        {
            if (word == text) return meaning;
        }
        var nearest = SpellingSuggester.FindClosest(text, choices.Select(c => c.Word));
        AddError(
            key,
            $"is {Printable.Quote(text)}, but must be {all}. "
            + $"{(nearest is null ? "Use one of these values." : $"Did you mean {nearest}?")}");
        return fallback;
    }

    /// <summary>Reads a key as a boolean, written as true or false.</summary>
    public bool ReadBool(string key, bool fallback) =>
        (Find(key) as YamlScalar)?.Flag ?? ReadChoice(key, fallback, ("true", true), ("false", false));

    /// <summary>Reads a key as an integer within the given range.</summary>
    public long ReadNumber(string key, long min, long max, long fallback) =>
        Find(key) is { } node ? ReadNumber(node, PathOf(key), min, max, fallback) : fallback;

    /// <summary>Reads a YAML node as an integer within the given range.</summary>
    public long ReadNumber(YamlNode node, string path, long min, long max, long fallback)
    {
        var range = string.Create(CultureInfo.InvariantCulture, $"a whole number from {min} to {max}");
        if (ReadScalar(node, path, range, "Use a number in this range.") is not { } text) return fallback;
        var plain = text.Length > 0 && text.AsSpan().TrimStart('-').IndexOfAnyExceptInRange('0', '9') < 0;
        if (plain && long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) && number >= min
            && number <= max)
            return number;
        _errors.Add(node, path, $"is {Printable.Quote(text)}, but must be {range}. Use a number in this range.");
        return fallback;
    }

    /// <summary>Reads a key as a duration with a unit, within the given range.</summary>
    public TimeSpan ReadDuration(string key, TimeSpan min, TimeSpan max, TimeSpan fallback) =>
        ReadWithUnit(key, min, max, fallback, Units.TryParseDuration, Units.Format, "a duration with a unit", "Examples: 250ms or 1s.");

    /// <summary>Reads a key as a size with a unit, within the given range.</summary>
    public long ReadSize(string key, long min, long max, long fallback) =>
        ReadWithUnit(key, min, max, fallback, Units.TryParseSize, Units.Format, "a size with a unit", "Examples: 64KiB or 16MiB.");

    /// <summary>
    /// Returns a binder for a nested map. Returns null if the key is absent, or after reporting that the value is not a map.
    /// </summary>
    public YamlMapBinder? ReadMap(string key, string remedy, params string[] known) =>
        Find(key) is { } node ? ReadMap(node, PathOf(key), remedy, known) : null;

    /// <summary>Returns a binder for a map node. Reports an error and returns null for any other node.</summary>
    public YamlMapBinder? ReadMap(YamlNode node, string path, string remedy, params string[] known)
    {
        if (node is YamlMap map) return new YamlMapBinder(map, path, _errors, known);
        _errors.Add(node, path, $"is {DescribeValue(node)}, but must be a map. {remedy}");
        return null;
    }

    /// <summary>Reads a key as a list. The result is empty if the key is absent or an error was reported.</summary>
    public IReadOnlyList<YamlNode> ReadList(string key, string remedy) => Find(key) is { } node ? ReadList(node, PathOf(key), remedy) : [];

    /// <summary>
    /// Reads a key as a list of strings, each with its source location. Reports an error for each item that is not a string.
    /// </summary>
    public IEnumerable<(string Text, YamlNode LocationOf, string Path)> ReadStrings(
        string key, string remedy, string expected, string itemRemedy)
    {
        var items = ReadList(key, remedy);
        for (var i = 0; i < items.Count; i++)
        {
            var path = $"{PathOf(key)}[{i}]";
            if (ReadScalar(items[i], path, expected, itemRemedy) is { } text) yield return (text, items[i], path);
        }
    }

    /// <summary>Reads a list of strings like <see cref="ReadStrings"/>, but also accepts a single string without brackets.</summary>
    public IEnumerable<(string Text, YamlNode LocationOf, string Path)> ReadStringOrStrings(string key, string expected, string remedy)
    {
        if (Find(key) is YamlList) return ReadStrings(key, remedy, expected, remedy);
        return ReadString(key, expected, remedy) is { } text ? [(text, LocationOf(key), PathOf(key))] : [];
    }

    /// <summary>Reads a key as a map with user-defined keys. The result is empty if the key is absent or an error was reported.</summary>
    public IReadOnlyList<YamlEntry> ReadEntries(string key, string remedy)
    {
        var node = Find(key);
        if (node is YamlMap map) return map.Entries;
        if (node is not null) AddError(key, $"is {DescribeValue(node)}, but must be a map. {remedy}");
        return [];
    }

    private IReadOnlyList<YamlNode> ReadList(YamlNode node, string path, string remedy)
    {
        if (node is YamlList list) return list.Items;
        _errors.Add(node, path, $"is {DescribeValue(node)}, but must be a list. {remedy}");
        return [];
    }

    private delegate bool TryParse<T>(string text, out T value);

    private T ReadWithUnit<T>(
        string key, T min, T max, T fallback, TryParse<T> tryParse, Func<T, string> format, string expected, string remedy)
        where T : IComparable<T>
    {
        if (ReadString(key, expected, remedy) is not { } text) return fallback;
        // A fallback outside the range stands for "not set".
        var orDelete = fallback.CompareTo(min) < 0 ? "or delete the line." : $"or delete the line (default {format(fallback)}).";
        if (!tryParse(text, out var value)) AddError(key, $"is {Printable.Quote(text)}, but must be {expected}. {remedy}");
        else if (value.CompareTo(min) < 0)
            AddError(key, $"is {text}, below the minimum of {format(min)}. Raise it, {orDelete}");
        else if (value.CompareTo(max) > 0)
            AddError(key, $"is {text}, above the maximum of {format(max)}. Lower it, {orDelete}");
        else return value;
        return fallback;
    }

    private void ReportUnknownKey(YamlScalar key, string[] known, string[] missing) => _errors.Add(key, PathOf(key.Text), () =>
    {
        var nearest = SpellingSuggester.FindClosest(key.Text, missing) ?? SpellingSuggester.FindClosest(key.Text, known);
        var remedy = nearest is null ? $"Valid keys here: {string.Join(", ", known)}." : $"Did you mean {nearest}?";
        return $"is not a known key. {remedy}";
    });

    private static string DescribeValue(YamlNode node) =>
        node is YamlScalar { Text.Length: > 0 } scalar ? Printable.Quote(scalar.Text) : node.Kind;

    public static string JoinWithOr(IEnumerable<string> words)
    {
        string[] all = [.. words];
        return all.Length == 1 ? all[0] : $"{string.Join(", ", all[..^1])} or {all[^1]}";
    }
}
