using System.Text.Json.Serialization;

namespace Membership.Cli.Run;

/// <summary>The generated serializer for the JSON output of errors.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ErrorJson))]
internal sealed partial class RunJsonContext : JsonSerializerContext;
