using System.Text.Json.Serialization;
using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>The main facts about a resource, as <c>mbr status</c> lists them.</summary>
internal record ResourceSummaryJson(
    string Name,
    string Type,
    string State,
    string? Owner,
    string Reason,
    string Code,
    bool Stopped,
    bool Held,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? CopyOf,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool PrimaryRole,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] CopyJson? Copy,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Address,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] OutlookJson? Outlook)
{
    public static ResourceSummaryJson From(ResourceStatus resource, ResourceFormatter names) => new(
        resource.Name, resource.Type, KebabCaseEnumNames.Format(resource.State), names.GetNodeName(resource.Owner), resource.Reason,
        ResourceFormatter.FormatCode(resource.Code), resource.Stopped, resource.Held, resource.CopyOf.Length > 0 ? resource.CopyOf : null,
        resource.PrimaryRole, resource.Copy is { } copy ? CopyJson.From(copy) : null,
        resource.Address.Length > 0 ? resource.Address : null, OutlookJson.From(resource.Outlook));
}

/// <summary>The role and the sync state of one copy of replicated data. Values that are not known are left out.</summary>
internal sealed record CopyJson(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Role,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? SyncState,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ulong? LagBytes,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ulong? ReplayLagBytes,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool PendingRestart,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] uint? Progress,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Score,
    string Position,
    string Detail)
{
    public static CopyJson From(CopyStatus copy) => new(
        copy.Role == CopyRole.Unspecified ? null : KebabCaseEnumNames.Format(copy.Role),
        copy.SyncState == CopySyncState.Unspecified ? null : KebabCaseEnumNames.Format(copy.SyncState),
        copy.HasLagBytes ? copy.LagBytes : null, copy.HasReplayLagBytes ? copy.ReplayLagBytes : null, copy.PendingRestart,
        copy.HasProgress ? copy.Progress : null, copy.HasScore ? copy.Score : null, copy.Position, copy.Detail);
}
