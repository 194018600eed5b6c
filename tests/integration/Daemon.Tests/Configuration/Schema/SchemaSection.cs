using System.Text;
using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Configuration.Schema;

/// <summary>A map that the JSON Schema describes, at one position in a configuration file.</summary>
/// <param name="Path">The key path, as the parser's errors give it.</param>
/// <param name="Parts">The schemas that apply. A resource has two: that of all types, and that of its own type.</param>
/// <param name="Example">Valid content for the map.</param>
/// <param name="Embed">Builds a whole file around the given content.</param>
internal sealed record SchemaSection(string Path, JsonNode[] Parts, JsonNode Example, Func<JsonNode, JsonNode> Embed)
{
    public static readonly string SchemaFile = $"{ExecutablesUnderTest.RepositoryRoot}/packaging/schema/membership.schema.json";

    public Dictionary<string, JsonNode> Keys { get; } =
        Parts.SelectMany(static part => part["properties"]!.AsObject()).ToDictionary(static key => key.Key, static key => key.Value!);

    public static List<SchemaSection> ReadAll() => [.. Find(JsonNode.Parse(File.ReadAllText(SchemaFile))!, "", static file => file)];

    /// <summary>Returns the alternative forms of a value, with references resolved.</summary>
    public static IEnumerable<JsonNode> FormsOf(JsonNode schema) =>
        (string?)schema["$ref"] is { } reference ? FormsOf(schema.Root["definitions"]![reference.Split('/')[^1]]!)
        : schema["anyOf"] is JsonArray forms ? forms.SelectMany(static form => FormsOf(form!))
        : [schema];

    /// <summary>Returns a file in which one key of the example is set, or removed if the value is null.</summary>
    public JsonNode FileWith(string key, JsonNode? value)
    {
        var map = Example.DeepClone().AsObject();
        if (key == "health") map.Remove("check_command");   // The two keys conflict.
        if (value is null) map.Remove(key);
        else map[key] = value.DeepClone();
        return Embed(map);
    }

    public ConfigurationResult Parse(string key, JsonNode? value) =>
        ConfigurationReader.Read("membership.yaml", Encoding.UTF8.GetBytes(FileWith(key, value).ToJsonString()), null);

    /// <summary>Returns the parser's errors about a key that has the given value.</summary>
    public string ErrorsFor(string key, JsonNode? value) =>
        string.Join('\n', Parse(key, value).Errors.Where(error => error.Path == PathOf(key)).Select(static error => error.Text));

    public string PathOf(string key) => Path.Length == 0 ? key : $"{Path}.{key}";

    private static IEnumerable<SchemaSection> Find(JsonNode schema, string path, Func<JsonNode, JsonNode> embed) =>
        FormsOf(schema).SelectMany(form =>
        {
            if (form["items"] is { } items) return Find(items, $"{path}[0]", item => embed(ListStartingWith(item)));
            if (form["allOf"] is JsonArray types) return types.SelectMany(type => Expand([form, .. FormsOf(type!["then"]!)], path, embed));
            return form["properties"] is null ? [] : Expand([form], path, embed);
        });

    // A balancer is valid only together with its virtual IP.
    private static JsonArray ListStartingWith(JsonNode item) => item is JsonObject map && map["type"]?.ToString() == "balancer"
        ? new JsonArray(item, new JsonObject { ["name"] = "web-ip", ["type"] = "ip", ["address"] = "10.0.0.100/24" })
        : new JsonArray(item);

    private static IEnumerable<SchemaSection> Expand(JsonNode[] parts, string path, Func<JsonNode, JsonNode> embed)
    {
        var example = parts[^1]["examples"]?[0] ?? new JsonObject();
        var section = new SchemaSection(path, parts, example, embed);
        return section.Keys
            .SelectMany(key => Find(key.Value, section.PathOf(key.Key), value => section.FileWith(key.Key, value)))
            .Prepend(section);
    }
}
