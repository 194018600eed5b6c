using Membership.Cpg;
using Membership.Daemon.Groups;
using Membership.Daemon.Streams;
using Membership.Links;
using Membership.Requests;
using Membership.Tests;
using Membership.Totem;

namespace Membership.Daemon.Tests.Groups;

/// <summary>
/// Tests watches that resume after a log position. Such a watch gets exactly the later events of its group, or it is rejected.
/// </summary>
public sealed class GroupResumeTests
{
    private const int LogBytes = 256 * 1024;
    private const uint LocalSession = 7;   // a session of this node

    private static readonly NodeId Self = new(1);
    private static readonly GroupMember Remote = new(new NodeId(2), 5, 6);

    private readonly GroupEventLog _log = new(LogBytes);
    private readonly GroupEventRouter _router;
    private RingId _ring = new(new NodeId(1), 4, 7);
    private ulong _counter;

    public GroupResumeTests() => _router = new GroupEventRouter(Self, _log);

    [Fact]
    public void Resuming_after_any_position_returns_exactly_the_later_events_of_the_watched_group()
    {
        const int StartPositions = 2;   // the start of each group's recording takes one position
        _router.Watch(NewReader(), "a");
        _router.Watch(NewReader(), "b");
        for (var i = 0; i < 300; i++) Deliver(i % 3 == 0 ? "b" : "a", "x"u8);
        _router.OnBatchEnd();

        for (long after = StartPositions; after <= _log.LastPosition; after++)
        {
            Assert.Equal(Positions(i => i % 3 != 0).Where(position => position > after), Read(Resume("a", after)));
            Assert.Equal(Positions(i => i % 3 == 0).Where(position => position > after), Read(Resume("b", after)));
        }

        static IEnumerable<long> Positions(Func<int, bool> isOfGroup) =>
            Enumerable.Range(0, 300).Where(isOfGroup).Select(i => StartPositions + i + 1L);

    }

    [Fact]
    public void Resumed_watch_continues_with_live_events_including_those_not_yet_published()
    {
        _router.Watch(NewReader(), "g");
        Deliver("g", "1"u8);
        _router.OnBatchEnd();
        Deliver("g", "2"u8);   // part of the current, unpublished batch

        var reader = Resume("g", 2);
        Assert.Empty(Read(reader));
        _router.OnBatchEnd();
        Assert.Equal([3L], Read(reader));
        Deliver("other", "3"u8);
        Deliver("g", "4"u8);
        _router.OnBatchEnd();

        Assert.Equal([4L], Read(reader));   // an event of a group without readers takes no position
        Assert.Equal(4, reader.Position);
    }

    [Fact]
    public void Watch_cannot_resume_across_unrecorded_events_even_though_they_took_no_positions()
    {
        var first = _router.Watch(NewReader(), "g");
        Deliver("g", "1"u8);
        _router.OnBatchEnd();
        var last = _log.LastPosition;
        _router.Unwatch(first);
        Assert.Null(_router.GetRecordingStartPosition("g"));
        Assert.Null(_router.WatchAfterPosition(NewReader(), "g", last));
        Deliver("g", "lost"u8);
        _router.OnBatchEnd();

        _router.Watch(NewReader(), "g");
        Deliver("g", "2"u8);
        _router.OnBatchEnd();

        Assert.Null(_router.WatchAfterPosition(NewReader(), "g", last));
        Assert.Equal(last + 1, _router.GetRecordingStartPosition("g"));
        Assert.Equal([last + 2], Read(Resume("g", last + 1)));
    }

    [Fact]
    public void Gap_in_a_groups_recording_is_detected_even_if_other_groups_fill_its_positions()
    {
        _router.Watch(NewReader(), "busy");
        var first = _router.Watch(NewReader(), "g");
        Deliver("g", "1"u8);
        _router.OnBatchEnd();
        var last = _log.LastPosition;
        _router.Unwatch(first);
        Deliver("busy", "2"u8);
        Deliver("g", "lost"u8);
        Deliver("busy", "3"u8);
        _router.Watch(NewReader(), "g");
        Deliver("g", "4"u8);
        _router.OnBatchEnd();

        for (var after = last; after < last + 3; after++) Assert.Null(_router.WatchAfterPosition(NewReader(), "g", after));
        Assert.Equal(last + 3, _router.GetRecordingStartPosition("g"));
        Assert.Equal([last + 4], Read(Resume("g", last + 3)));
        Assert.Equal([last + 1, last + 2], Read(Resume("busy", last)));
    }

