using System.Diagnostics;
using Membership.Cpg;
using Membership.Requests;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests the mapping of the reasons for a group membership change to the API's enum.</summary>
public sealed class ProtoGroupsTests
{
    [Fact]
    public void Each_cause_has_its_own_name_in_the_contract() =>
        Assert.All(Enum.GetValues<GroupReason>(), reason => Assert.Equal(reason.ToString(), ProtoGroups.ToProtoReason(reason).ToString()));

    [Fact]
    public void A_cause_that_nobody_knows_fails_loudly() =>
        Assert.Throws<UnreachableException>(() => ProtoGroups.ToProtoReason((GroupReason)Enum.GetValues<GroupReason>().Length));
}
