namespace Membership.Quorum;

/// <summary>The versions of the cluster protocol. A cluster uses the highest version that all of its nodes support.</summary>
/// <remarks>Version 0 is the behavior of releases that predate protocol versions. The public API calls the version <c>rules</c>.</remarks>
public static class ProtocolVersions
{
    public const uint V1 = 1;
    public const uint V2 = 2;
    public const uint V3 = 3;
    public const uint V4 = 4;

    /// <summary>The highest version that this release supports.</summary>
    public const uint Newest = V4;
}

/// <summary>
/// The protocol version that introduced each feature. A feature is active when <c>version &gt;= ProtocolFeatures.Name</c>.
/// </summary>
/// <remarks>
/// All members must make the same decisions from the same messages, also during a rolling upgrade. Any change to a replicated decision or
/// to a message therefore needs a new version and an entry here, and the old behavior must stay for lower versions. Only the frozen table
/// in <c>src/Failover/Legacy</c> compares version numbers directly.
/// </remarks>
public static class ProtocolFeatures
{
    /// <summary>Quorum messages and records carry protocol versions, and members agree on the highest one that all support.</summary>
    public const uint VersionNegotiation = ProtocolVersions.V1;

    /// <summary>
    /// The voting configuration records which absent nodes could be quorate on their own, and the cluster waits for their leases.
    /// </summary>
    public const uint AbsentNodeTracking = ProtocolVersions.V1;

    /// <summary>Members record the witness's grants, and learn whether another partition held a later one.</summary>
    public const uint WitnessGrantHistory = ProtocolVersions.V1;

    /// <summary>
    /// Excluded nodes, and nodes without saved state, count again once every node that any configuration names is present.
    /// </summary>
    public const uint FullMembershipCheck = ProtocolVersions.V1;

    /// <summary>A partition without any votes cannot win a tie.</summary>
    public const uint NoTieWithoutVotes = ProtocolVersions.V1;

    /// <summary>Messages, reports and records of the replicated tables carry their protocol version and additional fields.</summary>
    public const uint VersionedTables = ProtocolVersions.V1;

    /// <summary>The replicated tables distinguish members that come from different primary views when they merge.</summary>
    public const uint DivergenceTracking = ProtocolVersions.V1;

    /// <summary>
    /// Confirmations that earlier leases have expired also count in a transitional view, and the table is then written to disk.
    /// </summary>
    public const uint DurableLeaseExpiry = ProtocolVersions.V1;

    /// <summary>A new era begins after a configured number of steps.</summary>
    public const uint BoundedEras = ProtocolVersions.V1;

    /// <summary>Members send the problems that they detect to each other.</summary>
    public const uint ProblemReports = ProtocolVersions.V1;

    /// <summary>
    /// Lock reports, snapshots and revocations identify sessions fully, so that a session survives a view change and its last operations
    /// can be undone.
    /// </summary>
    public const uint LockSessionState = ProtocolVersions.V1;

    /// <summary>
    /// The lock table distinguishes a lost session from a clean close, and marks a lock's value as in doubt after a loss.
    /// </summary>
    public const uint LockValueInDoubt = ProtocolVersions.V1;

    /// <summary>Large numbers of locks are released and granted in batches, so that no single step stalls the ring.</summary>
    public const uint BatchedLockRelease = ProtocolVersions.V1;

    /// <summary>Converting a lock to the mode that it already holds cancels a pending conversion.</summary>
    public const uint LockConversionCancel = ProtocolVersions.V1;

    /// <summary>Deadlock detection considers all locks of a unit of work, and skips requests that are granted at once.</summary>
    public const uint WorkUnitDeadlocks = ProtocolVersions.V1;

    /// <summary>A try-lock may queue behind other try-locks for the same shareable mode instead of being refused as busy.</summary>
    public const uint QueuedTryLock = ProtocolVersions.V1;

    /// <summary>A fencing token reserves bits that count the reacquisitions of a cached lock.</summary>
    public const uint CachedLockTokens = ProtocolVersions.V1;

    /// <summary>The cluster fences missing nodes through fence devices and watchdogs.</summary>
    public const uint Fencing = ProtocolVersions.V2;

    /// <summary>A confirmation that a node is down need not be permanent.</summary>
    public const uint TemporaryConfirmDown = ProtocolVersions.V2;

    /// <summary>Expected votes that an operator lowered stay lowered, and the change counts every node that is present.</summary>
    public const uint ExpectedVotesOverride = ProtocolVersions.V3;

    /// <summary>
    /// A cluster that lost all its state directories raises its configuration number above the one that the witness remembers.
    /// </summary>
    public const uint WitnessCatchUp = ProtocolVersions.V3;

    /// <summary>
    /// Members report that their lock table may be stale, and it then grants nothing until earlier leases have expired. The proof that a
    /// lock is free lasts for the whole view.
    /// </summary>
    public const uint StaleLockTable = ProtocolVersions.V3;

    /// <summary>After an upgrade, waiting requests are checked again for deadlocks that protocol version 0 missed.</summary>
    public const uint DeadlockRecheck = ProtocolVersions.V3;

    /// <summary>A semaphore slot that becomes an exclusive lock gets a fencing token above those of all other slots.</summary>
    public const uint SemaphoreUpgradeTokens = ProtocolVersions.V3;

    /// <summary>
    /// Members report their keeper's resources, their disk writes, restarts, unmanaged copies and resource trouble to the resource table.
    /// </summary>
    public const uint KeeperReports = ProtocolVersions.V1;

    /// <summary>A member can make the daemon of another member exit.</summary>
    public const uint Expulsions = ProtocolVersions.V4;

    /// <summary>The voting configuration names a desired version of the configuration file, and members exchange its bundle.</summary>
    public const uint ManagedConfiguration = ProtocolVersions.V4;

    /// <summary>The resource table is made of grants and doubts, and a node that stops for good announces its clean departure.</summary>
    public const uint ResourceActivity = ProtocolVersions.V4;

    /// <summary>Lock sessions can outlast a restart of their daemon under a restart lease, which every member stores on disk.</summary>
    public const uint LockRestartLeases = ProtocolVersions.V4;

    /// <summary>A state report may contain the digest of a state that another member reports in full.</summary>
    public const uint StateDigests = ProtocolVersions.V4;
}