    [Fact]
    public void Recording_ends_as_soon_as_the_last_local_member_leaves_not_at_the_end_of_the_batch()
    {
        _router.RegisterPendingJoin(LocalSession, NewReader(), "g", 1, excludeOwnMessages: false);
        ChangeMembership("g", joined: [LocalMember(LocalSession)], left: [], GroupChangeReason.Join);
        Deliver("g", "1"u8);
        _router.OnBatchEnd();
        Assert.Equal(_log.LastPosition - 2, _router.GetRecordingStartPosition("g"));   // before its own join

        ChangeMembership("g", joined: [], left: [LocalMember(LocalSession)], GroupChangeReason.Leave);
        Assert.Null(_router.GetRecordingStartPosition("g"));   // from here on, the node delivers no message of this group
        var left = _log.NextPosition - 1;
        _router.RegisterPendingJoin(LocalSession + 1, NewReader(), "g", 1, excludeOwnMessages: false);
        ChangeMembership("g", joined: [LocalMember(LocalSession + 1)], left: [], GroupChangeReason.Join);
        _router.OnBatchEnd();

        Assert.Null(_router.WatchAfterPosition(NewReader(), "g", left));
        Assert.Equal(left + 1, _router.GetRecordingStartPosition("g"));
        Assert.Equal([left + 2], Read(Resume("g", left + 1)));
    }

    [Fact]
    public void Positions_without_an_event_do_not_hide_stored_events_on_resume()
    {
        _router.Watch(NewReader(), "g");
        Deliver("g", "1"u8);
        for (var i = 0; i < 1000; i++)
        {
            _router.Unwatch(_router.Watch(NewReader(), "another"));
            if (i is < 300 or > 600 && i % 7 == 0) Deliver("g", "x"u8);
        }
        _router.OnBatchEnd();

        var all = Read(Resume("g", 1));
        Assert.Equal(101, all.Count);
        for (var after = all[0]; after < all[^1]; after++) Assert.Equal(all.Where(position => position > after), Read(Resume("g", after)));
    }

    [Fact]
    public void Retained_group_is_recorded_without_a_reader_until_it_is_released()
    {
        var first = _router.Watch(NewReader(), "g");
        Deliver("g", "1"u8);
        Assert.True(_router.TryRetainRecording("g"));
        _router.Unwatch(first);
        Deliver("g", "2"u8);
        _router.OnBatchEnd();

        Assert.Equal([3L], Read(Resume("g", 2)));
        _router.ReleaseRecording("g");
        Assert.Equal(1, _router.GetRecordingStartPosition("g"));   // still recorded, because the group has a reader again
        Assert.False(_router.TryRetainRecording("nobody reads this"));
        Assert.Null(_router.GetRecordingStartPosition("nobody reads this"));
    }

    [Fact]
    public void Recording_of_a_group_ends_when_its_last_local_session_ends()
    {
        _router.RegisterPendingJoin(LocalSession, NewReader(), "g", 1, excludeOwnMessages: false);
        _router.RegisterPendingJoin(LocalSession + 1, NewReader(), "g", 1, excludeOwnMessages: false);
        ChangeMembership("g", joined: [LocalMember(LocalSession), LocalMember(LocalSession + 1)], left: [], GroupChangeReason.NodeUp);
        Assert.Equal(["g"], _router.GetGroups(LocalSession));

        _router.EndSession(LocalSession);
        Assert.Equal(1, _router.GetRecordingStartPosition("g"));
        _router.EndSession(LocalSession + 1);

        Assert.Null(_router.GetRecordingStartPosition("g"));
        Assert.Empty(_router.GetGroups(LocalSession));
    }

    [Fact]
    public void Watch_cannot_resume_across_overwritten_events_and_the_oldest_resumable_position_is_exact()
    {
        _router.Watch(NewReader(), "g");
        for (var i = 0; i < 10_000; i++) Deliver("g", "0123456789"u8);
        _router.OnBatchEnd();

        var oldest = _log.GetOldestResumablePosition();
        Assert.InRange(oldest, 10_001 - LogBytes / 72, 10_000);
        Assert.Null(_router.WatchAfterPosition(NewReader(), "g", oldest - 1));
        Assert.Equal(Enumerable.Range((int)oldest + 1, 10_001 - (int)oldest).Select(position => (long)position), Read(Resume("g", oldest)));
    }

