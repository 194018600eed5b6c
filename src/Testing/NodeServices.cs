using Grpc.Core;
using Membership.Requests;
using Membership.V1;

namespace Membership.Testing;

/// <summary>The in-memory group service of one test node, equivalent to the daemon's.</summary>
internal sealed class InMemoryGroupService(TestNode node) : GroupService.GroupServiceBase
{
    public override async Task Session(
        IAsyncStreamReader<GroupRequest> requestStream, IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context)
    {
        // An in-memory write completes synchronously, so it need not be awaited.
        var session =
            new TestNodeGroupSession(node, groupEvent => _ = responseStream.WriteAsync(new GroupResponse { Events = { groupEvent } }));
        try
        {
            while (await requestStream.MoveNext(context.CancellationToken).ConfigureAwait(false))
            {
                lock (node.World.Gate)
                {
                    if (!node.IsUp) throw new RpcException(new Status(StatusCode.Unavailable, $"node {node.Id} is not running"));
                    session.HandleRequest(requestStream.Current);
                }
            }
        }
        finally
        {
            lock (node.World.Gate) node.CloseGroupSession(session);
        }
    }

    public override Task<ListGroupsResponse> ListGroups(ListGroupsRequest request, ServerCallContext context)
    {
        lock (node.World.Gate)
        {
            var groups = node.ProtocolStack.Groups;
            var names = groups.GroupNames.Where(name => string.CompareOrdinal(name, request.After) > 0);
            return Task.FromResult(
                new ListGroupsResponse { Groups = { names.Select(name => ToProtoGroup(name, groups.MembersOf(name))) } });
        }
    }

    public override Task<GetGroupResponse> GetGroup(GetGroupRequest request, ServerCallContext context)
    {
        lock (node.World.Gate)
        {
            var groups = node.ProtocolStack.Groups;
            return Task.FromResult(new GetGroupResponse
            {
                Group = ToProtoGroup(request.Group, groups.MembersOf(request.Group)),
                Clients = { GroupProtoConverter.ListClients(groups, request) },
            });
        }
    }

    private static Group ToProtoGroup(string name, IReadOnlyList<Cpg.GroupMember> members) =>
        new() { Name = name, MemberCount = (uint)members.Count, Members = { members.Select(GroupProtoConverter.ToProtoMember) } };
}

/// <summary>The in-memory quorum service of one test node, equivalent to the daemon's.</summary>
internal sealed class InMemoryQuorumService(TestNode node) : QuorumService.QuorumServiceBase
{
    public override Task<GetQuorumResponse> GetQuorum(GetQuorumRequest request, ServerCallContext context) =>
        Task.FromResult(new GetQuorumResponse { Quorum = node.GetCurrentQuorum() });

    public override async Task WatchQuorum(
        WatchQuorumRequest request, IServerStreamWriter<WatchQuorumResponse> responseStream, ServerCallContext context)
    {
        string incarnation = node.IncarnationText;
        await responseStream.WriteAsync(new WatchQuorumResponse { Boot = incarnation }).ConfigureAwait(false);
        await node.QuorumStates.FollowAsync(
            request.AfterRevision, request.Boot, incarnation,
            quorum => responseStream.WriteAsync(new WatchQuorumResponse { Quorum = quorum.Clone() }), context.CancellationToken)
            .ConfigureAwait(false);
    }
}

/// <summary>The in-memory status and view service of one test node, equivalent to the daemon's. The raw ring is not supported.</summary>
internal sealed class InMemoryMembershipService(TestNode node) : MembershipService.MembershipServiceBase
{
    public override Task<GetStatusResponse> GetStatus(GetStatusRequest request, ServerCallContext context)
    {
        lock (node.World.Gate)
        {
            var quorum = node.ProtocolStack.Quorum;
            return Task.FromResult(new GetStatusResponse
            {
                Cluster = "test",
                Node = node.Id.Value,
                NodeName = ProtoConverter.FormatNodeName(node.Id),
                View = node.Views.Last?.Clone(),
                Quorate = quorum.IsQuorate,
                Votes = quorum.Votes,
                VotesNeeded = quorum.Needed,
                VotesExpected = quorum.Expected,
                QuorumReason = ProtoConverter.FormatQuorumReason(quorum),
                RingState = node.ProtocolStack.RingState.ToString().ToLowerInvariant(),
                Profile = "lan",
                Boot = node.IncarnationText,
                TNs = node.World.Now.Nanoseconds,
            });
        }
    }

    public override async Task WatchViews(
        WatchViewsRequest request, IServerStreamWriter<WatchViewsResponse> responseStream, ServerCallContext context)
    {
        string incarnation = node.IncarnationText;
        await responseStream.WriteAsync(new WatchViewsResponse { Boot = incarnation }).ConfigureAwait(false);
        await node.Views.FollowAsync(
            request.AfterRevision, request.Boot, incarnation,
            view => responseStream.WriteAsync(new WatchViewsResponse { View = view.Clone() }), context.CancellationToken)
            .ConfigureAwait(false);
    }
}
