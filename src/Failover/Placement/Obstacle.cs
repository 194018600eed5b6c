using System.Diagnostics;
using Membership.Failover.Explanation;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Why a member cannot run a resource.</summary>
internal enum ObstacleKind : byte
{
    NotAmongItsNodes,
    Standby,
    Leaving,
    NoKeeper,
    KeeperStarts,
    Failed,
    Apart,
    WorseConnected,
    Going,
    NotReady,
    NoCopy,
    NoCapacity,
    Unhealthy,
    NotPromotable,
    NoReadableSecondary,
    HeldElsewhere,
    RequiredProbeFails,
    RequiredProbePending,
}

/// <summary>Why a copy cannot be promoted, with the nodes that may have a newer in-sync record.</summary>
internal sealed record PromotionRefusal(PromotionObstacle Cause, IReadOnlyList<NodeId> Unheard);

/// <summary>A member that cannot run a resource, and why.</summary>
/// <remarks>One operation can produce an obstacle for every resource and node, so the sentence is built only when it is read.</remarks>
public readonly record struct Obstacle
{
    internal Obstacle(NodeId node, ObstacleKind kind, string resource, object? why = null, int failed = 0, int least = 0) =>
        (Node, Kind, Resource, Detail, FailedProbes, FewestFailedProbes) = (node, kind, resource, why, failed, least);

    /// <summary>The member.</summary>
    public NodeId Node { get; }

    /// <summary>The obstacle as a sentence.</summary>
    public NodeText Reason => PlacementSentences.Describe(this);

    /// <summary>The stable code of <see cref="Reason"/>, from <see cref="ReasonCodes"/>.</summary>
    public string Code => Kind switch
    {
        ObstacleKind.NotAmongItsNodes => ReasonCodes.NotAllowed,
        ObstacleKind.Standby => ReasonCodes.Standby,
        ObstacleKind.Leaving => ReasonCodes.Leaving,
        ObstacleKind.NoKeeper => ReasonCodes.NoKeeper,
        ObstacleKind.KeeperStarts => ReasonCodes.KeeperStarting,
        ObstacleKind.Failed => ReasonCodes.TooManyFailures,
        ObstacleKind.Apart => ReasonCodes.Apart,
        ObstacleKind.WorseConnected => ReasonCodes.WorseConnected,
        ObstacleKind.RequiredProbeFails => ReasonCodes.RequiredProbeFails,
        ObstacleKind.RequiredProbePending => ReasonCodes.RequiredProbePending,
        ObstacleKind.Going => ReasonCodes.BeingFenced,
        ObstacleKind.NotReady => ReasonCodes.NotReady,
        ObstacleKind.NoCopy => ReasonCodes.NoCopy,
        ObstacleKind.NoReadableSecondary => ReasonCodes.NoSecondary,
        ObstacleKind.HeldElsewhere => ReasonCodes.HeldElsewhere,
        ObstacleKind.NoCapacity => ReasonCodes.NoCapacity,
        ObstacleKind.Unhealthy => ReasonCodes.Unhealthy,
        ObstacleKind.NotPromotable when Detail is PromotionRefusal refusal => CopySentences.GetCode(refusal.Cause),
        _ => throw new UnreachableException($"obstacle kind {Kind}"),
    };

    internal ObstacleKind Kind { get; }

    internal string Resource { get; }

    /// <summary>
    /// The <see cref="ResourceFailure"/>, <see cref="NotReadyCause"/>, <see cref="PromotionRefusal"/> or
    /// <see cref="Planner.CapacityShortage"/> on the member, or the other node, resource, clone, attributes or probe concerned.
    /// </summary>
    internal object? Detail { get; }

    internal int FailedProbes { get; }

    internal int FewestFailedProbes { get; }

    internal bool IsFailure => Kind == ObstacleKind.Failed;
}
