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
/// <param name="First">The log position of the first message with this ring and view.</param>
internal sealed record Era(int Number, byte[] RingText, ulong ViewNumber, long First);

/// <summary>Stores, in total order, the recent messages and membership events of the groups that local clients read.</summary>
/// <remarks>The records are in a <see cref="RecordRing"/>. Ring ids and views are stored separately, because they rarely change.</remarks>
/// <param name="bytes">The size of the circular buffer. Must be a power of two and at least 256 KiB.</param>
internal sealed class GroupLog(int bytes = RecordRing.DefaultBytes) : RecordRing(bytes, Unsafe.SizeOf<GroupRecord>())
{
    /// <summary>The number of recent ring or view changes that are remembered.</summary>
    public const int ErasMax = 1024;

    private readonly Era?[] _eras = new Era?[ErasMax];
    private RingId _ring = RingId.None;
    private ulong _view;
    private int _era;
    private long _oldestEraFirst;   // Ring and view are no longer known for messages before this position.

    /// <summary>Appends a group message and returns its log offset. Call only on the ring thread.</summary>
    public long Append(in GroupDelivery message, uint group, ReadOnlySpan<byte> payload, long time)
    {
        var order = message.Order;
        if (order.Ring != _ring || message.View.Ring.Sequence != _view) BeginEra(order.Ring, message.View.Ring.Sequence);
        ref var record = ref Add<GroupRecord>(payload, out var at);
        record.Time = time;
        record.Seq = order.Seq.Value;
        record.Counter = order.Counter;
        record.Group = group;
        record.Pid = message.Sender.Pid;
        record.Session = message.Sender.Session;
        record.Index = order.Index;
        record.Era = _era;
        record.Sender = message.Sender.Node.Value;
        record.IsMessage = true;
        record.Level = (byte)order.Level;
        return at;
    }

    /// <summary>Appends a group membership event and returns its log offset. Call only on the ring thread.</summary>
    public long AppendChange(uint group, ReadOnlySpan<byte> change, long time)
    {
        ref var record = ref Add<GroupRecord>(change, out var at);
        record.IsMessage = false;
        record.Time = time;
        record.Group = group;
        return at;
    }

    /// <summary>Makes the appended records visible to readers. The caller must wake the readers. Call only on the ring thread.</summary>
    public void Publish() => MarkPublished();

    /// <summary>Marks the log as complete. Call it on the ring thread, or on any thread after the ring thread has stopped.</summary>
    public void End() => MarkEnded();

    /// <summary>The offset just past the last appended record. Read only on the ring thread.</summary>
    public long EndOffset => Head;

    /// <summary>Returns the ring and view that a record refers to by number, or null if that entry has been overwritten.</summary>
    public Era? EraOf(int number)
    {
        var era = Volatile.Read(ref _eras[number % ErasMax]);
        return era?.Number == number ? era : null;
    }

    /// <inheritdoc/>
    public override long OldestResumable() => Math.Max(base.OldestResumable(), Volatile.Read(ref _oldestEraFirst) - 1);

    /// <summary>Consumes a position without writing an event, so that the time before and after this call can be distinguished by position. Call only on the ring thread.</summary>
    public long Mark() => SkipPosition();

    /// <summary>Returns an offset at or shortly before the first record after a position, or null if some of the later records are no longer readable. Call only on the ring thread.</summary>
    /// <param name="position">A log position that does not exceed that of the last appended record.</param>
    public long? OffsetAfter(long position)
    {
        if (position == NextPosition - 1) return EndOffset;
        return position + 1 < _oldestEraFirst ? null : OffsetOf(position + 1);
    }

    private void BeginEra(RingId ring, ulong view)
    {
        (_ring, _view) = (ring, view);
        _era++;
        Volatile.Write(ref _oldestEraFirst, _eras[(_era + 1) % ErasMax]?.First ?? 0);   // Publish the new limit before the next line overwrites the oldest entry.
        Volatile.Write(ref _eras[_era % ErasMax], new Era(_era, Encoding.ASCII.GetBytes(ring.ToString()), view, NextPosition));
    }
}
