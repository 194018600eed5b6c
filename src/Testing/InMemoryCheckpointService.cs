using Grpc.Core;
using Membership.Links;
using Membership.Node.Checkpoints;
using Membership.Quorum;
using Membership.Requests;

namespace Membership.Testing;

/// <summary>The checkpoint service of one test node. It repeats an interrupted request in virtual time, in place of the client.</summary>
internal sealed class InMemoryCheckpointService(TestNode node) : CheckpointRequestHandler
{
    protected override Task<CheckpointResult> SubmitAsync(CheckpointRequest request, CancellationToken cancellationToken)
    {
        lock (node.World.Gate)
        {
            node.World.RunUntil(
                () => !node.IsUp || node.ProtocolStack.Quorum is not { IsQuorate: true, ProtocolVersion: < ProtocolFeatures.Checkpoints },
                CheckpointNode.Patience);
            var first = Run(request);
            if (first.Wait?.Reason != CheckpointWaitReason.ViewChange) return Task.FromResult(first);
            var second = Run(request);
            var staysUnknown = first.Outcome == CheckpointOutcome.Unknown && second.Outcome != CheckpointOutcome.Done;
            return Task.FromResult(staysUnknown ? first : second);
        }
    }

    protected override string NameOf(NodeId id) => $"node {id}";

    private CheckpointResult Run(CheckpointRequest request)
    {
        CheckpointResult? result = null;
        if (node.IsUp) node.ProtocolStack.RequestCheckpoint(node.World.Now, request, done => result = done, node);
        node.World.RunUntil(() => result is not null || !node.IsUp, TestCluster.SettleLimit);
        return result ?? throw new RpcException(new Status(StatusCode.Unavailable, $"node {node.Id} is not running"));
    }
}
