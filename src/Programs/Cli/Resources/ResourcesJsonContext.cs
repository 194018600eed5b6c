using System.Text.Json.Serialization;

namespace Membership.Cli.Resources;

/// <summary>
/// The generated serializer for the JSON output of <c>mbr resource</c>, <c>why</c> and the node commands that move resources.
/// </summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ResourceJson))]
[JsonSerializable(typeof(ResourceListJson))]
[JsonSerializable(typeof(ResourceDetailsJson))]
[JsonSerializable(typeof(CloneJson))]
[JsonSerializable(typeof(ResourceChangeJson))]
[JsonSerializable(typeof(ResourceNodeChangeJson))]
[JsonSerializable(typeof(PlacementJson))]
[JsonSerializable(typeof(AgentListJson))]
[JsonSerializable(typeof(AgentJson))]
internal sealed partial class ResourcesJsonContext : JsonSerializerContext;