    [Fact]
    public void Idle_group_can_be_resumed_after_other_groups_overwrote_the_log()
    {
        _router.Watch(NewReader(), "quiet");
        _router.Watch(NewReader(), "busy");
        Deliver("quiet", "1"u8);
        for (var i = 0; i < 10_000; i++) Deliver("busy", "0123456789"u8);
        _router.OnBatchEnd();

        var reader = Resume("quiet", 3);
        Assert.Empty(Read(reader));
        Deliver("quiet", "2"u8);
        _router.OnBatchEnd();

        Assert.Equal([10_004L], Read(reader));
        Assert.Null(_router.WatchAfterPosition(NewReader(), "busy", 3));
    }

    [Fact]
    public void Large_payload_can_be_read_again_until_it_is_evicted_and_then_resuming_is_rejected()
    {
        const int Large = 16 * 1024 * 1024;
        _router.Watch(NewReader(), "g");
        for (var i = 0; i < 3; i++) Deliver("g", new byte[Large]);
        _router.OnBatchEnd();

        var resumed = Resume("g", 2);
        resumed.Refresh();
        Assert.Equal(LogReadResult.Event, resumed.ReadNext(out var record, out var offset, out _));
        Assert.True(_log.TryGetPayload(offset, record.Prefix, out var payload));
        Assert.Equal((3L, Large), (record.Prefix.Position, payload.Length));
        for (var i = 0; i < 3; i++) Deliver("g", new byte[Large]);
        _router.OnBatchEnd();

        Assert.Null(_router.WatchAfterPosition(NewReader(), "g", 2));
        resumed.MarkOverrun(offset);
        // An event that could not be delivered does not advance the position.
        Assert.Equal((2L, true), (resumed.Position, resumed.IsOverrun));
    }

    [Fact]
    public void Watch_cannot_resume_across_events_whose_ring_context_was_evicted()
    {
        _router.Watch(NewReader(), "g");
        for (var i = 1; i <= GroupEventLog.RingContextsMax + 100; i++)
        {
            _ring = _ring with { Sequence = 4 + (ulong)i };
            Deliver("g", "x"u8);
        }
        _router.OnBatchEnd();

        var oldest = _log.GetOldestResumablePosition();
        Assert.Equal(101, oldest);   // the start of the recording takes one position
        Assert.Null(_router.WatchAfterPosition(NewReader(), "g", oldest - 1));
        var reader = Resume("g", oldest);
        reader.Refresh();
        Assert.Equal(LogReadResult.Event, reader.ReadNext(out var record, out _, out _));
        Assert.NotNull(_log.FindRingContext(record.RingContextNumber));
    }

    [Fact]
    public void Recording_messages_allocates_nothing()
    {
        var quiet = NewReader();
        _router.Watch(quiet, "g");
        _router.TryRetainRecording("g");
        for (var i = 0; i < 10_000; i++) Deliver("g", "0123456789"u8);
        _router.OnBatchEnd();

        var allocated = AllocationMeter.MeasureAllocatedBytes(() =>
        {
            for (var i = 0; i < 10_000; i++)
            {
                Deliver("g", "0123456789"u8);
                if (i % 32 == 0) _router.OnBatchEnd();
            }
        });

        Assert.Equal(0, allocated);
    }

    private static GroupMember LocalMember(uint session) => new(Self, 1, session);

    private GroupEventLogReader NewReader() => new(_log, new BatchSignal());

    private GroupEventLogReader Resume(string group, long after)
    {
        var reader = NewReader();
        Assert.NotNull(_router.WatchAfterPosition(reader, group, after));
        Assert.Equal(after, reader.Position);
        return reader;
    }

    private void Deliver(string group, ReadOnlySpan<byte> payload)
    {
        var order = new Delivery(_ring, new Seq(++_counter), 0, Remote.Node, 9, _counter, DeliveryLevel.Agreed, 2);
        _router.OnMessage(new GroupDelivery(group, Remote, 1, ViewId.Regular(_ring), order), payload, 1);
    }

    private void ChangeMembership(string group, GroupMember[] joined, GroupMember[] left, GroupChangeReason reason) =>
        _router.OnMembershipChanged(new GroupChange(group, ViewId.Regular(_ring), [], joined, left, reason, 1), 1);

    private static List<long> Read(GroupEventLogReader reader)
    {
        List<long> positions = [];
        reader.Refresh();
        while (reader.ReadNext(out var record, out _, out _) == LogReadResult.Event) positions.Add(record.Prefix.Position);
        Assert.False(reader.IsOverrun);
        return positions;
    }
}
