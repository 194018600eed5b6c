using Membership.Links;

namespace Membership.Dlm;

/// <summary>An event that must be delivered to a lock session.</summary>
/// <param name="Session">The recipient.</param>
/// <param name="Request">The lock's request number; 0 if the event concerns the whole session, such as its end.</param>
/// <param name="Kind">The kind of event.</param>
/// <param name="Mode">The mode that was granted, or that another session is waiting for.</param>
/// <param name="Token">The grant's fencing token; 0 for a mode without tokens.</param>
/// <param name="Value">For a grant, the lock value left by the last writer.</param>
/// <param name="IsInDoubt">True if a holder that could have changed <paramref name="Value"/> was lost.</param>
/// <param name="DeadlockDescription">For a deadlock, a description of the cycle.</param>
public readonly record struct LockEvent(
    SessionId Session,
    ulong Request,
    LockEventKind Kind,
    LockMode Mode = LockMode.Null,
    ulong Token = 0,
    byte[]? Value = null,
    bool IsInDoubt = false,
    string? DeadlockDescription = null)
{
    /// <summary>
    /// The number of times that the client may acquire the lock locally under this grant, incrementing the fencing token each time. 0 and 1
    /// both mean once.
    /// </summary>
    public uint LocalAcquisitionsAllowed { get; init; }

    /// <summary>
    /// For a grant, whether the client's chosen lease covers it. For a loss, <see cref="ChosenLeaseState.Valid"/> if only the session has
    /// ended, and the client may reclaim its locks.
    /// </summary>
    public ChosenLeaseState ChosenLease { get; init; }
}

/// <summary>The kinds of <see cref="LockEvent"/>.</summary>
public enum LockEventKind
{
    /// <summary>The session now holds the lock in the given mode.</summary>
    Granted,

    /// <summary>The lock was not free, and the request was not to wait. The session keeps any mode that it already held.</summary>
    Busy,

    /// <summary>The request was refused because waiting would deadlock. The session keeps the locks that it holds.</summary>
    Deadlock,

    /// <summary>Another session is waiting for a lock that this session holds.</summary>
    Wanted,

    /// <summary>The session no longer holds the lock.</summary>
    Lost,

    /// <summary>An operator revoked the session. Its locks end when its lease expires.</summary>
    Revoked,

    /// <summary>
    /// The session has taken over from a session of another node. All its held locks have been reported, and its waiting requests are still
    /// queued.
    /// </summary>
    Resumed,

    /// <summary>The table has lost the locks of the lease that the session reclaims. The client must list them.</summary>
    Unlisted,
}

/// <summary>The result of submitting a lock request at this node.</summary>
public enum LockSubmitResult
{
    /// <summary>The request was accepted. The session gets the outcome as an event.</summary>
    Accepted,

    /// <summary>This node has too many operations in flight.</summary>
    TooManyInFlight,

    /// <summary>The cluster has reached its maximum number of locks.</summary>
    TableFull,

    /// <summary>One of the requested locks has reached its maximum number of holders and waiters.</summary>
    QueueFull,

    /// <summary>There are too many waiters to check this request for deadlock in time.</summary>
    TooManyWaiters,

    /// <summary>The session does not hold the lock.</summary>
    NotHeld,

    /// <summary>The lock already has a pending conversion, which stays queued.</summary>
    Converting,

    /// <summary>The session already uses this request number for another lock.</summary>
    NumberInUse,

    /// <summary>The request does not fit into one ring message.</summary>
    TooLarge,
}

/// <summary>A read-only description of one holder or waiter of a lock.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Session">The session that holds or waits for the lock.</param>
/// <param name="Request">The request number within the session.</param>
/// <param name="Held">The granted mode; null if the lock has not been granted yet.</param>
/// <param name="Wanted">The mode that the session waits for; null if it is not waiting.</param>
/// <param name="Token">The fencing token of the latest grant in a mode that has tokens.</param>
/// <param name="IsLost">True if the session's node has left the view. The lock is released once all earlier leases have expired.</param>
/// <param name="Slots">The number of exclusive holders allowed at once.</param>
/// <param name="IsCached">True if the client may be caching the lock. It then releases the lock on request, unless it is in use.</param>
public readonly record struct LockEntryState(
    string Name, SessionId Session, ulong Request, LockMode? Held, LockMode? Wanted, ulong Token, bool IsLost, int Slots, bool IsCached)
{
    /// <summary>The session's client, or null if it is not known.</summary>
    public ClientDescription? Client { get; init; }

    /// <summary>The id of the long lease that covers the lock, or null.</summary>
    public SessionId? LongLease { get; init; }
}

/// <summary>The state of one named lock, as known to this node.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Value">The lock value left by the last writer.</param>
/// <param name="IsInDoubt">True if a holder that could have changed <paramref name="Value"/> was lost.</param>
/// <param name="Entries">The holders, followed by the waiters in queue order.</param>
public sealed record LockState(string Name, byte[] Value, bool IsInDoubt, IReadOnlyList<LockEntryState> Entries);
