using System.Text;
using Membership.Cpg;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Builds one page of a ListGroups response, starting after a given group name. Has no side effects.</summary>
internal sealed class GroupListPage
{
    /// <summary>The maximum number of groups in one page.</summary>
    public const int GroupsMax = 1000;

    /// <summary>The member limit of one page. The group that reaches the limit is included in full and ends the page.</summary>
    public const int MembersMax = 20_000;

    private readonly int _limit;
    private readonly byte[] _after;
    private readonly bool _withMembers;

    /// <param name="request">The list request. A limit of 0, or one above <see cref="GroupsMax"/>, is treated as that maximum.</param>
    public GroupListPage(Proto.ListGroupsRequest request)
    {
        _limit = request.Limit == 0 ? GroupsMax : (int)Math.Min(request.Limit, GroupsMax);
        _after = Encoding.UTF8.GetBytes(request.After);
        _withMembers = request.WithMembers;
    }

    /// <summary>Builds the response with the groups that belong on this page.</summary>
    /// <param name="names">The names of all groups, in ascending byte order.</param>
    /// <param name="getMembers">Returns the members of a group in ascending order.</param>
    public Proto.ListGroupsResponse Build(IEnumerable<string> names, Func<string, IReadOnlyList<GroupMember>> getMembers)
    {
        var response = new Proto.ListGroupsResponse();
        var members = 0;
        foreach (var name in names)
        {
            if (_after.Length > 0 && Encoding.UTF8.GetBytes(name).AsSpan().SequenceCompareTo(_after) <= 0) continue;
            if (response.Groups.Count >= _limit || members >= MembersMax)
            {
                response.More = true;
                break;
            }
            var group = ToProto(name, getMembers(name), _withMembers);
            members += group.Members.Count;
            response.Groups.Add(group);
        }
        return response;
    }

    /// <summary>Converts a group to its protobuf message.</summary>
    public static Proto.Group ToProto(string name, IReadOnlyList<GroupMember> members, bool withMembers)
    {
        var group = new Proto.Group { Name = name, MemberCount = (uint)members.Count };
        if (withMembers) group.Members.Add(members.Select(GroupProtoConverter.ToProtoMember));
        return group;
    }
}
