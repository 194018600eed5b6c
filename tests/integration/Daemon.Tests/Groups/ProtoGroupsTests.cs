using System.Diagnostics;
using Membership.Cpg;
using Membership.Requests;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests the mapping of the reasons for a group membership change to the API's enum.</summary>
public sealed class ProtoGroupsTests
{
    [Fact]
    public void Every_group_change_reason_maps_to_the_proto_value_of_the_same_name() =>
        Assert.All(Enum.GetValues<GroupChangeReason>(), reason =>
            Assert.Equal(reason.ToString(), GroupProtoConverter.ToProtoReason(reason).ToString()));

    [Fact]
    public void Unknown_group_change_reason_throws() =>
        Assert.Throws<UnreachableException>(
            () => GroupProtoConverter.ToProtoReason((GroupChangeReason)Enum.GetValues<GroupChangeReason>().Length));
}
