using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>
/// The replicated resource table, as <see cref="FailoverNode"/> uses it. Each implementation serves its own protocol versions.
/// </summary>
internal interface IResourceTable
{
    /// <summary>The current log position. Set before each operation and event.</summary>
    LogPosition Position { get; set; }

    /// <summary>
    /// The quorum state. A change within a view reaches the members at different positions, so no decision may read it then.
    /// </summary>
    QuorumState? Quorum { get; set; }

    /// <summary>True if the table has neither resources nor standby nodes.</summary>
    bool IsUnused { get; }

    /// <summary>The members of the last primary view, in ascending order.</summary>
    IReadOnlyCollection<NodeId> Members { get; }

    /// <summary>The absent nodes that are known not to act: confirmed down, fenced or cleanly departed.</summary>
    IReadOnlyCollection<NodeId> AccountedFor { get; }

    /// <summary>The absent nodes that must stay off until they can reach the others.</summary>
    IReadOnlyCollection<NodeId> PermanentlyDown { get; }

    /// <summary>The fencing decisions.</summary>
    IFencingTable Fencing { get; }

    /// <summary>The position of the last change that waits for disks in this view; the default value if there is none.</summary>
    LogPosition LastAwaitedPosition { get; }

    /// <summary>True if absent nodes could be quorate without any member.</summary>
    bool CanAbsentNodesAct { get; }

    /// <summary>The nodes whose resources keep running without a daemon.</summary>
    IReadOnlyDictionary<NodeId, RestartLease> RestartLeases { get; }

    /// <summary>The number of connectivity reports in this view, if the latest has not been applied yet; otherwise null.</summary>
    uint? PendingConnectivityReports { get; }

    bool IsMember(NodeId node);

    /// <summary>Returns the id of a node's current absence.</summary>
    ulong GetAbsenceId(NodeId node);

    /// <summary>Makes the resources of this node's file known. They become active once all members report the same digest.</summary>
    void AddConfiguration(ulong digest, IReadOnlyList<ResourceSpec> resources);

    /// <summary>Starts a primary view. The members are in ascending order.</summary>
    void BeginView(LogPosition position, IReadOnlyList<ReportingMember> members, bool earlierLeasesExpired);

    void OnEarlierLeasesExpired();

    void OnIndefinitePartition();

    void Apply(NodeId sender, Operation operation);

    /// <summary>Returns all instances in table order, as they concern one node.</summary>
    IEnumerable<InstanceView> GetInstances(NodeId node);

    /// <summary>Returns an instance as it concerns one node, or null if the table does not have it.</summary>
    InstanceView? FindInstance(string name, NodeId node);

    /// <summary>Returns true if every quorum that can form without this node includes a disk that has the given position.</summary>
    bool IsDurable(NodeId node, LogPosition position);

    /// <summary>Returns true if every node that could start this node's resources has its restart lease on disk.</summary>
    bool IsRestartAcknowledged(NodeId node);

    /// <summary>Returns the incarnation whose restart lease this member's current daemon must end, or null if there is none.</summary>
    ulong? FindRestartLeaseToEnd(NodeId node);

    /// <summary>Returns the value of <see cref="MemberReport.MayHave"/> for a node.</summary>
    IReadOnlyList<string> GetExclusiveResourcesOn(NodeId node);

    /// <summary>Returns the value of <see cref="MemberReport.Memory"/>.</summary>
    TableMemory GetMemory();

    /// <summary>Returns the value of <see cref="MemberReport.Records"/> for a node. Resources with roles need protocol version 4.</summary>
    IReadOnlyList<RememberedRecord> RememberRecords(NodeId node) => [];

    /// <summary>Returns the copies of a resource with roles, or null if the table has no such resource.</summary>
    ReplicaSet? FindReplicaSet(string name) => null;

    /// <summary>True if an absent node may have a newer record of some resource.</summary>
    bool IsAnyRecordInDoubt => false;

    /// <summary>Returns true if the record of a resource is on the author's disk and on enough others.</summary>
    bool IsRecordDurable(string name, NodeId author) => false;

    /// <summary>Returns true if the members are enough to make the record durable.</summary>
    bool CanStoreRecord(InSyncRecord record) => false;

    FailoverState Describe(bool isLive);

    /// <summary>Copies the table of a primary view for predictions. Returns null if it has no resources.</summary>
    Forecast? CreateForecast();

    void Write(StateWriter writer);

    void WriteDurable(StateWriter writer);
}

/// <summary>An instance in the resource table, as it concerns one node.</summary>
/// <param name="Name">The instance name, by which operations and the keeper refer to it.</param>
/// <param name="Spec">Its resource in the active configuration.</param>
/// <param name="LastStartNumber">The number of its latest grant on any node.</param>
internal readonly record struct InstanceView(string Name, ResourceSpec Spec, ulong LastStartNumber)
{
    /// <summary>The node's grant; null if it has none or only a reserved one.</summary>
    public LocalGrant? Grant { get; init; }

    public bool IsHeld { get; init; }

    public bool IsRemoved { get; init; }

    /// <summary>The instance is running under a grant, on any node.</summary>
    public bool IsRunning { get; init; }

    /// <summary>Failures are on record for any node.</summary>
    public bool HasFailures { get; init; }

    /// <summary>Failures are on record for this node. Always false before protocol version 4.</summary>
    public bool HasFailuresHere { get; init; }

    /// <summary>The instance has used up its restarts on this node.</summary>
    public bool HasFailedHere { get; init; }

    /// <summary>The instance has no target because of its failures.</summary>
    public bool HasFailedEverywhere { get; init; }

    /// <summary>The instance runs on this node, and a node that it prefers could run it after the failback delay.</summary>
    public bool MayFailBack { get; init; }

    /// <summary>The table records a copy without a grant on this node. Always false before protocol version 4.</summary>
    public bool IsUnmanagedHere { get; init; }

    /// <summary>
    /// If the instance is unmanaged or not probed on this node, the position from which a probe must have begun to end that doubt.
    /// During a hold the doubt outlasts every probe. Always null before protocol version 4.
    /// </summary>
    public LogPosition? ProbeWantedFrom { get; init; }
}

/// <summary>A node's grant for one instance, as its keeper must carry it out.</summary>
/// <param name="StartNumber">The number of the grant.</param>
/// <param name="Phase">The phase; never <see cref="GrantPhase.Reserved"/>.</param>
/// <param name="AwaitsDisks">The grant must not be carried out now: too few disks have it, or its definition has changed.</param>
/// <param name="IsExclusiveInKeeper">The table's record of the keeper's exclusive flag; null before protocol version 4.</param>
internal readonly record struct LocalGrant(ulong StartNumber, GrantPhase Phase, bool AwaitsDisks, bool? IsExclusiveInKeeper);

/// <summary>The phases of a grant, in their usual order.</summary>
internal enum GrantPhase : byte
{
    /// <summary>Granted together with the instance that it runs with, and waiting for that one to run. No keeper knows of it.</summary>
    Reserved,

    Starting,

    Running,

    Stopping,

    /// <summary>The keeper reports that the instance does not stop.</summary>
    StopFailed,
}

/// <summary>The time for which a node's resources keep running after its daemon has exited.</summary>
/// <param name="Incarnation">The incarnation of the daemon that announced it.</param>
/// <param name="Milliseconds">The duration; 0 means until a daemon returns, for resources on hold.</param>
internal readonly record struct RestartLease(ulong Incarnation, uint Milliseconds);
