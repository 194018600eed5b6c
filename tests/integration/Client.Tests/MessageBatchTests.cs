using Google.Protobuf;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests that messages and receipts that the daemon sends as one batch reach the application one by one.</summary>
public sealed class MessageBatchTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Each_batched_message_has_its_own_position_and_byte_count_even_if_reading_stops_mid_batch()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        string[] texts = ["first", "", new string('x', 200), "last"];
        var batch = new GroupMessage
        {
            Handle = 1,
            Sender = new GroupMember { Node = 2, Pid = 3, Session = 4 },
            Counter = 50,
            Level = DeliveryLevel.Safe,
            RingId = "r",
            Seq = 9,
            Index = 2,
            ViewNumber = 6,
        };
        batch.Payload = ByteString.CopyFromUtf8(texts[0]);
        batch.Following.Add(texts[1..].Select(ByteString.CopyFromUtf8));
        Assert.IsType<GroupUpdate.MembersChanged>(await ReadOneAsync(group));

        daemon.Groups.SendEvent(new GroupEvent { Position = 20, TNs = 77, Message = batch });
        List<long> unread = [];
        for (uint offset = 0; offset < texts.Length; offset++)
        {
            var message = Assert.IsType<GroupUpdate.Message>(await ReadOneAsync(group));
            Assert.Equal(
                (texts[offset], (uint)texts[offset].Length, 20 + offset), (message.Text, message.Size, (uint)message.StreamPosition));
            Assert.Equal(
                new GroupUpdate.Message(
                    new Member(2, 3, 4), default, new OrderPosition("r", 9, 2 + offset), DeliveryLevel.Safe, 50 + offset, 6, 77),
                message with { Payload = default, Size = 0, StreamPosition = 0 });
            unread.Add(client.GroupBytesUnread);
        }
        daemon.Groups.DisconnectAll();

        Assert.Equal([211, 209, 6, 0], unread);
        Assert.Equal(23UL, Assert.IsType<GroupUpdate.Interrupted>(await ReadOneAsync(group)).StreamPosition);
    }

    [Theory]
    [InlineData(2U)]
    [InlineData(uint.MaxValue)]
    public async Task Batched_receipt_confirms_several_sends_and_one_for_unsent_messages_ends_the_session(uint following)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        daemon.Groups.DiscardsMessages = true;
        var sent = Task.WhenAll(Enumerable.Range(0, 3).Select(_ => group.SendAsync(new byte[1])));
        await Eventually.HoldsAsync("three messages at the daemon", () => daemon.Groups.MessageCount >= 3);
        Assert.IsType<GroupUpdate.MembersChanged>(await ReadOneAsync(group));

        daemon.Groups.SendEvent(new GroupEvent
        {
            Receipts = new SendReceipts
            {
                Receipts = { new Receipt { Counter = 50, RingId = "r", Seq = 9, Index = 2, TNs = 77, Following = following } },
            },
        });

        Assert.Equal(
            [new(new("r", 9, 2), 50, 77), new(new("r", 9, 3), 51, 77), new GroupReceipt(new("r", 9, 4), 52, 77)],
            await sent.WaitAsync(TestTimeout));
        if (following > 2)
            Assert.Contains(
                "a message that was not sent", Assert.IsType<GroupUpdate.Interrupted>(await ReadOneAsync(group)).Cause.Message,
                StringComparison.Ordinal);
    }

    private static async Task<GroupUpdate> ReadOneAsync(ProcessGroup group)
    {
        using var limit = new CancellationTokenSource(TestTimeout);
        return await group.ReadAllAsync(limit.Token).FirstAsync(limit.Token);
    }
}
