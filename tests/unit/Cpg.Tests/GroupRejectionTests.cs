using Xunit;

namespace Membership.Cpg.Tests;

public class GroupRejectionTests
{
    /// <summary>Clients depend on these error codes, which docs/reference/error-codes.md lists.</summary>
    [Fact]
    public void Every_rejection_has_an_API_error_code_and_a_message()
    {
        // A full queue makes the sender wait and is not an error. A slow link is reported in the receipt, which has no error code.
        var rejections = Enum.GetValues<GroupRequestStatus>()
            .Except([GroupRequestStatus.Accepted, GroupRequestStatus.QueueFull, GroupRequestStatus.LinkTooSlow]).ToList();

        Assert.Equal(
            ["GROUP_NAME", "ALREADY_JOINED", "NOT_JOINED", "MESSAGE_TOO_LARGE", "NODE_LEAVING", "MEMBERSHIPS_LIMIT"],
            rejections.Select(GroupRejection.GetErrorCode));
        Assert.All(rejections, status => Assert.EndsWith(".", GroupRejection.GetMessage(status), StringComparison.Ordinal));
    }
}
