namespace Membership.Client;

/// <summary>
/// Interprets the daemon's error codes where they are more specific than the gRPC status. docs/reference/error-codes.md lists them.
/// </summary>
internal static class DaemonErrorCodes
{
    /// <summary>The daemon no longer retains the subscription's position.</summary>
    public const string PositionNoLongerRetained = "POSITION_GONE";

    /// <summary>The subscription's position is ahead of the daemon's stream, because the daemon restarted.</summary>
    public const string PositionAhead = "POSITION_AHEAD";

    /// <summary>A group watch was disconnected, and the call ended before the reader received the notification.</summary>
    public const string WatchDisconnected = "WATCH_CUT";

    /// <summary>The lock session has ended and its locks are lost.</summary>
    public const string LocksLost = "LOCKS_LOST";

    /// <summary>The lock session has ended, but its locks are reserved under the client's chosen lease.</summary>
    public const string LocksReserved = "LOCKS_RESERVED";

    /// <summary>Waiting for the lock would deadlock.</summary>
    public const string LockDeadlock = "LOCK_DEADLOCK";

    /// <summary>The daemon does not know the requested action on a resource.</summary>
    public const string UnknownResourceAction = "RESOURCE_ACTION";

    /// <summary>
    /// The metadata key, sent with <see cref="PositionNoLongerRetained"/>, for the position after which a subscription can resume.
    /// </summary>
    public const string OldestPositionKey = "oldest_position";

    /// <summary>Maps an error code to a reason. Returns null if the gRPC status decides, as it does for codes from newer daemons.</summary>
    public static MembershipReason? ToReason(string? errorCode) => errorCode switch
    {
        "SESSION_CUT" or WatchDisconnected or PositionNoLongerRetained or PositionAhead => MembershipReason.CutOff,
        "NODE_LEAVING" or "DAEMON_STOPPED" => MembershipReason.Unavailable,
        UnknownResourceAction => MembershipReason.Unsupported,
        "GROUP_NAME" => MembershipReason.Invalid,
        "MESSAGE_TOO_LARGE" or "GROUPS_LIMIT" or "MEMBERSHIPS_LIMIT" or "STREAMS_LIMIT" => MembershipReason.LimitReached,
        _ => null,
    };

    /// <summary>Returns whether an error code is transient, or null if the reason decides.</summary>
    public static bool? IsTransient(string? errorCode) => errorCode switch
    {
        "STREAMS_LIMIT" => true,    // Capacity becomes free when other clients disconnect.
        "NOT_JOINED" => false,      // The group must be joined first.
        "CHECKPOINT_CONFLICT" or "CHECKPOINT_FENCED" => false,
        _ => null,
    };
}
