using System.Runtime.CompilerServices;
using Membership.Daemon.Streams;
using Membership.Requests;
using Membership.Totem;

namespace Membership.Daemon.Views;

/// <summary>
/// Stores this daemon's recent messages and views in total order. The ring thread writes each record once, and any number of subscribers
/// read independently.
/// </summary>
/// <remarks>The records are in a <see cref="CircularRecordLog"/>. Unlike in the group log, every reader reads every record.</remarks>
/// <param name="bytes">The size of the circular buffer. Must be a power of two and at least 256 KiB.</param>
internal sealed class DeliveryLog(int bytes = CircularRecordLog.DefaultBytes) : CircularRecordLog(bytes, Unsafe.SizeOf<DeliveryRecord>())
{
    private readonly BatchSignal _signal = new();
    // Written before the published offset, and the last position after it. If the two positions match, the offset belongs to them.
    private long _positionBeingPublished;

    /// <summary>Appends a message, which becomes visible to readers after <see cref="Publish"/>. Call only on the ring thread.</summary>
    public void Append(in Delivery delivery, ReadOnlySpan<byte> payload, long time)
    {
        ref var record = ref Add<DeliveryRecord>(payload, out _);
        record.Time = time;
        record.Seq = delivery.Seq.Value;
        record.CounterOrViewRevision = delivery.Counter;
        record.SenderIncarnation = delivery.SenderIncarnation;
        record.RingSequence = delivery.Ring.Sequence;
        record.RingIncarnation = delivery.Ring.Incarnation;
        record.RingRepresentative = delivery.Ring.Representative.Value;
        record.Sender = delivery.Sender.Value;
        record.IndexInFrame = delivery.Index;
        record.IsView = false;
        record.Level = (byte)delivery.Level;
        record.Service = delivery.Service;
    }

    /// <summary>Appends a reference to a view, by its revision in the <see cref="ViewHistory"/>. Call only on the ring thread.</summary>
    public void AppendView(ulong revision, long time)
    {
        ref var record = ref Add<DeliveryRecord>([], out _);
        record = new DeliveryRecord { Prefix = record.Prefix, Time = time, CounterOrViewRevision = revision, IsView = true };
    }

    /// <summary>Makes the appended records visible and wakes the waiting readers. Call it once per batch, on the ring thread.</summary>
    public void Publish()
    {
        Volatile.Write(ref _positionBeingPublished, NextPosition - 1);
        MarkPublished();
        _signal.Raise();
    }

    /// <summary>
    /// Marks the log as complete, so that readers stop after the last published record. Call it on the ring thread, or on any thread after
    /// the ring thread has stopped.
    /// </summary>
    public void MarkComplete()
    {
        MarkEnded();
        _signal.Raise();
    }

    /// <summary>Returns a task that completes the next time that records are published.</summary>
    internal Task WhenNextPublished() => _signal.WaitForNextRaise();

    /// <summary>Creates a reader for the records that are published from now on.</summary>
    public DeliveryReader CreateReaderFromNow()
    {
        while (true)
        {
            var position = LastPosition;
            var offset = PublishedOffset;
            if (Volatile.Read(ref _positionBeingPublished) == position) return new DeliveryReader(this, offset, position);
            Thread.SpinWait(1);
        }
    }

    /// <summary>
    /// Creates a reader for the records after <paramref name="position"/>, or returns null if that position is unavailable. Also returns
    /// the oldest resumable position.
    /// </summary>
    public DeliveryReader? TryCreateReaderAfter(long position, out long oldest)
    {
        oldest = GetOldestResumablePosition();
        if (position == LastPosition && CreateReaderFromNow() is { } now && now.Position == position) return now;
        if (position < oldest || position > LastPosition) return null;
        if (FindOffset(position + 1) is not { } from) return null;
        return new DeliveryReader(this, from, position);
    }
}
