using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Configuration;
using Membership.V1;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Page;

/// <summary>A response that <see cref="PageJsonContext"/> lists. The typedefs of the page's scripts describe the same records.</summary>
internal interface IPageJson;

/// <param name="Roles">The role, and all that it includes.</param>
/// <param name="Nodes">The pages of all nodes, or none if this page has no login.</param>
internal sealed record PageSession(
    string User, string Role, IEnumerable<string> Roles, bool Configure, long Expires, IEnumerable<PageLocation> Nodes) : IPageJson
{
    public static PageSession From(LoginSession session, IEnumerable<LoginNode> nodes) => new(
        session.User, RoleText.Format(session.Role), RoleText.Grantable.Where(role => role <= session.Role).Select(RoleText.Format),
        session.MayConfigure, session.ExpiresUnixMs, nodes.Select(static node => new PageLocation(node.Name, node.Url)));
}

internal sealed record PageLocation(string Name, string Url);

/// <summary>The details of a resource or a node.</summary>
/// <param name="Settings">Pairs of a key and its value.</param>
internal sealed record PageDetails(IEnumerable<string[]> Settings, IEnumerable<PageEvent> Events, IEnumerable<PageOffer> Offers)
    : IPageJson;

/// <summary>The recent output of a resource, as in <see cref="RecentOutput"/>. All fields are empty if there is none.</summary>
internal sealed record PageOutput(string Node, IEnumerable<string> Lines, string Unavailable, bool Failed) : IPageJson;

internal static class PageJson
{
    public static Task SendAsync(this HttpContext context, IPageJson json) =>
        context.SendJsonAsync(JsonSerializer.Serialize(json, json.GetType(), PageJsonContext.Default));
}

/// <summary>The generated serializer for the requests and responses of an authenticated browser.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(PageSession))]
[JsonSerializable(typeof(PageDetails))]
[JsonSerializable(typeof(PageOutput))]
[JsonSerializable(typeof(PageListing<PageGroup>))]
[JsonSerializable(typeof(PageListing<PageLock>))]
[JsonSerializable(typeof(PageListing<PageCheckpoint>))]
[JsonSerializable(typeof(PageDraft))]
[JsonSerializable(typeof(EditedDraft))]
[JsonSerializable(typeof(OpenedDraft))]
[JsonSerializable(typeof(DraftErrors))]
[JsonSerializable(typeof(DraftForecast))]
[JsonSerializable(typeof(DraftOutcome))]
[JsonSerializable(typeof(PageVersions))]
[JsonSerializable(typeof(PageVersionFile))]
internal sealed partial class PageJsonContext : JsonSerializerContext;
