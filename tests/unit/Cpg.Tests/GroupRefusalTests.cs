using Xunit;

namespace Membership.Cpg.Tests;

public class GroupRefusalTests
{
    /// <summary>Clients depend on these error codes, which docs/sdk.md lists.</summary>
    [Fact]
    public void Every_refusal_has_a_word_of_the_api_and_a_sentence()
    {
        var refusals = Enum.GetValues<GroupStatus>().Except([GroupStatus.Accepted, GroupStatus.QueueFull]).ToList();   // a full queue makes the sender wait and is not an error

        Assert.Equal(
            ["GROUP_NAME", "ALREADY_JOINED", "NOT_JOINED", "MESSAGE_TOO_LARGE", "NODE_LEAVING", "MEMBERSHIPS_LIMIT"], refusals.Select(GroupRejection.ErrorCode));
        Assert.All(refusals, status => Assert.EndsWith(".", GroupRejection.Message(status), StringComparison.Ordinal));
    }
}
