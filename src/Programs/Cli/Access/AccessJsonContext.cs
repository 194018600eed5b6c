using System.Text.Json.Serialization;

namespace Membership.Cli.Access;

/// <summary>The generated serializer for the JSON output of <c>mbr auth</c>, <c>ca</c> and <c>key</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(IdentityJson))]
[JsonSerializable(typeof(PermissionJson))]
[JsonSerializable(typeof(IssuedCertificateJson))]
[JsonSerializable(typeof(CertificateListJson))]
[JsonSerializable(typeof(KeyFileJson))]
internal sealed partial class AccessJsonContext : JsonSerializerContext;
