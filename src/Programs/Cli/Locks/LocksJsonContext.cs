using System.Text.Json.Serialization;

namespace Membership.Cli.Locks;

/// <summary>The generated serializer for the JSON output of <c>mbr lock</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(LockListJson))]
[JsonSerializable(typeof(LockEventJson))]
[JsonSerializable(typeof(LockReleaseJson))]
internal sealed partial class LocksJsonContext : JsonSerializerContext;
