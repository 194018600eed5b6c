using System.Runtime.CompilerServices;
using System.Text;
using Membership.Cpg;
using Membership.Daemon.Streams;
using Membership.Totem;

namespace Membership.Daemon.Groups;

/// <summary>The ring that ordered a span of logged messages, and the view in which they were delivered.</summary>
/// <param name="Number">A counter that increases whenever the ring or the view changes.</param>
/// <param name="RingText">The ring id as ASCII text.</param>
/// <param name="ViewNumber">The sequence number of the view's ring.</param>
/// <param name="FirstPosition">The log position of the first message with this ring and view.</param>
internal sealed record RingContext(int Number, byte[] RingText, ulong ViewNumber, long FirstPosition);

/// <summary>Stores, in total order, the recent messages and membership events of the groups that local clients read.</summary>
/// <remarks>
/// The records are in a <see cref="CircularRecordLog"/>. Ring ids and views are stored separately, because they rarely change.
/// </remarks>
/// <param name="bytes">The size of the circular buffer. Must be a power of two and at least 256 KiB.</param>
internal sealed class GroupEventLog(int bytes = CircularRecordLog.DefaultBytes)
    : CircularRecordLog(bytes, Unsafe.SizeOf<GroupLogRecordHeader>())
{
    /// <summary>The number of recent ring or view changes that are remembered.</summary>
    public const int RingContextsMax = 1024;

    private readonly RingContext?[] _ringContexts = new RingContext?[RingContextsMax];
    private RingId _ring = RingId.None;
    private ulong _view;
    private int _ringContextNumber;
    private long _oldestContextPosition;   // Ring and view are no longer known for messages before this position.

    /// <summary>Appends a group message and returns its log offset. Call only on the ring thread.</summary>
    public long Append(in GroupDelivery message, uint group, ReadOnlySpan<byte> payload, long time)
    {
        var order = message.Order;
        if (order.Ring != _ring || message.View.Ring.Sequence != _view) BeginRingContext(order.Ring, message.View.Ring.Sequence);
        ref var record = ref Add<GroupLogRecordHeader>(payload, out var offset, message.TraceParent);
        record.MonotonicTimeNs = time;
        record.Seq = order.Seq.Value;
        record.SenderCounter = order.Counter;
        record.GroupNumber = group;
        record.SenderPid = message.Sender.Pid;
        record.SenderSessionId = message.Sender.Session;
        record.IndexInFrame = order.Index;
        record.RingContextNumber = _ringContextNumber;
        record.SenderNodeId = message.Sender.Node.Value;
        record.Kind = message.TraceParent is null ? GroupRecordKind.Message : GroupRecordKind.TracedMessage;
        record.DeliveryLevel = (byte)order.Level;
        return offset;
    }

    /// <summary>Appends a membership event or a view and returns its log offset. Call only on the ring thread.</summary>
    public long AppendChange(GroupRecordKind kind, uint group, ReadOnlySpan<byte> change, long time)
    {
        ref var record = ref Add<GroupLogRecordHeader>(change, out var offset);
        record.Kind = kind;
        record.MonotonicTimeNs = time;
        record.GroupNumber = group;
        return offset;
    }

    /// <summary>Makes the appended records visible to readers. The caller must wake the readers. Call only on the ring thread.</summary>
    public void Publish() => MarkPublished();

    /// <summary>Marks the log as complete. Call it on the ring thread, or on any thread after the ring thread has stopped.</summary>
    public void End() => MarkEnded();

    /// <summary>The offset just past the last appended record. Read only on the ring thread.</summary>
    public long EndOffset => WriteOffset;

    /// <summary>Returns the ring and view that a record refers to by number, or null if that entry has been overwritten.</summary>
    public RingContext? FindRingContext(int number)
    {
        var context = Volatile.Read(ref _ringContexts[number % RingContextsMax]);
        return context?.Number == number ? context : null;
    }

    /// <inheritdoc/>
    public override long GetOldestResumablePosition() =>
        Math.Max(base.GetOldestResumablePosition(), Volatile.Read(ref _oldestContextPosition) - 1);

    /// <summary>
    /// Consumes a position without writing an event, so that the time before and after this call can be distinguished by position. Call
    /// only on the ring thread.
    /// </summary>
    public long ReserveMarkerPosition() => SkipPosition();

    /// <summary>
    /// Returns an offset at or shortly before the first record after a position, or null if some of the later records are no longer
    /// readable. Call only on the ring thread.
    /// </summary>
    /// <param name="position">A log position that does not exceed that of the last appended record.</param>
    public long? FindOffsetAfterPosition(long position)
    {
        if (position == NextPosition - 1) return EndOffset;
        return position + 1 < _oldestContextPosition ? null : FindOffset(position + 1);
    }

    private void BeginRingContext(RingId ring, ulong view)
    {
        (_ring, _view) = (ring, view);
        _ringContextNumber++;
        // Publish the new limit before the next line overwrites the oldest entry.
        Volatile.Write(ref _oldestContextPosition, _ringContexts[(_ringContextNumber + 1) % RingContextsMax]?.FirstPosition ?? 0);
        Volatile.Write(
            ref _ringContexts[_ringContextNumber % RingContextsMax],
            new RingContext(_ringContextNumber, Encoding.ASCII.GetBytes(ring.ToString()), view, NextPosition));
    }
}
