using System.Text.Json.Nodes;
using Membership.Failover;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Hides the inline secrets of a resource before its change is shown or written to the history.</summary>
public static class ResourceSecretRedactor
{
    /// <summary>Returns a copy for display.</summary>
    public static ResourceSpec Redact(ResourceSpec resource) => resource with
    {
        Settings = RedactJson(resource.Settings),
        Parameters = resource.Parameters is { } parameters ? RedactJson(parameters) : null,
        Probes = [.. resource.Probes.Select(InlineSecrets.Redact)],
    };

    private static string RedactJson(string json)
    {
        var settings = json is ['{', ..] ? JsonNode.Parse(json) : null;
        var secrets = FindSecrets(settings, isSecret: false).ToList();
        foreach (var secret in secrets)
        {
            if (secret.Parent is JsonArray list) list[secret.GetElementIndex()] = InlineSecrets.Placeholder;
            else if (secret.Parent is JsonObject map) map[secret.GetPropertyName()] = InlineSecrets.Placeholder;
        }

        return settings is not null && secrets.Count > 0 ? settings.ToJsonString() : json;
    }

    private static IEnumerable<JsonNode> FindSecrets(JsonNode? node, bool isSecret) => node switch
    {
        JsonObject map => map.Where(static entry => entry.Key != "secret_files")
            .SelectMany(static entry => FindSecrets(entry.Value, InlineSecrets.IsSecretName(entry.Key))),
        JsonArray list => list.SelectMany((item, index) =>
            FindSecrets(item, index > 0 && InlineSecrets.IsSecretOption(list[index - 1]?.ToString()))),
        JsonValue when isSecret || InlineSecrets.Redact(node.ToString()) == InlineSecrets.Placeholder => [node],
        _ => [],
    };
}
