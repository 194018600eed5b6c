using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests what the client concludes when the answer to a write is lost.</summary>
public sealed class CheckpointRetryTests
{
    private const string Unknown = "CHECKPOINT_OUTCOME_UNKNOWN";
    private const string Unavailable = "CHECKPOINTS_UNAVAILABLE";
    private const string Conflict = "CHECKPOINT_CONFLICT";

    private static readonly MembershipClientOptions Options = new() { Endpoint = "unix:///unused", CallTimeout = Timeout.InfiniteTimeSpan };

    [Theory]
    [InlineData(Unavailable, CheckpointError.Conflict)]
    [InlineData(Unknown, CheckpointError.OutcomeUnknown)]
    public async Task A_refusal_is_definite_only_if_no_earlier_attempt_can_have_worked(string first, CheckpointError expected)
    {
        await using var client = MembershipClient.Create(Options);
        var service = new ScriptedService(first, Conflict);

        var failure = await Assert.ThrowsAsync<CheckpointException>(
            () => new CheckpointClient(service, client, Options).PutAsync("a", default, 1));
        Assert.Equal(expected, failure.Error);
        Assert.Equal(service.Puts[0], service.Puts[1]);
    }

    [Fact]
    public async Task A_holder_continues_from_its_own_unconfirmed_write_but_not_from_anothers()
    {
        await using var client = MembershipClient.Create(Options);
        var service = new ScriptedService(Unknown, Conflict, null, Conflict);
        var cursor = new HeldCheckpoint(
            new CheckpointClient(service, client, Options with { RetriesCheckpoints = false }), new Checkpoint("a", default, 1, 7));

        await Assert.ThrowsAsync<CheckpointException>(() => cursor.WriteAsync(default));
        await cursor.WriteAsync(default);
        await Assert.ThrowsAsync<CheckpointException>(() => cursor.WriteAsync(default));
        Assert.Equal([1UL, 1, 2, 3], service.Puts.Select(static put => put.ExpectedVersion));
    }

    private sealed class ScriptedService(params string?[] errors) : CheckpointService.CheckpointServiceClient
    {
        public List<PutCheckpointRequest> Puts { get; } = [];

        public override AsyncUnaryCall<GetCheckpointResponse> GetCheckpointAsync(GetCheckpointRequest request, CallOptions options) =>
            Answer(new GetCheckpointResponse { Checkpoint = new CheckpointRecord { Name = "a", Version = 2, Token = 7 } });

        public override AsyncUnaryCall<PutCheckpointResponse> PutCheckpointAsync(PutCheckpointRequest request, CallOptions options)
        {
            Puts.Add(request.Clone());
            return errors[Puts.Count - 1] is { } code
                ? throw RichError.Of(StatusCode.Aborted, code, code).ToException()
                : Answer(new PutCheckpointResponse { Version = request.ExpectedVersion + 1 });
        }

        private static AsyncUnaryCall<T> Answer<T>(T response) => new(
            Task.FromResult(response), Task.FromResult(Metadata.Empty), static () => Status.DefaultSuccess, static () => [],
            static () => { });
    }
}
