using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Turns the state of a resource with roles into sentences.</summary>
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
        PromotionObstacle.Recovering or PromotionObstacle.AwaitsPeer => ReasonCodes.CopyRecovering,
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
        PromotionObstacle.AwaitsPeer =>
            $"the copy on node {node} has restarted, and waits for an in-sync copy that is down, which min_in_sync needs anyway",
        PromotionObstacle.Behind => $"the data on node {node} is behind another in-sync copy or the recorded position",
        PromotionObstacle.Lagging => $"the copy on node {node} is not ready, because its replay lags, or it cannot write or answer",
        PromotionObstacle.AwaitsSlots =>
            $"the copy on node {node} lacks a failover slot of the primary; let the slot's consumer advance, or drop the slot",
        PromotionObstacle.RecordMayBeStale =>
            $"the copy on node {node} may lack writes that {WaitSentences.ListNodes(refusal.Unheard)} acknowledged alone",
        PromotionObstacle.NoScore => $"the agent on node {node} has set no positive promotion score",
        PromotionObstacle.LowerScore => $"the agent on node {node} has set a lower promotion score",
        PromotionObstacle.FailedLately => $"the copy on node {node} has failed lately, while another kept running",
        _ => throw new UnreachableException($"promotion obstacle {refusal.Cause}"),
    };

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
