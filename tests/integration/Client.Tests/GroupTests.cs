using System.Text;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class GroupTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Members_see_membership_changes_and_messages_in_the_same_order()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var first = daemon.CreateClient();
        await using var second = daemon.CreateClient();
        await using var one = await first.JoinAsync("orders");
        await using var two = await second.JoinAsync("orders");

        var receipt = await one.SendAsync(Bytes("a"), DeliveryLevel.Safe).WaitAsync(TestTimeout);
        await two.SendAsync(Bytes("b")).WaitAsync(TestTimeout);
        var seenByOne = await ReadAsync(one, 4);
        var seenByTwo = await ReadAsync(two, 3);

        Assert.Equal(["+1 =1", "+1 =2", "a", "b"], seenByOne.Select(Describe));
        Assert.Equal(["+1 =2", "a", "b"], seenByTwo.Select(Describe));
        var message = Assert.IsType<GroupUpdate.Message>(seenByTwo[1]);
        Assert.Equal(receipt.Position, message.Position);
        Assert.Equal(DeliveryLevel.Safe, message.Level);
        Assert.Equal(((GroupUpdate.Message)seenByOne[3]).Position, ((GroupUpdate.Message)seenByTwo[2]).Position);
        Assert.Equal("1.1.00000000", ((GroupUpdate.Message)seenByTwo[2]).Position.RingId);
        Assert.Equal(one.Self, message.Sender);
        Assert.Equal([one.Self, two.Self], two.Members);
    }

    [Fact]
    public async Task Disposing_a_group_leaves_it_and_the_other_members_are_notified()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var first = daemon.CreateClient();
        await using var second = daemon.CreateClient();
        await using var one = await first.JoinAsync("orders");
        var two = await second.JoinAsync("orders");
        var unfinished = two.SendAsync(Bytes("last words"));

        await two.DisposeAsync();

        await unfinished.WaitAsync(TimeSpan.FromSeconds(10));   // Disposal must have completed the send, because nothing else can now.
        Assert.Equal(1, daemon.Groups.CountMembers("orders"));
        var seen = await ReadAsync(one, 4);
        Assert.Equal(["+1 =1", "+1 =2", "last words", "-1 =1"], seen.Select(Describe));
        Assert.Equal(GroupReason.Leave, Assert.IsType<GroupUpdate.MembersChanged>(seen[3]).Reason);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => two.SendAsync(Bytes("more")));
        await foreach (var _ in two.ReadAllAsync()) Assert.Fail("a group that was left must yield no more updates");
    }

    [Fact]
    public async Task Disposing_the_client_leaves_all_its_groups()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var watcher = daemon.CreateClient();
        await using var seen = await watcher.JoinAsync("b");
        var client = daemon.CreateClient();
        await client.JoinAsync("a");
        await client.JoinAsync("b");

        await client.DisposeAsync();

        Assert.Equal((0, 1), (daemon.Groups.CountMembers("a"), daemon.Groups.CountMembers("b")));
        var changes = await ReadAsync(seen, 3);
        Assert.Equal(GroupReason.Leave, ((GroupUpdate.MembersChanged)changes[2]).Reason);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.JoinAsync("a"));
    }

    [Fact]
    public async Task Several_groups_share_one_stream()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var groups = await Task.WhenAll(Enumerable.Range(0, 20).Select(number => client.JoinAsync($"g{number:d2}"))).WaitAsync(TestTimeout);

        await Task.WhenAll(groups.Select(group => group.SendAsync(Bytes(group.Name)))).WaitAsync(TestTimeout);

        Assert.Equal(1, daemon.Groups.OpenedSessionCount);
        foreach (var group in groups) Assert.Equal(["+1 =1", group.Name], (await ReadAsync(group, 2)).Select(Describe));
        Assert.Equal(groups.Select(group => group.Name), (await client.ListGroupsAsync()).Select(group => group.Name));
    }

    [Fact]
    public async Task Group_can_be_rejoined_after_leaving_but_not_joined_twice_by_one_client()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var group = await client.JoinAsync("orders");

        var twice = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("orders"));
        await group.DisposeAsync();
        await using var again = await client.JoinAsync("orders");

        Assert.Equal(MembershipReason.NotPossibleNow, twice.Reason);
        Assert.Equal(["+1 =1"], (await ReadAsync(again, 1)).Select(Describe));
    }

    [Fact]
    public async Task Rejected_join_throws_a_typed_exception_and_other_groups_are_unaffected()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.GroupThatRejectsJoins = "closed";
        await using var client = daemon.CreateClient();
        await using var open = await client.JoinAsync("open");

        var refused = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("closed").WaitAsync(TestTimeout));

        Assert.Equal(MembershipReason.Invalid, refused.Reason);
        Assert.False(refused.IsTransient);
        Assert.Contains("nobody may join it", refused.Message, StringComparison.Ordinal);
        await open.SendAsync(Bytes("still here")).WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task WithoutOwnMessages_suppresses_delivery_to_the_sender()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var first = daemon.CreateClient();
        await using var second = daemon.CreateClient();
        await using var one = await first.JoinAsync("orders", new GroupOptions { WithoutOwnMessages = true });
        await using var two = await second.JoinAsync("orders");

        await one.SendAsync(Bytes("mine")).WaitAsync(TestTimeout);
        await two.SendAsync(Bytes("yours")).WaitAsync(TestTimeout);

        Assert.Equal(["+1 =1", "+1 =2", "yours"], (await ReadAsync(one, 3)).Select(Describe));
    }

    [Fact]
    public async Task Join_fails_immediately_when_the_daemon_is_not_running()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await daemon.StopAsync();
        await using var client = daemon.CreateClient();

        var failure = await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("orders").WaitAsync(TestTimeout));

        Assert.Equal(MembershipReason.Unavailable, failure.Reason);
        Assert.True(failure.IsTransient);
        await daemon.ListenAsync();
        await using var group = await client.JoinAsync("orders").WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Join_waits_for_the_daemon_to_start_when_ConnectFor_is_set()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await daemon.StopAsync();
        await using var client = daemon.CreateClient(options => options with { ConnectFor = TestTimeout });

        var joining = client.JoinAsync("orders");
        await daemon.ListenAsync();

        await using var group = await joining.WaitAsync(TestTimeout);
        Assert.Equal(1, daemon.Groups.CountMembers("orders"));
    }

    [Fact]
    public async Task Cancelled_join_adds_no_member_after_the_daemon_starts()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await daemon.StopAsync();
        await using var client = daemon.CreateClient(options => options with { ConnectFor = TestTimeout });
        using var cancel = new CancellationTokenSource();

        var joining = client.JoinAsync("orders", cancellationToken: cancel.Token);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => joining.WaitAsync(TestTimeout));
        await daemon.ListenAsync();
        await using var other = await client.JoinAsync("other").WaitAsync(TestTimeout);

        Assert.Equal(0, daemon.Groups.CountMembers("orders"));
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static string Describe(GroupUpdate update) => GroupUpdateReader.Describe(update);

    private static Task<List<GroupUpdate>> ReadAsync(ProcessGroup group, int count) =>
        GroupUpdateReader.ReadAsync(group, count, TestTimeout);
}

/// <summary>Test helpers that read and format the updates of a group.</summary>
internal static class GroupUpdateReader
{
    /// <summary>Formats a message as its text, and a membership change as "+joined =members" or "-left =members" with counts.</summary>
    public static string Describe(GroupUpdate update) => update switch
    {
        GroupUpdate.Message message => message.Text,
        GroupUpdate.MembersChanged { Left.Count: > 0 } changed => $"-{changed.Left.Count} ={changed.Members.Count}",
        GroupUpdate.MembersChanged changed => $"+{changed.Joined.Count} ={changed.Members.Count}",
        GroupUpdate.Interrupted interrupted => $"interrupted {interrupted.Cause.Reason}",
        _ => "?",
    };

    public static async Task<List<GroupUpdate>> ReadAsync(ProcessGroup group, int count, TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(timeout);
        var updates = new List<GroupUpdate>();
        await foreach (var update in group.ReadAllAsync(limit.Token))
        {
            updates.Add(update);
            if (updates.Count == count) break;
        }
        return updates;
    }
}
