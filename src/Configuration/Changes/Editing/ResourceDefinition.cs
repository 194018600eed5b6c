using System.Text.RegularExpressions;
using Membership.Configuration;
using YamlDotNet.Core;
using static Membership.Changes.Editing.YamlEditor;

namespace Membership.Changes.Editing;

/// <summary>Converts the arguments of <c>resource add</c> into an item of the <c>resources</c> list.</summary>
/// <remarks>Keys and values are left to the daemon to validate. Errors never quote a value, which may be a secret.</remarks>
public static partial class ResourceDefinition
{
    /// <summary>Parses settings of the form KEY=VALUE. Dots in a key nest maps. A value in brackets, braces or quotes is YAML.</summary>
    public static MappingSpan Parse(string name, string type, IEnumerable<string> settings) =>
        Nest([new(["name"], CreateScalar(name)), new(["type"], CreateScalar(type)), .. settings.Select(ParseSetting)], depth: 0);

    /// <summary>Parses such settings into a map that begins with the given key.</summary>
    public static MappingSpan ParseMap(string? firstKey, string firstValue, IEnumerable<string> settings) =>
        Nest([.. firstKey is null ? [] : (Setting[])[new([firstKey], CreateScalar(firstValue))], .. settings.Select(ParseSetting)], 0);

    /// <summary>Parses one setting of the form KEY=VALUE. The index is its position among the arguments.</summary>
    public static Setting ParseSetting(string setting, int index)
    {
        if (setting.Split('=', 2) is not [var key, var value] || !KeyPattern().IsMatch(key))
            throw CreateError(
                setting.StartsWith('-') ? $"unknown option {setting.Split('=')[0]}" : $"setting {index + 1} is not of the form KEY=VALUE");
        if (value is not (['[', .., ']'] or ['{', .., '}'] or ['"', .., '"'])) return new Setting(key.Split('.'), CreateScalar(value));
        var problem = $"the value of {key} is not one YAML list, map or quoted string";
        try
        {
            var parsed = YamlSpan.Read(value);
            return parsed.End == value.Length ? new Setting(key.Split('.'), parsed) : throw CreateError(problem);
        }
        catch (YamlException)
        {
            throw CreateError(problem);
        }
    }

    private static MappingSpan Nest(List<Setting> settings, int depth)
    {
        List<MappingSpanEntry> entries = [];
        foreach (var group in settings.GroupBy(setting => setting.Path[depth]))
        {
            var leaf = group.FirstOrDefault(setting => setting.Path.Length == depth + 1);
            if (leaf is not null && group.Count() > 1) throw CreateError($"{string.Join('.', leaf.Path)} is set twice");
            entries.Add(new MappingSpanEntry(CreateScalar(group.Key), leaf?.Value ?? Nest([.. group], depth + 1)));
        }

        return new MappingSpan(entries, IsFlow: true, 0, 0);
    }

    private static ChangeException CreateError(string problem) => new(ChangeError.BadArgument, problem);

    /// <summary>A value, and the keys that lead to it.</summary>
    public sealed record Setting(string[] Path, YamlSpan Value);

    [GeneratedRegex(@"^\w[\w-]*(\.[\w-]+){0,7}\z")]
    private static partial Regex KeyPattern();
}
