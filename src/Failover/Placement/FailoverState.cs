using System.Collections.ObjectModel;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.ResourceTypes;
using Membership.Totem;

namespace Membership.Failover;

/// <summary>The state of a resource as shown to users.</summary>
public enum ResourceState
{
    /// <summary>The resource is not running and is not meant to run.</summary>
    Stopped,
    Starting,
    Running,
    Stopping,

    /// <summary>The resource has failed too often on every eligible node. It is retried with increasing delays.</summary>
    Failed,

    /// <summary>The resource should run but cannot start yet. The reason states what it is waiting for.</summary>
    Blocked,

    /// <summary>The resource may be running, but the cluster cannot determine whether it is.</summary>
    Unknown,

    /// <summary>A router outside the cluster serves this virtual IP, or the one that this resource runs with.</summary>
    Backup,
}

/// <summary>The status of a resource. Apart from a deadline, it is the same on all members of the view.</summary>
/// <param name="Spec">The resource in the active configuration.</param>
/// <param name="State">The current state.</param>
/// <param name="Owner">The member that holds the resource; null if none does.</param>
/// <param name="Wanted">The node on which the resource should run; null if there is none.</param>
/// <param name="Reason">A sentence that explains the state.</param>
/// <param name="StartNumber">The number of the latest start.</param>
/// <param name="IsStopped">An operator has stopped the resource.</param>
/// <param name="IsHeld">An operator has put the resource on hold, so the cluster does not start, stop or move it.</param>
/// <param name="MovedTo">The node to which an operator has moved the resource.</param>
/// <param name="Failures">The recorded failures, by node.</param>
/// <param name="Obstacles">The members on which the resource cannot run, with the reasons.</param>
/// <param name="LostWith">The node that may still be running the resource and that it is waiting for.</param>
/// <param name="Outlook">What happens next. Its deadline is by the clock of this node.</param>
public sealed record ResourceStatus(
    ResourceSpec Spec,
    ResourceState State,
    NodeId? Owner,
    NodeId? Wanted,
    NodeText Reason,
    ulong StartNumber,
    bool IsStopped,
    bool IsHeld,
    NodeId? MovedTo,
    IReadOnlyList<KeyValuePair<NodeId, ResourceFailure>> Failures,
    IReadOnlyList<Obstacle> Obstacles,
    NodeId? LostWith,
    Outlook Outlook)
{
    /// <summary>The resource does not run, or a change of it does not go ahead, until an operator acts or a node returns.</summary>
    public bool NeedsOperator =>
        State == ResourceState.Running ? Outlook is Outlook.Serving { Remedies.Count: > 0 } : Outlook is Outlook.Needs;

    /// <summary>The resource should serve and does not. That includes one on hold, unless an operator has also stopped it.</summary>
    public bool IsOut => Outlook is Outlook.Until or Outlook.Needs
        || this is { IsHeld: true, IsStopped: false, IsRemoved: false, State: ResourceState.Stopped or ResourceState.Unknown };

    /// <summary>The members on which the resource is running although the cluster did not start it there.</summary>
    public IReadOnlyList<NodeId> UnmanagedOn { get; init; } = [];

    /// <summary>During a hold, or while an unmanaged copy exists, all nodes on which a copy may be running; otherwise null.</summary>
    public IReadOnlyList<NodeId>? PossibleCopies { get; init; }

    /// <summary>The active configuration no longer contains the resource.</summary>
    public bool IsRemoved { get; init; }

    /// <summary>The resource may also be running in another partition, as its configuration allows.</summary>
    public bool MayRunOutside { get; init; }

    /// <summary>The absent or silent nodes that had the resource, and are not known to have stopped it.</summary>
    public IReadOnlyList<NodeId> LostOn { get; init; } = [];

    /// <summary>The absent nodes that may run the resource with a quorum of their own, which no command of this one reaches.</summary>
    public IReadOnlyList<NodeId> UnreachedOn { get; init; } = [];

    /// <summary>The stable code of <see cref="Reason"/>, from <see cref="ReasonCodes"/>.</summary>
    public string Code { get; init; } = ReasonCodes.Unspecified;

    /// <summary>The nodes whose probe the resource is waiting for before it can start or move, in ascending order.</summary>
    public IReadOnlyList<NodeId> AwaitedProbes { get; init; } = [];

    /// <summary>The members that could not start the resource now, in ascending order. The owner is never among them.</summary>
    public IReadOnlyList<NotReadyNode> NotReady { get; init; } = [];

    /// <summary>The failures of the probes that are not required, by member. A probe without a result has not failed.</summary>
    public IReadOnlyList<(NodeId Node, string Probe)> FailedWeightedProbes { get; init; } = [];

    /// <summary>The resource's network interface has no carrier on the owner.</summary>
    public bool LacksCarrier { get; init; }

    /// <summary>The balancer runs, but has too few servers for new connections.</summary>
    public bool LacksServers { get; init; }

    /// <summary>The keeper's directory on the owner is full or read-only.</summary>
    public bool IsKeeperStateUnwritable { get; init; }

    /// <summary>For a primary role and for each of its copies, the state of all those copies; otherwise null.</summary>
    public CopySet? CopySet { get; init; }

    /// <summary>The state of a balancer's servers. Empty for other resources.</summary>
    public ServerPool Servers { get; init; } = ServerPool.Empty;

    /// <summary>The last stop that the cluster decided on; null if there was none since all nodes last started.</summary>
    public RecordedStop? LastStop { get; init; }

    /// <summary>For a resource that has failed everywhere and is down, the node on which its disk stays for a repair.</summary>
    public NodeId? RepairNode { get; init; }

    /// <summary>The node on which a hold keeps the resource and what it depends on; null if there is none.</summary>
    public NodeId? HeldOn { get; init; }

    /// <summary>The earlier settings whose health check stays in effect until the configured one has passed; otherwise null.</summary>
    public string? ProvenSettings { get; init; }

    /// <summary>The resource on hold that stands on this one and so keeps it from stopping; null if there is none.</summary>
    public string? PinnedBy { get; init; }

    /// <summary>The resource at the end of the chain of waits that begins with this one; null if this one waits for no other.</summary>
    public string? RootCause { get; init; }

    /// <summary>The resource whose running instance this one takes over after a rename; null if there is none.</summary>
    public string? RenamedFrom { get; init; }

    /// <summary>The resource was removed during a hold, and is left running without the cluster.</summary>
    public bool IsForgotten { get; init; }

    /// <summary>The claims that are derived from the settings, and those that a keeper has resolved.</summary>
    public IReadOnlyList<ResourceClaim> Claims { get; init; } = [];

    /// <summary>Returns the nodes on which the resource runs, or may still be running.</summary>
    public IEnumerable<NodeId> ListOccupiedNodes() => (Owner ?? LostWith) is { } node ? UnmanagedOn.Prepend(node) : UnmanagedOn;
}

