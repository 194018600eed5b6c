using Membership.Cpg;
using Membership.Daemon.Groups;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests the pagination of ListGroups: the page limits, and that the pages add up to the complete list.</summary>
public sealed class GroupListPageTests
{
    [Theory]
    [InlineData(0U, GroupListPage.GroupsMax)]
    [InlineData(1U, 1)]
    [InlineData(1000U, GroupListPage.GroupsMax)]
    [InlineData(uint.MaxValue, GroupListPage.GroupsMax)]
    public void Page_has_the_requested_number_of_groups_up_to_the_limit(uint requested, int groups)
    {
        var page = new GroupListPage(new Proto.ListGroupsRequest { Limit = requested }).Build(Names(1500), _ => Members(1));

        Assert.Equal((groups, true), (page.Groups.Count, page.More));
    }

    [Fact]
    public void Page_with_members_ends_with_the_group_that_exceeds_the_member_limit()
    {
        var members = Members(7000);

        var withMembers = new GroupListPage(new Proto.ListGroupsRequest { WithMembers = true }).Build(Names(10), _ => members);
        var withoutMembers = new GroupListPage(new Proto.ListGroupsRequest()).Build(Names(10), _ => members);

        Assert.Equal((3, true), (withMembers.Groups.Count, withMembers.More));
        Assert.All(withMembers.Groups, group => Assert.Equal(7000, group.Members.Count));
        Assert.Equal((10, false), (withoutMembers.Groups.Count, withoutMembers.More));
        Assert.All(withoutMembers.Groups, group => Assert.Equal((7000U, 0), (group.MemberCount, group.Members.Count)));
    }

    [Fact]
    public void Consecutive_pages_return_all_groups_in_utf8_byte_order()
    {
        // The last two sort the other way round in UTF-16 than in UTF-8.
        string[] names = [.. Names(2500), "\u00e4", "\uffee", "\U0001f600"];
        var listed = new List<string>();
        Proto.ListGroupsResponse page;
        do
        {
            page = new GroupListPage(new Proto.ListGroupsRequest { After = listed.LastOrDefault() ?? "", Limit = 999 })
                .Build(names, _ => Members(1));
            listed.AddRange(page.Groups.Select(group => group.Name));
        }
        while (page.More);

        Assert.Equal(names, listed);
    }

    private static string[] Names(int count) => [.. Enumerable.Range(0, count).Select(number => $"g{number:d5}")];

    private static GroupMember[] Members(int count) =>
        [.. Enumerable.Range(1, count).Select(session => new GroupMember(new NodeId(1), 1, (uint)session))];
}
