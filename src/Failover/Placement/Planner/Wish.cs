using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>Why an instance should be where it should be. The values are replicated, so they are never renumbered.</summary>
internal enum PlacementCause : byte
{
    /// <summary>The node's keeper already had the instance.</summary>
    AlreadyRunning = 0,
    Moved = 1,
    Preferred = 2,
    OnlyCandidate = 3,
    LeastLoaded = 4,
    Colocated = 5,
    Adopted = 6,
    DaemonRestarting = 7,
    NotDecided = 8,
    Removed = 9,
    Held = 10,
    Stopped = 11,
    NoEligibleNode = 12,
    LeaderNotPlaced = 13,
    CannotFollow = 14,

    /// <summary>The node of a copy is absent or takes no resources.</summary>
    NodeUnavailable = 15,

    /// <summary>An instance on hold stands on it, or on the instance that it runs with.</summary>
    KeptForHold = 16,

    /// <summary>A required probe has no result yet on the node that the instance would go to.</summary>
    AwaitsProbe = 17,
}

/// <summary>Where an instance should be, and why.</summary>
/// <param name="Target">The node, or null for nowhere.</param>
/// <param name="Cause">Why.</param>
/// <param name="Obstacles">The members that cannot run it. If it cannot follow its leader, the leader's node comes first.</param>
internal sealed record Wish(NodeId? Target, PlacementCause Cause, IReadOnlyList<Obstacle> Obstacles)
{
    public static Wish NotDecided { get; } = new(null, PlacementCause.NotDecided, []);

    /// <summary>The instance would have a target if it had not failed there too often.</summary>
    public bool HasFailed { get; init; }

    /// <summary>A better node, to which the instance does not move yet because it or a follower could not be started there.</summary>
    public NodeId? DeferredTarget { get; init; }

    /// <summary>A member of the instance's set that has to stop on another node before the instance starts.</summary>
    public Instance? LeavingMember { get; init; }

    /// <summary>Why the holder has to give up all its instances, such as a standby; null if it need not.</summary>
    public ObstacleKind? Eviction { get; init; }

    /// <summary>The instance stops together with those of all other nodes, because the quorum ends.</summary>
    public bool IsPartOfClusterStop { get; init; }
}
