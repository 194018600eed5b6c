using System.Text;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests groups against a real local daemon, where sessions use the fast-path socket next to the API socket.</summary>
[Trait("Depth", "daemons")]
public sealed class FastPathTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Read_loop_that_blocks_the_reader_thread_on_a_receipt_does_not_deadlock()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        await using var client = CreateClient(cluster);
        await using var first = await client.JoinAsync("first");
        await using var second = await client.JoinAsync("second");
        var nonBlocking = ReplyAsync(second, "2", blocks: false);
        var blocked = ReplyAsync(first, "1", blocks: true);

        for (var number = 0; number < 20; number++)
        {
            await second.SendAsync("?"u8.ToArray());
            await first.SendAsync("?"u8.ToArray());
        }

        Assert.Equal(20, await blocked.WaitAsync(TestTimeout));
        Assert.Equal(20, await nonBlocking.WaitAsync(TestTimeout));
    }

    // The fast path reuses one buffer, which grows, shrinks and is overwritten. A length prefix grows by one byte at 128 and at 16,384.
    [Fact]
    public async Task Messages_of_any_size_are_not_corrupted_when_the_receive_buffer_is_reused()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        await using var client = CreateClient(cluster);
        await using var group = await client.JoinAsync("g");
        var random = new Random(1);
        int[] sizes =
            [.. Enumerable.Range(0, 140), .. Enumerable.Range(16_320, 70), 70_000, 1, 300_000, 900_000, 400_000, 2, 200_000, 200_000, 3];
        byte[][] sent = [.. sizes.Select(size => random.GetItems<byte>([1, 2, 3, 4], size))];
        var reading = group.ReadAllAsync().OfType<GroupUpdate.Message>().Take(sent.Length).ToListAsync().AsTask();

        await Task.WhenAll(sent.Select(payload => group.SendAsync(payload))).WaitAsync(TestTimeout);

        Assert.All((await reading.WaitAsync(TestTimeout)).Zip(sent), pair =>
            Assert.True(pair.First.Payload.Span.SequenceEqual(pair.Second), $"the message of {pair.Second.Length} bytes"));
    }

    // Send buffers are reused, and a handler's sends are deferred until the response that it is handling has been dispatched.
    [Fact]
    public async Task Messages_sent_from_an_in_place_handler_are_delivered_intact()
    {
        const int Count = 3000, InFlight = 100;
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        await using var client = CreateClient(cluster);
        await using var group = await client.JoinAsync("g");
        using var stop = new CancellationTokenSource(TestTimeout);
        List<Task> receipts = [];
        int read = 0;
        static byte[] Payload(int number) => [.. Enumerable.Repeat((byte)number, 400 + (number % 7 * 300))];
        void SendNext() => receipts.Add(group.SendAsync(Payload(receipts.Count)));
        void HandleMessage(MessageInPlace message)
        {
            Assert.True(message.Payload.SequenceEqual(Payload(read)), $"message {read}");
            if (receipts.Count < Count) SendNext();
            if (++read == Count) stop.Cancel();
        }

        while (receipts.Count < InFlight) SendNext();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            async () => await group.ReadInPlaceAsync(HandleMessage, stop.Token).CountAsync());

        Assert.Equal(Count, read);
        await Task.WhenAll(receipts).WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Session_falls_back_to_the_api_socket_when_the_fast_path_socket_is_missing()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        File.Delete($"{cluster.GetSocketPath(1)}.lane");
        await using var client = CreateClient(cluster);

        await using var group = await client.JoinAsync("g");
        var receipt = await group.SendAsync("hello"u8.ToArray()).WaitAsync(TestTimeout);

        Assert.NotEqual(0UL, receipt.Position.Seq);
    }

    [Fact]
    public async Task Member_is_interrupted_when_its_daemon_is_killed_and_rejoins_after_the_restart()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        await using var client = CreateClient(cluster);
        await using var group = await client.JoinAsync("g");
        await using var updates = group.ReadAllAsync().GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());

        cluster.Kill(1);
        Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        var interrupted = Assert.IsType<GroupUpdate.Interrupted>(updates.Current);
        await cluster.StartAllAsync();
        Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(TestTimeout));

        Assert.Equal(MembershipReason.Unavailable, interrupted.Cause.Reason);
        Assert.True(Assert.IsType<GroupUpdate.MembersChanged>(updates.Current).IsOwnJoin);
    }

    private static MembershipClient CreateClient(LoopbackCluster cluster) =>
        MembershipClient.Create(
            new MembershipClientOptions { Endpoint = cluster.GetSocketPath(1), ConnectFor = TestTimeout, ReconnectFor = TestTimeout });

    // Replies to twenty requests. Each reply's receipt is awaited either by blocking the thread, as synchronous code would, or
    // asynchronously.
    private static async Task<int> ReplyAsync(ProcessGroup group, string reply, bool blocks)
    {
        var replies = 0;
        await foreach (var update in group.ReadAllAsync())
        {
            if (update is not GroupUpdate.Message { Text: var text }) continue;
            if (text == reply) replies++;
            else if (blocks) Assert.True(group.SendAsync(Encoding.UTF8.GetBytes(reply)).Wait(TestTimeout));
            else await group.SendAsync(Encoding.UTF8.GetBytes(reply));
            if (replies == 20) break;
        }
        return replies;
    }
}
