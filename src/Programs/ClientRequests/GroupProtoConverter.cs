using System.Diagnostics;
using Membership.Cpg;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Converts process group types to their protobuf messages.</summary>
public static class GroupProtoConverter
{
    /// <summary>Converts a group member to its protobuf message.</summary>
    public static Proto.GroupMember ToProtoMember(GroupMember member) =>
        new() { Node = member.Node.Value, Pid = member.Pid, Session = member.Session };

    /// <summary>Lists the clients of a group's first members for <c>GetGroupResponse.clients</c>.</summary>
    public static Proto.ClientIdentity[] ListClients(CpgNode groups, Proto.GetGroupRequest request) =>
    [
        .. groups.MembersOf(request.Group).Take(request.WithClients ? ClientIdentities.PerResponseMax : 0)
            .Select(member => groups.FindClient(member) is { } client ? ClientIdentities.ToProto(client) : new Proto.ClientIdentity()),
    ];

    /// <summary>
    /// Converts a membership change to its protobuf message. Omits the handle and the group name, which are added per reader.
    /// </summary>
    public static Proto.GroupMembership ToProtoMembership(GroupChange change) => new()
    {
        View = new Proto.View { Id = change.View.ToString(), Number = change.View.Ring.Sequence },
        Members = { change.Members.Select(ToProtoMember) },
        Joined = { change.Joined.Select(ToProtoMember) },
        Left = { change.Left.Select(ToProtoMember) },
        Reason = ToProtoReason(change.Reason),
        Change = change.Change,
    };

    /// <summary>Converts a regular view to the event for group members. Omits the handle, which is added per reader.</summary>
    public static Proto.GroupView ToProtoView(View view) => new()
    {
        View = new Proto.View
        {
            Id = view.Id.ToString(),
            Number = view.Number,
            Members = { view.Members.Select(static member => new Proto.ViewMember { Node = member.Node.Value }) },
        },
    };

    /// <summary>Converts the reason for a membership change to its protobuf value.</summary>
    public static Proto.GroupReason ToProtoReason(GroupChangeReason reason) => reason switch
    {
        GroupChangeReason.Join => Proto.GroupReason.Join,
        GroupChangeReason.Leave => Proto.GroupReason.Leave,
        GroupChangeReason.ProcessDown => Proto.GroupReason.ProcessDown,
        GroupChangeReason.NodeDown => Proto.GroupReason.NodeDown,
        GroupChangeReason.NodeUp => Proto.GroupReason.NodeUp,
        _ => throw new UnreachableException($"unexpected reason for a group membership change: {reason}"),
    };
}
