using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Nodes;

/// <summary>Implements NodeService (proto/membership/v1/node.proto).</summary>
/// <param name="getFileOrder">Returns the nodes in the order of this node's file.</param>
internal sealed class NodeApi(
    NodeId self, RingHost host, CurrentConfiguration configuration, StopGuards guards, Func<IReadOnlyList<NodeId>> getFileOrder)
    : Proto.NodeService.NodeServiceBase, IDaemonModule
{
    private const int GuardsMax = 64;
    private const int ObjectionLengthMax = 200;

    private readonly StreamLimiter _guardLimiter = new(GuardsMax, "stops are guarded by");

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override async Task<Proto.GetSettingsResponse> GetSettings(Proto.GetSettingsRequest request, ServerCallContext context)
    {
        // Clients rely on a response as proof that the ring thread is running.
        var active = await host.QueryAsync(_ => configuration.Value, context.CancellationToken).WithStoppedAsRpcError();
        return new Proto.GetSettingsResponse
        {
            Cluster = active.ClusterName,
            Node = self.Value,
            Nodes = { active.Nodes.Where(static node => !node.IsNonVotingMember).OrderBy(static node => node.Id).Select(ToProto) },
            Quorum = ToProto(active.Quorum),
            TokenMs = (long)active.Timing.TokenTimeout.TotalMilliseconds,
            ConsensusMs = (long)active.Timing.ConsensusTimeout.TotalMilliseconds,
        };
    }

    public override async Task GuardStop(
        IAsyncStreamReader<Proto.GuardStopRequest> requestStream,
        IServerStreamWriter<Proto.GuardStopResponse> responseStream,
        ServerCallContext context)
    {
        using var open = _guardLimiter.AdmitStream();
        var guard = guards.Register(ApiCaller.From(context).Identity);
        await Task.WhenAll(ReadAnswersAsync(), WriteQuestionsAsync());

        async Task ReadAnswersAsync()
        {
            using var registration = guard;
            while (await requestStream.MoveNext(context.CancellationToken))
            {
                var answer = requestStream.Current;
                guard.Answer(answer.Question, answer.Objection.Length == 0 ? null : Printable.Escape(answer.Objection, ObjectionLengthMax));
            }
        }

        async Task WriteQuestionsAsync()
        {
            await responseStream.WriteAsync(new Proto.GuardStopResponse(), context.CancellationToken);
            await foreach (var question in guard.Questions.ReadAllAsync(context.CancellationToken))
                await responseStream.WriteAsync(new Proto.GuardStopResponse { Question = question }, context.CancellationToken);
        }
    }

    public override async Task<Proto.ExpelResponse> Expel(Proto.ExpelRequest request, ServerCallContext context)
    {
        var node = ApiErrors.FindNode(configuration.Value, request.Node);
        var view = await host.QueryAsync(static ring => ring.Node.View, context.CancellationToken).WithStoppedAsRpcError();
        if (view?.Members.Where(member => member.Node == node).ToList() is not [var target])
            throw Refuse("NODE_ABSENT", "it is not a member of the current view.");
        var expulsion = new Expulsion(target, request.Reason);
        return await host.InvokeAsync(loop => loop.Node.Expel(loop.Now, expulsion, loop), context.CancellationToken).WithStoppedAsRpcError()
            ? new Proto.ExpelResponse()
            : throw Refuse("PROTOCOL_TOO_OLD", "a member lacks the cluster's protocol version. Upgrade it first.");

        RpcException Refuse(string code, string cause) => RichError
            .Of(StatusCode.FailedPrecondition, code, $"{configuration.GetDisplayName(node)} cannot be expelled, because {cause}")
            .ToException();
    }

    private Proto.ConfiguredNode ToProto(NodeConfiguration node) => new()
    {
        Node = node.Id.Value,
        Name = node.Name,
        Votes = node.Votes,
        Position = (uint)getFileOrder().TakeWhile(each => each != node.Id).Count(),
        Addresses = { node.Links.Select(link => configuration.ResolvedNames.FindAddress(link)?.ToString() ?? link.Host) },
    };

    private static Proto.ConfiguredQuorum ToProto(QuorumConfiguration quorum) => new()
    {
        TwoNode = quorum.Mode == QuorumMode.TwoNode,
        LastManStanding = quorum.Mode == QuorumMode.LastManStanding,
        WaitForAll = quorum.WaitForAll,
        TieBreaker = quorum.TieBreaker != TieBreakerKind.None,
        AllowDownscale = quorum.AllowDownscale,
        Witness = quorum.Witness is not null,
        WitnessTimeoutMs = (long)(quorum.Witness?.Timeout.TotalMilliseconds ?? 0),
    };
}
