using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Membership.Configuration;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Configuration.Schema;

/// <summary>Validates files against the JSON Schema with an independent validator, Python's jsonschema.</summary>
[Collection(NonParallelCollection.Name)]   // starts processes
public sealed partial class SchemaValidationTests
{
    private const string Python = "/usr/bin/python3";
    private const string Minimal = "{ cluster: web, key_file: web.key, nodes: [{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }] }";

    private const string Script = """
        import json, sys
        from jsonschema import Draft7Validator
        schema = json.load(open(sys.argv[1], encoding="utf-8"))
        Draft7Validator.check_schema(schema)
        for file in sys.argv[2:]:
            for error in Draft7Validator(schema).iter_errors(json.loads(file)):
                print("/".join(map(str, error.absolute_path)), error.message)
        """;

    [JsonSchemaFact]
    [Trait("Depth", "daemons")]
    public void Examples_of_the_manual_and_files_of_the_last_release_are_valid()
    {
        var root = ExecutablesUnderTest.RepositoryRoot;
        var examples = Directory.GetFiles($"{root}/docs", "*.md", SearchOption.AllDirectories).Append($"{root}/README.md")
            .SelectMany(static page => YamlBlock().Matches(File.ReadAllText(page)).Select(static block => block.Groups[1].Value))
            .Concat(Directory.GetFiles($"{root}/tests/integration/Packages.Tests/Data/configuration", "*.yaml").Select(File.ReadAllText))
            .Select(ParseYaml)
            .Where(static example => example is not JsonArray list || list[0]?["hosts"] is null)   // an Ansible playbook
            .Select(static example => example is JsonArray ? new JsonObject { ["resources"] = example } : example.AsObject());
        var topLevel = SchemaSection.ReadAll()[0].Keys;

        // This leaves out the files of the witness and of other programs, and single keys of a resource.
        var files = examples.Where(example => example.Any(key => topLevel.ContainsKey(key.Key))).ToList();

        Assert.True(files.Count >= 40, "Examples were not found.");
        var errors = Validate(files);
        Assert.True(errors.Length == 0, string.Join('\n', errors));
    }

    [JsonSchemaFact]
    [Trait("Depth", "daemons")]
    public void Wrong_files_are_rejected_at_the_wrong_key()
    {
        (string Yaml, string Path)[] cases =
        [
            ("quorum: { mod: majority }", "quorum"),
            ("quorum: { mode: minority }", "quorum/mode"),
            ("fencing: { delay: 10 }", "fencing/delay"),
            ("resources: [{ name: web, type: systemd }]", "resources/0"),
            ("resources: [{ name: web, type: systemd, unit: nginx, address: 10.0.0.100 }]", "resources/0"),
            ("resources: [{ name: web, type: systemd, unit: nginx, health: { tcp: \"a:1\", fall: 0 } }]", "resources/0/health/fall"),
        ];

        var errors = Validate(cases.Select(static each => ParseYaml(each.Yaml).AsObject()));

        Assert.Equal(cases.Select(static each => each.Path), errors.Select(static error => error.Split(' ')[0]));
    }

    private static string[] Validate(IEnumerable<JsonObject> fragments) =>
        ExternalCommand.Run(Python, ["-c", Script, SchemaSection.SchemaFile, .. fragments.Select(AddRequiredKeys)])
            .Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string AddRequiredKeys(JsonObject fragment)
    {
        foreach (var (key, value) in ParseYaml(Minimal).AsObject()) fragment.TryAdd(key, value!.DeepClone());
        return fragment.ToJsonString();
    }

    private static JsonNode ParseYaml(string text)
    {
        var errors = new ConfigurationErrorList("example");
        var node = YamlReader.Read(Encoding.UTF8.GetBytes(text), errors);
        Assert.True(node is not null, $"{string.Join('\n', errors.Errors)}\n{text}");
        return ToJson(node);
    }

    // Gives unquoted values the types of YAML 1.2, as editors do.
    private static JsonNode ToJson(YamlNode node) => node switch
    {
        YamlMap map => new JsonObject(map.Entries.Select(static each => KeyValuePair.Create(each.Key.Text, (JsonNode?)ToJson(each.Value)))),
        YamlList list => new JsonArray([.. list.Items.Select(ToJson)]),
        YamlScalar { IsQuoted: false, Text: "true" or "false" } flag => JsonValue.Create(flag.Text == "true"),
        YamlScalar { IsQuoted: false } plain
            when decimal.TryParse(plain.Text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) => JsonValue.Create(number),
        _ => JsonValue.Create(((YamlScalar)node).Text),
    };

    [GeneratedRegex(@"```yaml[^\n]*\n(.*?) *```", RegexOptions.Singleline)]
    private static partial Regex YamlBlock();

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class JsonSchemaFactAttribute : FactAttribute
    {
        public JsonSchemaFactAttribute()
        {
            if (!Directory.Exists("/usr/lib/python3/dist-packages/jsonschema"))
                Skip = "Debian's validator is not installed (apt-get install python3-jsonschema).";
        }
    }
}
