using System.Text.Json.Serialization.Metadata;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Cli.Web;

/// <summary>The output of <c>mbr page login</c>.</summary>
/// <param name="Fingerprint">The SHA-256 fingerprint of the page's certificate. Null for a remote daemon.</param>
internal sealed record LoginLinkJson(string Url, long ValidMs, string User, string Role, bool Configure, string? Fingerprint)
    : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => WebJsonContext.Default.LoginLinkJson;
}

/// <summary>The output of <c>mbr page sessions</c> and <c>revoke</c>.</summary>
internal sealed record LoginSessionsJson(IEnumerable<LoginSessionJson> Sessions) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => WebJsonContext.Default.LoginSessionsJson;
}

/// <summary>The session of one browser.</summary>
internal sealed record LoginSessionJson(
    string Id, string User, string Role, bool Configure, string Node, long CreatedUnixMs, long ExpiresUnixMs)
{
    public static LoginSessionJson From(LoginSession session) => new(
        session.Id, session.User, RoleText.Format(session.Role), session.MayConfigure, session.Node, session.CreatedUnixMs,
        session.ExpiresUnixMs);
}
