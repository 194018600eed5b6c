using System.Globalization;
using System.Text;
using Xunit;

namespace Membership.Client.Tests;

public sealed class GroupStreamTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Messages_are_batched_into_requests_and_delivered_in_send_order()
    {
        const int count = 20_000;
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { GroupOutstandingMax = 500 });
        await using var group = await client.JoinAsync("orders");
        var reading = GroupUpdateReader.ReadAsync(group, count + 1, TestTimeout);

        var receipts = new List<Task<GroupReceipt>>();
        for (int number = 0; number < count; number++)
        {
            receipts.Add(await group.PostAsync(Encoding.UTF8.GetBytes(number.ToString(CultureInfo.InvariantCulture))));
            Assert.True(client.OutstandingGroupMessages <= 500);
        }
        var completedReceipts = await Task.WhenAll(receipts).WaitAsync(TestTimeout);
        var seen = (await reading).OfType<GroupUpdate.Message>().ToList();

        Assert.Equal(
            Enumerable.Range(0, count).Select(number => number.ToString(CultureInfo.InvariantCulture)),
            seen.Select(message => message.Text));
        Assert.Equal(completedReceipts.Select(receipt => receipt.Position), seen.Select(message => message.Position));
        Assert.True(daemon.Groups.SendRequestCount < count / 2, $"{daemon.Groups.SendRequestCount} requests for {count} messages");
    }

    [Fact]
    public async Task Sends_that_are_not_awaited_keep_their_order_even_when_queued()
    {
        const int count = 2000;
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { GroupOutstandingMax = 3 });
        await using var group = await client.JoinAsync("orders");

        var sends = Enumerable.Range(0, count).Select(number => group.SendAsync(Encoding.UTF8.GetBytes($"{number}"))).ToArray();
        var seen = await GroupUpdateReader.ReadAsync(group, count + 1, TestTimeout);
        await Task.WhenAll(sends).WaitAsync(TestTimeout);

        Assert.Equal(
            Enumerable.Range(0, count).Select(number => $"{number}"), seen.OfType<GroupUpdate.Message>().Select(message => message.Text));
    }

    [Fact]
    public async Task Client_respects_the_send_window_announced_by_the_daemon()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.SendWindow = 2;
        daemon.Groups.SendGate = new TaskCompletionSource();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");

        var sends = Enumerable.Range(0, 5).Select(_ => group.SendAsync(new byte[1])).ToArray();
        Assert.Equal(2, client.OutstandingGroupMessages);
        daemon.Groups.SendGate.SetResult();

        await Task.WhenAll(sends).WaitAsync(TestTimeout);
        Assert.Equal(5, daemon.Groups.MessageCount);
    }

    [Fact]
    public async Task Message_of_the_maximum_size_is_delivered()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");

        await group.SendAsync(new byte[16 << 20]).WaitAsync(TestTimeout);
        var seen = await GroupUpdateReader.ReadAsync(group, 2, TestTimeout);

        Assert.Equal(16 << 20, ((GroupUpdate.Message)seen[1]).Payload.Length);
    }

    [Fact]
    public async Task Reading_a_group_can_be_stopped_and_resumed_but_concurrent_readers_are_rejected()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        foreach (string text in (string[])["a", "b", "c"]) await group.SendAsync(Encoding.UTF8.GetBytes(text));

        var first = await GroupUpdateReader.ReadAsync(group, 2, TestTimeout);
        await foreach (var _ in group.ReadAllAsync())
        {
            await Assert.ThrowsAsync<InvalidOperationException>(() => GroupUpdateReader.ReadAsync(group, 1, TestTimeout));
            break;
        }
        var last = await GroupUpdateReader.ReadAsync(group, 1, TestTimeout);

        Assert.Equal(["+1 =1", "a", "c"], first.Concat(last).Select(GroupUpdateReader.Describe));
    }
}
