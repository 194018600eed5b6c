using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Groups;

/// <summary>The output of <c>mbr group list</c>.</summary>
internal sealed record GroupListJson(IEnumerable<GroupJson> Groups) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => GroupsJsonContext.Default.GroupListJson;
}

/// <summary>A process group. Its members are listed only on request.</summary>
internal sealed record GroupJson(
    string Name,
    uint MemberCount,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IEnumerable<GroupMemberJson>? Members)
{
    public static GroupJson From(Group group, bool withMembers) =>
        new(group.Name, group.MemberCount, withMembers ? group.Members.Select(GroupMemberJson.From) : null);
}

/// <summary>The output of <c>mbr group members</c>.</summary>
internal sealed record GroupMemberListJson(string Group, ulong View, IEnumerable<DescribedMemberJson> Members) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => GroupsJsonContext.Default.GroupMemberListJson;
}

/// <summary>A process in a group, with what it says about itself.</summary>
internal sealed record DescribedMemberJson(
    uint Node, uint Pid, uint Session, [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ClientProcessJson? Client);

/// <summary>A process in a group.</summary>
internal sealed record GroupMemberJson(uint Node, uint Pid, uint Session)
{
    public static GroupMemberJson From(GroupMember member) => new(member.Node, member.Pid, member.Session);
}
