using Membership.V1;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests the session options for proxies such as membership-corosync.</summary>
public class ProxySessionTests
{
    [RootFact("open a session for another process")]
    [Trait("Depth", "daemons")]
    public async Task Root_can_join_on_behalf_of_another_process()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var session = await TestGroupSession.OpenAsync(daemons[0], pid: 4711);

        await session.JoinAsync("g");

        Assert.Equal(4711U, Assert.Single((await session.NextMembershipAsync()).Members).Pid);
    }

    [Fact]
    public async Task View_follows_the_own_join_and_reaches_no_other_member()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        await using var first = await JoinWithViewsAsync(daemons[0]);
        await using var plain = await TestGroupSession.OpenAsync(daemons[0]);
        await plain.JoinAsync("g");
        await plain.WaitForMemberCountAsync(2);

        await using var last = await JoinWithViewsAsync(daemons[0]);
        await last.SendAsync("end", handle: 7);

        foreach (var session in new[] { first, plain })
        {
            await session.WaitForMemberCountAsync(3);
            Assert.Equal(GroupEvent.EventOneofCase.Message, (await session.NextEventAsync()).EventCase);
        }
    }

    [Fact]
    public async Task View_is_delivered_even_if_it_changes_no_member_of_the_group()
    {
        await using var daemons = await InProcessCluster.StartAsync(3);
        await using var session = await JoinWithViewsAsync(daemons[0]);

        await daemons[2].LeaveAsync();

        GroupEvent next;
        do next = await session.NextEventAsync();
        while (next.View?.View.Members.Count == 3);
        Assert.Equal([1U, 2U], next.View?.View.Members.Select(member => member.Node));
    }

    private static async Task<TestGroupSession> JoinWithViewsAsync(InProcessDaemon daemon)
    {
        var session = await TestGroupSession.OpenAsync(daemon);
        await session.WriteRequestAsync(new GroupRequest { Join = new JoinGroup { Handle = 7, Group = "g", Views = true } });
        var (joined, current) = ((await session.NextEventAsync()).Membership, (await session.NextEventAsync()).View);
        Assert.Equal((7U, joined.View.Id), (current.Handle, current.View.Id));
        return session;
    }
}
