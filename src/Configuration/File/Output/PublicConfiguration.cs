using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Membership.Settings;
using YamlDotNet.Core;

namespace Membership.Configuration;

/// <summary>Formats a configuration for readers outside the cluster.</summary>
/// <remarks>
/// <see cref="SecretRedactor"/> hides the values that look like secrets. This class shows only the values that the table of keys declares
/// free of them.
/// </remarks>
public static partial class PublicConfiguration
{
    /// <summary>Returns the file without comments, URLs, unknown keys and confidential values. Each line keeps its number.</summary>
    /// <returns>Null if the text is not YAML.</returns>
    public static string? FormatFile(string text)
    {
        YamlSpan root;
        try
        {
            root = YamlSpan.Read(text);
        }
        catch (YamlException)
        {
            return null;
        }

        var (result, at) = (new StringBuilder(), 0);
        foreach (var (span, isPublic) in Classify(root, new ValueShape.Map(ConfigurationKeys.Root)))
        {
            if (span.End <= span.Start) continue;
            // A block scalar may have a comment in its first line.
            var source = text[span.Start..span.End];
            result.Append(KeepPunctuation(text[at..span.Start]))
                .Append(isPublic && !source.Contains('\n') ? source : InlineSecrets.Placeholder + new string('\n', source.Count('\n')));
            at = span.End;
        }

        return result.Append(KeepPunctuation(text[at..])).ToString();
    }

    /// <summary>Lists the errors and warnings without their texts, which may quote any value, and the effective numbers.</summary>
    public static IEnumerable<string> FormatCheck(ConfigurationResult result) =>
    [
        .. result.Errors.Select(static each => $"{each.File}:{each.Line}:{each.Column}: error"),
        .. result.Warnings.Select(static each => $"{each.File}:{each.Line}:{each.Column}: warning {each.Kind.Name}"),
        .. from setting in result.Configuration is { } valid ? EffectiveConfiguration.ListSettings(valid) : []
           where setting.Json.Value?.GetValueKind() != JsonValueKind.String
           select $"{setting.Name} = {setting.Shown}",
    ];

    /// <summary>Returns all keys and values in file order.</summary>
    /// <param name="shape">Null for a value that is confidential or unknown.</param>
    private static IEnumerable<(ScalarSpan Span, bool IsPublic)> Classify(YamlSpan value, ValueShape? shape)
    {
        var forms = shape?.Forms ?? [];
        return value switch
        {
            SequenceSpan list => list.Items.SelectMany(item => Classify(item, forms.OfType<ValueShape.List>().FirstOrDefault()?.Item)),
            MappingSpan map => map.Entries.SelectMany(entry => Classify(map, entry, forms)),
            _ => [((ScalarSpan)value, forms.Any(IsScalar) && IsHarmless(((ScalarSpan)value).Text))],
        };

        static bool IsScalar(ValueShape form) => form is not (ValueShape.Map or ValueShape.FreeMap or ValueShape.List);

        static bool IsHarmless(string text) =>
            !text.Contains("://", StringComparison.Ordinal) && SecretRedactor.RedactValue(text, isSecret: false) == text;
    }

    private static IEnumerable<(ScalarSpan Span, bool IsPublic)> Classify(
        MappingSpan map, MappingSpanEntry entry, IEnumerable<ValueShape> forms)
    {
        if (forms.OfType<ValueShape.FreeMap>().FirstOrDefault() is { } free)
            return Classify(entry.Key, ValueShapes.Scalar).Concat(Classify(entry.Value, free.Value));
        var section = forms.OfType<ValueShape.Map>().FirstOrDefault()?.Section;
        var keys = section == ResourceKeys.Common ? ResourceForm.ListKeys(map.GetScalarText("type") ?? "") : section?.Keys ?? [];
        return keys.FirstOrDefault(each => each.Name == (entry.Key as ScalarSpan)?.Text) is { } key
            ? Classify(entry.Value, key.MayHoldSecrets ? null : key.Shape).Prepend(((ScalarSpan)entry.Key, true))
            : Classify(entry.Key, null).Concat(Classify(entry.Value, null));
    }

    /// <summary>Removes comments, tags and further documents from the text between two values.</summary>
    private static string KeepPunctuation(string gap) => NoPunctuationPattern().Replace(gap, "");

    [GeneratedRegex(@"[^-:,?\[\]{}\s].*")]
    private static partial Regex NoPunctuationPattern();
}
