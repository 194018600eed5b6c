using System.Text.Json.Serialization;

namespace Membership.Cli.History;

/// <summary>The generated serializer for the JSON output of <c>mbr history</c>, <c>why --at</c> and <c>record</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(HistoryJson))]
[JsonSerializable(typeof(RecordingJson))]
[JsonSerializable(typeof(PastResourceStateJson))]
internal sealed partial class HistoryJsonContext : JsonSerializerContext;
