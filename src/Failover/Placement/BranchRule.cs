using Membership.Links;

namespace Membership.Failover;

/// <summary>Why an operator's <c>promote</c> or <c>rebuild</c> is refused.</summary>
public enum BranchRefusalKind
{
    /// <summary>The node has no copy of the resource.</summary>
    NoCopy,

    /// <summary>The node's copy is not running, or its keeper has not examined it yet.</summary>
    NotReported,

    /// <summary>Another <c>promote</c> is in progress.</summary>
    InProgress,

    /// <summary>The node has the primary role.</summary>
    IsPrimary,

    /// <summary>The resource has a record, or the node's data has a history that cannot be compared.</summary>
    HasHistory,

    /// <summary>The node's data may have writes that the chosen copy lacks.</summary>
    MayBeAhead,

    /// <summary>The node's data is incomplete, or its disk has failed.</summary>
    NotUsable,

    /// <summary>There is no open primary to copy from.</summary>
    NoPrimary,

    /// <summary>The node's copy is in sync.</summary>
    IsInSync,

    /// <summary>Without the node's copy, too few would be in sync to acknowledge writes.</summary>
    IsNeeded,

    /// <summary>The resource is an OCF agent, which chooses its primary and copies its data itself.</summary>
    AgentDecides,

    /// <summary>The cluster knows the newest record, so it needs no statement about absent nodes.</summary>
    NothingToState,

    /// <summary>The node may have a newer record, and the statement does not name it.</summary>
    NotStated,

    /// <summary>The node is a member that has lost its state directory, so nothing can confirm a statement about it.</summary>
    IsForgetful,

    /// <summary>The node's copy may lack writes even if the statement is true.</summary>
    NotInSync,
}

/// <summary>A refusal, with the node that it concerns.</summary>
public readonly record struct BranchRefusal(BranchRefusalKind Kind, NodeId Node);

/// <summary>Decides when an operator may begin a branch or overwrite a copy.</summary>
public static class BranchRule
{
    private const int NumberShift = 48;

    /// <summary>Returns null if a branch may begin with the data on a node.</summary>
    /// <param name="mayLoseWrites">The operator accepts that other copies may have acknowledged writes that this one lacks.</param>
    public static BranchRefusal? CheckPromotion(CopySet set, NodeId node, bool mayLoseWrites)
    {
        if (set.FindCopy(node) is not { } chosen) return new(BranchRefusalKind.NoCopy, node);
        if (set.Request is { } request) return new(BranchRefusalKind.InProgress, request.Node);
        if (!set.Spec.Capabilities.KeepsInSyncSet)
        {
            // An agent's start may be waiting for the durable attributes, so its copy need not be running.
            if (!chosen.IsReachable) return new(BranchRefusalKind.NotReported, node);
            return mayLoseWrites && !set.IsCurrent ? null : new(BranchRefusalKind.AgentDecides, node);
        }

        if (chosen.Report is not { } own) return new(BranchRefusalKind.NotReported, node);
        if (set.Primary is { } primary && primary.Node != node) return new(BranchRefusalKind.IsPrimary, primary.Node);
        if (own.State is CopyState.Failed or CopyState.Copying) return new(BranchRefusalKind.NotUsable, node);
        if (mayLoseWrites) return null;
        if (set.Record is not null) return new(BranchRefusalKind.HasHistory, node);
        foreach (var copy in set.Copies)
        {
            if (copy.Report is not { } report) return new(BranchRefusalKind.NotReported, copy.Node);
            if (copy != chosen && report.State != CopyState.Empty && !IsBehind(set, report, own))
                return new(BranchRefusalKind.MayBeAhead, copy.Node);
        }

        return null;
    }

