using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// A kind of problem. Operators, alerts and scripts depend on the names, so a name must never change. ProblemCatalogue in mbr explains
/// each kind.
/// </summary>
/// <param name="Name">The public name: one or more lower-case words joined by hyphens.</param>
/// <param name="Levels">The possible severity levels, with the default first.</param>
internal sealed record ProblemKind(string Name, params ProblemLevel[] Levels)
{
    private const ProblemLevel Note = ProblemLevel.Note;
    private const ProblemLevel Warning = ProblemLevel.Warning;
    private const ProblemLevel Critical = ProblemLevel.Critical;

    public static readonly ProblemKind NoQuorum = new("no-quorum", Critical);
    public static readonly ProblemKind RingStalled = new("ring-stalled", Critical);
    public static readonly ProblemKind RingForming = new("ring-forming", Warning);
    public static readonly ProblemKind ResourceDown = new("resource-down", Critical);
    public static readonly ProblemKind ResourceUnknown = new("resource-unknown", Critical, Warning);
    public static readonly ProblemKind ResourceMoving = new("resource-moving", Warning, Critical);
    public static readonly ProblemKind AddressConflict = new("resource-elsewhere", Critical);
    public static readonly ProblemKind FirewallDrops = new("firewall-drops", Warning);
    public static readonly ProblemKind RouterMismatch = new("router-mismatch", Critical);
    public static readonly ProblemKind RouterPackets = new("router-packets", Warning);
    public static readonly ProblemKind ResourceFailures = new("resource-failures", Note, Warning);
    public static readonly ProblemKind ResourceStopped = new("resource-stopped", Note);
    public static readonly ProblemKind ResourceOnHold = new("resource-held", Note);
    public static readonly ProblemKind HeldResourceFaulty = new("resource-held-faulty", Warning);
    public static readonly ProblemKind ResourceCannotFailOver = new("resource-no-failover", Warning);
    public static readonly ProblemKind ResourceNotReady = new("resource-not-ready", Warning, Note);
    public static readonly ProblemKind ResourcePinned = new("resource-pinned", Warning);
    public static readonly ProblemKind ResourceConflict = new("resource-conflict", Warning);
    public static readonly ProblemKind ResourceChecksFail = new("resource-checks-fail", Warning);
    public static readonly ProblemKind WeightedProbesFail = new("resource-weighted-probes", Warning, Note);
    public static readonly ProblemKind HookFailed = new("hook-failed", Warning);
    public static readonly ProblemKind FileSystemUnwritable = new("file-system-unwritable", Warning);
    public static readonly ProblemKind AgentCommandRefused = new("resource-agent-command", Warning);
    public static readonly ProblemKind AgentProbeFailed = new("resource-probe-failed", Warning);
    public static readonly ProblemKind WritesBlocked = new("resource-writes-blocked", Critical);
    public static readonly ProblemKind CopyDiverged = new("copy-diverged", Critical);
    public static readonly ProblemKind CopyFailed = new("copy-failed", Critical);
    public static readonly ProblemKind CopyBehind = new("copy-behind", Warning);
    public static readonly ProblemKind CopyNeedsAttention = new("copy-needs-attention", Warning);
    public static readonly ProblemKind RestartPending = new("resource-restart-pending", Warning);
    public static readonly ProblemKind ReplicationUnsafe = new("replication-unsafe", Warning);
    public static readonly ProblemKind BalancerEmpty = new("balancer-empty", Critical);
    public static readonly ProblemKind BalancerServerDown = new("balancer-server-down", Warning);
    public static readonly ProblemKind BalancerServerDrained = new("balancer-server-drained", Note);
    public static readonly ProblemKind UnmanagedInstance = new("resource-beside", Warning);
    public static readonly ProblemKind PossibleSplitBrain = new("served-twice", Warning);
    public static readonly ProblemKind ServiceStartsAutomatically = new("starts-by-itself", Note);
    public static readonly ProblemKind FenceDeviceFaulty = new("fence-device", Warning);
    public static readonly ProblemKind FencingNotConfigured = new("fence-missing", Note);
    public static readonly ProblemKind FencingInProgress = new("fence-running", Warning);
    public static readonly ProblemKind FencingLimitReached = new("fence-limit", Warning);
    public static readonly ProblemKind FencingRequested = new("fence-requested", Critical);
    public static readonly ProblemKind FenceTimeout = new("fence-timeout", Warning);
    public static readonly ProblemKind FenceUnsafe = new("fence-unsafe", Warning);
    public static readonly ProblemKind FenceDeviceShared = new("fence-shared", Warning);
    public static readonly ProblemKind FenceSecretExposed = new("fence-secret", Warning);
    public static readonly ProblemKind FenceAfter = new("fence-after", Note);
    public static readonly ProblemKind NodeFencedAndOff = new("machine-off", Note);
    public static readonly ProblemKind WatchdogUnusable = new("watchdog", Warning);
    public static readonly ProblemKind NodeLost = new("node-lost", Warning);
    public static readonly ProblemKind NodeFrozen = new("node-frozen", Warning);
    public static readonly ProblemKind Partition = new("partition", Warning);
    public static readonly ProblemKind NodeReceivesNothing = new("node-deaf", Warning);
    public static readonly ProblemKind NodePairDisconnected = new("node-unheard", Warning);
    public static readonly ProblemKind NodeNotAdmitted = new("node-held-out", Warning);
    public static readonly ProblemKind DuplicateNodeId = new("node-twins", Warning);
    public static readonly ProblemKind WrongKey = new("wrong-key", Warning);
    public static readonly ProblemKind Standby = new("node-standby", Note);
    public static readonly ProblemKind CommandsUnknown = new("commands-unknown", Note);
    public static readonly ProblemKind NodeUnhealthy = new("node-unhealthy", Warning);
    public static readonly ProblemKind KeeperMissing = new("keeper-missing", Warning, Critical);
    public static readonly ProblemKind KeeperVersion = new("keeper-version", Note);

