using System.Text;
using System.Text.Json.Nodes;

namespace Membership.Configuration;

/// <summary>Parses the keys that several resource types have: commands, environment variables and timeouts.</summary>
internal static class SharedResourceKeys
{
    /// <summary>The keys of a type with periodic checks.</summary>
    public static readonly string[] CheckKeys = ["health", "check", "check_command", "check_timeout", "start_timeout"];

    public static readonly TimeSpan DefaultCheckInterval = TimeSpan.FromSeconds(10);
    public static readonly TimeSpan DefaultStartTimeout = TimeSpan.FromSeconds(60);

    public static (TimeSpan Interval, TimeSpan Timeout) ReadCheckTimes(YamlMapBinder map)
    {
        var interval = map.ReadDuration("check", TimeSpan.FromSeconds(1), TimeSpan.FromHours(1), DefaultCheckInterval);
        return (interval, map.ReadDuration("check_timeout", TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1), interval));
    }

    /// <summary>
    /// Parses the check interval and the timeouts of a resource type that has its own status query: systemd, script, mount or container.
    /// </summary>
    public static void ReadServiceTimeouts(YamlMapBinder map, JsonObject settings)
    {
        var (interval, timeout) = ReadCheckTimes(map);
        settings["check_interval_ms"] = (long)interval.TotalMilliseconds;
        settings["check_timeout_ms"] = (long)timeout.TotalMilliseconds;
        ReadStartTimeout(map, settings);
    }

    public static void ReadStartTimeout(YamlMapBinder map, JsonObject settings)
    {
        if (map.Find("start_timeout") is null) return;
        settings["start_timeout_ms"] = (long)map.ReadDuration(
            "start_timeout", TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1), DefaultStartTimeout).TotalMilliseconds;
    }

    /// <summary>
    /// Parses a command given as a list of program and arguments. Returns null if the key is absent or has no usable entries.
    /// </summary>
    public static JsonArray? ReadCommand(ConfigurationErrorList errors, YamlMapBinder map, string key, string example)
    {
        if (map.Find(key) is null) return null;
        var remedy = $"Use a list with one entry per argument, such as {key}: {example}. No shell is involved.";
        var words = new JsonArray();
        foreach (var (text, at, path) in map.ReadStrings(key, remedy, "a command argument", "Use \"\" for an empty argument."))
        {
            if (!IsValidProcessArgument(text))
                errors.Add(at, path, () =>
                    $"is {Printable.Quote(text)}, which contains a character that cannot be passed to a program. Remove the character.");
            else if (words.Count == 0 && !IsAbsoluteFilePath(text))
                errors.Add(
                    at, path, () => $"is {Printable.Quote(text)}, but must be the absolute path of a program. Example: /usr/bin/report.");
            words.Add((JsonNode?)JsonValue.Create(text));
        }
        if (map.Find(key) is YamlList { Items.Count: 0 })
            map.AddError(key, $"is an empty list, but must contain a program and its arguments. {remedy}");
        return words.Count == 0 ? null : words;
    }

    public static JsonObject ReadEnvironment(ConfigurationErrorList errors, YamlMapBinder map)
    {
        SortedDictionary<string, string> variables = new(StringComparer.Ordinal);
        foreach (var (key, value) in map.ReadEntries("environment", "Example: environment: { LANG: C.UTF-8 }."))
        {
            var path = $"{map.PathOf("environment")}.{Printable.Escape(key.Text)}";
            var isName = key.Text.Length > 0 && !char.IsAsciiDigit(key.Text[0])
                && key.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_');
            if (!isName)
                errors.Add(
                    key, path,
                    "is not a valid environment variable name. Use only letters, digits and underscores, and do not start with a digit.");
            else if (map.ReadScalar(value, path, "a string", "Use \"\" for an empty value.") is not { } text) continue;
            else if (!IsValidProcessArgument(text))
                errors.Add(value, path, "contains a character that cannot be passed to a program. Remove the character.");
            else if (!variables.TryAdd(key.Text, text)) errors.Add(key, path, "is defined twice. Delete one of them.");
        }
        return new JsonObject(variables.Select(each => new KeyValuePair<string, JsonNode?>(each.Key, each.Value)));
    }

    public static bool IsAbsoluteFilePath(string text) => Path.IsPathRooted(text) && !text.EndsWith('/');

    /// <summary>
    /// Returns true if the text can be passed to a program: it contains no NUL, which would truncate it, and no unpaired surrogate.
    /// </summary>
    public static bool IsValidProcessArgument(string text)
    {
        for (var rest = text.AsSpan(); !rest.IsEmpty;)
        {
            if (rest[0] == '\0' || Rune.DecodeFromUtf16(rest, out _, out var length) != System.Buffers.OperationStatus.Done) return false;
            rest = rest[length..];
        }
        return true;
    }
}
