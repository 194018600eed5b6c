using System.Text.Json.Serialization;

namespace Membership.Cli.Ring;

/// <summary>The generated serializer for the JSON output of <c>mbr ring</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(RingViewJson))]
[JsonSerializable(typeof(RingMessageJson))]
[JsonSerializable(typeof(SlowReaderDisconnectJson))]
[JsonSerializable(typeof(ReceiptJson))]
internal sealed partial class RingJsonContext : JsonSerializerContext;
