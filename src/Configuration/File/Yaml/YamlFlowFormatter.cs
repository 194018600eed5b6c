using System.Text.RegularExpressions;

namespace Membership.Configuration;

/// <summary>Writes values of the configuration file.</summary>
public static partial class YamlFlowFormatter
{
    /// <summary>Formats a value on one line, as YAML in flow style or as JSON.</summary>
    public static string Format(YamlSpan value, bool asJson) => value switch
    {
        MappingSpan map =>
            $"{{ {string.Join(", ", map.Entries.Select(entry => $"{Format(entry.Key, asJson)}: {Format(entry.Value, asJson)}"))} }}",
        SequenceSpan list => $"[{string.Join(", ", list.Items.Select(item => Format(item, asJson)))}]",
        ScalarSpan { NeedsQuotes: false, Text: var text } when (asJson ? JsonLiteralPattern() : PlainPattern()).IsMatch(text) => text,
        _ => $"\"{string.Concat(((ScalarSpan)value).Text.Select(EscapeCharacter))}\"",
    };

    private static string EscapeCharacter(char character) =>
        character is '"' or '\\' ? $"\\{character}"
        : char.IsControl(character) || (char.IsSeparator(character) && character != ' ') ? $"\\u{(int)character:x4}"
        : $"{character}";

    [GeneratedRegex(@"^(?!(null|Null|NULL)\z)-{0,2}[A-Za-z0-9/_][A-Za-z0-9/._@=-]*\z")]
    private static partial Regex PlainPattern();

    [GeneratedRegex(@"^(true|false|0|[1-9][0-9]{0,8})\z")]
    private static partial Regex JsonLiteralPattern();
}
