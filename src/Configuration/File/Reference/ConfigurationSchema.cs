using System.Diagnostics;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Membership.Configuration;

/// <summary>Writes the JSON Schema of the configuration file from the table of keys, in draft 7, which most editors support.</summary>
internal static class ConfigurationSchema
{
    private const string Number = @"([0-9]+\.?[0-9]*|\.[0-9]+)";

    private static readonly JsonSerializerOptions Indented =
        new() { WriteIndented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static string Render()
    {
        var definitions = new JsonObject
        {
            ["scalar"] = new JsonObject { ["type"] = ToArray(["string", "number", "boolean"]) },
            ["duration"] = new JsonObject { ["type"] = "string", ["pattern"] = $"^({Number}(us|ms|s|m|h|d|w))+$" },
            ["size"] = new JsonObject { ["type"] = "string", ["pattern"] = $"^{Number}(B|KiB|MiB|GiB|kB|MB|GB)$" },
        };
        foreach (var section in ConfigurationKeys.ListSections().Where(static each => each != ConfigurationKeys.Root))
            definitions.Add(section.Name, Describe(section));
        var schema = Describe(ConfigurationKeys.Root);
        schema.Insert(0, "$schema", "http://json-schema.org/draft-07/schema#");
        schema.Insert(1, "title", "Membership cluster configuration");
        schema["definitions"] = definitions;
        return schema.ToJsonString(Indented) + "\n";
    }

    private static JsonObject Describe(KeySection section)
    {
        var (isType, schema) = (ResourceKeys.Types.Contains(section), new JsonObject { ["type"] = "object" });
        if (section != ResourceKeys.Common) schema["additionalProperties"] = section.OtherKeys is { } others ? Describe(others) : false;
        string[] required = [.. section.AlsoRequires, .. section.Keys.Where(static key => key.IsRequired).Select(static key => key.Name)];
        if (required.Length > 0) schema["required"] = ToArray(required);
        var example = JsonNode.Parse(section.Example ?? "{}")!.AsObject();   // not null: an example is a map
        if (isType)
        {
            example.Insert(0, "name", "example");
            example.Insert(1, "type", section.Name);

            // Draft 7 cannot extend a closed map, so each type repeats the names of the keys that all resources have.
            var common = string.Join('|', ResourceKeys.Common.Keys.Select(static key => key.Name));
            schema["patternProperties"] = new JsonObject { [$"^({common})$"] = true };
        }

        if (example.Count > 0) schema["examples"] = new JsonArray(example);
        schema["properties"] = new JsonObject(section.Keys.Select(static key => KeyValuePair.Create(key.Name, (JsonNode?)Describe(key))));
        if (section == ResourceKeys.Common) schema["allOf"] = new JsonArray([.. ResourceKeys.Types.Select(SelectByType)]);
        return schema;
    }

    private static JsonObject SelectByType(KeySection type) => new()
    {
        ["if"] = new JsonObject
        {
            ["required"] = ToArray(["type"]),
            ["properties"] = new JsonObject { ["type"] = new JsonObject { ["const"] = type.Name } },
        },
        ["then"] = Refer(type.Name),
    };

    private static JsonObject Describe(ConfigurationKey key)
    {
        var schema = Describe(key.Shape);
        var hasUnit = key.Shape is ValueShape.Duration or ValueShape.Size;
        var range = hasUnit ? $" Range: {KeyReference.DescribeRange(key).TrimEnd('.')}." : "";
        var fallback = key.DefaultText is { } text ? $" Default: {text}." : "";
        schema.Insert(0, "description", KeyReference.RemoveLinks(key.Meaning + range + fallback));
        if (key is { Default: { } value, DefaultText: null })
            schema["default"] = hasUnit ? KeyReference.FormatValue(key) : ToJson(value);
        return schema;
    }

    private static JsonObject Describe(ValueShape shape) => shape switch
    {
        ValueShape.Text text => WithoutNulls(
            ("type", text.MayLookNumeric ? ToArray(["string", "number"]) : "string"), ("pattern", text.Pattern)),
        ValueShape.Scalar => Refer("scalar"),
        ValueShape.Flag => new() { ["type"] = "boolean" },
        ValueShape.Number number => new() { ["type"] = "integer", ["minimum"] = number.Min, ["maximum"] = number.Max },
        ValueShape.Duration => Refer("duration"),
        ValueShape.Size => Refer("size"),
        ValueShape.Choice choice => new() { ["enum"] = ToArray(choice.Words) },
        ValueShape.Constant constant => new() { ["const"] = ToJson(constant.Value) },
        ValueShape.Map map => Refer(map.Section.Name),
        ValueShape.FreeMap map => new() { ["type"] = "object", ["additionalProperties"] = Describe(map.Value) },
        ValueShape.List list => WithoutNulls(
            ("type", "array"), ("items", Describe(list.Item)), ("minItems", list.Min), ("maxItems", list.Max)),
        ValueShape.OneOf forms => new() { ["anyOf"] = new JsonArray([.. forms.Shapes.Select(Describe)]) },
        _ => throw new UnreachableException($"shape {shape}"),
    };

    private static JsonObject Refer(string definition) => new() { ["$ref"] = $"#/definitions/{definition}" };

    private static JsonObject WithoutNulls(params (string Key, JsonNode? Value)[] entries) =>
        new(entries.Where(static entry => entry.Value is not null).Select(static entry => KeyValuePair.Create(entry.Key, entry.Value)));

    private static JsonArray ToArray(IEnumerable<string> words) => new([.. words.Select(static word => JsonValue.Create(word))]);

    private static JsonNode ToJson(object value) => value switch
    {
        string text => (JsonNode)text,
        bool flag => flag,
        _ => Convert.ToInt64(value, CultureInfo.InvariantCulture),
    };
}
