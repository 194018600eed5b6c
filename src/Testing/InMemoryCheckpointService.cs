using Grpc.Core;
using Membership.Checkpoints;
using Membership.Links;
using Membership.Requests;

namespace Membership.Testing;

/// <summary>The checkpoint service of one test node. It repeats an interrupted request in virtual time, in place of the client.</summary>
internal sealed class InMemoryCheckpointService(TestNode host) : CheckpointRequestHandler
{
    protected override Task<CheckpointResult> SubmitAsync(CheckpointRequest request, CancellationToken cancellationToken)
    {
        lock (host.World.Gate)
        {
            var first = Run(request);
            if (first.Wait?.Reason != CheckpointWaitReason.ViewChange) return Task.FromResult(first);
            var second = Run(request);
            var staysUnknown = first.Outcome == CheckpointOutcome.Unknown && second.Outcome != CheckpointOutcome.Done;
            return Task.FromResult(staysUnknown ? first : second);
        }
    }

    protected override string NameOf(NodeId node) => $"node {node}";

    private CheckpointResult Run(CheckpointRequest request)
    {
        CheckpointResult? result = null;
        if (host.IsUp) host.ProtocolStack.RequestCheckpoint(host.World.Now, request, done => result = done, host);
        host.World.RunUntil(() => result is not null || !host.IsUp, TestCluster.SettleLimit);
        return result ?? throw new RpcException(new Status(StatusCode.Unavailable, $"node {host.Id} is not running"));
    }
}
