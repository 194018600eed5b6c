using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>The daemon's local, unreplicated state of its client sessions.</content>
public sealed partial class LockNode
{
    /// <summary>The local state of one client session.</summary>
    private sealed class Session
    {
        public Dictionary<ulong, LocalLock> Locks { get; } = [];

        /// <summary>Requests that were still waiting when the session migrated from another node. The client sends them again.</summary>
        public HashSet<ulong> InheritedRequests { get; } = [];

        /// <summary>The time at which the session ends unless the client renews it.</summary>
        public Instant ExpiresAt { get; set; }

        /// <summary>
        /// The latest time at which the client can still be using its locks, given all leases issued to it by any daemon and allowing for
        /// clock drift.
        /// </summary>
        public Instant MayUseLocksUntil { get; set; }

        /// <summary>True if the session has lost all its locks. It is retained until the client has certainly stopped using them.</summary>
        public bool HasLostLocks { get; set; }

        /// <summary>True if an operator revoked the session. Its lease is no longer renewed.</summary>
        public bool IsRevoked { get; set; }

        /// <summary>
        /// The number of the pending operation by which this session takes over from a session of another node; 0 if there is none or it
        /// has completed.
        /// </summary>
        public ulong ResumeOperationNumber { get; set; }

        /// <summary>True while the client relies on the restart lease of an earlier daemon, which covers no new lock.</summary>
        public bool IsReclaiming { get; set; }

        /// <summary>The session's client. Null until the host has described it.</summary>
        public ClientProfile? Profile { get; set; }

        /// <summary>True if the table may list the session even without locks, so that its end must be ordered.</summary>
        public bool MayBeInTable { get; set; }

        /// <summary>True while the operation that describes the session is in flight.</summary>
        public bool IsDescribing { get; set; }

        /// <summary>The duration of the lease that the client has chosen, or 0.</summary>
        public uint ChosenMilliseconds { get; set; }

        /// <summary>The chosen lease that the client has been given or is reclaiming, or null.</summary>
        public SessionId? ChosenLease { get; set; }

        /// <summary>True if the client has been told of <see cref="ChosenLease"/> in this session.</summary>
        public bool KnowsChosenLease { get; set; }

        /// <summary>Like <see cref="MayUseLocksUntil"/>, for the chosen lease.</summary>
        public Instant ChosenLeaseExpiresAt { get; set; }

        /// <summary>The start of the view in which the client was asked for its locks, or the default value.</summary>
        public LogPosition AskedForLocksIn { get; set; }

        /// <summary>True from that question until the client's answer.</summary>
        public bool IsAwaitingLocks { get; set; }

        /// <summary>True if the client's connection has ended.</summary>
        public bool IsDisconnected { get; set; }

        public bool HoldsAnyLock => Locks.Values.Any(static local => local.Held is not null);

        /// <summary>Records that the client was given a lease until the given time, and adds the clock drift margin.</summary>
        public void RecordLease(Instant now, Instant until)
        {
            var end = until > now ? until + ((until - now) / QuorumOptions.ClockDriftDivisor) : now;
            if (end > MayUseLocksUntil) MayUseLocksUntil = end;
        }
    }

    /// <summary>The state of one lock as the client knows it.</summary>
    /// <param name="Held">The mode that was reported to the client as granted; null if none.</param>
    /// <param name="PendingRequest">The client's unanswered request, if any.</param>
    /// <param name="OperationNumber">The number of the operation that carries that request.</param>
    private sealed record LocalLock(LockMode? Held, LockOperation? PendingRequest = null, ulong OperationNumber = 0)
    {
        private static readonly LocalLock[] SharedInstancesByMode =
            [.. Enum.GetValues<LockMode>().Select(static mode => new LocalLock(mode))];

        /// <summary>
        /// Returns the shared instance for a lock that is held with no pending request. There can be a million such locks, so each mode has
        /// one instance.
        /// </summary>
        public static LocalLock ForHeldMode(LockMode mode) => SharedInstancesByMode[(int)mode];

        /// <summary>The mode of the client's unanswered conversion, if any.</summary>
        public LockMode? RequestedMode => (PendingRequest as LockOperation.Convert)?.Mode;

        /// <summary>Returns true if an event cannot answer the client, because it answers a downgrade that the node has repeated.</summary>
        public bool IsUnrequested(in LockEvent lockEvent) => Held is { } held && lockEvent.Kind switch
        {
            LockEventKind.Granted => lockEvent.Mode == held && RequestedMode is { } requested && requested != held,
            LockEventKind.Busy or LockEventKind.Deadlock => PendingRequest is null,
            _ => false,
        };
    }
}
