using System.Text.Json.Serialization;

namespace Membership.Cli.Setup;

/// <summary>The generated serializer for the JSON output of <c>mbr cluster</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(NewClusterJson))]
[JsonSerializable(typeof(InvitationJson))]
[JsonSerializable(typeof(JoinedHostJson))]
[JsonSerializable(typeof(ManagedStateJson))]
[JsonSerializable(typeof(SetupProgressJson))]
[JsonSerializable(typeof(RotatedKeyJson))]
[JsonSerializable(typeof(LeftClusterJson))]
internal sealed partial class SetupJsonContext : JsonSerializerContext;
