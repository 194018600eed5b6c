using System.Text.Json.Serialization;

namespace Membership.Cli.Demo;

/// <summary>The generated serializer for the JSON output of <c>mbr demo</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(DemoNoteJson))]
[JsonSerializable(typeof(DemoStepJson))]
[JsonSerializable(typeof(DemoStateJson))]
internal sealed partial class DemoJsonContext : JsonSerializerContext;
