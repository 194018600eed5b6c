using Membership.Links;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>What users see of a resource.</summary>
public enum ResourceState
{
    /// <summary>Nobody runs it, and nobody should.</summary>
    Stopped,
    Starting,
    Running,
    Stopping,

    /// <summary>It failed too often on every node that could run it now; it is tried again after pauses that grow.</summary>
    Failed,

    /// <summary>It should run and cannot yet; the reason says what it waits for.</summary>
    Blocked,

    /// <summary>Its owner has it, and nobody can say whether it runs.</summary>
    Unknown,
}

/// <summary>One resource as all members of the view see it. In sentences nodes appear as <c>node 3</c>.</summary>
/// <param name="Spec">Its description in the section in force.</param>
/// <param name="State">What becomes of it.</param>
/// <param name="Owner">Who has it; null: nobody in the view.</param>
/// <param name="Wanted">Where it should be; null: nowhere.</param>
/// <param name="Reason">Why, in one sentence.</param>
/// <param name="StartNumber">Number of its last start.</param>
/// <param name="IsStopped">By an operator.</param>
/// <param name="IsHeld">By an operator: nothing is done to it.</param>
/// <param name="MovedTo">By an operator.</param>
/// <param name="Failures">By node.</param>
/// <param name="Obstacles">Of each member where it cannot be: why not.</param>
/// <param name="LostWith">The node that went away with it, for whose return it waits.</param>
/// <param name="NeedsOperator">It stays failed or blocked until somebody acts, or a node comes back.</param>
public sealed record ResourceStatus(
    ResourceSpec Spec,
    ResourceState State,
    NodeId? Owner,
    NodeId? Wanted,
    string Reason,
    ulong StartNumber,
    bool IsStopped,
    bool IsHeld,
    NodeId? MovedTo,
    IReadOnlyList<KeyValuePair<NodeId, ResourceFailure>> Failures,
    IReadOnlyList<Obstacle> Obstacles,
    NodeId? LostWith,
    bool NeedsOperator)
{
    /// <summary>Members on whose machines it runs though the cluster has not started it there.</summary>
    public IReadOnlyList<NodeId> UnmanagedOn { get; init; } = [];

    /// <summary>The section in force does not have it any more.</summary>
    public bool IsRemoved { get; init; }

    /// <summary>Its owner is cut off from a node that may serve it too, as its description allows.</summary>
    public bool MayRunOutside { get; init; }

    /// <summary>The stable code of <see cref="Reason"/>, from <see cref="ReasonCodes"/>.</summary>
    public string Code { get; init; } = ReasonCodes.Unspecified;

    /// <summary>The nodes whose probe the resource is waiting for before it can start or move, in ascending order.</summary>
    public IReadOnlyList<NodeId> AwaitedProbes { get; init; } = [];
}

/// <summary>A node is missing.</summary>
/// <param name="Node">Which.</param>
/// <param name="Id">Names this absence among all of that node: the era of the first primary view without it.</param>
public readonly record struct Absence(NodeId Node, ulong Id)
{
    /// <summary>In <see cref="FailoverState.Confirmed"/>: the evidence is a clean departure, not a confirmation that the node is down.</summary>
    public bool IsDeparture { get; init; }
}

/// <summary>All resources at one place of the order.</summary>
/// <param name="IsPrimary">This node's view decides; else what follows is what it knew last.</param>
/// <param name="IsClear">Nobody outside the view holds anything.</param>
/// <param name="Position">Where in the history this is.</param>
/// <param name="Resources">In the order of the configuration.</param>
/// <param name="Standby">Nodes that an operator keeps free.</param>
/// <param name="ConfirmedDown">Absent nodes of which an operator vouches that they run nothing.</param>
/// <param name="NodesWithOtherConfiguration">Members whose file describes other resources than the section in force.</param>
/// <param name="WithoutKeeper">Members on which nothing can be started, because no keeper answers there.</param>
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
    /// <summary>Absent nodes that something waits for, ascending: an operator can vouch that one is down.</summary>
    public IReadOnlyList<Absence> Awaited { get; init; } = [];

    /// <summary>Of <see cref="ConfirmedDown"/>, the absence that the operator's word is about. A daemon that goes on with all that this machine had may say it again: <see cref="Operation.ConfirmAbsence"/>.</summary>
    public IReadOnlyList<Absence> Confirmed { get; init; } = [];

    /// <summary>Of <see cref="ConfirmedDown"/>, who can act alone by earlier terms only, and is not waited for any more: it has to stay off until it can reach the others.</summary>
    public IReadOnlyList<NodeId> PermanentlyDown { get; init; } = [];

    /// <summary>Machines of whose power something is known, or that can be switched off; ascending.</summary>
    public IReadOnlyList<NodeFencingState> Fencing { get; init; } = [];

    /// <summary>Whose knowledge this is.</summary>
    public NodeId Self { get; init; }

    /// <summary>What the keeper of this machine has now, whether or not this node's view decides.</summary>
    public IReadOnlyList<string> LocalResources { get; init; } = [];

    /// <summary>Digest of the section in force; 0: there is none yet.</summary>
    public ulong ConfigurationDigest { get; init; }

    /// <summary>The absent nodes that stopped cleanly and are not fenced automatically, in ascending order.</summary>
    public IReadOnlyList<NodeId> LeftCleanly { get; init; } = [];

    /// <summary>Of a node that has not been in a primary view yet.</summary>
    public static FailoverState Unknown { get; } = new(false, false, default, [], [], [], [], []);
}
