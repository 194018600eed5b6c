using System.Text.Json.Serialization;

namespace Membership.Cli.Groups;

/// <summary>The generated serializer for the JSON output of <c>mbr group</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(GroupListJson))]
[JsonSerializable(typeof(GroupMemberListJson))]
[JsonSerializable(typeof(GroupMembershipJson))]
[JsonSerializable(typeof(GroupMessageJson))]
internal sealed partial class GroupsJsonContext : JsonSerializerContext;
