using Membership.Node;

namespace Membership.Configuration;

/// <summary>Reads the keys of a map with the range and the default that the table of keys gives them.</summary>
/// <remarks>A <c>fallback</c> argument is for a default that depends on other keys.</remarks>
internal static class TableReading
{
    public static bool Declares(this YamlMapBinder map, string key) => map.Sections.Exists(section => section.Find(key) is not null);

    public static bool ReadFlag(this YamlMapBinder map, string key) => map.ReadBool(key, map.GetKey(key).Default is true);

    public static long ReadNumber(this YamlMapBinder map, string key, long? fallback = null)
    {
        var (min, max) = map.GetShape<ValueShape.Number>(key);
        return map.ReadNumber(key, min, max, fallback ?? map.GetInteger(key) ?? 0);
    }

    public static long ReadSize(this YamlMapBinder map, string key)
    {
        var (min, max) = map.GetShape<ValueShape.Size>(key);
        return map.ReadSize(key, min, max, map.GetInteger(key) ?? max);
    }

    public static TimeSpan ReadDuration(this YamlMapBinder map, string key, TimeSpan? fallback = null)
    {
        var (min, max) = map.GetShape<ValueShape.Duration>(key);
        return map.ReadDuration(key, min, max, fallback ?? map.GetKey(key).Default as TimeSpan? ?? min);
    }

    public static int ReadMilliseconds(this YamlMapBinder map, string key, TimeSpan? fallback = null) =>
        (int)map.ReadDuration(key, fallback).TotalMilliseconds;

    /// <summary>Returns null unless the file sets the key.</summary>
    public static int? ReadMillisecondsIfSet(this YamlMapBinder map, string key) =>
        map.Find(key) is null ? null : map.ReadMilliseconds(key);

    /// <summary>Returns null unless the file sets the key.</summary>
    public static int? ReadNumberIfSet(this YamlMapBinder map, string key) => map.Find(key) is null ? null : (int)map.ReadNumber(key);

    /// <summary>Returns one of the key's words, its default, or an empty string if it has none.</summary>
    public static string ReadWord(this YamlMapBinder map, string key, string? fallback = null) => map.ReadChoice(
        key, fallback ?? map.GetDefaultText(key), [.. map.GetShape<ValueShape.Choice>(key).Words.Select(static word => (word, word))]);

    /// <summary>Reads a key whose words are the names of an enum's members in kebab case.</summary>
    public static T ReadEnum<T>(this YamlMapBinder map, string key, T? fallback = null)
        where T : struct, Enum
    {
        var word = map.ReadWord(key, fallback is { } value ? NodeEventFormatter.FormatEnumName(value) : null);
        return Enum.GetValues<T>().First(each => NodeEventFormatter.FormatEnumName(each) == word);
    }

    public static string GetDefaultText(this YamlMapBinder map, string key) => map.GetKey(key).Default as string ?? "";

    /// <summary>Returns a binder for a nested map. Returns null if the key is absent, or after reporting that it is not a map.</summary>
    public static YamlMapBinder? ReadSection(this YamlMapBinder map, string key, string remedy) =>
        map.Find(key) is { } node ? map.ReadSection(node, map.PathOf(key), remedy, map.GetShape<ValueShape.Map>(key).Section) : null;

    /// <summary>Returns a binder for a map node. Reports an error and returns null for any other node.</summary>
    public static YamlMapBinder? ReadSection(
        this YamlMapBinder map, YamlNode node, string path, string remedy, KeySection section, IEnumerable<string>? alsoKnown = null) =>
        node is YamlMap nested ? new YamlMapBinder(nested, path, map.Errors, section, alsoKnown) : map.ReadMap(node, path, remedy);

    private static ConfigurationKey GetKey(this YamlMapBinder map, string key) =>
        map.Sections.Select(section => section.Find(key)).FirstOrDefault(static found => found is not null)
        ?? throw new InvalidOperationException($"the table of keys lacks {map.PathOf(key)}");

    private static T GetShape<T>(this YamlMapBinder map, string key) => map.GetKey(key).Shape.Forms.OfType<T>().Single();

    private static long? GetInteger(this YamlMapBinder map, string key) => map.GetKey(key).Default switch
    {
        int small => small,
        var other => other as long?,
    };
}
