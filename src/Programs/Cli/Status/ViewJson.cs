using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr view list</c>.</summary>
internal sealed record ViewListJson(IEnumerable<ViewJson> Views) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.ViewListJson;
}

/// <summary>A membership view. The keys up to <c>t_ns</c> match those of a view in <c>mbr ring tail</c>.</summary>
internal record ViewJson(
    [property: AllowedValues(ViewJson.Regular, ViewJson.Transitional)] string Kind,
    string Id,
    ulong Number,
    IEnumerable<ViewMemberJson> Members,
    string Previous,
    long TNs,
    ulong Revision,
    IEnumerable<ViewMemberJson> Joined,
    IEnumerable<ViewMemberJson> Left)
{
    public const string Regular = "regular";
    public const string Transitional = "transitional";

    public static string GetKind(View view) => view.Transitional ? Transitional : Regular;

    public static ViewJson From(View view) => new(
        GetKind(view), view.Id, view.Number, view.Members.Select(ViewMemberJson.From), view.Previous, view.TNs, view.Revision,
        view.Joined.Select(ViewMemberJson.From), view.Left.Select(ViewMemberJson.From));
}

/// <summary>A line of <c>mbr watch</c>.</summary>
internal sealed record ViewEventJson([property: JsonIgnore] ViewJson View) : ViewJson(View), IJsonDocument
{
    private const string EventName = "view";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.ViewEventJson;
}

/// <summary>A member of a view, with its daemon's incarnation.</summary>
internal sealed record ViewMemberJson(uint Node, string Boot, string Name)
{
    public static ViewMemberJson From(ViewMember member) => new(member.Node, member.Boot, member.Name);
}
