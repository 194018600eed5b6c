using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Groups;

/// <summary>A change of the members in <c>mbr group watch</c>.</summary>
internal sealed record GroupMembershipJson(
    string Group, ulong View, IEnumerable<GroupMemberJson> Members, IEnumerable<GroupMemberJson> Joined, IEnumerable<GroupMemberJson> Left,
    string Reason, long TNs) : IJsonDocument
{
    private const string EventName = "membership";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => GroupsJsonContext.Default.GroupMembershipJson;

    public static GroupMembershipJson From(string group, GroupMembership membership, long tNs) => new(
        group, membership.View?.Number ?? 0, membership.Members.Select(GroupMemberJson.From),
        membership.Joined.Select(GroupMemberJson.From), membership.Left.Select(GroupMemberJson.From),
        KebabCaseEnumNames.Format(membership.Reason), tNs);
}

/// <summary>A message in <c>mbr group watch</c>. The payload is written in base64, and only on request.</summary>
internal sealed record GroupMessageJson(
    string Group,
    ulong View,
    ulong Seq,
    GroupMemberJson Sender,
    ulong Counter,
    string Level,
    uint Size,
    string Sha256,
    long TNs,
    string RingId,
    uint Index,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ReadOnlyMemory<byte>? Payload) : IJsonDocument
{
    private const string EventName = "message";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => GroupsJsonContext.Default.GroupMessageJson;
}
