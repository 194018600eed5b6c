using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.V1;
using static Membership.Web.WebPageJsonSerializer;

namespace Membership.Cli.Web;

/// <summary>The JSON that only a page with actions reads. The typedefs in <c>src/Web/*.js</c> describe it.</summary>
internal static class PageActionJson
{
    /// <param name="nodes">The pages of all nodes, or none if this page has no login.</param>
    public static string SerializeSession(LoginSession session, IEnumerable<LoginNode> nodes) => new JsonObject
    {
        ["user"] = session.User,
        ["role"] = RoleText.Format(session.Role),
        ["roles"] = ToJsonArray(RoleText.Grantable.Where(role => role <= session.Role), static role => RoleText.Format(role)),
        ["configure"] = session.MayConfigure,
        ["expires"] = session.ExpiresUnixMs,
        ["nodes"] = ToJsonArray(nodes, static node => new JsonObject { ["name"] = node.Name, ["url"] = node.Url }),
    }.ToJsonString();

    public static string SerializeDetails(
        IEnumerable<ResourceSetting> settings, IEnumerable<HistoryEvent> events, IEnumerable<PageOffer> offers) => new JsonObject
        {
            ["settings"] = ToJsonArray(settings, static setting => new JsonArray(setting.Key, setting.Value)),
            ["events"] = ToJsonArray(events, ToJson),
            ["offers"] = ToJsonArray(offers, static offer => new JsonObject
            {
                ["query"] = offer.Query,
                ["label"] = offer.Label,
                ["title"] = offer.Title,
                ["role"] = RoleText.Format(offer.Role),
                ["command"] = offer.Command,
                ["effect"] = offer.Effect,
            }),
        }.ToJsonString();
}
