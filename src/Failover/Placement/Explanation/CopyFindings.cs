using Membership.Failover.Lifecycle;
using Membership.Failover.Outlooks;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Explains why replicated data has no primary or takes no writes, and finds the ways out.</summary>
internal sealed class CopyFindings(InstanceEntry role, CopySet set, WaitOutlooks waits, ObstacleOutlooks obstacles)
{
    private string Name => role.Name;

    /// <summary>Returns why no copy can be promoted, if the data is the reason. Returns null otherwise.</summary>
    public Finding? DescribeMissingPrimary()
    {
        if (!set.Spec.Capabilities.KeepsInSyncSet) return null;
        if (set.Request is { } request)
            return Finding.Blocked(
                new(ReasonCodes.PromotionPending, $"an operator is promoting the copy on node {request.Node}"),
                AwaitPeer(request.Node) ?? WaitFor(WaitStep.RoleChange, request.Node));
        if (set.Record is not { } record)
            return Finding.Blocked(
                new(
                    ReasonCodes.NeverPromoted,
                    set.Spec.Capabilities.MarksBranch && set.Copies.Any(static copy => copy.Report?.Branch > 0)
                        ? (NodeText)"the cluster has no record of its primary, as after a restore or a rename"
                        : "no copy has been promoted yet"),
                new Outlook.Needs(ListFirstPromotions()));
        var present = set.Copies.Where(copy => copy.IsReachable && record.HasNode(copy.Node)).ToList();
        if (!set.IsCurrent)
            return DescribeLastResort(
                new(
                    ReasonCodes.RecordMayBeStale,
                    $"{WaitSentences.ListNodes(set.Unheard)} may have acknowledged writes alone, and is absent or has lost its "
                    + $"state directory"),
                present, [.. BringBack(set.Unheard), .. ListStatements()]);
        if (present.Exists(copy => set.FindObstacle(copy.Node) is null)) return null;

        List<Remedy> returns = [.. BringBack(record.InSync.Select(static copy => copy.Node))];
        var waiting = present.Find(copy => set.FindObstacle(copy.Node) == PromotionObstacle.AwaitsPeer);
        if (waiting is not null) returns.Add(new(RemedyKind.LowerMinInSync, Resource: Name));
        var resting = present.FindAll(copy => role.Wish.Obstacles.Any(each => (each.Node, each.Kind) == (copy.Node, ObstacleKind.Standby)));
        if (present.Count > 0 && resting.Count == present.Count)
            return Finding.Blocked(
                new(ReasonCodes.CopyNotExamined, $"the in-sync copy is on node {present[0].Node}, which is in standby"),
                obstacles.Find(role, record.HasNode));
        if (present.Except(resting).FirstOrDefault(static copy => copy.Report is null) is { } starting)
            return AwaitCopy(
                new(ReasonCodes.CopyNotExamined, $"it waits for the in-sync copy on node {starting.Node}, which is not running"), starting,
                returns);
        if (present.Find(CannotBeChecked) is { Report.Detail: var error, Node: var silent })
            return Finding.Blocked(
                new(ReasonCodes.CopyRecovering, $"it waits for the position of the copy on node {silent} ({error})"),
                WaitFor(WaitStep.Replay, silent, new(RemedyKind.RepairCopy, silent, Name), new(RemedyKind.StopCopy, silent, Name)));
        if (present.Exists(IsRecovering))
            return Finding.Blocked(
                new(ReasonCodes.CopyRecovering, "it waits until the in-sync copies have replayed their logs"),
                WaitFor(WaitStep.Replay, null));
        if (waiting is not null)
            return Finding.Blocked(
                new(ReasonCodes.CopyRecovering, CopySentences.Describe(waiting.Node, new(PromotionObstacle.AwaitsPeer, []))),
                new Outlook.Needs(
                [
                    .. present.Where(static copy => copy.Report?.State == CopyState.Failed)
                        .Select(copy => new Remedy(RemedyKind.RepairCopy, copy.Node, Name)),
                    .. returns,
                ]));
        var causes = record.InSync.Select(copy => present.Exists(each => each.Node == copy.Node) && set.FindObstacle(copy.Node) is { } cause
            ? CopySentences.Describe(copy.Node, new PromotionRefusal(cause, []))
            : $"the in-sync copy is on node {copy.Node}, which is absent");
        return DescribeLastResort(
            new(ReasonCodes.NotInSync, $"no in-sync copy is available: {NodeText.Join("; ", causes)}"), present,
            [.. returns, .. present.Except(resting).Select(copy => new Remedy(RemedyKind.RepairCopy, copy.Node, Name))]);
    }

