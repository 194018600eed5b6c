namespace Membership.Daemon.Groups;

/// <summary>
/// One reader's subscription to one group over a range of log positions. Represents either a session's group membership or a watch.
/// </summary>
internal sealed class GroupSubscription
{
    private long _firstPosition = long.MaxValue;
    private long _lastPosition = long.MaxValue;

    /// <param name="reader">The log reader that receives the events.</param>
    /// <param name="group">The number that the local daemon assigned to the group.</param>
    /// <param name="name">The name of the group.</param>
    /// <param name="handle">The client-chosen handle of the membership, or 0 for a watch.</param>
    /// <param name="excludeOwnMessages">True to skip messages that the reader's own session sent.</param>
    public GroupSubscription(GroupEventLogReader reader, uint group, string name, uint handle, bool excludeOwnMessages) =>
        (Reader, GroupNumber, GroupName, Handle, ExcludesOwnMessages) = (reader, group, name, handle, excludeOwnMessages);

    /// <summary>The log reader that receives the events.</summary>
    public GroupEventLogReader Reader { get; }

    /// <summary>The number that the local daemon assigned to the group.</summary>
    public uint GroupNumber { get; }

    /// <summary>The name of the group.</summary>
    public string GroupName { get; }

    /// <summary>The client-chosen handle of the membership, or 0 for a watch.</summary>
    public uint Handle { get; }

    /// <summary>True if messages that the reader's own session sent are skipped.</summary>
    public bool ExcludesOwnMessages { get; }

    /// <summary>True if the member also receives the cluster's views. Set before the join is submitted.</summary>
    public bool IncludesViews { get; set; }

    /// <summary>The slot number by which the node identifies this membership. Set when the join is accepted.</summary>
    public uint Slot { get; set; }

    /// <summary>
    /// The log position of the subscription's first event, which for a member is its own join. Written by the ring thread.
    /// </summary>
    public long FirstPosition
    {
        get => Volatile.Read(ref _firstPosition);
        set => Volatile.Write(ref _firstPosition, value);
    }

    /// <summary>The log position of the subscription's last event, which is the member's own leave. Written by the ring thread.</summary>
    public long LastPosition
    {
        get => Volatile.Read(ref _lastPosition);
        set => Volatile.Write(ref _lastPosition, value);
    }

    /// <summary>True once the member's join has been delivered in the total order.</summary>
    public bool HasStarted => FirstPosition != long.MaxValue;

    /// <summary>True once the member's leave has been delivered in the total order.</summary>
    public bool HasEnded => LastPosition != long.MaxValue;

    /// <summary>True once the client has asked to leave the group. Accessed only by the task that reads the session's requests.</summary>
    public bool IsLeaving { get; set; }

    /// <summary>True once the group's name has been sent to the client. Accessed only by the task that writes the events.</summary>
    public bool IsGroupNameSent { get; set; }
}