    /// <summary>The <c>nft</c> tool is missing. Only nodes that run an older version report this kind.</summary>
    public static readonly ProblemKind NftToolMissing = new("packet-filter", Warning);
    public static readonly ProblemKind LinkDown = new("link-down", Warning);
    public static readonly ProblemKind LinkLossy = new("link-lossy", Warning);
    public static readonly ProblemKind LinkLowMtu = new("link-narrow", Note);
    public static readonly ProblemKind LinkSlow = new("link-slow", Note);
    public static readonly ProblemKind NodeSlow = new("node-slow", Note);
    public static readonly ProblemKind Disturbance = new("disturbance", Note);
    public static readonly ProblemKind NodeFileOutdated = new("node-file-differs", Warning);
    public static readonly ProblemKind NodeRemoved = new("node-removed", Warning);
    public static readonly ProblemKind NodeUnknown = new("node-unknown", Note);
    public static readonly ProblemKind LinkUnbound = new("link-unbound", Warning);
    public static readonly ProblemKind ResourceCircle = new("resource-circle", Warning);
    public static readonly ProblemKind NameUnresolved = new("name-unresolved", Warning);
    public static readonly ProblemKind NameMismatch = new("name-mismatch", Note);
    public static readonly ProblemKind Witness = new("witness", Warning);
    public static readonly ProblemKind DiskFull = new("disk-full", Warning);
    public static readonly ProblemKind DiskLow = new("disk-low", Warning);
    public static readonly ProblemKind DiskFailing = new("disk-failing", Warning);
    public static readonly ProblemKind CheckpointsUnavailable = new("checkpoints-unavailable", Critical);
    public static readonly ProblemKind CheckpointsNotStored = new("checkpoints-not-stored", Warning);
    public static readonly ProblemKind CheckpointsNotMoved = new("checkpoints-not-moved", Warning);
    public static readonly ProblemKind CheckpointsAlmostFull = new("checkpoints-almost-full", Warning);
    public static readonly ProblemKind ConfigurationFileError = new("file-mistake", Warning);
    public static readonly ProblemKind ConfigurationNotApplied = new("configuration", Note);
    public static readonly ProblemKind ConfigurationNotInstalled = new("not-installed", Warning);
    public static readonly ProblemKind BackupsDiffer = new("backups-differ", Warning, Critical);
    public static readonly ProblemKind JoinUnfinished = new("join-unfinished", Warning);
    public static readonly ProblemKind RestartNeeded = new("restart-needed", Note);
    public static readonly ProblemKind ResourcesSectionMismatch = new("resources-differ", Note, Critical);
    public static readonly ProblemKind CertificateExpiring = new("certificate", Warning, Note);
    public static readonly ProblemKind ClockSkew = new("clock", Warning);
    public static readonly ProblemKind UpgradeIncomplete = new("upgrade", Note, Warning);
    public static readonly ProblemKind MixedVersions = new("versions", Note);
    public static readonly ProblemKind RingThreadStalls = new("stalls", Note);
    public static readonly ProblemKind LocksBlocked = new("locks-blocked", Warning);
    public static readonly ProblemKind AlertFailing = new("alert-failing", Warning);
    public static readonly ProblemKind ClientSlow = new("client-slow", Note);
    public static readonly ProblemKind FaultInjection = new("fault-injection", Note);
    public static readonly ProblemKind ReportUnreadable = new("report-unreadable", Warning);

