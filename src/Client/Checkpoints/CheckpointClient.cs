using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>Calls the checkpoint service, and repeats a request that a view change or a lost connection has interrupted.</summary>
internal sealed class CheckpointClient(
    CheckpointService.CheckpointServiceClient service, MembershipClient client, MembershipClientOptions options) : ICheckpointClient
{
    private static readonly TimeSpan RetryDelayMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromMilliseconds(250);

    public async Task<Checkpoint?> GetAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var request = new GetCheckpointRequest { Name = name };
        var response = await CallAsync(
            "Reading a checkpoint", isChange: false, call => service.GetCheckpointAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Checkpoint is { } found ? Checkpoint.FromProto(found) : null;
    }

    public async Task<IReadOnlyList<Checkpoint>> ListAsync(string prefix = "", CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var request = new ListCheckpointsRequest { Prefix = prefix };
        var response = await CallAsync(
            "Listing checkpoints", isChange: false, call => service.ListCheckpointsAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Checkpoints.Select(Checkpoint.FromProto)];
    }

    public async Task<Checkpoint> PutAsync(
        string name, ReadOnlyMemory<byte> value, ulong expectedVersion, ulong token = 0, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (value.Length > Checkpoint.ValueBytesMax)
        {
            throw new CheckpointException(
                CheckpointError.Full, $"The value has {value.Length} bytes, and a checkpoint holds at most {Checkpoint.ValueBytesMax}.");
        }

        var request = new PutCheckpointRequest
        {
            Name = name,
            Value = ByteString.CopyFrom(value.Span),
            ExpectedVersion = expectedVersion,
            Token = token,
            WriteId = (ulong)Random.Shared.NextInt64() + 1,
        };
        var response = await CallAsync(
            "Writing a checkpoint", isChange: true, call => service.PutCheckpointAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return new Checkpoint(name, request.Value.Memory, response.Version, token);
    }

    public Task DeleteAsync(string name, ulong expectedVersion, ulong token = 0, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var request = new DeleteCheckpointRequest { Name = name, ExpectedVersion = expectedVersion, Token = token };
        return CallAsync("Deleting a checkpoint", isChange: true, call => service.DeleteCheckpointAsync(request, call), cancellationToken);
    }

    private async Task<TResponse> CallAsync<TResponse>(
        string operation, bool isChange, Func<CallOptions, AsyncUnaryCall<TResponse>> start, CancellationToken cancellationToken)
    {
        var (startedAt, isInDoubt) = (options.TimeProvider.GetTimestamp(), false);
        for (var failures = 0; ; failures++)
        {
            try
            {
                return await client.CallAsync(operation, start, cancellationToken).ConfigureAwait(false);
            }
            catch (MembershipException failure) when (Classify(failure, isChange) is { } error)
            {
                // The refusal of a repetition does not show that the first attempt had no effect.
                isInDoubt |= error == CheckpointError.OutcomeUnknown;
                var hasTime = options.RetriesCheckpoints && (options.CallTimeout == Timeout.InfiniteTimeSpan
                    || options.TimeProvider.GetElapsedTime(startedAt) < options.CallTimeout);
                if (!hasTime || error is not (CheckpointError.Unavailable or CheckpointError.OutcomeUnknown))
                    throw new CheckpointException(isInDoubt ? CheckpointError.OutcomeUnknown : error, failure.Message, failure);
            }

            await Task.Delay(Delays.ComputeBackoff(RetryDelayMin, RetryDelayMax, failures), options.TimeProvider, cancellationToken)
                .ConfigureAwait(false);
        }
    }

    private static CheckpointError? Classify(MembershipException failure, bool isChange)
    {
        if (CheckpointException.FindError(failure.ErrorCode) is { } error) return error;
        if (failure.Reason is not (MembershipReason.Unavailable or MembershipReason.TimedOut)) return null;
        return isChange ? CheckpointError.OutcomeUnknown : CheckpointError.Unavailable;
    }
}
