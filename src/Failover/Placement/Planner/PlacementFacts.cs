using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>A member of the view, as placement sees it.</summary>
/// <param name="Node">The member.</param>
/// <param name="Obstacle">The reason that keeps every instance off this member; null if there is none.</param>
/// <param name="FailedProbes">The connectivity probes that fail there.</param>
internal readonly record struct Candidate(NodeId Node, ObstacleKind? Obstacle, IReadOnlyList<string> FailedProbes)
{
    /// <summary>The member's latest list of failed probes, by which required probes are judged.</summary>
    public IReadOnlyList<string> LatestProbeReport { get; init; } = [];

    /// <summary>A required probe without a result counts as passing. Set only in a forecast.</summary>
    public bool AssumesProbesPass { get; init; }

    /// <summary>The instances that the member could not start now; null if there are none.</summary>
    public IReadOnlyDictionary<string, NotReadyCause>? NotReady { get; init; }

    /// <summary>
    /// A start here is known to fail if the member is not ready. Otherwise it is still tried as a last resort, because a wrong report must
    /// not keep a service down.
    /// </summary>
    public bool IsReadinessCertain { get; init; }

    /// <summary>The names of the member's health attributes that are red. Each counts like a failed probe.</summary>
    public IReadOnlyList<string> Unhealthy { get; init; } = [];

    /// <summary>The obstacle only keeps new instances off the member: its keeper may just be late, or it still counts the votes.</summary>
    public bool KeepsInstances { get; init; }

    /// <summary>All members stop their instances, because the quorum ends with those that are leaving.</summary>
    public bool IsQuorumEnding { get; init; }

    /// <summary>For a member that stays itself, a leaving one with which the quorum ends.</summary>
    public NodeId? StopsFor { get; init; }

    /// <summary>Returns a required probe of the resource that fails on the member, or null.</summary>
    public string? FindFailingProbe(ResourceSpec spec) =>
        spec.Probes.Count > 0 ? spec.RequiredProbes.FirstOrDefault(LatestProbeReport.Contains) : null;

    /// <summary>Returns a required probe of the resource that has no result on the member yet, or null.</summary>
    public string? FindPendingProbe(ResourceSpec spec)
    {
        if (spec.Probes.Count == 0 || AssumesProbesPass) return null;
        var report = LatestProbeReport;
        return spec.RequiredProbes.FirstOrDefault(probe => !report.Contains(probe) && !report.Contains(ResourceProbe.FormatPass(probe)));
    }
}

/// <summary>The operator's intent for an instance and a summary of its activity. Placement does not see the evidence behind it.</summary>
internal sealed record PlacementFacts
{
    public bool IsRemoved { get; init; }

    public bool IsHeld { get; init; }

    public bool IsStopped { get; init; }

    public NodeId? MovedTo { get; init; }

    public bool IsFailbackDue { get; init; }

    /// <summary>The failures by node; null if there are none.</summary>
    public IReadOnlyDictionary<NodeId, ResourceFailure>? Failures { get; init; }

    /// <summary>The member that has the instance now.</summary>
    public NodeId? Holder { get; init; }

    /// <summary>The instance has started on that member.</summary>
    public bool IsRunning { get; init; }

    /// <summary>The grant of that member has been revoked.</summary>
    public bool IsStopping { get; init; }

    /// <summary>An instance on hold stands on this one.</summary>
    public bool IsPinnedByHold { get; init; }

    /// <summary>For the head of a group that has to start again, a follower on hold and its node. The head starts only there.</summary>
    public (string Name, NodeId Node)? HeldFollower { get; init; }

    /// <summary>The node on which the group's disk stays, because the instance may be under repair there.</summary>
    public NodeId? KeepsGroupOn { get; init; }

    /// <summary>The instance has no influence on where its group runs.</summary>
    public bool FailsAlone { get; init; }

    /// <summary>The instance has <c>same_node_as</c>, or another one names it there.</summary>
    public bool IsInSet { get; init; }

    /// <summary>For the first address of a set, while it has no holder: the node on which the other members are in service.</summary>
    public NodeId? SetHolder { get; init; }

    /// <summary>The instance has never stayed up, so its failures say nothing about a node and do not move its group.</summary>
    public bool IsUnproven { get; init; }

    /// <summary>The nodes on which the instance may be running for lack of a probe, so that it cannot start on any other.</summary>
    public IReadOnlyList<NodeId> UnprobedNodes { get; init; } = [];

    /// <summary>Why that member was chosen.</summary>
    public PlacementCause HolderCause { get; init; }

    /// <summary>The one node on which a copy runs that can be taken over.</summary>
    public NodeId? AdoptableOn { get; init; }

    /// <summary>The node on which the instance is to be restarted, after a failure or at an operator's request.</summary>
    public NodeId? ReturnsTo { get; init; }

    /// <summary>The node on which the instance keeps running while its daemon restarts.</summary>
    public NodeId? RestartingOn { get; init; }

    /// <summary>The instance has no holder and cannot be started anywhere yet.</summary>
    public bool IsBlocked { get; init; }

    /// <summary>The instance is running, and if it stopped now it could start only on <see cref="OnlyMovableTo"/>, or nowhere.</summary>
    public bool IsPinned { get; init; }

    public NodeId? OnlyMovableTo { get; init; }

    /// <summary>For a primary role, the state of its copies.</summary>
    public CopySet? CopySet { get; init; }

    /// <summary>For a primary role that restarts in place, the copy for which it waits.</summary>
    public Instance? RestartingCopy { get; init; }

    /// <summary>For an instance with <see cref="ResourceSpec.WithSecondary"/>, the state of those copies.</summary>
    public CopySet? FollowedCopies { get; init; }

    public bool IsWanted => !IsStopped && !IsRemoved;

    /// <summary>The node whose capacity the instance uses now, or keeps during a restart.</summary>
    public NodeId? Occupies => Holder ?? RestartingOn ?? ReturnsTo ?? AdoptableOn;
}
