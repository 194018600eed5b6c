using System.Diagnostics;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>A sentence for people, with its stable code.</summary>
internal readonly record struct CodedSentence(string Code, NodeText Text);

/// <summary>Turns placement decisions into sentences.</summary>
internal static class PlacementSentences
{
    public static CodedSentence Describe(Instance instance, Wish wish)
    {
        var (node, leader) = (wish.Target, instance.Spec.With);
        return wish.Cause switch
        {
            PlacementCause.AlreadyRunning => new(ReasonCodes.AlreadyRunning, $"node {node} already had it, so it stays there"),
            PlacementCause.Moved => new(ReasonCodes.Moved, $"an operator moved it to node {node}"),
            PlacementCause.Preferred => new(ReasonCodes.Preferred, $"node {node} is the first preferred node that can run it"),
            PlacementCause.OnlyCandidate when instance.Clone is { } clone =>
                new(ReasonCodes.Copy, $"it is the copy of {clone.Name} for node {node}"),
            PlacementCause.OnlyCandidate => new(ReasonCodes.OnlyCandidate, $"node {node} is the only one that can run it"),
            PlacementCause.LeastLoaded => new(ReasonCodes.LeastLoaded, $"node {node} has the fewest resources"),
            PlacementCause.Colocated => new(ReasonCodes.Colocated, $"it runs with {leader}"),
            PlacementCause.Adopted => new(ReasonCodes.Adopted, $"it or its group was already active on node {node}, and is adopted there"),
            PlacementCause.DaemonRestarting => new(ReasonCodes.DaemonRestarting, $"it stays on node {node} while the daemon restarts"),
            PlacementCause.NotDecided => new(ReasonCodes.NotDecided, "this node has not been in a quorate view yet"),
            PlacementCause.Removed => new(ReasonCodes.Removed, "it was removed from the configuration"),
            PlacementCause.Held => new(ReasonCodes.Held, "it is on hold: the cluster does not start, stop or move it"),
            PlacementCause.KeptForHold => new(ReasonCodes.KeptForHold, $"it stays on node {node} with {leader}, which a hold keeps there"),
            PlacementCause.Stopped => new(ReasonCodes.StoppedByOperator, "an operator stopped it"),
            PlacementCause.NodeUnavailable => new(
                ReasonCodes.NodeUnavailable,
                wish.Obstacles is [var obstacle] ? Describe(obstacle) : (NodeText)$"node {instance.Spec.Only[0]} is not a member"),
            PlacementCause.NoEligibleNode when instance.Clone is not null => new(ReasonCodes.NoEligibleNode, Describe(wish.Obstacles[0])),
            PlacementCause.NoEligibleNode => new(ReasonCodes.NoEligibleNode, $"no node can run it: {DescribeAll(wish.Obstacles)}"),
            PlacementCause.AwaitsProbe => new(ReasonCodes.RequiredProbePending, $"it waits, because {Describe(wish.Obstacles[0])}"),
            PlacementCause.LeaderNotPlaced => new(ReasonCodes.LeaderNotPlaced, $"it runs with {leader}, which is not placed on any node"),
            PlacementCause.CannotFollow when leader is null =>
                new(ReasonCodes.CannotFollow, $"it cannot run on the node of its group: {Describe(wish.Obstacles[0])}"),
            PlacementCause.CannotFollow =>
                new(ReasonCodes.CannotFollow, $"it runs with {leader}, but cannot run on that node: {Describe(wish.Obstacles[0])}"),
            _ => throw new UnreachableException($"placement cause {wish.Cause}"),
        };
    }

    /// <summary>Describes why an instance got the node that it has. It keeps that cause, although the other nodes change.</summary>
    public static CodedSentence DescribeEarlierChoice(Instance instance, Wish wish)
    {
        var (sentence, node) = (Describe(instance, wish), wish.Target);
        return sentence.Code switch
        {
            ReasonCodes.Preferred =>
                sentence with { Text = $"when it was placed, node {node} was the first preferred node that could run it" },
            ReasonCodes.OnlyCandidate => sentence with { Text = $"when it was placed, node {node} was the only one that could run it" },
            ReasonCodes.LeastLoaded => sentence with { Text = $"when it was placed, node {node} had the fewest resources" },
            _ => sentence,
        };
    }

    public static NodeText Describe(in Obstacle obstacle)
    {
        var (node, resource, detail) = (obstacle.Node, obstacle.Resource, obstacle.Detail as string);
        return obstacle.Kind switch
        {
            ObstacleKind.NotAmongItsNodes when detail is { } attributes =>
                $"node {node} does not have the attributes that {resource} requires ({attributes})",
            ObstacleKind.NotAmongItsNodes => $"node {node} is not in the only: list of {resource}",
            ObstacleKind.Standby => $"node {node} is in standby",
            ObstacleKind.Leaving when obstacle.Detail is NodeId stopping =>
                $"node {node} runs nothing, because the quorum ends when node {stopping} has stopped",
            ObstacleKind.Leaving => $"node {node} is leaving the cluster",
            ObstacleKind.NoKeeper => $"no keeper answers on node {node}",
            ObstacleKind.KeeperStarts => $"the keeper of node {node} has not answered yet",
            ObstacleKind.Failed when obstacle.Detail is ResourceFailure failure =>
                $"{resource} failed {failure.Count} {(failure.Count == 1 ? "time" : "times")} on node {node} ({failure.Reason})",
            ObstacleKind.Apart => $"{detail} is on node {node}, and {resource} has to be apart from it",
            ObstacleKind.WorseConnected =>
                $"more probes fail on node {node} ({obstacle.FailedProbes}) than elsewhere ({obstacle.FewestFailedProbes})",
            ObstacleKind.RequiredProbeFails => $"{DescribeProbe(obstacle)} fails on node {node}",
            ObstacleKind.RequiredProbePending => $"{DescribeProbe(obstacle)} has no result yet on node {node}",
            ObstacleKind.NotReady when obstacle.Detail is NotReadyCause cause =>
                $"{resource} is not ready on node {node}: {new NotReadyNode(node, cause).Reason}",
            ObstacleKind.NoCopy => $"{resource} needs a copy of {detail}, and none runs on node {node}",
            ObstacleKind.NoReadableSecondary => $"node {node} has no secondary of {detail} that replicates without a problem",
            ObstacleKind.HeldElsewhere => $"{detail} is on hold on another node than node {node}, and runs with {resource}",
            ObstacleKind.NoCapacity when obstacle.Detail is CapacityShortage shortage =>
                $"{(resource.Length > 0 ? resource : "its group")} needs {shortage.Needed} of {shortage.Name}, but node {node} has "
                + $"{(shortage.Total == 0 ? "none" : $"{shortage.Free} of {shortage.Total} free")}",
            ObstacleKind.Unhealthy => $"node {node} is unhealthy: its attribute {detail} is red",
            ObstacleKind.Going => $"node {node} is about to be fenced",
            ObstacleKind.NotPromotable when obstacle.Detail is PromotionRefusal refusal => CopySentences.Describe(node, refusal),
            _ => throw new UnreachableException($"obstacle kind {obstacle.Kind}"),
        };
    }

    // The arguments are left out, because they may contain a password.
    private static string DescribeProbe(in Obstacle obstacle) =>
        $"the required probe {ResourceProbe.Parse(obstacle.Detail as string ?? "").Command[0]} of {obstacle.Resource}";

    private static NodeText DescribeAll(IReadOnlyList<Obstacle> obstacles) =>
        obstacles.Count == 0 ? "the view has no members" : NodeText.Join("; ", obstacles.Select(static obstacle => Describe(obstacle)));
}
