using System.Text.Json.Serialization;

namespace Membership.Cli.Fencing;

/// <summary>The generated serializer for the JSON output of <c>mbr fence</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(FencingStateJson))]
[JsonSerializable(typeof(MachineJson))]
[JsonSerializable(typeof(FenceTestJson))]
[JsonSerializable(typeof(FenceRequestJson))]
[JsonSerializable(typeof(FencingHistoryJson))]
internal sealed partial class FencingJsonContext : JsonSerializerContext;
