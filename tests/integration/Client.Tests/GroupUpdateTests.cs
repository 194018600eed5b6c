using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests how a group update reads when it is written to the console or to a log.</summary>
public sealed class GroupUpdateTests
{
    private static readonly Member FirstMember = new(1, 77, 3);
    private static readonly Member SecondMember = new(2, 78, 1);

    [Fact]
    public void ToString_describes_each_kind_of_group_update()
    {
        GroupUpdate[] updates =
        [
            new GroupUpdate.MembersChanged(
                [FirstMember, SecondMember], [SecondMember], [], GroupReason.Join, FirstMember, "1.2a.9f3c51d0", 42, 7),
            new GroupUpdate.MembersChanged([FirstMember], [], [SecondMember], GroupReason.NodeDown, FirstMember, "1.2b.9f3c51d0", 43, 8),
            new GroupUpdate.Message(FirstMember, "hello"u8.ToArray(), default, DeliveryLevel.Agreed, 1, 42, 0),
            new GroupUpdate.Interrupted(new MembershipException(MembershipReason.Unavailable, "Groups: the daemon ended the session.")),
        ];

        Assert.Equal(
            [
                "members n1/77.3 n2/78.1, joined n2/78.1 (Join)",
                "members n1/77.3, left n2/78.1 (NodeDown)",
                "n1/77.3: hello",
                "interrupted: Groups: the daemon ended the session.",
            ],
            updates.Select(static update => update.ToString()));
    }
}
