using Grpc.Core;
using Membership.Corosync.Cluster;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Cpg;

/// <summary>Answers <c>cpg_membership_get</c> and <c>cpg_iteration_*</c> for one connection.</summary>
internal sealed class CpgQueries(IpcConnection connection, DaemonServices daemon)
{
    private const int MembersResponse = 3, StartResponse = 9, NextResponse = 10, EndResponse = 11;
    private const uint NamesOnly = 1, OneGroup = 2;

    private readonly HandleTable<Queue<(CpgName Name, GroupMember Member)>> _iterators = new();

    public void GetMembers(IpcReader request) => connection.RespondLater(MembersResponse, GetMembersAsync(CpgName.Read(ref request)));

    public void StartIteration(IpcReader request)
    {
        // libcpg leaves the name uninitialized unless it asks for one group.
        var atName = request;
        CpgName.Skip(ref request);
        var kind = request.Field<uint>();
        connection.RespondLater(StartResponse, StartIterationAsync(kind, kind == OneGroup ? CpgName.Read(ref atName) : null));
    }

    public void GetNext(ulong handle)
    {
        if (_iterators.Find(handle) is not { } items) connection.Respond(NextResponse, CsError.Library);
        else if (!items.TryDequeue(out var next)) connection.Respond(NextResponse, CsError.NoSections);
        else connection.Respond(next.Name.AppendTo(new IpcMessage(NextResponse)).Packed(next.Member.Node).Packed(next.Member.Pid));
    }

    public void EndIteration(ulong handle) =>
        connection.Respond(EndResponse, _iterators.Remove(handle) is null ? CsError.Library : CsError.Ok);

    private async Task<IpcMessage> GetMembersAsync(CpgName name)
    {
        try
        {
            var members = (await daemon.Groups.GetGroupAsync(new GetGroupRequest { Group = name.Group })).Group.Members;
            return members.Count <= CpgCallbacks.MembersMax
                ? CpgCallbacks.AppendMembers(new IpcMessage(MembersResponse).Field(members.Count), members)
                : new IpcMessage(MembersResponse, CsError.TooBig).Field(0);
        }
        catch (RpcException failure)
        {
            // libcpg reads the count even after an error.
            return new IpcMessage(MembersResponse, failure.StatusCode == StatusCode.NotFound ? CsError.Ok : CsError.Library).Field(0);
        }
    }

    // The order is the one that corosync-cpgtool shows on corosync: descending, except that each group begins with its lowest member.
    private async Task<IpcMessage> StartIterationAsync(uint kind, CpgName? only)
    {
        var items = new Queue<(CpgName, GroupMember)>();
        foreach (var group in (await ListGroupsAsync()).OrderByDescending(static group => group.Members.Min(ToSortKey)))
        {
            if (CpgName.FromGroup(group.Name) is not { } name || (only is not null && only.Group != group.Name)) continue;
            var members = kind == NamesOnly ? [new GroupMember()] : group.Members.OrderByDescending(ToSortKey).ToList();
            foreach (var member in members.TakeLast(1).Concat(members.SkipLast(1))) items.Enqueue((name, member));
        }

        return _iterators.AddAndDescribe(items, StartResponse);
    }

    private static (uint Node, uint Pid) ToSortKey(GroupMember member) => (member.Node, member.Pid);

    private async Task<List<Group>> ListGroupsAsync()
    {
        List<Group> groups = [];
        for (var after = CpgName.Prefix[..^1]; ; after = groups[^1].Name)
        {
            var page = await daemon.Groups.ListGroupsAsync(new ListGroupsRequest { After = after, WithMembers = true });
            groups.AddRange(page.Groups);
            if (!page.More) return groups;
        }
    }
}
