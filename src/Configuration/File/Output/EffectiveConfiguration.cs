using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Failover;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Formats the effective configuration, including defaults and derived timers, for <c>mbr config show --effective</c>.</summary>
public static class EffectiveConfiguration
{
    private static readonly JsonSerializerOptions RelaxedJsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Lists the settings in the order of the table of keys.</summary>
    public static IEnumerable<EffectiveSetting> ListSettings(ClusterConfiguration configuration) =>
        ListSettings(configuration, ConfigurationKeys.Root, "");

    /// <summary>Formats one <c>name = value</c> line per setting, followed by the nodes and the resources. Hides secrets.</summary>
    public static string Format(ClusterConfiguration configuration) =>
        Format(configuration, static setting => setting.Shown, SecretRedactor.Redact);

    /// <summary>Returns a text that is equal for two configurations with equal settings. It contains secrets.</summary>
    public static string FormatForComparison(ClusterConfiguration configuration) =>
        Format(configuration, static setting => setting.Text, static resource => resource);

    private static string Format(
        ClusterConfiguration configuration, Func<EffectiveSetting, string> getText, Func<ResourceSpec, ResourceSpec> prepare)
    {
        var text = new StringBuilder();
        foreach (var each in ListSettings(configuration)) text.Append(CultureInfo.InvariantCulture, $"{each.Name} = {getText(each)}\n");
        foreach (var node in configuration.Nodes)
            text.Append(
                CultureInfo.InvariantCulture,
                $"node {node.Id} = {node.Name} votes {node.Votes} links {string.Join(' ', node.Links)}{FormatFencing(node)}\n");
        foreach (var resource in configuration.Resources.Select(prepare))
            text.Append(
                CultureInfo.InvariantCulture,
                $"resource {resource.Name} = {ResourceSettingsFormatter.Format(configuration, resource, DescribeLongerStop(resource))}\n");
        return text.ToString();
    }

    private static string DescribeLongerStop(ResourceSpec resource) =>
        resource.ConfiguredStopTimeout is null && resource.FindSettings<ResourceTypes.SystemdSettings>() is not null
            ? " (or the unit's, if longer)"
            : "";

    private static string FormatFencing(NodeConfiguration node) =>
        (node.FencingLevels.Count == 0 ? "" : $" fence {FenceSettingsFormatter.Format(node)}")
        + (node.Watchdog is null ? "" : $" watchdog {FenceSettingsFormatter.FormatWatchdog(node)}");

    /// <summary>
    /// Formats the result of a configuration check as a JSON object. Durations are in milliseconds and sizes in bytes, as the key suffixes
    /// indicate.
    /// </summary>
    /// <param name="self">The name of the local node, or null if this host is not one of the nodes.</param>
    /// <param name="effective">True to include the effective values if the configuration is valid.</param>
    public static string FormatCheckResultJson(string file, ConfigurationResult result, string? self, bool effective)
    {
        var json = new JsonObject
        {
            ["file"] = file,
            ["ok"] = result.Errors.Count == 0,
            ["self"] = self,
            ["mistakes"] = new JsonArray([.. result.Errors.Select(ToJson)]),
            ["warnings"] = new JsonArray([.. result.Warnings.Select(ToJson)]),
        };
        if (effective && result.Configuration is { } configuration)
        {
            json["effective"] = new JsonObject(ListSettings(configuration).Select(value => value.Json))
            {
                ["nodes"] = new JsonArray([.. configuration.Nodes.Select(ToJson)]),
                ["resources"] = new JsonArray(
                    [
                        .. configuration.Resources.Select(SecretRedactor.Redact)
                            .Select(resource => ResourceSettingsFormatter.ToJson(configuration, resource)),
                    ]),
            };
        }

        return json.ToJsonString(RelaxedJsonOptions);
    }

    private static JsonObject ToJson(ConfigurationError error)
    {
        var json = new JsonObject
        {
            ["file"] = error.File,
            ["line"] = error.Line,
            ["column"] = error.Column,
            ["path"] = error.Path,
            ["text"] = error.Text,
        };
        if (error is ConfigurationWarning { Kind: var kind }) (json["kind"], json["harm"]) = (kind.Name, kind.Harm.Name);
        return json;
    }

    private static JsonObject ToJson(NodeConfiguration node) => new()
    {
        ["name"] = node.Name,
        ["id"] = node.Id.Value,
        ["votes"] = node.Votes,
        ["links"] = new JsonArray([.. node.Links.Select(link => JsonValue.Create(link.ToString()))]),
        ["fence"] = FenceSettingsFormatter.ToJson(node),
        ["watchdog"] = FenceSettingsFormatter.WatchdogToJson(node),
    };

    private static IEnumerable<EffectiveSetting> ListSettings(ClusterConfiguration configuration, KeySection section, string prefix) =>
        section.Entries.SelectMany(key =>
            key.Effective?.Invoke(configuration) is { } value ? [CreateSetting(prefix + key.Name, key, value)]
            : key.Shape.Forms.OfType<ValueShape.Map>().SelectMany(map => ListSettings(configuration, map.Section, $"{prefix}{key.Name}.")));

    private static EffectiveSetting CreateSetting(string name, ConfigurationKey key, object value)
    {
        switch (value)
        {
            case string text: return FromText(text, text);
            case Enum member: return CreateSetting(name, key, JsonNamingPolicy.KebabCaseLower.ConvertName($"{member}"));
            case IEnumerable<string> items:
                return FromText(ValueShapes.Join(items, "; "), ValueShapes.Join(items.Select(InlineSecrets.Redact), "; "));
            case IEnumerable<AlertReceiver> receivers:
                return FromText(
                    string.Join("; ", receivers.Select(static each => each.FormatForComparison())), string.Join("; ", receivers));
            case bool flag: return From(flag ? "true" : "false", name, flag);
            case TimeSpan duration: return From(Units.Format(duration), $"{name}_ms", duration.TotalMilliseconds);
            default:
                var number = Convert.ToInt64(value, CultureInfo.InvariantCulture);
                return key.Shape is ValueShape.Size ? From(Units.Format(number), $"{name}_bytes", number) : From($"{number}", name, number);
        }

        EffectiveSetting FromText(string text, string shown) => new(name, text, shown, new(name, shown));

        EffectiveSetting From(string text, string jsonKey, JsonNode json) => new(name, text, text, new(jsonKey, json));
    }

    /// <summary>One effective setting.</summary>
    /// <param name="Name">The full configuration key, including its sections.</param>
    /// <param name="Text">The value in configuration file syntax. It may contain secrets.</param>
    /// <param name="Shown">The same without secrets.</param>
    /// <param name="Json">The setting as a JSON key and value, without secrets.</param>
    public readonly record struct EffectiveSetting(string Name, string Text, string Shown, KeyValuePair<string, JsonNode?> Json);
}
