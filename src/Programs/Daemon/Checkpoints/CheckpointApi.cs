using Grpc.Core;
using Membership.Checkpoints;
using Membership.Daemon.Access;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Membership.Links;
using Membership.Requests;
using Membership.V1;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Checkpoints;

/// <summary>Passes checkpoint requests to the ring thread. Callers are authorized before they reach this class.</summary>
/// <remarks>Applications keep keys under <c>@secret/</c>, so those checkpoints need more than the role <c>read</c>.</remarks>
internal sealed class CheckpointApi(RingHost ring, QuorumProtoMapper names, AccessControl access, TimeProvider time)
    : CheckpointRequestHandler, IDaemonModule
{
    private const string SecretPrefix = "@secret/";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    public override Task<GetCheckpointResponse> GetCheckpoint(GetCheckpointRequest request, ServerCallContext context) =>
        IsSecret(request.Name) && access.CheckSecretAccess(context) is { } denial
            ? throw denial.ToException()
            : base.GetCheckpoint(request, context);

    public override async Task<ListCheckpointsResponse> ListCheckpoints(ListCheckpointsRequest request, ServerCallContext context)
    {
        var denial = access.CheckSecretAccess(context);
        if (denial is not null && IsSecret(request.Prefix)) throw denial.ToException();
        var all = await base.ListCheckpoints(request, context);
        return denial is null ? all : new() { Checkpoints = { all.Checkpoints.Where(static each => !IsSecret(each.Name)) } };
    }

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

    private static bool IsSecret(string name) => name.StartsWith(SecretPrefix, StringComparison.Ordinal);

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
