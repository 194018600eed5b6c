namespace Membership.Totem;

/// <summary>Ring protocol counters since this node started.</summary>
public sealed class TotemCounters
{
    /// <summary>The number of tokens accepted.</summary>
    public long TokensReceived { get; internal set; }

    /// <summary>The number of tokens dropped as duplicates or as belonging to another ring.</summary>
    public long TokensDropped { get; internal set; }

    /// <summary>The number of token retransmissions.</summary>
    public long TokensResent { get; internal set; }

    /// <summary>The number of frames multicast for the first time.</summary>
    public long FramesSent { get; internal set; }

    /// <summary>The number of frames retransmitted on request.</summary>
    public long FramesResent { get; internal set; }

    /// <summary>The number of frames received and stored.</summary>
    public long FramesReceived { get; internal set; }

    /// <summary>The number of duplicate frames received.</summary>
    public long FramesDuplicate { get; internal set; }

    /// <summary>The number of frames dropped because they belong to another ring.</summary>
    public long FramesFromOtherRings { get; internal set; }

    /// <summary>The number of locally submitted messages that have been delivered on this node.</summary>
    public long MessagesSent { get; internal set; }

    /// <summary>The number of messages delivered, from all senders.</summary>
    public long MessagesDelivered { get; internal set; }

    /// <summary>The number of payload bytes delivered.</summary>
    public long BytesDelivered { get; internal set; }

    /// <summary>The number of regular views installed.</summary>
    public long ViewsInstalled { get; internal set; }

    /// <summary>The number of times that the node entered the Gather state.</summary>
    public long GatherCount { get; internal set; }

    /// <summary>The number of token loss timeouts.</summary>
    public long TokenLosses { get; internal set; }

    /// <summary>The number of authenticated packets that were malformed.</summary>
    public long MalformedPackets { get; internal set; }

    /// <summary>The number of token rotations measured. Only rotations during which the ring was never idle are measured.</summary>
    public long MeasuredRotations { get; internal set; }

    /// <summary>The duration of the last measured rotation in nanoseconds.</summary>
    public long LastRotationNanoseconds { get; internal set; }
}
