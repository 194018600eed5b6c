using System.Text;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Parses the keys that several resource types have: commands, environment variables, accounts and interfaces.</summary>
internal static class SharedResourceKeys
{
    /// <summary>
    /// Parses a command given as a list of program and arguments. Returns null if the key is absent or has no usable entries.
    /// </summary>
    public static List<string>? ReadCommand(YamlMapBinder map, string key, string example)
    {
        if (map.Find(key) is null) return null;
        var remedy = $"Use a list with one entry per argument, such as {key}: {example}. No shell is involved.";
        List<string> words = [];
        foreach (var (text, at, path) in map.ReadStrings(key, remedy, "a command argument", "Use \"\" for an empty argument."))
        {
            if (!IsValidProcessArgument(text))
                map.Errors.Add(at, path, () =>
                    $"is {Printable.Quote(text)}, which contains a character that cannot be passed to a program. Remove the character.");
            else if (words.Count == 0 && !IsAbsoluteFilePath(text))
                map.Errors.Add(
                    at, path, () => $"is {Printable.Quote(text)}, but must be the absolute path of a program. Example: /usr/bin/report.");
            words.Add(text);
        }
        if (map.Find(key) is YamlList { Items.Count: 0 })
            map.AddError(key, $"is an empty list, but must contain a program and its arguments. {remedy}");
        return words.Count == 0 ? null : words;
    }

    /// <summary>Returns the variables in the order of their names, or null if there are none.</summary>
    public static SortedDictionary<string, string>? ReadEnvironment(YamlMapBinder map)
    {
        SortedDictionary<string, string> variables = new(StringComparer.Ordinal);
        foreach (var (key, value) in map.ReadEntries("environment", "Example: environment: { LANG: C.UTF-8 }."))
        {
            var path = $"{map.PathOf("environment")}.{YamlMapBinder.FormatKey(key.Text)}";
            var isName = key.Text.Length > 0 && !char.IsAsciiDigit(key.Text[0])
                && key.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_');
            if (!isName)
                map.Errors.Add(
                    key, path,
                    "is not a valid environment variable name. Use only letters, digits and underscores, and do not start with a digit.");
            else if (map.ReadScalar(value, path, "a string", "Use \"\" for an empty value.") is not { } text) continue;
            else if (!IsValidProcessArgument(text))
                map.Errors.Add(value, path, "contains a character that cannot be passed to a program. Remove the character.");
            else if (!variables.TryAdd(key.Text, text)) map.Errors.Add(key, path, "is defined twice. Delete one of them.");
        }
        return variables.Count == 0 ? null : variables;
    }

    /// <summary>Parses the key <c>user</c> or <c>group</c>. The keeper looks the account up, because each node has its own.</summary>
    public static string? ReadAccount(YamlMapBinder map, string key)
    {
        var (form, remedy) = ($"the name or numeric id of a {key}", $"Example: {key}: www-data.");
        if (map.ReadString(key, form, remedy) is not { } name) return null;
        if (!HostAccounts.IsValidName(name)) map.AddError(key, $"is {Printable.Quote(name)}, but must be {form}. {remedy}");
        return name;
    }

    /// <summary>Returns the ids of the nodes in <c>run_on</c>, in ascending order, or null for all nodes.</summary>
    public static List<uint>? ReadRunOn(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes) =>
        ConfigurationReader.ReadNodeNames(map, "run_on", nodes) is [_, ..] chosen
            ? [.. chosen.Select(static node => (uint)node.Value).Order()]
            : null;

    public static string? ReadInterface(YamlMapBinder map)
    {
        const string Form = "the name of a network interface";
        const string Remedy = "Use a name such as eth0, or delete the line to select the interface from the routing table.";
        if (map.ReadString("interface", Form, Remedy) is not { } name) return null;
        var isName = name.Length is >= 1 and <= ConfigurationLimits.InterfaceNameLengthMax && name is not ("." or "..")
            && name.All(c => char.IsAscii(c) && !char.IsControl(c) && c is not (' ' or '/' or ':'));
        if (!isName) map.AddError("interface", $"is {Printable.Quote(name)}, but must be {Form}. {Remedy}");
        return name;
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
