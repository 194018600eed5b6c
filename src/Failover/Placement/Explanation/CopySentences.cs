using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Turns the state of a resource with roles into sentences that name the ways out.</summary>
internal static class CopySentences
{
    public static string GetCode(PromotionObstacle cause) => cause switch
    {
        PromotionObstacle.NoRecord => ReasonCodes.NeverPromoted,
        PromotionObstacle.BranchPending => ReasonCodes.PromotionPending,
        PromotionObstacle.NotInSync => ReasonCodes.NotInSync,
        PromotionObstacle.NotReported => ReasonCodes.CopyNotExamined,
        PromotionObstacle.Replaced => ReasonCodes.DataReplaced,
        PromotionObstacle.NotUsable => ReasonCodes.DataNotUsable,
        PromotionObstacle.RecordMayBeStale => ReasonCodes.RecordMayBeStale,
        PromotionObstacle.NoScore => ReasonCodes.NoScore,
        PromotionObstacle.LowerScore => ReasonCodes.LowerScore,
        PromotionObstacle.FailedLately => ReasonCodes.FailedLately,
        PromotionObstacle.Recovering => ReasonCodes.CopyRecovering,
        PromotionObstacle.Behind => ReasonCodes.DataBehind,
        PromotionObstacle.Lagging or PromotionObstacle.AwaitsSlots => ReasonCodes.CopyNotReady,
        _ => throw new UnreachableException($"promotion obstacle {cause}"),
    };

    public static NodeText Describe(NodeId node, PromotionRefusal refusal) => refusal.Cause switch
    {
        PromotionObstacle.NoRecord => (NodeText)$"the copy on node {node} has not been promoted yet",
        PromotionObstacle.BranchPending => $"the copy on node {node} waits for an operator's promotion to complete",
        PromotionObstacle.NotInSync => $"the copy on node {node} is not in sync",
        PromotionObstacle.NotReported => $"the copy on node {node} is not running",
        PromotionObstacle.Replaced => $"the data on node {node} was erased, damaged or replaced after it was in sync",
        PromotionObstacle.NotUsable => $"the data on node {node} is incomplete or cannot be opened",
        PromotionObstacle.Recovering =>
            $"the copy on node {node} is compared with the others when they all have replayed their logs; stop a copy to go on without it",
        PromotionObstacle.Behind =>
            $"the data on node {node} is behind another in-sync copy or the recorded position, as after damage or a restore",
        PromotionObstacle.Lagging => $"the copy on node {node} is not ready, because its replay lags or it does not answer",
        PromotionObstacle.AwaitsSlots =>
            $"the copy on node {node} lacks a failover slot of the primary; let the slot's consumer advance, or drop the slot",
        PromotionObstacle.RecordMayBeStale =>
            $"the copy on node {node} may lack writes that {WaitSentences.ListNodes(refusal.Unheard)} acknowledged alone",
        PromotionObstacle.NoScore => $"the agent on node {node} has set no positive promotion score",
        PromotionObstacle.LowerScore => $"the agent on node {node} has set a lower promotion score",
        PromotionObstacle.FailedLately => $"the copy on node {node} has failed lately, while another kept running",
        _ => throw new UnreachableException($"promotion obstacle {refusal.Cause}"),
    };

