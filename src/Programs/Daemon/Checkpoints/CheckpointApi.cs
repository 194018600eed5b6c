using Membership.Checkpoints;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Membership.Links;
using Membership.Requests;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Checkpoints;

/// <summary>Passes checkpoint requests to the ring thread. Callers are authorized before they reach this class.</summary>
internal sealed class CheckpointApi(RingHost ring, QuorumProtoMapper names, TimeProvider time) : CheckpointRequestHandler, IDaemonModule
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    /// <summary>A node that was just removed stays, for a limited time, until the checkpoints no longer need its disk (C5).</summary>
    async Task IDaemonModule.HandOverAsync(bool isSigTerm)
    {
        using var limit = new CancellationTokenSource(CheckpointNode.Patience, time);
        try
        {
            while (await ring.QueryAsync(static query => query.Node.Checkpoints.AreVotersChanging, limit.Token))
                await Task.Delay(PollInterval, time, limit.Token);
        }
        catch (Exception ended) when (ended is OperationCanceledException or RingStoppedException)
        {
            // The stop continues. If this node's disk is missed, the status of the other nodes says so.
        }
    }

    /// <summary>Submits a request of the daemon itself.</summary>
    public Task<CheckpointResult> RequestAsync(CheckpointRequest request, CancellationToken cancellationToken) =>
        SubmitAsync(request, cancellationToken);

    protected override async Task<CheckpointResult> SubmitAsync(CheckpointRequest request, CancellationToken cancellationToken)
    {
        var command = new SubmitCommand(request);
        await ring.PostAsync(command, cancellationToken).AsTask().WithStoppedAsRpcError();
        await Task.WhenAny(command.Result, ring.Completion);
        return command.Result.IsCompleted
            ? await command.Result.WithStoppedAsRpcError()
            : throw ApiErrors.DaemonStopped((await ring.Completion).Message);
    }

    protected override string NameOf(NodeId node) => names.GetDisplayName(node);

    private sealed class SubmitCommand(CheckpointRequest request) : RingCommand
    {
        private const int HeaderBytes = 128;   // of the request and its confirmations

        private readonly TaskCompletionSource<CheckpointResult> _result = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<CheckpointResult> Result => _result.Task;

        public override void Run(RingLoop loop)
        {
            if (loop.TryChargeLinkBudget(HeaderBytes + request.Name.Length + request.Value.Length))
                loop.Node.RequestCheckpoint(loop.Now, request, _result.SetResult, loop);
            else _result.SetResult(new(CheckpointOutcome.Unavailable, []) { Wait = new(CheckpointWaitReason.SerialLink, []) });
        }

        public override void Abandon(RingStoppedException reason) => _result.SetException(reason);
    }
}
