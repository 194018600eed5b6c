namespace Membership.Quorum;

/// <summary>The versions of the cluster protocol. A cluster uses the highest version that all of its nodes support.</summary>
/// <remarks>The public API calls the version <c>rules</c>.</remarks>
public static class ProtocolVersions
{
    public const uint V5 = 5;

    public const uint V6 = 6;

    public const uint V7 = 7;

    public const uint V8 = 8;

    /// <summary>
    /// The lowest version that this release runs, which is that of release 0.3.0. Saved state of a lower version is converted, and
    /// a daemon that still runs a lower version is refused.
    /// </summary>
    public const uint Oldest = V7;

    /// <summary>The highest version that this release supports.</summary>
    public const uint Newest = V8;
}

/// <summary>
/// The protocol version that introduced each feature after <see cref="ProtocolVersions.Oldest"/>. A feature is active when
/// <c>version &gt;= ProtocolFeatures.Name</c>.
/// </summary>
/// <remarks>
/// All members must make the same decisions from the same messages, also during a rolling upgrade. Any change to a replicated decision or
/// to a message therefore needs a new version and an entry here, and the old behavior must stay until that version is the oldest.
/// All changes of one release share a version: <see cref="ProtocolVersions.V6"/> for 0.2.0, and <see cref="ProtocolVersions.V7"/>
/// for 0.3.0.
/// </remarks>
public static class ProtocolFeatures
{
    /// <summary>A group message can carry its sender's trace context.</summary>
    public const uint TracedMessages = ProtocolVersions.V6;

    /// <summary>The nodes keep checkpoints for their clients.</summary>
    public const uint Checkpoints = ProtocolVersions.V6;

    /// <summary>Starts and stops depend on what the keepers have observed, in addition to the grants.</summary>
    public const uint Observations = ProtocolVersions.V6;

    /// <summary>All resources stop before departures end the quorum, and a departure delays no start of what it released.</summary>
    public const uint OrderlyStop = ProtocolVersions.V6;

    /// <summary>A node that returns from a pause begins no second wait for leases before its resources resume.</summary>
    public const uint PromptReturn = ProtocolVersions.V6;

    /// <summary>A resource can have its own grace, for which its successor waits.</summary>
    public const uint ResourceGrace = ProtocolVersions.V6;

    /// <summary>The nodes' ranks decide ties before their ids do.</summary>
    public const uint Ranks = ProtocolVersions.V6;

    /// <summary>A copy that kept running is promoted before one that failed, and a failed follower may move its group again.</summary>
    public const uint RetriesOnAllNodes = ProtocolVersions.V6;

    /// <summary>No holder of a primary role is exempt from the comparison of logs, and a switchover is checked and prepared.</summary>
    public const uint CheckedPromotions = ProtocolVersions.V6;

    /// <summary>The failure of a resource has a kind beside its sentence.</summary>
    public const uint FailureKinds = ProtocolVersions.V6;

    /// <summary>New checks and timeouts restart nothing, and an operator can have an unmanaged copy stopped.</summary>
    public const uint LiveAdministration = ProtocolVersions.V6;

    /// <summary>A manual move outlasts a brief absence of its node, and a pin outlasts the removal of its constraint.</summary>
    public const uint LastingIntent = ProtocolVersions.V6;

    /// <summary>Resources can share a node without depending on each other (<c>same_node_as</c>).</summary>
    public const uint AddressSets = ProtocolVersions.V6;

    /// <summary>One operation can carry the starts, ends and timers of many resources.</summary>
    public const uint Batches = ProtocolVersions.V6;

    /// <summary>The load of a node includes its running resources that come later in the configuration.</summary>
    public const uint WholeLoad = ProtocolVersions.V6;

    /// <summary>All members take part in the dry run of a configuration change, and report which resources they could not start.</summary>
    public const uint CheckedChanges = ProtocolVersions.V6;

    /// <summary>The configuration can have settings that release 0.1.0 cannot read, such as receivers of alerts.</summary>
    public const uint NewSettings = ProtocolVersions.V6;

    /// <summary>A required probe excludes a node while it fails there.</summary>
    public const uint RequiredProbes = ProtocolVersions.V6;

