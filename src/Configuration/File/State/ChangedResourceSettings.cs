using System.Text.Json.Nodes;
using Membership.Failover;
using Proto = Membership.V1;

namespace Membership.Configuration;

/// <summary>Compares two <c>resources</c> sections for a reader who wants only the settings that have changed.</summary>
public static class ChangedResourceSettings
{
    /// <summary>
    /// Lists the same resources as <see cref="ConfigurationDifferences"/>. A value is a list such as <c>restarts=5 unit=db</c>, or the type
    /// of a resource that was added or removed. Passwords are hidden.
    /// </summary>
    public static IEnumerable<Proto.ConfigurationDifference> Compare(
        ClusterConfiguration configuration, IReadOnlyList<ResourceSpec> before, IReadOnlyList<ResourceSpec> after)
    {
        var (old, changed) = (Index(before), Index(after));
        foreach (var difference in ConfigurationDifferences.Compare(configuration, before, after))
        {
            var (one, other) = (old.GetValueOrDefault(difference.What), changed.GetValueOrDefault(difference.What));
            var (from, to) = one is not null && other is not null ? Describe(Flatten(one), Flatten(other))
                : (one ?? other) is not null ? (one?.Type ?? "none", other?.Type ?? "none")
                : (difference.Running, difference.File);
            yield return new Proto.ConfigurationDifference(difference) { Running = from, File = to };
        }

        static Dictionary<string, ResourceSpec> Index(IReadOnlyList<ResourceSpec> resources) =>
            resources.ToDictionary(static resource => $"resources.{resource.Name}");

        Dictionary<string, string> Flatten(ResourceSpec resource) =>
            ListValues("", ResourceSettingsFormatter.ToJson(configuration, SecretRedactor.Redact(resource)))
                .DistinctBy(static each => each.Key).ToDictionary();
    }

    private static (string, string) Describe(Dictionary<string, string> before, Dictionary<string, string> after)
    {
        var keys = before.Keys.Union(after.Keys).Where(key => before.GetValueOrDefault(key) != after.GetValueOrDefault(key)).ToList();
        return keys.Count == 0 ? ("as before", "a hidden part has changed") : (Format(before), Format(after));

        string Format(Dictionary<string, string> values) =>
            string.Join(' ', keys.Select(key => $"{key}={Printable.Escape(values.GetValueOrDefault(key, "none"))}"));
    }

    /// <summary>The settings of the type are named without a prefix, as in the file.</summary>
    private static IEnumerable<(string Key, string Value)> ListValues(string path, JsonNode? node) => node switch
    {
        null or JsonArray { Count: 0 } => [],
        JsonObject map => map.SelectMany(each => ListValues(path is "" or "settings" ? each.Key : $"{path}.{each.Key}", each.Value)),
        JsonArray list when list.All(static item => item is JsonValue) => [(path, string.Join(',', list))],
        JsonArray list => list.SelectMany((item, index) => ListValues($"{path}.{index + 1}", item)),
        _ => [(path, node.ToString())],
    };
}
