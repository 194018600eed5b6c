using System.Text;
using System.Threading.Channels;
using Google.Protobuf;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>
/// Tests zero-copy reading of a group. Messages go to a handler and all other updates go to the read loop, in one common order.
/// </summary>
public sealed class InPlaceTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    private readonly Channel<QueuedUpdate> _updates = Channel.CreateUnbounded<QueuedUpdate>();
    private readonly ReadSignal _signal = new();
    private readonly List<string> _seen = [];

    [Fact]
    public async Task In_place_reading_yields_the_same_updates_as_normal_reading_beyond_the_window_size()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { GroupWindowBytes = 64 * 1024 });
        await using var other = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        await using var reference = await other.JoinAsync("orders");
        using var limit = new CancellationTokenSource(TestTimeout);
        var expected = reference.ReadAllAsync(limit.Token).Select(Describe).Take(1 + (20 * 22)).ToListAsync().AsTask();
        var reading = ReadAsync();

        for (int round = 0; round < 20; round++)
        {
            await using var visitor = daemon.CreateClient();
            await using var visit = await visitor.JoinAsync("orders");
            await Task.WhenAll(
                Enumerable.Range(0, 20).Select(number => visit.SendAsync(Encoding.UTF8.GetBytes($"{round}.{number}".PadRight(500)))));
        }

        await reading;
        Assert.Equal(await expected, _seen.Skip(1));

        async Task ReadAsync()
        {
            await foreach (var update in group.ReadInPlaceAsync(message => _seen.Add(Describe(message.ToMessage())), limit.Token))
            {
                await Task.Yield();   // The handler must not overtake even a slow loop.
                _seen.Add(Describe(Assert.IsType<GroupUpdate.MembersChanged>(update)));
                if (_seen.Count == 2 + (20 * 22)) return;
            }
        }
    }

    [Fact]
    public async Task Message_does_not_overtake_a_membership_change_in_the_same_response()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        using var limit = new CancellationTokenSource(TestTimeout);
        await using var updates = group.ReadInPlaceAsync(message => _seen.Add(Text(message)), limit.Token).GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());
        var next = updates.MoveNextAsync().AsTask();
        static GroupEvent Change(ulong position) =>
            new() { Position = position, Membership = new GroupMembership { Handle = 1, View = new View() } };

        daemon.Groups.SendEventsInOneResponse(
            new GroupEvent { Position = 20, Message = CreateBatch("before") }, Change(21),
            new GroupEvent { Position = 22, Message = CreateBatch("behind") }, Change(23));

        Assert.True(await next);
        Assert.Equal(["before"], _seen);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal(["before", "behind"], _seen);
    }

    [Fact]
    public async Task Handler_exception_ends_the_read_loop_and_the_next_loop_starts_after_that_message()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("orders");
        using var limit = new CancellationTokenSource(TestTimeout);
        await using var updates = group
            .ReadInPlaceAsync(
                message => _seen.Add(message.Payload is [(byte)'b'] ? throw new FormatException("no b") : Text(message)), limit.Token)
            .GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());
        var next = updates.MoveNextAsync().AsTask();

        daemon.Groups.SendEvent(new GroupEvent { Position = 20, Message = CreateBatch("a", "b", "c", "d") });

        Assert.Equal("no b", (await Assert.ThrowsAsync<FormatException>(() => next)).Message);
        var rest = await group.ReadAllAsync(limit.Token).Cast<GroupUpdate.Message>().Take(2).ToListAsync();
        Assert.Equal(["a"], _seen);
        Assert.Equal(
            [("c", 22UL, 2U), ("d", 23UL, 3U)], rest.Select(message => (message.Text, message.StreamPosition, message.Position.Index)));
        Assert.Equal(0, client.GroupBytesUnread);
    }

    [Theory]
    [InlineData(false, long.MaxValue, 0)]
    [InlineData(true, long.MaxValue, 3)]
    [InlineData(false, 0, 3)]
    public async Task Reader_thread_calls_the_handler_only_with_an_empty_queue_and_before_its_deadline(
        bool hasQueuedUpdate, long deadline, int remaining)
    {
        var handler = new InlineMessageHandler(_updates.Reader, _signal);
        var waiting = handler.WaitAsync(
            message => _seen.Add($"{Text(message)} {message.Position} {message.Counter} {message.StreamPosition}"));
        if (hasQueuedUpdate) _updates.Writer.TryWrite(default);

        Assert.Equal(remaining, DispatchBatch(handler, deadline));
        _signal.Raise(inline: true);
        await waiting;

        Assert.Equal(3, DispatchBatch(handler, long.MaxValue));
        Assert.Equal(remaining == 0 ? ["a r/9.0 50 20", " r/9.1 51 21", "c r/9.2 52 22"] : [], _seen);
    }

    [Fact]
    public async Task Read_loop_does_not_resume_while_its_handler_is_running()
    {
        var handler = new InlineMessageHandler(_updates.Reader, _signal);
        Task? waiting = null;
        bool hasResumed = false;
        waiting = handler.WaitAsync(_ =>
        {
            _signal.Raise(inline: false);
            Assert.True(SpinWait.SpinUntil(() => !handler.IsAvailable, TestTimeout));
            hasResumed = SpinWait.SpinUntil(() => waiting!.IsCompleted, 50);   // The variable is assigned before the handler first runs.
        }).AsTask();

        Assert.Equal(2, DispatchBatch(handler, long.MaxValue));
        await waiting.WaitAsync(TestTimeout);
        Assert.False(hasResumed);
    }

    // Dispatches a batch of three messages and returns how many of them did not reach the handler.
    private static int DispatchBatch(InlineMessageHandler handler, long deadline)
    {
        var batch = new SessionDecoder()
            .DecodeMessages(new SessionEvent(new GroupEvent { Position = 20, Message = CreateBatch("a", "", "c") }.ToByteArray()));
        handler.Dispatch(ref batch, deadline);
        return batch.UndispatchedCount;
    }

    private static GroupMessage CreateBatch(params string[] texts) =>
        new()
        {
            Handle = 1,
            Counter = 50,
            RingId = "r",
            Seq = 9,
            Payload = ByteString.CopyFromUtf8(texts[0]),
            Following = { texts[1..].Select(ByteString.CopyFromUtf8) },
        };

    private static string Text(MessageInPlace message) => Encoding.UTF8.GetString(message.Payload);

    private static string Describe(GroupUpdate update) =>
        update is GroupUpdate.Message message
            ? $"{message} {message.Position} {message.Level} {message.Counter} {message.ViewNumber}"
            : $"{update}";
}