    /// <summary>An operator cannot take the last vote from the nodes.</summary>
    public const uint LastVote = ProtocolVersions.V6;

    /// <summary>A node that counted as a mere voter is probed also if a view, and not an inventory, shows its keeper again.</summary>
    public const uint ProbesAfterExemption = ProtocolVersions.V6;

    /// <summary>When two histories merge, the later operator command for each resource, server and node prevails.</summary>
    public const uint MergedCommands = ProtocolVersions.V7;

    /// <summary>A node stores a small change of its checkpoints in a log, without the rest of the table.</summary>
    public const uint CheckpointLog = ProtocolVersions.V7;

    /// <summary>A node confirms a stored checkpoint to the client's node in a datagram, ahead of the ring.</summary>
    public const uint DirectConfirmations = ProtocolVersions.V7;

    /// <summary>The checkpoints remember their latest creations, so that a repeated one does not undo a deletion.</summary>
    public const uint RememberedCreations = ProtocolVersions.V7;

    /// <summary>A node whose lock table may still lack clients reports that to each new view.</summary>
    public const uint RecoveryNotices = ProtocolVersions.V7;

    /// <summary>A file is not activated if an operator has set the votes of all its nodes to zero.</summary>
    public const uint LastVoteInFiles = ProtocolVersions.V7;

    /// <summary>The disk has the timeouts of the nodes' watchdogs, and an exclusive start waits until a new timeout is stored.</summary>
    public const uint StoredWatchdogs = ProtocolVersions.V7;

    /// <summary>The report of a resource's trouble states whether it waits for a package upgrade.</summary>
    public const uint PackageUpgrades = ProtocolVersions.V7;

    /// <summary>The owner of a resource tells the members how long its keeper will wait for a start or a stop.</summary>
    public const uint TimeLeft = ProtocolVersions.V7;

    /// <summary>An operator can promote a copy by stating that the absent nodes have stayed down.</summary>
    public const uint StayedDown = ProtocolVersions.V7;

    /// <summary>The keeper compares a copy of another branch with the primary, and positions can justify a promotion.</summary>
    public const uint ComparedHistories = ProtocolVersions.V7;

    /// <summary>Without quorum, an operator can set the expected votes to those of the members, and so do without the witness.</summary>
    public const uint OverrideWithoutWitness = ProtocolVersions.V7;

    /// <summary>A daemon counts the votes before it releases anything. If the quorum ends, stops are ordered across nodes.</summary>
    public const uint StopOrderAcrossNodes = ProtocolVersions.V7;

    /// <summary>A hold remembers its node, and keeps the resource's group there after its grant has ended.</summary>
    public const uint HoldsKeepNode = ProtocolVersions.V7;

    /// <summary>A receiver of alerts can have a format and a CA file, and can select the ends of incidents.</summary>
    public const uint AlertFormats = ProtocolVersions.V7;

    /// <summary>A virtual IP can have <c>conflict_check: false</c>.</summary>
    public const uint OptionalConflictCheck = ProtocolVersions.V7;

    /// <summary>Probes and hooks can have <c>run_on</c>, and hooks <c>faulted</c> and <c>on_standby</c>.</summary>
    public const uint NodeCommands = ProtocolVersions.V7;

    /// <summary>The daemons ask each other for the output of resources, and report the actions of their web pages.</summary>
    public const uint HostMessages = ProtocolVersions.V7;

    /// <summary>A group message can announce that the members will answer it, and the token then waits for them.</summary>
    public const uint Questions = ProtocolVersions.V7;

    /// <summary>The new health check of a running resource is tried on its owner, and takes effect only when it has passed.</summary>
    public const uint CheckTrials = ProtocolVersions.V7;

    /// <summary>A node that lacks a resource's secret file is not ready for it.</summary>
    public const uint MissingSecrets = ProtocolVersions.V7;

    /// <summary>A merge keeps the restart lease and the timed grants that a member took while it was separated.</summary>
    public const uint MergedLeases = ProtocolVersions.V7;

    /// <summary>A virtual IP with the default <c>restarts</c> moves at the first failure of its health check.</summary>
    public const uint CheckedAddresses = ProtocolVersions.V7;
}
