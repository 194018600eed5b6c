using System.Text.Json.Serialization;

namespace Membership.Cli.Checks;

/// <summary>The generated serializer for the JSON output of <c>mbr check</c> and <c>doctor</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(CheckResultJson))]
[JsonSerializable(typeof(DoctorJson))]
internal sealed partial class ChecksJsonContext : JsonSerializerContext;
