using System.Runtime.InteropServices;
using Membership.Daemon.Streams;
using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Views;

/// <summary>The 80-byte header of one record in the delivery log.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 8)]
internal struct DeliveryRecord
{
    /// <summary>The record length, payload size and log position.</summary>
    public RecordPrefix Prefix;

    /// <summary>The time of the event, in CLOCK_MONOTONIC nanoseconds.</summary>
    public long Time;

    /// <summary>The sequence number of the Totem frame that carried the message.</summary>
    public ulong Seq;

    /// <summary>For a message, its number in the sender's message counter. For a view, its revision.</summary>
    public ulong CounterOrViewRevision;

    /// <summary>The incarnation id of the sending daemon.</summary>
    public ulong SenderIncarnation;

    /// <summary>The sequence number of the ring that ordered the message.</summary>
    public ulong RingSequence;

    /// <summary>The incarnation of the ring that ordered the message.</summary>
    public ulong RingIncarnation;

    /// <summary>The representative node of the ring that ordered the message.</summary>
    public ushort RingRepresentative;

    /// <summary>The id of the node that sent the message.</summary>
    public ushort Sender;

    /// <summary>The index of the message within its frame.</summary>
    public int IndexInFrame;

    /// <summary>
    /// True if the record is a view instead of a message. <see cref="CounterOrViewRevision"/> then holds the view's revision.
    /// </summary>
    public bool IsView;

    /// <summary>The delivery guarantee that the sender requested (agreed or safe).</summary>
    public byte Level;

    /// <summary>The id of the service layer to which the message is addressed.</summary>
    public byte Service;

    /// <summary>The payload size in bytes.</summary>
    public readonly int PayloadBytes => Prefix.Size;

    /// <summary>The record's position in this daemon's event stream, starting at 1.</summary>
    public readonly long Position => Prefix.Position;

    /// <summary>The id of the ring that ordered the message.</summary>
    public readonly RingId Ring => new(new NodeId(RingRepresentative), RingSequence, RingIncarnation);
}
