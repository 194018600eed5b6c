namespace Membership.AspNetCore;

/// <summary>The limits of the SignalR backplane. They apply to each hub separately.</summary>
public sealed class MembershipBackplaneOptions
{
    /// <summary>
    /// The bytes that may wait for one slow connection before it is closed. Default 8 MiB. A lower limit lets a burst close a healthy
    /// connection, and a higher one costs memory.
    /// </summary>
    public long ConnectionBacklogBytesMax { get; set; } = 8 << 20;

    /// <summary>
    /// The bytes that may wait for this instance before it discards them and closes all its connections. Default 32 MiB.
    /// </summary>
    public long InstanceBacklogBytesMax { get; set; } = 32 << 20;

    /// <summary>
    /// How long a send waits for its delivery before it throws. Default 5 s, which outlasts a daemon's restart, and a node's failure
    /// unless the cluster's timing is <c>wan</c>.
    /// </summary>
    public TimeSpan SendTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Whether an instance without its daemon or quorum closes its connections, after 10 s or when it returns. Default true: the clients
    /// reconnect, and can reload what they have missed. If false, they silently miss messages and changes of their groups.
    /// </summary>
    public bool ClosesConnectionsAfterGap { get; set; } = true;
}
