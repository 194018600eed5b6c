using System.Diagnostics;
using Membership.Links;

namespace Membership.Failover.Legacy;

/// <summary>An <see cref="Obstacle"/> with the sentence that placement reasons contain under protocol versions 0 to 3.</summary>
/// <param name="Detail">The last failure on the node, or the name of the resource that occupies it.</param>
/// <param name="Failed">The number of connectivity probes that fail on the node.</param>
/// <param name="Least">The lowest such number among the eligible nodes.</param>
internal readonly record struct LegacyObstacle(
    NodeId Node, ObstacleKind Kind, string Resource, object? Detail = null, int Failed = 0, int Least = 0)
{
    public bool IsFailure => Kind == ObstacleKind.Failed;

    public string Reason => Kind switch
    {
        ObstacleKind.NotAmongItsNodes => $"node {Node} is not among those where {Resource} may run",
        ObstacleKind.Standby => $"node {Node} is in standby",
        ObstacleKind.Leaving => $"node {Node} is leaving the cluster",
        ObstacleKind.NoKeeper => $"no keeper answers on node {Node}",
        ObstacleKind.KeeperStarts => $"the keeper of node {Node} has not answered yet",
        ObstacleKind.Failed when Detail is ResourceFailure failure =>
            $"{Resource} failed {failure.Count} times on node {Node} ({failure.Reason})",
        ObstacleKind.Apart => $"{Detail} is on node {Node}, and {Resource} has to be apart from it",
        ObstacleKind.WorseConnected => $"more probes fail on node {Node} ({Failed}) than elsewhere ({Least})",
        ObstacleKind.Going => $"node {Node} is about to be switched off",
        _ => throw new UnreachableException($"an obstacle of kind {Kind}"),
    };

    public Obstacle ToObstacle() => new(Node, Kind, Resource, Detail, Failed, Least);
}