    /// <summary>Explains why no copy can be promoted, if the data is the reason. Returns null otherwise.</summary>
    public static (CodedSentence Reason, bool NeedsOperator)? DescribeMissingPrimary(CopySet set, IReadOnlyList<Obstacle> obstacles)
    {
        var name = set.Spec.Name;
        if (!set.Spec.Capabilities.KeepsInSyncSet) return null;
        if (set.Request is { } request)
            return (new(ReasonCodes.PromotionPending, $"an operator is promoting the copy on node {request.Node}"), false);
        if (set.Record is not { } record)
            return (new(
                ReasonCodes.NeverPromoted, $"no copy has been promoted yet; choose one with mbr resource promote {name} NODE"), true);
        var force = $"to accept the loss of writes instead, use mbr resource promote {name} NODE --lose-writes";
        if (!set.IsCurrent)
            return (new(
                ReasonCodes.RecordMayBeStale,
                $"{WaitSentences.ListNodes(set.Unheard)} may have acknowledged writes alone, and is absent or has lost its state "
                + $"directory; a copy is promoted when that node returns with its state; {DescribeStatement(set)}{force}"), true);
        var present = set.Copies.Where(copy => copy.IsReachable && record.HasNode(copy.Node)).ToList();
        if (present.Exists(copy => set.FindObstacle(copy.Node) is null)) return null;
        var notStarting = present.FindAll(copy => obstacles.Any(each => (each.Node, each.Kind) == (copy.Node, ObstacleKind.Standby)));
        if (present.Count > 0 && notStarting.Count == present.Count)
            return (new(ReasonCodes.CopyNotExamined, $"the in-sync copy is on node {present[0].Node}, which is in standby"), true);
        if (present.Except(notStarting).FirstOrDefault(static copy => copy.Report is null) is { } starting)
            return (new(
                ReasonCodes.CopyNotExamined, $"it waits for the in-sync copy on node {starting.Node}, which is not running"), false);
        if (present.Find(CannotBeChecked) is { Report.Detail: var error } silent)
            return (new(
                ReasonCodes.CopyRecovering,
                $"it waits for the position of the copy on node {silent.Node} ({error}); repair that copy, or go on without it with "
                + $"mbr resource stop {name}@{silent.Node}"), false);
        if (present.Exists(copy => set.FindObstacle(copy.Node) == PromotionObstacle.Recovering))
            return (new(ReasonCodes.CopyRecovering, "it waits until the in-sync copies have replayed their logs"), false);
        var causes = record.InSync.Select(copy => present.Exists(each => each.Node == copy.Node) && set.FindObstacle(copy.Node) is { } cause
            ? Describe(copy.Node, new PromotionRefusal(cause, []))
            : $"the in-sync copy is on node {copy.Node}, which is absent");
        return (new(ReasonCodes.NotInSync, $"no in-sync copy is available: {NodeText.Join("; ", causes)}; {force}"), true);

        bool CannotBeChecked(DataCopy copy) =>
            copy.Report is { Position: null } report && report.Conditions.HasFlag(CopyConditions.NeedsAttention)
            && set.FindObstacle(copy.Node) == PromotionObstacle.Recovering;
    }

    private static NodeText DescribeStatement(CopySet set)
    {
        // In two-node mode, the copy itself starts only once the absent node is known to be off.
        var unstarted = set.Copies.FirstOrDefault(copy =>
            copy is { IsReachable: true, Report: null } && set.Record?.HasNode(copy.Node) == true);
        if ((set.FindCopyForStatement() ?? unstarted?.Node) is not { } node) return "";
        if (set.Unheard.Any(unheard => set.FindCopy(unheard) is { IsReachable: true })) return "";
        var options = NodeText.Join(" ", set.Unheard.Select(static absent => (NodeText)$"--stayed-down {absent}"));
        return $"if it has not run without node {node}, use mbr resource promote {set.Spec.Name} {node} {options}; ";
    }

    /// <summary>Explains why the primary acknowledges no writes.</summary>
    public static CodedSentence DescribeBlockedWrites(CopySet set)
    {
        var inSync = set.Copies.Count(copy => copy.IsReachable && set.GetSyncState(copy) == SyncState.InSync);
        var cause = inSync < set.Replication.MinInSync ? $"min_in_sync is {set.Replication.MinInSync}, and only the primary is in sync"
            : set is { IsCurrent: true, CanStoreRecord: true, CommitWait: { } wait } ? wait
            : set.IsCurrent ? "the in-sync set cannot be changed until the absent nodes return or, in two-node mode, are confirmed down"
            : (NodeText)($"{WaitSentences.ListNodes(set.Unheard)} may have a newer in-sync record, "
                + $"and is absent or has lost its state directory");
        return new(ReasonCodes.WritesBlocked, $"writes are blocked: {cause}");
    }

    public static CodedSentence DescribeTransitionWait(RoleTransition transition)
    {
        var action = transition.Step.Action switch
        {
            RoleAction.Demote => "demotion",
            RoleAction.Stop => "stop",
            RoleAction.Start => "start",
            _ => "promotion",
        };
        NodeText subject = $"the {action} on node {transition.Step.Node}";
        return new(
            ReasonCodes.AwaitsTransition,
            transition.Phase == TransitionPhase.Acting
                ? (NodeText)$"it waits for {subject}"
                : $"it waits until the agent on {WaitSentences.ListNodes(transition.Awaited)} has been notified of {subject}");
    }
}
