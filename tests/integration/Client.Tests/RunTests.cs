using Google.Protobuf;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests that messages and receipts that the daemon sends as one batch reach the application one by one.</summary>
public sealed class RunTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Each_message_of_a_run_has_its_own_place_and_cost_also_for_who_stops_reading_among_them()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        await using var group = await client.JoinAsync("orders");
        string[] texts = ["first", "", new string('x', 200), "last"];
        var run = new GroupMessage { Handle = 1, Sender = new GroupMember { Node = 2, Pid = 3, Session = 4 }, Counter = 50, Level = DeliveryLevel.Safe, RingId = "r", Seq = 9, Index = 2, ViewNumber = 6 };
        run.Payload = ByteString.CopyFromUtf8(texts[0]);
        run.Following.Add(texts[1..].Select(ByteString.CopyFromUtf8));
        Assert.IsType<GroupUpdate.MembersChanged>(await ReadOneAsync(group));

        daemon.Groups.Say(new GroupEvent { Position = 20, TNs = 77, Message = run });
        List<long> unread = [];
        for (uint behind = 0; behind < texts.Length; behind++)
        {
            var message = Assert.IsType<GroupUpdate.Message>(await ReadOneAsync(group));
            Assert.Equal((texts[behind], (uint)texts[behind].Length, 20 + behind), (message.Text, message.Size, (uint)message.StreamPosition));
            Assert.Equal(new GroupUpdate.Message(new Member(2, 3, 4), default, new OrderPosition("r", 9, 2 + behind), DeliveryLevel.Safe, 50 + behind, 6, 77), message with { Payload = default, Size = 0, StreamPosition = 0 });
            unread.Add(client.GroupBytesUnread);
        }
        daemon.Groups.CutAll();

        Assert.Equal([211, 209, 6, 0], unread);
        Assert.Equal(23UL, Assert.IsType<GroupUpdate.Interrupted>(await ReadOneAsync(group)).StreamPosition);
    }

    [Theory]
    [InlineData(2U)]
    [InlineData(uint.MaxValue)]
    public async Task A_receipt_stands_for_those_that_follow_it_and_one_for_more_than_were_sent_ends_the_session(uint following)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        await using var group = await client.JoinAsync("orders");
        daemon.Groups.IsSilent = true;
        var sent = Task.WhenAll(Enumerable.Range(0, 3).Select(_ => group.SendAsync(new byte[1])));
        using var limit = new CancellationTokenSource(Patience);
        while (daemon.Groups.Messages < 3) await Task.Delay(5, limit.Token);
        Assert.IsType<GroupUpdate.MembersChanged>(await ReadOneAsync(group));

        daemon.Groups.Say(new GroupEvent { Receipts = new SendReceipts { Receipts = { new Receipt { Counter = 50, RingId = "r", Seq = 9, Index = 2, TNs = 77, Following = following } } } });

        Assert.Equal([new(new("r", 9, 2), 50, 77), new(new("r", 9, 3), 51, 77), new GroupReceipt(new("r", 9, 4), 52, 77)], await sent.WaitAsync(Patience));
        if (following > 2) Assert.Contains("a message that was not sent", Assert.IsType<GroupUpdate.Interrupted>(await ReadOneAsync(group)).Cause.Message, StringComparison.Ordinal);
    }

    private static async Task<GroupUpdate> ReadOneAsync(ProcessGroup group)
    {
        using var limit = new CancellationTokenSource(Patience);
        return await group.ReadAllAsync(limit.Token).FirstAsync(limit.Token);
    }
}
