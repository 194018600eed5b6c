using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Access;

/// <summary>The output of <c>mbr auth whoami</c>.</summary>
internal sealed record IdentityJson(string Identity, string Role, string Because) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => AccessJsonContext.Default.IdentityJson;
}

/// <summary>The output of <c>mbr auth can-i</c>.</summary>
internal sealed record PermissionJson(
    bool Allowed, string Method, string Needed, string Identity, string Role, string Because) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => AccessJsonContext.Default.PermissionJson;
}
