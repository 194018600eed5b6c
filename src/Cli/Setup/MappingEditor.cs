using Membership.Configuration;

namespace Membership.Cli.Setup;

/// <summary>Changes one key of a YAML mapping, in flow or block style, and leaves the rest of the text as it is.</summary>
internal static class MappingEditor
{
    /// <summary>Replaces the value of a key, or appends the key. The value must be YAML on one line.</summary>
    public static string Set(string text, MappingSpan map, string key, string value)
    {
        if (map.Find(key) is { } old) return $"{text[..old.Start]}{(old.Start == old.End ? " " : "")}{value}{text[old.End..]}";
        if (map.Entries is not [var first, ..]) return text.Insert(map.Start + 1, $" {key}: {value} ");
        var end = map.Entries[^1].Value.End;
        if (map.IsFlow) return text.Insert(end, $", {key}: {value}");
        var indentation = new string(' ', first.Key.Start - FindLineStart(text, first.Key.Start));
        var newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        return text.Insert(FindLineEnd(text, end - 1), $"{newLine}{indentation}{key}: {value}");
    }

    /// <summary>Removes a key, if it is present, from a mapping that also has other keys.</summary>
    public static string Remove(string text, MappingSpan map, string key)
    {
        var index = map.Entries.ToList().FindIndex(entry => entry.Key is ScalarSpan name && name.Text == key);
        if (index < 0) return text;
        var (start, end) = (map.Entries[index].Key.Start, map.Entries[index].Value.End);
        if (index == 0) return text[..start] + text[map.Entries[1].Key.Start..];
        if (map.IsFlow) return text[..map.Entries[index - 1].Value.End] + text[end..];
        return text[..(FindLineStart(text, start) - 1)].TrimEnd('\r') + text[FindLineEnd(text, end - 1)..];
    }

    private static int FindLineStart(string text, int at) => text.AsSpan(0, at).LastIndexOf('\n') + 1;

    private static int FindLineEnd(string text, int at) =>
        text.AsSpan(at).IndexOfAny('\r', '\n') is >= 0 and var length ? at + length : text.Length;
}