    /// <summary>Returns the id of this kind's problem about a subject.</summary>
    public string FormatId(string subject) => $"{Name}:{subject}";

    /// <summary>Returns true if the problem is of this kind.</summary>
    public bool Matches(V1.Problem problem) => GetKindName(problem) == Name;

    /// <summary>Returns the kind name from a problem's id. This also works for kinds that only a newer version defines.</summary>
    public static string GetKindName(V1.Problem problem) => problem.Id.Split(':')[0];

    /// <summary>All problem kinds that this version defines.</summary>
    public static IReadOnlyList<ProblemKind> All { get; } =
    [
        NoQuorum, RingStalled, RingForming, ResourceDown, ResourceUnknown, ResourceMoving, AddressConflict, ResourceFailures,
        FirewallDrops, RouterMismatch, RouterPackets,
        ResourceStopped, ResourceOnHold, HeldResourceFaulty, ResourceCannotFailOver, UnmanagedInstance, PossibleSplitBrain,
        ResourcePinned, ResourceConflict, ResourceChecksFail, WeightedProbesFail, HookFailed, FileSystemUnwritable,
        ResourceNotReady, ServiceStartsAutomatically, AgentCommandRefused, AgentProbeFailed,
        WritesBlocked, CopyDiverged, CopyFailed, CopyBehind, CopyNeedsAttention, RestartPending, ReplicationUnsafe,
        BalancerEmpty, BalancerServerDown, BalancerServerDrained, LocksBlocked,
        FenceDeviceFaulty, FencingNotConfigured, FencingInProgress, FencingLimitReached, FenceTimeout, FenceUnsafe, FenceDeviceShared,
        FencingRequested,
        FenceSecretExposed, FenceAfter,
        NodeFencedAndOff, WatchdogUnusable,
        NodeLost, NodeFrozen, NodeReceivesNothing, NodePairDisconnected, NodeNotAdmitted, DuplicateNodeId, WrongKey, Standby, KeeperMissing,
        CommandsUnknown,
        NodeUnhealthy, Partition, KeeperVersion, NftToolMissing, LinkDown, LinkLossy, LinkLowMtu, NameUnresolved, NameMismatch, Witness,
        DiskFull, DiskLow, DiskFailing, CheckpointsUnavailable, CheckpointsNotStored, CheckpointsNotMoved, CheckpointsAlmostFull,
        ConfigurationFileError, ConfigurationNotApplied, ConfigurationNotInstalled, BackupsDiffer, RestartNeeded,
        JoinUnfinished, ResourcesSectionMismatch, LinkSlow, NodeSlow, Disturbance, NodeFileOutdated,
        NodeRemoved, NodeUnknown, LinkUnbound, ResourceCircle,
        CertificateExpiring, ClockSkew, UpgradeIncomplete, MixedVersions, RingThreadStalls, ClientSlow, FaultInjection, ReportUnreadable,
        AlertFailing,
    ];
}
