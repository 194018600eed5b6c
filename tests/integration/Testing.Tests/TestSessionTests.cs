using Google.Protobuf;
using Grpc.Core;
using Membership.Client;
using Membership.Tests.Groups;
using Membership.V1;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>
/// Tests that a test cluster rejects group requests with the same error codes as the daemon, because users' tests depend on those codes.
/// </summary>
public sealed class TestSessionTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Send_without_joining_gets_a_failure_receipt_and_a_NOT_JOINED_rejection()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        using var session = await OpenAsync(cluster);

        await session.RequestStream.WriteAsync(
            new GroupRequest { Send = new SendToGroup { Handle = 7, Payloads = { ByteString.CopyFromUtf8("a") } } });

        var receipt = Assert.Single((await NextAsync(session)).Receipts.Receipts);
        var refused = (await NextAsync(session)).Refused;
        Assert.Contains("was not sent", receipt.Failure, StringComparison.Ordinal);
        Assert.Equal((7U, "NOT_JOINED"), (refused.Handle, refused.Reason));
    }

    [Fact]
    public async Task Leaving_a_group_that_was_not_joined_is_rejected()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        using var session = await OpenAsync(cluster);

        await session.RequestStream.WriteAsync(new GroupRequest { Leave = new LeaveGroup { Handle = 7 } });

        Assert.Equal("NOT_JOINED", (await NextAsync(session)).Refused.Reason);
    }

    [Fact]
    public async Task Second_join_of_a_group_in_one_session_is_rejected_with_ALREADY_JOINED()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        using var session = await OpenAsync(cluster);
        await session.RequestStream.WriteAsync(new GroupRequest { Join = new JoinGroup { Handle = 1, Group = "orders" } });
        Assert.NotNull((await NextAsync(session)).Membership);

        await session.RequestStream.WriteAsync(new GroupRequest { Join = new JoinGroup { Handle = 2, Group = "orders" } });

        var refused = (await NextAsync(session)).Refused;
        Assert.Equal((2U, "ALREADY_JOINED"), (refused.Handle, refused.Reason));
        Assert.Contains("already in the group", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invalid_group_name_is_rejected_with_the_rule_that_it_violates()
    {
        await using var cluster = await TestCluster.StartAsync(1);

        var refused = await Assert.ThrowsAsync<MembershipException>(() => cluster.Client(1).JoinAsync("two\nlines").WaitAsync(TestTimeout));

        Assert.Equal((MembershipReason.Invalid, "GROUP_NAME", false), (refused.Reason, refused.Word, refused.IsTransient));
        Assert.Contains("contains a control character (U+000A) at position 4", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Test_cluster_rejects_every_invalid_join_exactly_like_the_daemon()
    {
        await using var cluster = await TestCluster.StartAsync(1);

        await JoinRejectionAssertions.AssertJoinRejectionsAsync(new GroupService.GroupServiceClient(cluster.CreateCallInvoker(1)));
    }

    private static async Task<AsyncDuplexStreamingCall<GroupRequest, GroupResponse>> OpenAsync(TestCluster cluster)
    {
        var session = new GroupService.GroupServiceClient(cluster.CreateCallInvoker(1)).Session();
        await session.RequestStream.WriteAsync(new GroupRequest { Open = new OpenSession() });
        Assert.NotNull((await NextAsync(session)).Opened);
        return session;
    }

    private static async Task<GroupEvent> NextAsync(AsyncDuplexStreamingCall<GroupRequest, GroupResponse> session)
    {
        Assert.True(await session.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TestTimeout), "the session ended");
        return Assert.Single(session.ResponseStream.Current.Events);
    }
}
