using System.Collections.Concurrent;
using Membership.Daemon.Streams;
using Membership.Requests;

namespace Membership.Daemon.Groups;

/// <summary>
/// The cursor of one session or watch in the <see cref="GroupEventLog"/>. Returns the records of the subscribed groups and skips all
/// others.
/// </summary>
/// <remarks>
/// Before the ring thread publishes a batch, it marks each affected reader with the offset of the first relevant record. A reader is
/// therefore not woken for other groups and can jump straight to its own records. Only one task may read at a time.
/// </remarks>
internal sealed class GroupEventLogReader(GroupEventLog log, BatchSignal signal) : IBackpressureReader
{
    /// <summary>The offset value that means that no record is waiting to be read.</summary>
    public const long NoOffset = long.MaxValue;

    private readonly Dictionary<uint, List<GroupSubscription>> _subscriptions = [];
    private readonly ConcurrentQueue<GroupSubscription> _addedSubscriptions = new();
    private int _isMarked;
    private long _markedOffset;      // Written by the ring thread, and only while the reader is not marked.
    private long _markedUpTo;
    private long _nextOffset = NoOffset;  // Offset of the first unread record that may be relevant to this reader.
    private long _readLimitOffset;
    private long _previousPosition;       // Position of the event before the one that was just returned.

    /// <summary>The signal that is raised when new events may be available.</summary>
    public BatchSignal Signal => signal;

    /// <summary>
    /// The position of the last event read. For a watch that has not read an event yet, the position after which it started.
    /// </summary>
    public long Position { get; private set; }

    /// <summary>True once the writer has overwritten the record that this reader needs next.</summary>
    public bool IsOverrun { get; private set; }

    /// <summary>The offset of the first record for this reader in the current batch. Used only by the ring thread.</summary>
    public long FirstBatchOffset { get; set; } = NoOffset;

    /// <summary>
    /// Positions the reader after a log position, with reading to start at the given offset (or, for <see cref="NoOffset"/>, at its first
    /// mark). Call it on the ring thread before the first read.
    /// </summary>
    public void StartAfter(long position, long offset)
    {
        Position = position;
        Volatile.Write(ref _nextOffset, offset);
    }

    /// <summary>Adds a group subscription to this reader. Called on the ring thread.</summary>
    public void AddSubscription(GroupSubscription subscription) => _addedSubscriptions.Enqueue(subscription);

    /// <summary>
    /// Notifies the reader that it has records from <see cref="FirstBatchOffset"/> onward. Called on the ring thread before the log is
    /// published.
    /// </summary>
    public void MarkRecordsAvailable(long upTo)
    {
        // Written before the flag is read. The reader clears the flag before it reads this, so no mark is lost.
        Interlocked.Exchange(ref _markedUpTo, upTo);
        if (Volatile.Read(ref _isMarked) == 0)
        {
            _markedOffset = FirstBatchOffset;
            Volatile.Write(ref _isMarked, 1);
        }
        FirstBatchOffset = NoOffset;
    }

    /// <summary>Picks up the records and subscriptions that were published since the last refresh.</summary>
    public void Refresh()
    {
        _readLimitOffset = log.PublishedOffset;
        if (Volatile.Read(ref _isMarked) != 0)
        {
            if (_nextOffset == NoOffset) _nextOffset = _markedOffset;
            Interlocked.Exchange(ref _isMarked, 0);
        }
        while (_addedSubscriptions.TryDequeue(out var added))
        {
            if (!_subscriptions.TryGetValue(added.GroupNumber, out var list)) _subscriptions[added.GroupNumber] = list = [];
            list.Add(added);
        }
    }

    /// <summary>
    /// The bytes between this reader's next possibly relevant record and the end of the log. Can be read on any thread and may be slightly
    /// stale.
    /// </summary>
    public long UnreadBytes => FirstUnreadOffset is var next and not NoOffset ? Math.Max(0, log.PublishedOffset - next) : 0;

    /// <inheritdoc/>
    /// <remarks>Includes a mark that the ring thread has set on a sleeping reader and that the reader has not picked up yet.</remarks>
    public long FirstUnreadOffset =>
        Volatile.Read(ref _nextOffset) is var next && next == NoOffset && Volatile.Read(ref _isMarked) != 0
            ? Volatile.Read(ref _markedOffset)
            : next;

