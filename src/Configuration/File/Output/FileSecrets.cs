using Membership.Settings;
using YamlDotNet.Core;

namespace Membership.Configuration;

/// <summary>Finds the values of a configuration that are secrets because of the key or the option that precedes them.</summary>
internal static class FileSecrets
{
    private static readonly ILookup<string, ConfigurationKey> KeysWithoutSecrets = ConfigurationKeys.ListSections()
        .SelectMany(static section => section.Keys).Where(static key => !key.MayHoldSecrets).ToLookup(static key => key.Name);

    /// <summary>Returns all keys and values in file order, or null if the text is not YAML.</summary>
    public static List<(ScalarSpan Span, bool IsSecret)>? Classify(string text)
    {
        try
        {
            return [.. Classify(YamlSpan.Read(text), "", isSecret: false)];
        }
        catch (YamlException)
        {
            return null;
        }
    }

    /// <summary>Returns all keys and values of a file that is already parsed. They have a line number, but no range.</summary>
    public static IEnumerable<(ScalarSpan Span, bool IsSecret)> Classify(YamlNode root) => Classify(ToSpan(root), "", isSecret: false);

    /// <summary>Returns a copy of a value in which the secrets are hidden.</summary>
    public static YamlSpan Redact(YamlSpan value)
    {
        var secrets = Classify(value, "", isSecret: false).Where(static each => each.IsSecret).Select(each => each.Span).ToHashSet();
        return Copy(value);

        YamlSpan Copy(YamlSpan part) => part switch
        {
            MappingSpan map =>
                map with { Entries = [.. map.Entries.Select(entry => new MappingSpanEntry(Copy(entry.Key), Copy(entry.Value)))] },
            SequenceSpan list => list with { Items = [.. list.Items.Select(Copy)] },
            ScalarSpan scalar => scalar with { Text = SecretRedactor.RedactValue(scalar.Text, secrets.Contains(scalar)) },
            _ => part,
        };
    }

    /// <summary>Returns true if the name looks like that of a secret, unless the table of keys knows better.</summary>
    /// <param name="parent">The key of the enclosing map.</param>
    /// <remarks>For example, <c>timing.token</c> is a duration, and <c>secret_files</c> maps the names of secrets to paths.</remarks>
    public static bool NamesSecret(string parent, string name) =>
        (parent, name) is ("alerts", "url") or ("headers", _)   // a webhook's token may be anywhere in its URL, or in any header
        || (InlineSecrets.IsSecretName(name) && !KeysWithoutSecrets[parent].Any(key =>
            key.Shape is ValueShape.FreeMap || key.Shape.FindSection()?.Find(name) is { MayHoldSecrets: false }));

    private static YamlSpan ToSpan(YamlNode node) => node switch
    {
        YamlMap map => new MappingSpan(
            [.. map.Entries.Select(static entry => new MappingSpanEntry(ToSpan(entry.Key), ToSpan(entry.Value)))], false, 0, 0),
        YamlList list => new SequenceSpan([.. list.Items.Select(ToSpan)], false, 0, 0),
        _ => new ScalarSpan(((YamlScalar)node).Text, ScalarStyle.Any, 0, 0) { Line = node.Line },
    };

    private static IEnumerable<(ScalarSpan Span, bool IsSecret)> Classify(YamlSpan value, string key, bool isSecret) => value switch
    {
        MappingSpan map => map.Entries.SelectMany(entry =>
        {
            var name = (entry.Key as ScalarSpan)?.Text ?? "";
            return Classify(entry.Key, key, isSecret).Concat(Classify(entry.Value, name, isSecret || NamesSecret(key, name)));
        }),
        SequenceSpan list => list.Items.SelectMany((item, index) =>
            Classify(item, key, isSecret || (index > 0 && InlineSecrets.IsSecretOption((list.Items[index - 1] as ScalarSpan)?.Text)))),
        _ => [((ScalarSpan)value, isSecret)],
    };
}
