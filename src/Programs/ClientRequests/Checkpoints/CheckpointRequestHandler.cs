using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Membership.Checkpoints;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.V1;

namespace Membership.Requests;

/// <summary>Implements CheckpointService from proto/membership/v1/checkpoints.proto, over a host's way to reach its node.</summary>
public abstract class CheckpointRequestHandler : CheckpointService.CheckpointServiceBase
{
    public override async Task<GetCheckpointResponse> GetCheckpoint(GetCheckpointRequest request, ServerCallContext context)
    {
        var result = await HandleAsync(new CheckpointRequest(CheckpointAction.Get, request.Name), context);
        return new GetCheckpointResponse { Checkpoint = result.Entries is [var found] ? ToProto(found) : null };
    }

    public override async Task<ListCheckpointsResponse> ListCheckpoints(ListCheckpointsRequest request, ServerCallContext context)
    {
        var result = await HandleAsync(new CheckpointRequest(CheckpointAction.List, request.Prefix), context);
        return new ListCheckpointsResponse { Checkpoints = { result.Entries.Select(ToProto) } };
    }

    public override async Task<PutCheckpointResponse> PutCheckpoint(PutCheckpointRequest request, ServerCallContext context)
    {
        if (request.Value.Length > CheckpointEntry.ValueBytesMax)
            throw Full($"the value has {request.Value.Length} bytes, and a checkpoint holds at most {CheckpointEntry.ValueBytesMax}.");
        var put = new CheckpointRequest(CheckpointAction.Put, request.Name)
        {
            Value = request.Value.ToByteArray(),
            ExpectedVersion = request.ExpectedVersion,
            Token = request.Token,
            WriteId = request.WriteId,
        };
        return new PutCheckpointResponse { Version = (await HandleAsync(put, context)).Entries[0].Version };
    }

    public override async Task<DeleteCheckpointResponse> DeleteCheckpoint(DeleteCheckpointRequest request, ServerCallContext context)
    {
        var delete = new CheckpointRequest(CheckpointAction.Delete, request.Name);
        await HandleAsync(delete with { ExpectedVersion = request.ExpectedVersion, Token = request.Token }, context);
        return new DeleteCheckpointResponse();
    }

    public override async Task<AcceptCheckpointLossResponse> AcceptCheckpointLoss(
        AcceptCheckpointLossRequest request, ServerCallContext context) =>
        new() { Accepted = (await HandleAsync(new CheckpointRequest(CheckpointAction.AcceptLoss, ""), context)).IsLossAccepted };

    protected abstract Task<CheckpointResult> SubmitAsync(CheckpointRequest request, CancellationToken cancellationToken);

    protected abstract string NameOf(NodeId node);

    private async Task<CheckpointResult> HandleAsync(CheckpointRequest request, ServerCallContext context)
    {
        var bytes = Encoding.UTF8.GetByteCount(request.Name);
        var needsName = request.Action is not (CheckpointAction.List or CheckpointAction.AcceptLoss);
        if (bytes > CheckpointEntry.NameBytesMax || (bytes == 0 && needsName))
        {
            throw RichError.Of(
                StatusCode.InvalidArgument, "CHECKPOINT_NAME",
                $"a checkpoint name must have 1 to {CheckpointEntry.NameBytesMax} bytes of UTF-8; this one has {bytes}.").ToException();
        }

        var result = await SubmitAsync(request, context.CancellationToken);
        if (result.Wait is { } wait) throw DescribeWait(result.Outcome, wait);
        return result.Outcome == CheckpointOutcome.Done ? result : throw DescribeRefusal(request, result);
    }

    private RpcException DescribeWait(CheckpointOutcome outcome, CheckpointWait wait)
    {
        var (cause, remedy) = CheckpointSentences.Describe(wait, NameOf);
        var error = outcome == CheckpointOutcome.Unknown
            ? RichError.Of(StatusCode.Aborted, "CHECKPOINT_OUTCOME_UNKNOWN", $"the change is unconfirmed, because {cause}. {remedy}")
            : RichError.Of(
                StatusCode.FailedPrecondition, "CHECKPOINTS_UNAVAILABLE", $"checkpoints are unavailable, because {cause}. {remedy}",
                ("unused", wait.Reason == CheckpointWaitReason.FirstTable ? "true" : "false"));
        return error.ToException();
    }

    private static RpcException DescribeRefusal(CheckpointRequest request, CheckpointResult result) => result.Outcome switch
    {
        CheckpointOutcome.Fenced when result.Entries is [] => RichError.Of(
            StatusCode.FailedPrecondition, "CHECKPOINT_FENCED",
            $"token {request.Token} is outdated, because checkpoint {request.Name} may have been deleted or restored since it was issued.")
            .ToException(),
        CheckpointOutcome.Fenced => RichError.Of(
            StatusCode.FailedPrecondition, "CHECKPOINT_FENCED",
            $"checkpoint {request.Name} has token {result.Entries[0].Token}, which is higher than {request.Token}.").ToException(),
        CheckpointOutcome.Conflict when result.Entries is [] && request.ExpectedVersion == 0 => RichError.Of(
            StatusCode.Aborted, "CHECKPOINT_CONFLICT",
            $"an earlier attempt has created checkpoint {request.Name}, and it has been deleted since.").ToException(),
        CheckpointOutcome.Conflict => RichError.Of(
            StatusCode.Aborted, "CHECKPOINT_CONFLICT",
            $"checkpoint {request.Name} {(result.Entries is [var found] ? $"has version {found.Version}" : "does not exist")}, "
            + $"but version {request.ExpectedVersion} was expected.").ToException(),
        _ => Full($"all checkpoints together would exceed {CheckpointTable.BytesMax / 1024} KiB. Delete those that are no longer needed."),
    };

    private static RpcException Full(string message) =>
        RichError.Of(StatusCode.ResourceExhausted, "CHECKPOINTS_FULL", message).ToException();

    private static CheckpointRecord ToProto(CheckpointEntry entry) => new()
    {
        Name = entry.Name,
        Value = ByteString.CopyFrom(entry.Value),
        Version = entry.Version,
        Token = entry.Token,
        MayBeStale = entry.MayBeStale,
    };
}