    /// <summary>Returns the next subscribed event among the records that were published at the last <see cref="Refresh"/>.</summary>
    public LogReadResult ReadNext(out GroupLogRecordHeader record, out long offset, out GroupSubscription subscription)
    {
        subscription = null!;   // Assigned below if an event is found.
        LogReadResult found;
        while ((found = log.Read(ref _nextOffset, _readLimitOffset, out record, out offset)) == LogReadResult.Event)
        {
            if (!_subscriptions.TryGetValue(record.GroupNumber, out var list)
                || FindSubscription(list, record.Prefix.Position) is not { } matching)
                continue;
            if (!IsWanted(record, matching)) continue;
            (_previousPosition, Position) = (Position, record.Prefix.Position);
            subscription = matching;
            return found;
        }
        if (found == LogReadResult.Overwritten) IsOverrun = true;
        else if (_nextOffset != NoOffset && Volatile.Read(ref _markedUpTo) <= _readLimitOffset) _nextOffset = NoOffset;
        return found;
    }

    /// <summary>
    /// Peeks at the next record. Returns true if it is a message from the same member in the same frame, exactly
    /// <paramref name="distance"/> positions after <paramref name="first"/>.
    /// </summary>
    public bool TryPeekRunMessage(in GroupLogRecordHeader first, int distance, out RecordPrefix prefix, out long offset)
    {
        var next = _nextOffset;
        var found = log.Read(ref next, _readLimitOffset, out GroupLogRecordHeader record, out offset);
        prefix = record.Prefix;
        // Sender node, time and counter need no comparison: a frame has one sender and one delivery time, and its messages have consecutive
        // counters.
        return found == LogReadResult.Event && record.Kind == GroupRecordKind.Message
            && record.Prefix.Position == first.Prefix.Position + distance && record.IndexInFrame == first.IndexInFrame + distance
            && record.Seq == first.Seq && record.RingContextNumber == first.RingContextNumber && record.GroupNumber == first.GroupNumber
            && record.SenderSessionId == first.SenderSessionId && record.DeliveryLevel == first.DeliveryLevel;
    }

    /// <summary>Consumes the message that <see cref="TryPeekRunMessage"/> found.</summary>
    public void Consume(in RecordPrefix record, long offset) => (_nextOffset, Position) = (offset + record.RecordBytes, record.Position);

    /// <summary>
    /// The id of the reader's own session, used to filter messages when <see cref="GroupSubscription.ExcludesOwnMessages"/> is set.
    /// </summary>
    public uint OwnSessionId { get; init; }

    /// <summary>The id of the local node. Together with <see cref="OwnSessionId"/>, it identifies the reader's own messages.</summary>
    public ushort OwnNodeId { get; init; }

    /// <summary>Rewinds the reader so that the next read returns the same event again.</summary>
    public void Rewind(long offset) => (_nextOffset, Position) = (offset, _previousPosition);

    /// <summary>Rewinds the reader and flags it as overrun, because the data of the event just returned has been overwritten.</summary>
    public void MarkOverrun(long offset)
    {
        Rewind(offset);
        IsOverrun = true;
    }

    /// <summary>Stops reading a group after the final event of a subscription.</summary>
    public void RemoveSubscription(GroupSubscription subscription)
    {
        if (!_subscriptions.TryGetValue(subscription.GroupNumber, out var list)) return;
        list.Remove(subscription);
        if (list.Count == 0) _subscriptions.Remove(subscription.GroupNumber);
    }

    private bool IsWanted(in GroupLogRecordHeader record, GroupSubscription subscription) => record.Kind switch
    {
        GroupRecordKind.Message or GroupRecordKind.TracedMessage =>
            !subscription.ExcludesOwnMessages || record.SenderSessionId != OwnSessionId || record.SenderNodeId != OwnNodeId,
        GroupRecordKind.View => subscription.IncludesViews,
        GroupRecordKind.InitialView => subscription.IncludesViews && record.Prefix.Position == subscription.FirstPosition + 1,
        _ => true,
    };

    // A session that left and rejoined a group temporarily has two subscriptions. Their position ranges do not overlap.
    private static GroupSubscription? FindSubscription(List<GroupSubscription> list, long position)
    {
        foreach (var subscription in list)
        {
            if (subscription.FirstPosition <= position && position <= subscription.LastPosition) return subscription;
        }
        return null;
    }
}
