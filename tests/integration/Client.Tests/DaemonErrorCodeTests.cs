using Grpc.Core;
using Membership.Grpc.Errors;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests that the error details that the daemon sends in <c>google.rpc.Status</c> reach the caller in the exception.</summary>
public sealed class DaemonErrorCodeTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Denied_call_carries_the_error_code_and_metadata_from_the_daemon()
    {
        var failure = await GetStatusFailureAsync(RichError.Of(
            StatusCode.PermissionDenied, "PERMISSION_DENIED", "GetStatus requires the role read", ("role_needed", "read"),
            ("identity", "cert:alice")).ToException());

        Assert.Equal((MembershipReason.Denied, "PERMISSION_DENIED", false), (failure.Reason, failure.Word, failure.IsTransient));
        Assert.Equal(
            [("identity", "cert:alice"), ("role_needed", "read")], failure.Metadata.Select(entry => (entry.Key, entry.Value)).Order());
        Assert.Equal("Status: GetStatus requires the role read", failure.Message);
    }

    [Fact]
    public async Task Grpc_status_without_details_has_a_reason_but_no_error_code()
    {
        var failure = await GetStatusFailureAsync(new RpcException(new Status(StatusCode.ResourceExhausted, "full")));

        Assert.Equal((MembershipReason.LimitReached, null, false), (failure.Reason, failure.Word, failure.IsTransient));
        Assert.Empty(failure.Metadata);
    }

    [Theory]
    [InlineData(StatusCode.FailedPrecondition, "WORD_OF_A_NEWER_DAEMON", MembershipReason.NotPossibleNow, true)]
    [InlineData(StatusCode.ResourceExhausted, "STREAMS_LIMIT", MembershipReason.LimitReached, true)]
    [InlineData(StatusCode.ResourceExhausted, "SESSION_CUT", MembershipReason.CutOff, false)]
    [InlineData(StatusCode.Unavailable, "NODE_LEAVING", MembershipReason.Unavailable, true)]
    [InlineData(StatusCode.FailedPrecondition, "NOT_JOINED", MembershipReason.NotPossibleNow, false)]
    public async Task Known_error_code_takes_precedence_over_the_grpc_status(
        StatusCode code, string errorCode, MembershipReason reason, bool isTransient)
    {
        var failure = await GetStatusFailureAsync(RichError.Of(code, errorCode, "no").ToException());

        Assert.Equal((reason, errorCode, isTransient), (failure.Reason, failure.ErrorCode, failure.IsTransient));
        Assert.Equal(errorCode, failure.Word);
    }

    [Theory]
    [InlineData("POSITION_GONE", "oldest_position", "700", 700UL)]
    [InlineData("POSITION_AHEAD", "last_position", "12", 0UL)]
    [InlineData("POSITION_GONE", "oldest_position", "seven", 0UL)]
    public async Task Subscribing_at_an_unavailable_position_throws_with_the_resume_position(
        string errorCode, string metadataKey, string value, ulong resume)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.Failure = RichError.Of(StatusCode.OutOfRange, errorCode, "not there", (metadataKey, value)).ToException();
        await using var client = daemon.CreateClient();
        await using var batches = client.SubscribeAsync(new SubscribeOptions { AfterPosition = 500 }).GetAsyncEnumerator();

        var disconnect = await Assert.ThrowsAsync<SubscriptionCutException>(() => batches.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        Assert.Equal(
            (resume, 500UL, errorCode, MembershipReason.CutOff),
            (disconnect.ResumePosition, disconnect.LastPosition, disconnect.Word, disconnect.Reason));
        Assert.Equal(value, disconnect.Metadata[metadataKey]);
    }

    [Fact]
    public async Task Rejected_join_carries_its_error_code()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.GroupThatRejectsJoins = "closed";
        await using var client = daemon.CreateClient();

        var refused = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("closed").WaitAsync(TestTimeout));

        Assert.Equal((MembershipReason.Invalid, "GROUP_NAME", false), (refused.Reason, refused.Word, refused.IsTransient));
    }

    [Fact]
    public void Wrapping_exception_keeps_the_error_code_and_metadata_of_its_cause()
    {
        var cause = MembershipException.From(
            RichError.Of(StatusCode.Unavailable, "NODE_LEAVING", "bye", ("node", "n1")).ToException(), "Groups");

        MembershipException[] wrappers =
            [new GroupSendException(cause.Reason, true, "in doubt", cause), new MulticastInterruptedException(1, 2, cause)];

        Assert.All(
            wrappers, failure => Assert.Equal(("NODE_LEAVING", "n1", true), (failure.Word, failure.Metadata["node"], failure.IsTransient)));
    }

    private static async Task<MembershipException> GetStatusFailureAsync(RpcException failure)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.Failure = failure;
        await using var client = daemon.CreateClient();
        return await Assert.ThrowsAsync<MembershipException>(() => client.GetStatusAsync().WaitAsync(TestTimeout));
    }
}
