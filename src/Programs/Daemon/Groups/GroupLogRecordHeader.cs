using System.Runtime.InteropServices;
using Membership.Daemon.Streams;

namespace Membership.Daemon.Groups;

/// <summary>The 64-byte header of one record in the group log.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 8)]
internal struct GroupLogRecordHeader
{
    /// <summary>The record length, payload size and log position.</summary>
    public RecordPrefix Prefix;

    /// <summary>The time of the event, in CLOCK_MONOTONIC nanoseconds.</summary>
    public long MonotonicTimeNs;

    /// <summary>The sequence number of the Totem frame that carried the message.</summary>
    public ulong Seq;

    /// <summary>The message's number in the sending daemon's message counter.</summary>
    public ulong SenderCounter;

    /// <summary>The number that the local daemon assigned to the group.</summary>
    public uint GroupNumber;

    /// <summary>The process id of the sender.</summary>
    public uint SenderPid;

    /// <summary>The session id of the sender.</summary>
    public uint SenderSessionId;

    /// <summary>The index of the message within its frame.</summary>
    public int IndexInFrame;

    /// <summary>The number under which the message's ring and view are stored. See <see cref="GroupEventLog.FindRingContext"/>.</summary>
    public int RingContextNumber;

    /// <summary>The node id of the sender.</summary>
    public ushort SenderNodeId;

    public GroupRecordKind Kind;

    /// <summary>The delivery guarantee that the sender requested (agreed or safe).</summary>
    public byte DeliveryLevel;
}

/// <summary>Determines what follows the header of a record in the group log.</summary>
internal enum GroupRecordKind : byte
{
    /// <summary>The payload of a message.</summary>
    Message,

    /// <summary>The serialized GroupMembership fields (group.proto), except handle and group.</summary>
    Membership,

    /// <summary>The serialized GroupView fields except the handle, for all members that asked for views.</summary>
    View,

    /// <summary>Like <see cref="View"/>, but only for the member whose join is the previous record.</summary>
    InitialView,

    /// <summary>The payload of a message, followed by its trace context.</summary>
    TracedMessage,
}