/// <summary>An ordered operation, and the member that sent it.</summary>
public readonly record struct AppliedOperation(NodeId Sender, Operation Operation);

/// <summary>One period during which a node is missing from the primary view.</summary>
/// <param name="Node">The absent node.</param>
/// <param name="Id">Distinguishes the node's absences: the era of the first primary view without it.</param>
public readonly record struct Absence(NodeId Node, ulong Id)
{
    /// <summary>
    /// In <see cref="FailoverState.Confirmed"/>: the evidence is a clean departure, not a confirmation that the node is down.
    /// </summary>
    public bool IsDeparture { get; init; }
}

/// <summary>The state of all resources at one log position.</summary>
/// <param name="IsPrimary">This node is in a primary view. Otherwise the other values are the last that it knew.</param>
/// <param name="IsClear">All leases of nodes outside the view have expired.</param>
/// <param name="Position">The log position of this state.</param>
/// <param name="Resources">The resources, in configuration order.</param>
/// <param name="Standby">The nodes in standby.</param>
/// <param name="ConfirmedDown">The absent nodes that are confirmed to run nothing.</param>
/// <param name="NodesWithOtherConfiguration">The members whose file has other resources than the active configuration.</param>
/// <param name="WithoutKeeper">The members that cannot start resources because their keeper does not answer.</param>
public sealed record FailoverState(
    bool IsPrimary,
    bool IsClear,
    LogPosition Position,
    IReadOnlyList<ResourceStatus> Resources,
    IReadOnlyList<NodeId> Standby,
    IReadOnlyList<NodeId> ConfirmedDown,
    IReadOnlyList<NodeId> NodesWithOtherConfiguration,
    IReadOnlyList<NodeId> WithoutKeeper)
{
    /// <summary>The members of the last primary view, in ascending order.</summary>
    public IReadOnlyList<NodeId> Members { get; init; } = [];

    /// <summary>The era of the latest earlier primary view that any member remembers.</summary>
    public ulong PreviousEra { get; init; }

    /// <summary>The absences that block something, in ascending node order. An operator can confirm that such a node is down.</summary>
    public IReadOnlyList<Absence> Awaited { get; init; } = [];

    /// <summary>
    /// The absences to which the confirmations apply. A daemon that takes over all resources of its predecessor may repeat them with
    /// <see cref="Operation.ConfirmAbsence"/>.
    /// </summary>
    public IReadOnlyList<Absence> Confirmed { get; init; } = [];

    /// <summary>
    /// The nodes in <see cref="ConfirmedDown"/> that can be quorate alone only under an earlier voting configuration. They are no longer
    /// waited for, and must stay off until they can reach the others.
    /// </summary>
    public IReadOnlyList<NodeId> PermanentlyDown { get; init; } = [];

    /// <summary>The protocol version by which the table decides.</summary>
    public uint ProtocolVersion { get; init; } = ProtocolVersions.Newest;

    /// <summary>The nodes that can be fenced or that have a fencing record, in ascending order.</summary>
    public IReadOnlyList<NodeFencingState> Fencing { get; init; } = [];

    /// <summary>The fencing requests of the members' clients. Empty while this node cannot decide.</summary>
    public IReadOnlyList<FencingRequestStatus> FencingRequests { get; init; } = [];

    /// <summary>The transient attributes of the members that have any, in the order of their names.</summary>
    public IReadOnlyDictionary<NodeId, IReadOnlyList<NodeAttribute>> Attributes { get; init; } =
        ReadOnlyDictionary<NodeId, IReadOnlyList<NodeAttribute>>.Empty;

    /// <summary>The end of this node's latest lease, from which the grace of <see cref="SuspendedResources"/> counts.</summary>
    public Instant LeaseEnd { get; init; }

    /// <summary>Outside a primary view, when the last one ended, by this node's clock.</summary>
    public Instant ViewEndedAt { get; init; }

    /// <summary>When this node may first fence each absent node that must be fenced: after the grace, and in its turn.</summary>
    public IReadOnlyDictionary<NodeId, Instant> FencingTurns { get; init; } = ReadOnlyDictionary<NodeId, Instant>.Empty;

    /// <summary>This node has begun its departure, so it must not ask the witness for its votes in a new view.</summary>
    public bool IsDeparting { get; init; }

    /// <summary>The facts that this daemon passes on to the next one on its host.</summary>
    public Inheritance Inheritance { get; init; } = Inheritance.None;

    /// <summary>The witness must keep this node's grant, because the keeper has or gets a lease that outlasts a daemon.</summary>
    public bool KeepsWitnessGrant { get; init; }

    /// <summary>This node's rank in a tie, from its own knowledge.</summary>
    public NodeRank Rank { get; init; }

    /// <summary>The node that produced this state.</summary>
    public NodeId Self { get; init; }

    /// <summary>The resources that this node's keeper holds, whether or not the view is primary.</summary>
    public IReadOnlyList<string> LocalResources { get; init; } = [];

    /// <summary>Those of <see cref="LocalResources"/> that the keeper has suspended, with the policy that it applied.</summary>
    public IReadOnlyDictionary<string, LeaseExpiryPolicy> SuspendedResources { get; init; } =
        ReadOnlyDictionary<string, LeaseExpiryPolicy>.Empty;

    /// <summary>The digest of the active configuration; 0 if there is none yet.</summary>
    public ulong ConfigurationDigest { get; init; }

    /// <summary>The absent nodes that may have acknowledged commands with the witness's votes, which this table lacks.</summary>
    public IReadOnlyList<NodeId> NodesWithUnknownCommands { get; init; } = [];

    /// <summary>The absent nodes that stopped cleanly and are not fenced automatically, in ascending order.</summary>
    public IReadOnlyList<NodeId> LeftCleanly { get; init; } = [];

    /// <summary>The absent nodes without which an operator has forced quorum. With their old state they could form another.</summary>
    public IReadOnlyList<NodeId> Overridden { get; init; } = [];

    /// <summary>Returns true for a resource that should stop on its node, but stays because one on hold stands on it.</summary>
    public bool IsStopRefusedForHold(ResourceStatus resource) =>
        resource is { PinnedBy: not null, Owner: { } node } && (resource.NeedsOperator || Standby.Contains(node));

    /// <summary>
    /// The operations since the previous state that tell why a resource ended, that its failures were cleared, why a node left, or how a
    /// fencing operation ended. They are for the history; the table itself keeps only their effects.
    /// </summary>
    public IReadOnlyList<AppliedOperation> Applied { get; init; } = [];

    /// <summary>The state of a node that has not been in a primary view yet.</summary>
    public static FailoverState Unknown { get; } = new(false, false, default, [], [], [], [], []);
}