    /// <summary>Returns null if the copy on a node has every acknowledged write, provided that these nodes have stayed down.</summary>
    public static BranchRefusal? CheckStatement(CopySet set, NodeId node, IReadOnlyList<NodeId> stayedDown)
    {
        if (set.Record is not { } record || set.IsCurrent) return new(BranchRefusalKind.NothingToState, node);
        if (CheckPromotion(set, node, mayLoseWrites: true) is { } refusal) return refusal;
        foreach (var unheard in set.Unheard)
        {
            if (set.FindCopy(unheard) is { IsReachable: true }) return new(BranchRefusalKind.IsForgetful, unheard);
            if (!stayedDown.Contains(unheard)) return new(BranchRefusalKind.NotStated, unheard);
        }

        if (!set.Spec.Capabilities.KeepsInSyncSet) return null;
        var own = set.FindCopy(node)!.Report!;   // not null: CheckPromotion has accepted it
        if (!record.InSync.Contains(new CopyId(node, own.Identity))) return new(BranchRefusalKind.NotInSync, node);
        return (set with { IsCurrent = true }).CheckLog(node, own, record) switch
        {
            null => null,
            PromotionObstacle.Recovering => new(BranchRefusalKind.NotReported, node),
            _ => new(BranchRefusalKind.NotInSync, node),
        };
    }

    /// <summary>Returns null if the copy on a node may be replaced by a full copy of the primary.</summary>
    public static BranchRefusal? CheckRebuild(CopySet set, NodeId node)
    {
        if (set.FindCopy(node) is not { } copy) return new(BranchRefusalKind.NoCopy, node);
        if (!set.Spec.Capabilities.KeepsInSyncSet) return new(BranchRefusalKind.AgentDecides, node);
        if (set.Primary?.Node == node) return new(BranchRefusalKind.IsPrimary, node);
        if (set.OpenPrimary is null) return new(BranchRefusalKind.NoPrimary, node);
        if (copy.Report is null) return new(BranchRefusalKind.NotReported, node);
        if (set.GetSyncState(copy) != SyncState.InSync) return null;
        if (!set.ComparesHistories) return new(BranchRefusalKind.IsInSync, node);
        var others = set.Copies.Count(each => each != copy && each.IsReachable && set.GetSyncState(each) == SyncState.InSync);
        return others < set.Replication.MinInSync ? new(BranchRefusalKind.IsNeeded, node) : null;
    }

    /// <summary>Creates the request for a promotion that <see cref="CheckPromotion"/> has allowed.</summary>
    /// <param name="salt">Differs between any two requests, also in different partitions.</param>
    internal static BranchRequest CreateRequest(CopySet set, NodeId node, bool mayLoseWrites, ulong salt)
    {
        var highest = set.Copies.Select(static copy => copy.Report?.Branch ?? 0).Append(set.Record?.Branch ?? 0).Max();
        var number = Math.Min((highest >> NumberShift) + 1, ushort.MaxValue);

        // The standbys of a database that no cluster has managed join at once, even if the primary no longer has their last WAL.
        var claimants = set.Copies.Where(copy => copy.Node == node
            || (!mayLoseWrites && set.Spec.Capabilities.MarksBranch && copy.Report is { State: not CopyState.Empty, Branch: 0 }));
        return new BranchRequest(
            node, (number << NumberShift) | (salt >> (64 - NumberShift)), [.. claimants.Select(static copy => copy.Node)]);
    }

    /// <summary>Creates the request for a promotion that <see cref="CheckStatement"/> has allowed.</summary>
    internal static BranchRequest CreateContinuation(CopySet set, NodeId node, ulong salt) =>
        CreateRequest(set, node, mayLoseWrites: true, salt) with
        {
            Origin = set is { Spec.Capabilities.KeepsInSyncSet: true, Record: { } record }
                ? new BranchOrigin(record.Branch, record.Version, record.InSync.First(copy => copy.Node == node))
                : null,
        };

    /// <summary>Within a branch, each timeline begins with all writes that were acknowledged on the earlier ones.</summary>
    private static bool IsBehind(CopySet set, CopyReport copy, CopyReport chosen) =>
        (copy.Position, chosen.Position) is ({ } own, { } ahead)
        && (set.Spec.Capabilities.MarksBranch && (copy.Branch, chosen.Branch) != (0, 0)
            ? copy.Branch == chosen.Branch && ahead.IsTimelinePrefix && own.Timeline <= ahead.Timeline
                && (own with { Timeline = ahead.Timeline }).IsCoveredBy(ahead)
            : own.IsCoveredBy(ahead));
}