    /// <summary>Explains why the primary acknowledges no writes.</summary>
    public (CodedSentence Reason, Outlook Outlook) DescribeBlockedWrites(NodeId primary)
    {
        var missing = set.Copies.Where(copy => !copy.IsReachable || set.GetSyncState(copy) != SyncState.InSync).ToList();
        var awaited = missing.FindAll(copy => !set.Replication.Async.Contains(copy.Node));
        List<Remedy> remedies = [.. obstacles.ListRemedies(role, node => awaited.Exists(copy => copy.Node == node))];
        if (!set.IsCurrent)
            return Describe(
                $"{WaitSentences.ListNodes(set.Unheard)} may have a newer in-sync record, and is absent or has lost its state directory",
                AwaitPeer(primary)
                    ?? new Outlook.Needs([.. BringBack(set.Unheard), .. ListStatements(), new(RemedyKind.LoseWrites, primary, Name)]));
        if (set.Copies.Count - missing.Count < set.Replication.MinInSync)
        {
            remedies.Add(new Remedy(RemedyKind.LowerMinInSync, Resource: Name));
            return Describe(
                $"min_in_sync is {set.Replication.MinInSync}, and only the primary is in sync",
                awaited.Find(MayCatchUp) is { } copy ? WaitFor(WaitStep.CatchUp, copy.Node, remedies) : new Outlook.Needs(remedies));
        }

        if (set is { CanStoreRecord: true, CommitWait: { } wait })
            return Describe(wait, new Outlook.Needs(new Remedy(RemedyKind.RepairReplication, primary, Name)));

        // After an operator has overridden the quorum, only a new branch gives the record new voters.
        return AwaitPeer(primary) is { } proof
            ? Describe("the in-sync set cannot be changed until the absent node returns or is known to be off", proof)
            : Describe(
                "the in-sync set cannot be changed without the votes of the absent nodes",
                new Outlook.Needs([.. remedies, new(RemedyKind.LoseWrites, primary, Name)]));

        static (CodedSentence, Outlook) Describe(NodeText cause, Outlook outlook) =>
            (new(ReasonCodes.WritesBlocked, $"writes are blocked: {cause}"), outlook);
    }

    /// <summary>Returns the statement that the absent nodes have stayed down, if that would let a copy be promoted.</summary>
    public IEnumerable<Remedy> ListStatements() =>
        set.FindCopyForStatement() is { } node ? [new Remedy(RemedyKind.StateStayedDown, node, Name) { Absent = set.Unheard }] : [];

    /// <summary>An operator can only promote a copy that runs. No copy is offered while one that was in sync is still starting.</summary>
    private Finding DescribeLastResort(CodedSentence reason, List<DataCopy> recorded, List<Remedy> remedies)
    {
        var candidates = recorded.Count > 0 && !set.IsCurrent ? recorded : [.. set.Copies.Where(static copy => copy.IsReachable)];
        if (candidates.Find(IsRecovering) is { } recovering)
            return Finding.Blocked(reason, WaitFor(WaitStep.Replay, recovering.Node, remedies));
        if (FindBestCopy(candidates) is { Node: { } node } best)
            return Finding.Blocked(reason, AwaitPeer(node) ?? new Outlook.Needs([.. remedies, best]));
        var unreported = candidates.Where(static copy => copy.Report is null);
        if (unreported.MaxBy(copy => obstacles.FindCopy(Name, copy.Node)?.Wish.Target is not null) is { } nearest)
            return AwaitCopy(reason, nearest, remedies);
        remedies.AddRange(candidates.Select(each => new Remedy(RemedyKind.RepairCopy, each.Node, Name)));
        return Finding.Blocked(reason, remedies.Count > 0 ? new Outlook.Needs(remedies) : obstacles.Find(role, static _ => true));
    }

    /// <summary>A node of a pair stores no record without its peer until that is known to be off. Returns null if it can.</summary>
    private Outlook? AwaitPeer(NodeId node) =>
        !set.CanStoreRecord && set.Record?.Voters.FirstOrDefault(static voters => voters.IsPair) is { } pair
            ? waits.ForNode(role.Activity, pair.Votes.Select(static voter => voter.Node).FirstOrDefault(voter => voter != node))
            : null;

    private Finding AwaitCopy(CodedSentence reason, DataCopy copy, IEnumerable<Remedy> remedies) =>
        Finding.Blocked(reason, WaitFor(WaitStep.Replay, copy.Node, remedies)) with
        {
            AwaitedInstance = obstacles.FindCopy(Name, copy.Node)?.Name,
        };

    private IEnumerable<Remedy> ListFirstPromotions()
    {
        if (set.Copies.FirstOrDefault(copy => BranchRule.CheckPromotion(set, copy.Node, mayLoseWrites: false) is null) is { } newest)
            return [new Remedy(RemedyKind.ChoosePrimary, newest.Node, Name)];
        if (set.Copies.All(static copy => copy.Report is not null) && FindBestCopy(set.Copies) is { } best) return [best];
        var unreported = set.Copies.Where(static copy => copy.Report is null).Select(static copy => copy.Node).ToList();
        return [.. obstacles.ListRemedies(role, unreported.Contains), new Remedy(RemedyKind.ChoosePrimary, Resource: Name)];
    }

    private Remedy? FindBestCopy(IEnumerable<DataCopy> copies) =>
        copies.Where(copy => BranchRule.CheckPromotion(set, copy.Node, mayLoseWrites: true) is null)
            .MaxBy(static copy => (copy.Report?.IsUsable, copy.Report?.Position?.Offset)) is { } best
            ? new Remedy(RemedyKind.LoseWrites, best.Node, Name)
            : null;

    private IEnumerable<Remedy> BringBack(IEnumerable<NodeId> nodes) =>
        Remedy.BringBack(nodes.Where(node => set.FindCopy(node) is not { IsReachable: true }));

    private Outlook.Until WaitFor(WaitStep step, NodeId? node, params IEnumerable<Remedy> remedies) =>
        waits.Within(role.Spec.StartTimeout, new Wait(step, node, Name), remedies);

    private bool IsRecovering(DataCopy copy) => set.FindObstacle(copy.Node) == PromotionObstacle.Recovering;

    private bool CannotBeChecked(DataCopy copy) =>
        copy.Report is { Position: null } report && report.Conditions.HasFlag(CopyConditions.NeedsAttention) && IsRecovering(copy);

    private bool MayCatchUp(DataCopy copy) =>
        copy is { IsReachable: true, IsStarted: true, Report: not { State: CopyState.Failed } }
        && set.GetSyncState(copy) != SyncState.Diverged;
}
