using Grpc.Core;
using Membership.Cpg;
using Proto = Membership.V1;

namespace Membership.Tests.Groups;

/// <summary>
/// The error codes and messages of rejected joins, which must be the same for a real daemon and for a test cluster. This file is linked
/// into the test projects of both.
/// </summary>
internal static class JoinRejectionAssertions
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private static readonly (uint Handle, string Reason, string Message)[] Expected =
    [
        (1, "GROUP_NAME", "The group name is empty. Use 1 to 255 bytes of UTF-8."),
        (1, "HANDLE_IN_USE", "handle 1 is already in use for group \"the first, of many\". Choose another handle."),
        (1, "HANDLE_IN_USE", "handle 1 is already in use for group \"the first, of many\". Choose another handle."),
        (2, "ALREADY_JOINED",
            "the session is already in the group, or its leave is still pending. Wait for the leave event, or join from another session."),
        (9999, "GROUPS_LIMIT", "the session has reached the limit of 4096 groups. Leave a group, or open another session."),
        (1, "HANDLE_IN_USE", "handle 1 is already in use for group \"the first, of many\". Choose another handle."),
    ];

    /// <summary>Sends a sequence of valid and invalid joins, and asserts that exactly the expected ones are rejected.</summary>
    public static async Task AssertJoinRejectionsAsync(Proto.GroupService.GroupServiceClient client)
    {
        using var session = client.Session();
        List<(uint Handle, string Reason, string Message)> refused = [];
        await session.RequestStream.WriteAsync(new Proto.GroupRequest { Open = new Proto.OpenSession { WindowBytes = uint.MaxValue } });
        await JoinAsync(session, 1, "", refused);
        await JoinAsync(session, 1, "the first, of many", refused);
        await JoinAsync(session, 1, "another", refused);
        await JoinAsync(session, 1, "the first, of many", refused);
        await JoinAsync(session, 2, "the first, of many", refused);
        for (uint group = 2; group <= GroupRejection.SessionGroupsMax; group++) await JoinAsync(session, group, $"g{group}", refused);
        await JoinAsync(session, 9999, "one too many", refused);
        await JoinAsync(session, 1, "one too many", refused);
        await session.RequestStream.WriteAsync(new Proto.GroupRequest { Leave = new Proto.LeaveGroup { Handle = 1 } });
        await ReadUntilAsync(session, groupEvent => groupEvent.Membership is { Handle: 1, Left.Count: 1 }, refused);
        await JoinAsync(session, 9999, "one too many", refused);   // the session is below the group limit again

        Xunit.Assert.Equal(Expected, refused);
    }

    private static async Task JoinAsync(
        AsyncDuplexStreamingCall<Proto.GroupRequest, Proto.GroupResponse> session,
        uint handle,
        string group,
        List<(uint Handle, string Reason, string Message)> refused)
    {
        await session.RequestStream.WriteAsync(new Proto.GroupRequest { Join = new Proto.JoinGroup { Handle = handle, Group = group } });
        await ReadUntilAsync(
            session,
            groupEvent => groupEvent.Refused?.Handle == handle
                || groupEvent.Membership is { Joined.Count: 1 } joined && joined.Handle == handle, refused);
    }

    // A response may hold several events. Only one request is outstanding at a time, so the awaited event is the last one in its response.
    private static async Task ReadUntilAsync(
        AsyncDuplexStreamingCall<Proto.GroupRequest, Proto.GroupResponse> session,
        Func<Proto.GroupEvent, bool> isLast,
        List<(uint Handle, string Reason, string Message)> refused)
    {
        for (var isDone = false; !isDone;)
        {
            Xunit.Assert.True(await session.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout), "the session ended");
            foreach (var groupEvent in session.ResponseStream.Current.Events)
            {
                if (groupEvent.Refused is { } refusal) refused.Add((refusal.Handle, refusal.Reason, refusal.Message));
                isDone |= isLast(groupEvent);
            }
        }
    }
}
