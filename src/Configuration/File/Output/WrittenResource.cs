using YamlDotNet.Core;

namespace Membership.Configuration;

/// <summary>A resource as it is written in a file, without defaults.</summary>
/// <param name="Settings">The keys other than name and type, with keys and values in the form of <c>mbr resource set</c>.</param>
public sealed record WrittenResource(string Name, string Type, IReadOnlyList<KeyValuePair<string, string>> Settings)
{
    /// <summary>Lists the resources of a file, which need not be valid. The list is empty if the text is not YAML.</summary>
    public static IReadOnlyList<WrittenResource> ListAll(string file) => [.. ListItems(file).Select(static item => From(item, Format))];

    /// <summary>Lists the same resources as <see cref="ListAll"/>, with their passwords hidden.</summary>
    public static IReadOnlyList<WrittenResource> ListRedacted(string file) =>
        [.. ListItems(file).Select(static item => Redact(item, Format))];

    /// <summary>Returns one resource of a file with its passwords hidden, or null if the file does not have it.</summary>
    /// <remarks>The values that may hold others are marked as <see cref="ConfidentialText"/>.</remarks>
    public static WrittenResource? FindRedacted(string file, string name) =>
        ListItems(file).FirstOrDefault(item => item.GetScalarText("name") == name) is { } found ? Redact(found, FormatMarked) : null;

    private static WrittenResource Redact(MappingSpan item, Func<ConfigurationKey?, YamlSpan, string> format) =>
        From((MappingSpan)FileSecrets.Redact(item), format);

    private static IEnumerable<MappingSpan> ListItems(string file)
    {
        try
        {
            return ((YamlSpan.Read(file) as MappingSpan)?.Find("resources") as SequenceSpan)?.Items.OfType<MappingSpan>() ?? [];
        }
        catch (YamlException)
        {
            return [];   // The check of the file reports the error.
        }
    }

    private static WrittenResource From(MappingSpan item, Func<ConfigurationKey?, YamlSpan, string> format)
    {
        var type = item.GetScalarText("type") ?? "";
        var settings = Flatten(item, "", ResourceForm.ListKeys(type), format)
            .Where(static setting => setting.Key is not ("name" or "type"));
        return new WrittenResource(item.GetScalarText("name") ?? "", type, [.. settings]);
    }

    /// <summary>Only maps with fixed keys are flattened, because the keys of the others may contain dots.</summary>
    private static IEnumerable<KeyValuePair<string, string>> Flatten(
        MappingSpan map, string prefix, IEnumerable<ConfigurationKey> keys, Func<ConfigurationKey?, YamlSpan, string> format) =>
        map.Entries.SelectMany(entry =>
        {
            var name = (entry.Key as ScalarSpan)?.Text ?? "";
            var key = keys.FirstOrDefault(each => each.Name == name);
            return entry.Value is MappingSpan nested && key?.Shape is ValueShape.Map shape
                ? Flatten(nested, $"{prefix}{name}.", shape.Section.Keys, format)
                : [KeyValuePair.Create(prefix + name, format(key, entry.Value))];
        });

    private static string FormatMarked(ConfigurationKey? key, YamlSpan value) =>
        key is { IsConfidential: false } ? Format(key, value) : ConfidentialText.Mark(Format(key, value));

    private static string Format(ConfigurationKey? _, YamlSpan value) =>
        value is ScalarSpan { Text: [not ('[' or '{' or '"'), ..] and var text } && !text.Any(char.IsControl)
            ? text
            : YamlFlowFormatter.Format(value, asJson: false);
}
