using Membership.Cpg;
using Membership.Daemon.Groups;
using Membership.Daemon.Streams;
using Membership.Links;
using Membership.Requests;
using Membership.Totem;

namespace Membership.Daemon.Tests.Groups;

/// <summary>Tests that a reader of the group log gets all events of its own groups, in order, and no others.</summary>
public sealed class GroupReaderTests
{
    private static readonly RingId Ring = new(new NodeId(1), 4, 7);

    private readonly GroupEventLog _log = new(256 * 1024);
    private readonly GroupEventRouter _router;
    private ulong _counter;

    public GroupReaderTests() => _router = new GroupEventRouter(new NodeId(1), _log);

    [Fact]
    public void Reader_gets_the_messages_of_its_groups_in_order_and_skips_other_groups()
    {
        var reader = new GroupEventLogReader(_log, new BatchSignal());
        _router.Watch(reader, "a");
        _router.Watch(reader, "c");
        _router.Watch(new GroupEventLogReader(_log, new BatchSignal()), "b");

        foreach (var group in new[] { "b", "a", "b", "c", "a", "nobody" }) Deliver(group);
        Assert.Empty(Read(reader));   // not published yet
        _router.OnBatchEnd();

        Assert.Equal([2UL, 4UL, 5UL], Read(reader));
        Assert.Empty(Read(reader));
    }

    [Fact]
    public void Events_pending_for_an_idle_reader_count_as_unread_bytes()
    {
        var reader = new GroupEventLogReader(_log, new BatchSignal());
        _router.Watch(reader, "g");
        Assert.Equal(0, reader.UnreadBytes);

        Deliver("g");
        _router.OnBatchEnd();

        Assert.Equal(_log.PublishedOffset, reader.UnreadBytes);
        Assert.Equal([1UL], Read(reader));
        Assert.Equal(0, reader.UnreadBytes);
    }

    [Fact]
    public void Idle_reader_is_not_overrun_when_other_groups_wrap_the_log()
    {
        var reader = new GroupEventLogReader(_log, new BatchSignal());
        _router.Watch(reader, "quiet");
        _router.Watch(new GroupEventLogReader(_log, new BatchSignal()), "busy");
        Deliver("quiet");
        _router.OnBatchEnd();
        Assert.Equal([1UL], Read(reader));

        for (var i = 0; i < 20_000; i++)
        {
            Deliver("busy");
            if (i % 100 == 0) _router.OnBatchEnd();
        }
        Deliver("quiet");
        _router.OnBatchEnd();

        Assert.Equal([20_002UL], Read(reader));
    }

    [Fact]
    public void Reader_is_overrun_when_the_log_wraps_over_its_own_unread_events()
    {
        var reader = new GroupEventLogReader(_log, new BatchSignal());
        _router.Watch(reader, "g");
        for (var i = 0; i < 20_000; i++) Deliver("g");
        _router.OnBatchEnd();

        reader.Refresh();

        Assert.Equal(LogReadResult.Overwritten, reader.ReadNext(out _, out _, out _));
    }

    [Fact]
    public async Task Concurrent_readers_neither_lose_nor_repeat_events()
    {
        const int Messages = 100_000;
        string[][] interests = [["a"], ["b", "d"], ["a", "b", "c", "d"]];
        var read = new long[interests.Length];
        var readers = interests.Select(groups =>
        {
            var reader = new GroupEventLogReader(_log, new BatchSignal());
            foreach (var group in groups) _router.Watch(reader, group);
            return reader;
        }).ToArray();
        var expected = interests.Select(groups => Enumerable.Range(0, Messages).Count(i => groups.Contains(GetGroupOfMessage(i))))
            .ToArray();

        var reading = readers
            .Select((reader, at) =>
                Task.Run(() => ReadAllAsync(reader, interests[at], expected[at], last => Volatile.Write(ref read[at], last))))
            .ToArray();
        for (var i = 0; i < Messages; i++)
        {
            Deliver(GetGroupOfMessage(i));
            if (i % 7 == 0) _router.OnBatchEnd();
            // Keep the writer at most half of the log ahead of the readers. Another test covers readers that are overrun.
            SpinWait.SpinUntil(() =>
                Enumerable.Range(0, interests.Length).All(at => i - Volatile.Read(ref read[at]) < 500)
                || reading.Any(task => task.IsFaulted));
        }
        _router.OnBatchEnd();

        await Task.WhenAll(reading).WaitAsync(InProcessCluster.WaitTimeout);
    }

    private static string GetGroupOfMessage(int message) => (message * 7919 % 11) switch { 0 => "a", 1 or 2 => "b", 3 => "c", _ => "d" };

    private static async Task ReadAllAsync(GroupEventLogReader reader, string[] groups, int count, Action<long> progress)
    {
        var next = -1;
        for (var received = 0; received < count;)
        {
            var armed = reader.Signal.WaitForNextRaise();
            reader.Refresh();
            var found = reader.ReadNext(out var record, out _, out var subscription);
            if (found == LogReadResult.NoData)
            {
                await armed.WaitAsync(InProcessCluster.WaitTimeout);
                continue;
            }
            Assert.Equal(LogReadResult.Event, found);
            do next++;
            while (!groups.Contains(GetGroupOfMessage(next)));
            Assert.Equal(((ulong)next + 1, GetGroupOfMessage(next)), (record.SenderCounter, subscription.GroupName));
            received++;
            progress(next);
        }
    }

    private void Deliver(string group)
    {
        var order = new Delivery(Ring, new Seq(++_counter), 0, new NodeId(2), 9, _counter, DeliveryLevel.Agreed, 2);
        _router.OnMessage(
            new GroupDelivery(group, new GroupMember(new NodeId(2), 5, 6), 1, ViewId.Regular(Ring), order), "0123456789"u8, 1);
    }

    private static List<ulong> Read(GroupEventLogReader reader)
    {
        List<ulong> counters = [];
        reader.Refresh();
        while (reader.ReadNext(out var record, out _, out _) == LogReadResult.Event) counters.Add(record.SenderCounter);
        return counters;
    }
}
