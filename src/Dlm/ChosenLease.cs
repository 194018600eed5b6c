using Membership.Links;

namespace Membership.Dlm;

/// <summary>Whether a client can rely on the lease that it has chosen. Unless it can, it has the ordinary lease.</summary>
public enum ChosenLeaseState
{
    /// <summary>The client has chosen no lease.</summary>
    NotChosen,

    /// <summary>The lease is being stored, or the view is changing.</summary>
    Pending,

    /// <summary>The lease covers all locks that have been reported to the client.</summary>
    Valid,

    /// <summary>The absent nodes could form a quorum that would not know of the lease.</summary>
    TooFewNodes,

    /// <summary>The cluster has reached its maximum number of long leases.</summary>
    LimitReached,
}

/// <summary>The answer to the renewal of a chosen lease. The id and the duration are set only if it is valid.</summary>
/// <param name="State">Whether the lease was renewed.</param>
/// <param name="Id">The id under which the client can reclaim its locks.</param>
/// <param name="Duration">The duration, counted from when the client asked.</param>
public readonly record struct ChosenLease(ChosenLeaseState State, SessionId Id = default, TimeSpan Duration = default);

/// <summary>The timing of a long lease on this node.</summary>
/// <param name="Duration">The duration of the lease.</param>
/// <param name="EndsAt">When its locks are released, or null while some daemon may renew it.</param>
public readonly record struct LongLeaseTiming(TimeSpan Duration, Instant? EndsAt);

/// <summary>A client without a session whose locks are reserved.</summary>
/// <param name="Lease">The argument for <see cref="LockNode.EndLease"/>.</param>
/// <param name="Processes">The client's <see cref="ClientProfile.Processes"/>.</param>
public readonly record struct AbsentClient(SessionId Lease, byte[] Processes);
