using System.Text.Json.Serialization;

namespace Membership.Cli.Web;

/// <summary>The generated serializer for the JSON output of <c>mbr page</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(PageAddressJson))]
[JsonSerializable(typeof(LoginLinkJson))]
[JsonSerializable(typeof(LoginSessionsJson))]
internal sealed partial class WebJsonContext : JsonSerializerContext;
