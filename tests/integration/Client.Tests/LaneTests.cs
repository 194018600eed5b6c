using System.Text;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests groups against a real local daemon, where sessions use the fast-path socket next to the API socket.</summary>
public sealed class LaneTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task A_loop_that_waits_for_what_only_its_own_thread_would_read_gets_it()
    {
        await using var cluster = new LoopbackCluster(1);
        await cluster.StartAllAsync();
        await using var client = Client(cluster);
        await using var first = await client.JoinAsync("first");
        await using var second = await client.JoinAsync("second");
        var answered = AnswerAsync(second, "2", blocks: false);
        var blocked = AnswerAsync(first, "1", blocks: true);

        for (var number = 0; number < 20; number++)
        {
            await second.SendAsync("?"u8.ToArray());
            await first.SendAsync("?"u8.ToArray());
        }

        Assert.Equal(20, await blocked.WaitAsync(Limit));
        Assert.Equal(20, await answered.WaitAsync(Limit));
    }

    // The fast path reuses one buffer, which grows, shrinks and is overwritten. A length prefix grows by one byte at 128 and at 16,384.
    [Fact]
    public async Task Messages_of_any_size_stay_as_they_were_sent_whatever_comes_after_them()
    {
        await using var cluster = new LoopbackCluster(1);
        await cluster.StartAllAsync();
        await using var client = Client(cluster);
        await using var group = await client.JoinAsync("g");
        var random = new Random(1);
        int[] sizes = [.. Enumerable.Range(0, 140), .. Enumerable.Range(16_320, 70), 70_000, 1, 300_000, 900_000, 400_000, 2, 200_000, 200_000, 3];
        byte[][] sent = [.. sizes.Select(size => random.GetItems<byte>([1, 2, 3, 4], size))];
        var reading = group.ReadAllAsync().OfType<GroupUpdate.Message>().Take(sent.Length).ToListAsync().AsTask();

        await Task.WhenAll(sent.Select(payload => group.SendAsync(payload))).WaitAsync(Limit);

        Assert.All((await reading.WaitAsync(Limit)).Zip(sent), pair => Assert.True(pair.First.Payload.Span.SequenceEqual(pair.Second), $"the message of {pair.Second.Length} bytes"));
    }

    // Send buffers are reused, and a handler's sends are deferred until the response that it is handling has been dispatched.
    [Fact]
    public async Task A_handler_that_reads_in_place_gets_all_that_it_sends_as_it_was()
    {
        const int Count = 3000, OnTheirWay = 100;
        await using var cluster = new LoopbackCluster(1);
        await cluster.StartAllAsync();
        await using var client = Client(cluster);
        await using var group = await client.JoinAsync("g");
        using var over = new CancellationTokenSource(Limit);
        List<Task> receipts = [];
        int read = 0;
        static byte[] Payload(int number) => [.. Enumerable.Repeat((byte)number, 400 + (number % 7 * 300))];
        void SendNext() => receipts.Add(group.SendAsync(Payload(receipts.Count)));
        void Take(MessageInPlace message)
        {
            Assert.True(message.Payload.SequenceEqual(Payload(read)), $"message {read}");
            if (receipts.Count < Count) SendNext();
            if (++read == Count) over.Cancel();
        }

        while (receipts.Count < OnTheirWay) SendNext();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await group.ReadInPlaceAsync(Take, over.Token).CountAsync());

        Assert.Equal(Count, read);
        await Task.WhenAll(receipts).WaitAsync(Limit);
    }

    [Fact]
    public async Task Where_only_the_daemons_own_socket_is_there_the_session_goes_on_over_it()
    {
        await using var cluster = new LoopbackCluster(1);
        await cluster.StartAllAsync();
        File.Delete($"{cluster.Socket(1)}.lane");
        await using var client = Client(cluster);

        await using var group = await client.JoinAsync("g");
        var receipt = await group.SendAsync("hello"u8.ToArray()).WaitAsync(Limit);

        Assert.NotEqual(0UL, receipt.Position.Seq);
    }

    [Fact]
    public async Task After_the_loss_of_its_daemon_a_member_is_interrupted_and_in_again()
    {
        await using var cluster = new LoopbackCluster(1);
        await cluster.StartAllAsync();
        await using var client = Client(cluster);
        await using var group = await client.JoinAsync("g");
        await using var updates = group.ReadAllAsync().GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());

        cluster.Kill(1);
        Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(Limit));
        var interrupted = Assert.IsType<GroupUpdate.Interrupted>(updates.Current);
        await cluster.StartAllAsync();
        Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(Limit));

        Assert.Equal(MembershipReason.Unavailable, interrupted.Cause.Reason);
        Assert.True(Assert.IsType<GroupUpdate.MembersChanged>(updates.Current).IsOwnJoin);
    }

    private static MembershipClient Client(LoopbackCluster cluster) => MembershipClient.Create(new MembershipClientOptions { Endpoint = cluster.Socket(1), ConnectFor = Limit, ReconnectFor = Limit });

    // Replies to twenty requests. Each reply's receipt is awaited either by blocking the thread, as synchronous code would, or asynchronously.
    private static async Task<int> AnswerAsync(ProcessGroup group, string answer, bool blocks)
    {
        var answers = 0;
        await foreach (var update in group.ReadAllAsync())
        {
            if (update is not GroupUpdate.Message { Text: var text }) continue;
            if (text == answer) answers++;
            else if (blocks) Assert.True(group.SendAsync(Encoding.UTF8.GetBytes(answer)).Wait(Limit));
            else await group.SendAsync(Encoding.UTF8.GetBytes(answer));
            if (answers == 20) break;
        }
        return answers;
    }
}
