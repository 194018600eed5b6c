using Membership.Links;

namespace Membership.Quorum;

/// <summary>
/// What an operator can do, from the least to the most harmful. The names are public, as codes in lower case with hyphens.
/// </summary>
public enum RemedyKind
{
    BringOnline,
    RestartKeeper,
    StartResource,
    EnableServer,
    StopUnmanaged,

    /// <summary>Remove the cause of a resource's failures on a node, and clear them.</summary>
    RepairResource,

    /// <summary>Let the processes finish that keep a retry waiting, because they use the resource's disk.</summary>
    FreeDisk,

    /// <summary>Supply what a node lacks for a resource, such as its unit or a carrier.</summary>
    PrepareNode,

    /// <summary>Repair what a probe in the resource's configuration checks.</summary>
    RepairProbedService,

    /// <summary>Repair the query that tells whether the resource is running on a node.</summary>
    RepairStatusQuery,
    FinishUpgrade,
    RepairStop,
    RepairCopy,
    RepairReplication,
    RepairServers,
    RepairDisk,
    StartWitness,

    /// <summary>Repair or start an absent host, and start its daemon.</summary>
    BringBack,
    UpgradeNodes,
    Release,
    Hold,
    ChoosePrimary,

    /// <summary>Change the rules that leave a resource no node.</summary>
    AllowAnotherNode,
    MakeRoom,
    ResolveConflict,
    StopCopy,
    IgnoreDiskUsers,
    Fence,
    SkipProbe,
    ConfirmStopped,
    ConfirmDown,
    CancelWaitForAll,
    StateStayedDown,
    LowerMinInSync,
    OverrideQuorum,
    LoseWrites,
}

/// <summary>One way to end a wait.</summary>
/// <param name="Kind">The action.</param>
/// <param name="Node">The node that the action concerns, if it is one.</param>
/// <param name="Resource">The resource that the action concerns, or empty.</param>
public sealed record Remedy(RemedyKind Kind, NodeId? Node = null, string Resource = "")
{
    /// <summary>The absent nodes that are to return, or that the operator vouches for.</summary>
    public IReadOnlyList<NodeId> Absent { get; init; } = [];

    /// <summary>The balancer's server, or the number of expected votes.</summary>
    public string Argument { get; init; } = "";

    /// <summary>Returns the remedy of bringing these nodes back, or nothing if there are none.</summary>
    public static IEnumerable<Remedy> BringBack(params IEnumerable<NodeId> nodes) =>
        nodes.ToList() is [var first, ..] absent ? [new Remedy(RemedyKind.BringBack, first) { Absent = absent }] : [];
}
