using System.Text;
using System.Threading.Channels;
using Google.Protobuf;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests zero-copy reading of a group. Messages go to a handler and all other updates go to the read loop, in one common order.</summary>
public sealed class InPlaceTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private readonly Channel<QueuedUpdate> _updates = Channel.CreateUnbounded<QueuedUpdate>();
    private readonly ReadSignal _news = new();
    private readonly List<string> _seen = [];

    [Fact]
    public async Task Handler_and_loop_see_what_a_loop_alone_sees_and_more_than_the_window_holds()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client(options => options with { GroupWindowBytes = 64 * 1024 });
        await using var other = daemon.Client();
        await using var group = await client.JoinAsync("orders");
        await using var beside = await other.JoinAsync("orders");
        using var limit = new CancellationTokenSource(Patience);
        var expected = beside.ReadAllAsync(limit.Token).Select(Describe).Take(1 + (20 * 22)).ToListAsync().AsTask();
        var reading = ReadAsync();

        for (int round = 0; round < 20; round++)
        {
            await using var visitor = daemon.Client();
            await using var visit = await visitor.JoinAsync("orders");
            await Task.WhenAll(Enumerable.Range(0, 20).Select(number => visit.SendAsync(Encoding.UTF8.GetBytes($"{round}.{number}".PadRight(500)))));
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
    public async Task A_message_does_not_overtake_a_change_of_the_same_response()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        await using var group = await client.JoinAsync("orders");
        using var limit = new CancellationTokenSource(Patience);
        await using var updates = group.ReadInPlaceAsync(message => _seen.Add(Text(message)), limit.Token).GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());
        var next = updates.MoveNextAsync().AsTask();
        static GroupEvent Change(ulong position) => new() { Position = position, Membership = new GroupMembership { Handle = 1, View = new View() } };

        daemon.Groups.SayAtOnce(new GroupEvent { Position = 20, Message = Run("before") }, Change(21), new GroupEvent { Position = 22, Message = Run("behind") }, Change(23));

        Assert.True(await next);
        Assert.Equal(["before"], _seen);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal(["before", "behind"], _seen);
    }

    [Fact]
    public async Task What_a_handler_throws_ends_the_loop_and_the_next_one_begins_behind_that_message()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        await using var group = await client.JoinAsync("orders");
        using var limit = new CancellationTokenSource(Patience);
        await using var updates = group.ReadInPlaceAsync(message => _seen.Add(message.Payload is [(byte)'b'] ? throw new FormatException("no b") : Text(message)), limit.Token).GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());
        var next = updates.MoveNextAsync().AsTask();

        daemon.Groups.Say(new GroupEvent { Position = 20, Message = Run("a", "b", "c", "d") });

        Assert.Equal("no b", (await Assert.ThrowsAsync<FormatException>(() => next)).Message);
        var rest = await group.ReadAllAsync(limit.Token).Cast<GroupUpdate.Message>().Take(2).ToListAsync();
        Assert.Equal(["a"], _seen);
        Assert.Equal([("c", 22UL, 2U), ("d", 23UL, 3U)], rest.Select(message => (message.Text, message.StreamPosition, message.Position.Index)));
        Assert.Equal(0, client.GroupBytesUnread);
    }

    [Theory]
    [InlineData(false, long.MaxValue, 0)]
    [InlineData(true, long.MaxValue, 3)]
    [InlineData(false, 0, 3)]
    public async Task The_reading_thread_calls_the_handler_only_while_nothing_waits_and_its_time_lasts(bool isWaiting, long until, int left)
    {
        var lent = new InlineMessageHandler(_updates.Reader, _news);
        var waiting = lent.WaitAsync(message => _seen.Add($"{Text(message)} {message.Position} {message.Counter} {message.StreamPosition}"));
        if (isWaiting) _updates.Writer.TryWrite(default);

        Assert.Equal(left, Call(lent, until));
        _news.Raise(inline: true);
        await waiting;

        Assert.Equal(3, Call(lent, long.MaxValue));
        Assert.Equal(left == 0 ? ["a r/9.0 50 20", " r/9.1 51 21", "c r/9.2 52 22"] : [], _seen);
    }

    [Fact]
    public async Task The_loop_does_not_go_on_while_its_handler_runs()
    {
        var lent = new InlineMessageHandler(_updates.Reader, _news);
        Task? waiting = null;
        bool wentOn = false;
        waiting = lent.WaitAsync(_ =>
        {
            _news.Raise(inline: false);
            Assert.True(SpinWait.SpinUntil(() => !lent.IsAvailable, Patience));
            wentOn = SpinWait.SpinUntil(() => waiting!.IsCompleted, 50);   // The variable is assigned before the handler first runs.
        }).AsTask();

        Assert.Equal(2, Call(lent, long.MaxValue));
        await waiting.WaitAsync(Patience);
        Assert.False(wentOn);
    }

    // Dispatches a batch of three messages and returns how many of them did not reach the handler.
    private static int Call(InlineMessageHandler lent, long until)
    {
        var run = new SessionDecoder().DecodeMessages(new SessionEvent(new GroupEvent { Position = 20, Message = Run("a", "", "c") }.ToByteArray()));
        lent.Dispatch(ref run, until);
        return run.Count;
    }

    private static GroupMessage Run(params string[] texts) =>
        new() { Handle = 1, Counter = 50, RingId = "r", Seq = 9, Payload = ByteString.CopyFromUtf8(texts[0]), Following = { texts[1..].Select(ByteString.CopyFromUtf8) } };

    private static string Text(MessageInPlace message) => Encoding.UTF8.GetString(message.Payload);

    private static string Describe(GroupUpdate update) => update is GroupUpdate.Message message ? $"{message} {message.Position} {message.Level} {message.Counter} {message.ViewNumber}" : $"{update}";
}
