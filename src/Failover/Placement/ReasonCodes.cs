namespace Membership.Failover;

/// <summary>The stable codes that accompany the sentences about resources. Programs match on these; sentences may be reworded.</summary>
public static class ReasonCodes
{
    /// <summary>No code has been set. The resource table always sets one.</summary>
    public const string Unspecified = "unspecified";

    // Why an instance is placed on its node.
    public const string Moved = "moved";
    public const string Preferred = "preferred";
    public const string OnlyCandidate = "only-candidate";
    public const string LeastLoaded = "least-loaded";
    public const string Colocated = "colocated";
    public const string Adopted = "adopted";
    public const string AlreadyRunning = "already-running";
    public const string DaemonRestarting = "daemon-restarting";
    public const string ChangeDeferred = "change-deferred";
    public const string Copy = "copy";
    public const string KeptForHold = "kept-for-hold";
    public const string Renamed = "renamed";

    // Why an instance has no node.
    public const string NotDecided = "not-decided";
    public const string Removed = "removed";
    public const string Held = "held";
    public const string HeldNotRunning = "held-not-running";
    public const string StoppedByOperator = "stopped-by-operator";
    public const string NoEligibleNode = "no-eligible-node";
    public const string LeaderNotPlaced = "leader-not-placed";
    public const string CannotFollow = "cannot-follow";
    public const string NodeUnavailable = "node-unavailable";

    // Reasons why an instance waits.
    public const string LeasesNotExpired = "leases-not-expired";
    public const string AwaitsGrace = "awaits-grace";
    public const string AwaitsStopLimit = "awaits-stop-limit";

    /// <summary>The node's lease has expired, and its keeper holds the instance until the grant is confirmed or the grace ends.</summary>
    public const string Suspended = "suspended";
    public const string StillActive = "still-active";
    public const string LostGrant = "lost-grant";
    public const string Unmanaged = "unmanaged";
    public const string NotProbed = "not-probed";
    public const string MayHaveActed = "may-have-acted";
    public const string PredecessorActive = "predecessor-active";
    public const string ClaimTaken = "claim-taken";
    public const string KeeperStarting = "keeper-starting";
    public const string AwaitsLeader = "awaits-leader";
    public const string AwaitsDependency = "awaits-dependency";
    public const string AwaitsSeparation = "awaits-separation";
    public const string AwaitsDisks = "awaits-disks";
    public const string AwaitsCopy = "awaits-copy";
    public const string AwaitsCapacity = "awaits-capacity";
    public const string AwaitsTransition = "awaits-transition";
    public const string WritesBlocked = "writes-blocked";

    // Reasons that the keeper reports about an instance.
    public const string KeeperSilent = "keeper-silent";
    public const string StatusUnknown = "status-unknown";
    public const string ExternalRestart = "external-restart";
    public const string ForeignMaster = "foreign-master";
    public const string DiskInUse = "disk-in-use";
    public const string FailedAndStopping = "failed-and-stopping";
    public const string StopFailed = "stop-failed";
    public const string HeldCheckFails = "held-check-fails";

    // Why a node cannot run an instance.
    public const string NotAllowed = "not-allowed";
    public const string Standby = "standby";
    public const string Leaving = "leaving";
    public const string NoKeeper = "no-keeper";
    public const string TooManyFailures = "too-many-failures";
    public const string Apart = "apart";
    public const string WorseConnected = "worse-connected";
    public const string RequiredProbeFails = "required-probe-fails";
    public const string RequiredProbePending = "required-probe-pending";
    public const string BeingFenced = "being-fenced";
    public const string NotReady = "not-ready";
    public const string NoCopy = "no-copy";
    public const string NoSecondary = "no-secondary";
    public const string HeldElsewhere = "held-elsewhere";
    public const string NoCapacity = "no-capacity";
    public const string Unhealthy = "unhealthy";

    // Why a copy cannot be promoted.
    public const string NeverPromoted = "never-promoted";
    public const string PromotionPending = "promotion-pending";
    public const string NotInSync = "not-in-sync";
    public const string CopyNotExamined = "copy-not-examined";
    public const string DataReplaced = "data-replaced";
    public const string DataNotUsable = "data-not-usable";
    public const string CopyRecovering = "copy-recovering";
    public const string DataBehind = "data-behind";
    public const string CopyNotReady = "copy-not-ready";
    public const string RecordMayBeStale = "record-may-be-stale";
    public const string NoScore = "no-score";
    public const string LowerScore = "lower-score";
    public const string FailedLately = "failed-lately";

    // Why a node is not ready for an instance.
    public const string UnitMissing = "unit-missing";
    public const string UnitMasked = "unit-masked";
    public const string ScriptMissing = "script-missing";
    public const string ProgramMissing = "program-missing";
    public const string InterfaceMissing = "interface-missing";
    public const string NoCarrier = "no-carrier";
    public const string AgentMissing = "agent-missing";
    public const string DeviceMissing = "device-missing";
    public const string ImageMissing = "image-missing";
    public const string ForwardingOff = "forwarding-off";
    public const string RouterListening = "router-listening";
    public const string StateUnwritable = "state-unwritable";
    public const string ProbeFails = "probe-fails";
    public const string AccountMissing = "account-missing";
    public const string SecretMissing = "secret-missing";
    public const string ServiceDown = "service-down";

    // Why this node cannot report on an instance, or another node cannot run it. The daemon sets these.
    public const string NoQuorum = "no-quorum";
    public const string Synchronizing = "synchronizing";
    public const string Absent = "absent";
    public const string Eligible = "eligible";
}
