using System.Text.Json.Serialization;

namespace Membership.Cli.Configuration;

/// <summary>
/// The generated serializer for the JSON output of <c>mbr config</c> and of the commands that add, remove and stop nodes.
/// </summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ApplyJson))]
[JsonSerializable(typeof(LocalStartJson))]
[JsonSerializable(typeof(UnchangedEditJson))]
[JsonSerializable(typeof(ConfigurationDiffJson))]
[JsonSerializable(typeof(ReloadJson))]
[JsonSerializable(typeof(NewConfigurationJson))]
[JsonSerializable(typeof(ConfigurationVersionsJson))]
[JsonSerializable(typeof(NodeListChangeJson))]
[JsonSerializable(typeof(NodeStopJson))]
[JsonSerializable(typeof(ClusterStopJson))]
[JsonSerializable(typeof(LocalRollbackJson))]
internal sealed partial class ConfigurationJsonContext : JsonSerializerContext;
