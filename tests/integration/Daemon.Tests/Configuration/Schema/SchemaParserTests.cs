using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration.Schema;

/// <summary>Compares the JSON Schema with the parser, whose errors for a wrong value list the keys, choices, limits and defaults.</summary>
public sealed class SchemaParserTests
{
    private const string Nonsense = "zzzzzzzzzzzzzzzz";

    private readonly List<SchemaSection> _sections = SchemaSection.ReadAll();

    [Fact]
    public void Each_map_and_resource_type_has_the_keys_of_the_parser() => Assert.Empty(_sections.SelectMany(static section =>
    {
        // A fence device passes unknown keys to its agent, so the parser has no list to report.
        var parsed = section.Parts[^1]["additionalProperties"] is JsonObject
            ? ConfigurationReader.FenceDeviceKeys.Append(ConfigurationReader.SecretFilesKey).ToList()
            : [.. Extract(section.ErrorsFor(Nonsense, 1), @"Valid keys here: (.*)\.").Split(", ")];
        parsed.RemoveAll(key => section.ErrorsFor(key, Nonsense).Contains("is valid only for type", StringComparison.Ordinal));
        return parsed.Except(section.Keys.Keys).Select(key => $"the schema lacks {section.PathOf(key)}")
            .Concat(section.Keys.Keys.Except(parsed).Select(key => $"the parser lacks {section.PathOf(key)}"));
    }));

    [Fact]
    public void Each_resource_type_has_a_definition_that_allows_the_common_keys()
    {
        var types = _sections.FindAll(static section => section.Path == "resources[0]");
        var common = types[0].Parts[0]["properties"]!.AsObject();

        Assert.Equal(Strings(common["type"]!["enum"]), types.Select(static type => type.Example["type"]!.ToString()));
        Assert.All(types, type => Assert.Equal(
            $"^({string.Join('|', common.Select(static key => key.Key))})$",
            Assert.Single(type.Parts[1]["patternProperties"]!.AsObject()).Key));
    }

    [Fact]
    public void Each_map_with_fixed_keys_is_described() => CompareEachKey(static (section, key, forms) =>
    {
        var errors = section.Parse(key, new JsonObject { [Nonsense] = 1 }).Errors;
        var isClosed = errors.Any(static error => error.Text.Contains("is not a known key", StringComparison.Ordinal));
        return (isClosed, forms.Any(static form => form["additionalProperties"] is JsonValue));
    });

    [Fact]
    public void Choices_are_those_of_the_parser() => CompareEachKey(static (section, key, forms) => (
        Extract(section.ErrorsFor(key, Nonsense), @"must be (.*)\. Use one of these").Replace(" or ", ", ", StringComparison.Ordinal),
        string.Join(", ", forms.SelectMany(ChoicesOf))),
        skip: static (section, key) => key == "record" && section.Example["https"] is not null);   // It belongs to another kind of check.

    [Fact]
    public void Integer_ranges_are_those_of_the_parser() => CompareEachKey(static (section, key, forms) => (
        Extract(section.ErrorsFor(key, Nonsense), @"a whole number from (\d+ to \d+)"),
        forms.Find(static form => form["maximum"] is not null) is { } range ? $"{range["minimum"]} to {range["maximum"]}" : ""),
        skip: static (section, key) => key == "tcp" && section.Example["https"] is not null);   // A check has only one kind.

    [Fact]
    public void Durations_and_sizes_are_those_of_the_parser() => CompareEachKey(static (section, key, forms) => (
        Extract(section.ErrorsFor(key, Nonsense), "a (duration|size) with a unit"), Extract(forms[0].GetPath(), @"\.(duration|size)$")));

    [Fact]
    public void Required_keys_are_those_of_the_parser() => CompareEachKey(static (section, key, _) => (
        section.ErrorsFor(key, null).Contains("is missing", StringComparison.Ordinal),
        section.Parts.Any(part => Strings(part["required"]).Contains(key))),
        skip: static (section, key) => key is "via" or "started"   // Another key can replace each of these.
            || (section.Path == "quorum.witness" && key.EndsWith("_file", StringComparison.Ordinal)));

    [Fact]
    public void Default_durations_and_sizes_are_those_of_the_parser() => CompareEachKey(static (section, key, forms) => (
        Extract(section.ErrorsFor(key, forms[0].GetPropertyName() == "size" ? "9999GiB" : "9999h"), @"\(default (\w+)\)"),
        section.Keys[key]["default"]!.ToString()),
        skip: static (section, key) => (string?)section.Keys[key]["$ref"] is not ("#/definitions/duration" or "#/definitions/size")
            || section.Keys[key]["default"]?.ToString() is null or "0s");   // The parser prints zero in another unit.

    [Fact]
    public void Default_choices_do_not_change_the_configuration() => CompareEachKey(
        static (section, key, _) => (Describe(section.Parse(key, null)), Describe(section.Parse(key, section.Keys[key]["default"]))),
        skip: static (section, key) => section.Keys[key]["default"] is null
            || !section.ErrorsFor(key, Nonsense).Contains("Use one of these", StringComparison.Ordinal));

    [Fact]
    public void Each_key_has_a_description() =>
        Assert.All(_sections.SelectMany(static section => section.Keys.Values), static key => Assert.NotNull(key["description"]));

    private void CompareEachKey<T>(
        Func<SchemaSection, string, List<JsonNode>, (T Parser, T Schema)> read, Func<SchemaSection, string, bool>? skip = null)
    {
        var results = (
            from section in _sections.DistinctBy(static section => section.Parts[^1])
            from key in section.Keys
            where skip?.Invoke(section, key.Key) != true
            select (Path: key.Value.GetPath(), Values: read(section, key.Key, [.. SchemaSection.FormsOf(key.Value)]))).ToList();
        var differences = results.Where(static each => !Equals(each.Values.Parser, each.Values.Schema))
            .Select(static each => $"{each.Path}: the parser has \"{each.Values.Parser}\", the schema \"{each.Values.Schema}\"").ToList();

        Assert.NotEmpty(results);
        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    private static string Describe(ConfigurationResult result)
    {
        Assert.True(result.Configuration is not null, string.Join('\n', result.Errors));
        return string.Join(' ', EffectiveConfiguration.ListSettings(result.Configuration));
    }

    private static IEnumerable<string> ChoicesOf(JsonNode form) =>
        form["type"]?.ToString() == "boolean" ? ["true", "false"] : Strings(form["enum"]);

    private static string Extract(string text, string pattern) => Regex.Match(text, pattern).Groups[1].Value;

    private static IEnumerable<string> Strings(JsonNode? list) => list?.AsArray().Select(static item => item!.ToString()) ?? [];
}
