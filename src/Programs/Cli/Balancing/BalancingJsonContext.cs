using System.Text.Json.Serialization;

namespace Membership.Cli.Balancing;

/// <summary>The generated serializer for the JSON output of <c>mbr balancer</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(BalancerListJson))]
[JsonSerializable(typeof(BalancerServerJson))]
internal sealed partial class BalancingJsonContext : JsonSerializerContext;
