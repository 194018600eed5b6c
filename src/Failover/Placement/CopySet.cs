using Membership.Links;

namespace Membership.Failover;

/// <summary>Why a copy cannot be promoted.</summary>
public enum PromotionObstacle
{
    /// <summary>No copy has ever been promoted, or the record of it is lost.</summary>
    NoRecord,

    /// <summary>An operator's <c>promote</c> is beginning a new branch.</summary>
    BranchPending,

    /// <summary>The copy may lack acknowledged writes.</summary>
    NotInSync,

    /// <summary>The copy is not running, or its keeper has not examined it yet.</summary>
    NotReported,

    /// <summary>The data is not the one that the record names: it was erased, replaced or rewritten.</summary>
    Replaced,

    /// <summary>The data is incomplete, or its disk has failed.</summary>
    NotUsable,

    /// <summary>An absent node may have a newer record, without this copy.</summary>
    RecordMayBeStale,

    /// <summary>The OCF agent has not given the copy a positive promotion score.</summary>
    NoScore,

    /// <summary>The OCF agent has given another copy a higher promotion score.</summary>
    LowerScore,

    /// <summary>The copy has restarted, and it or another in-sync copy is still replaying its log.</summary>
    Recovering,

    /// <summary>The copy is behind another in-sync copy or the recorded position, so its log is damaged or was restored.</summary>
    Behind,

    /// <summary>The copy of an OCF agent has failed lately, while another kept running.</summary>
    FailedLately,

    /// <inheritdoc cref="TakeoverReadiness.Lagging"/>
    Lagging,

    /// <inheritdoc cref="TakeoverReadiness.AwaitsSlots"/>
    AwaitsSlots,

    /// <summary>The copy has restarted, and <c>min_in_sync</c> needs an in-sync copy that is down, whose log may be longer.</summary>
    AwaitsPeer,
}

/// <summary>How a copy relates to the acknowledged writes.</summary>
public enum SyncState
{
    /// <summary>The resource is an OCF agent or has never been promoted, or an absent node may have a newer in-sync set.</summary>
    Unknown,

    /// <summary>The copy is in the in-sync set.</summary>
    InSync,

    /// <summary>The copy replicates from the primary, and joins the in-sync set when it has caught up.</summary>
    CatchingUp,

    /// <summary>The copy replicates from the primary, and is configured never to join the in-sync set.</summary>
    Async,

    /// <summary>The copy may lack acknowledged writes, and does not replicate.</summary>
    Outdated,

    /// <summary>The data may have writes that the primary lacks. Only <c>mbr resource rebuild</c> touches it.</summary>
    Diverged,
}

/// <summary>One configured copy of a resource with roles.</summary>
/// <param name="IsReachable">The node is a member, or its daemon is restarting while the copy keeps running.</param>
/// <param name="IsStopping">The cluster is stopping the copy.</param>
/// <param name="Report">The report about the copy's current start; null if it is not running.</param>
public sealed record DataCopy(NodeId Node, bool IsReachable, bool IsStopping, CopyReport? Report)
{
    /// <summary>The cluster has started the copy, so a report is there or is coming.</summary>
    public bool IsStarted { get; init; }

    /// <summary>The copy is stopping, on command or after a failure, so its report is out of date. A hung disk may keep it there.</summary>
    public bool IsGoingDown { get; init; }

    /// <summary>The copy of an OCF agent has failed lately, and may have come back without its latest data.</summary>
    internal bool MayHaveLostData { get; init; }

    /// <summary>Returns true if this copy has kept running through a recent failure of the other.</summary>
    internal bool HasOutlasted(DataCopy other) =>
        other.MayHaveLostData && !IsGoingDown && (other.IsGoingDown || Report?.StartNumber < other.Report?.StartNumber);
}

/// <summary>The grant of the primary role.</summary>
/// <param name="IsRunning">The primary has opened, so secondaries may follow it.</param>
public sealed record PrimaryGrant(NodeId Node, ulong StartNumber, bool IsRunning, bool IsStopping);

/// <summary>An operator's request to begin a branch, until its first record is ordered.</summary>
/// <param name="Node">The node whose data the branch begins with.</param>
/// <param name="Claimants">That node, and the nodes whose data is provably behind and joins the branch as it is.</param>
public sealed record BranchRequest(NodeId Node, ulong Branch, IReadOnlyList<NodeId> Claimants)
{
    /// <inheritdoc cref="InSyncRecord.Origin"/>
    public BranchOrigin? Origin { get; init; }
}

/// <summary>A snapshot of the copies of a resource with roles. It is the same on all members of the view.</summary>
/// <param name="Spec">The instance that stands for the primary role.</param>
/// <param name="Copies">The configured copies, in ascending node order.</param>
/// <param name="Record">The newest record that a member knows; null if there is none.</param>
/// <param name="IsCurrent">No newer record can be durable. Otherwise no copy is promoted and the record is not changed.</param>
public sealed record CopySet(ResourceSpec Spec, IReadOnlyList<DataCopy> Copies, InSyncRecord? Record, bool IsCurrent)
{
    public PrimaryGrant? Primary { get; init; }

    /// <summary>The positions that the primary's node has reported, also those of other resources.</summary>
    internal IReadOnlyList<ReplayPosition> Positions { get; init; } = [];

    /// <summary>The keeper compares a copy of another branch with the primary, and positions can justify a promotion.</summary>
    internal bool ComparesHistories => Spec.Capabilities.MarksBranch;

    /// <inheritdoc cref="Quorum.ProtocolFeatures.LongestLog"/>
    internal bool PrefersLongestLog { get; init; }

    /// <summary>A planned stop of the primary waits for <see cref="CopyOrder.Prepare"/>. No replicated decision reads this.</summary>
    internal bool AwaitsPreparation { get; init; }

    public BranchRequest? Request { get; init; }

    public RoleTransition? Transition { get; init; }

    /// <summary>While the record is not current, the nodes that may have written a newer one and are absent or have lost it.</summary>
    public IReadOnlyList<NodeId> Unheard { get; init; } = [];

    /// <inheritdoc cref="Membership.Failover.Copies.RecordEntry.Heirs"/>
    internal IReadOnlyList<NodeId> Heirs { get; init; } = [];

    /// <summary>The members are enough to make a new record durable.</summary>
    public bool CanStoreRecord { get; init; }

    /// <summary>The primary that secondaries may follow, or null.</summary>
    public PrimaryGrant? OpenPrimary =>
        Primary is { IsRunning: true, IsStopping: false } primary && primary.StartNumber == Record?.RoleStart ? primary : null;

    /// <summary>There is a primary, but it cannot acknowledge writes until a node returns or an operator acts.</summary>
    public bool AreWritesBlocked
    {
        get
        {
            if (Primary is null || Record is not { } record || !Spec.Capabilities.KeepsInSyncSet) return false;
            var reachable = Copies.Count(copy => copy.IsReachable && GetSyncState(copy) == SyncState.InSync);

            // A copy stays among the authors for as long as the primary may wait for it.
            var needsNewRecord = reachable < record.InSync.Count || record.RoleStart != Primary.StartNumber
                || record.Authors.Any(node => FindCopy(node) is { IsReachable: false });
            return reachable < Replication.MinInSync || (needsNewRecord && !(IsCurrent && CanStoreRecord)) || CommitWait is not null;
        }
    }

    /// <summary>The primary's reason why its commits do not complete, or null if they do.</summary>
    public string? CommitWait =>
        Primary is { } primary && FindCopy(primary.Node)?.Report is { } report && report.Conditions.HasFlag(CopyConditions.CommitsWait)
            ? report.Detail
            : null;

    // Not null: only a primary role has a set of copies.
    public ReplicationSpec Replication => Spec.Replication!;

    public DataCopy? FindCopy(NodeId node) => Copies.FirstOrDefault(copy => copy.Node == node);

    /// <summary>Returns true if the report is about data that must not be rewritten without a rebuild.</summary>
    public bool IsDiverged(CopyReport report) =>
        report.State == CopyState.Diverged
        || (Spec.Capabilities.MarksBranch && Record is { } record && report.State != CopyState.Empty && report.Branch != record.Branch);

    /// <summary>Returns true if the data belongs to the branch that the current one continues, and may join it as it is.</summary>
    internal bool IsHeir(NodeId node, CopyReport report) =>
        Spec.Capabilities.MarksBranch && report.Branch == Record?.Origin?.Branch && Heirs.Contains(node);

    public SyncState GetSyncState(DataCopy copy)
    {
        if (Record is not { } record || !Spec.Capabilities.KeepsInSyncSet) return SyncState.Unknown;
        if (!IsCurrent && Primary is null) return SyncState.Unknown;
        if (copy.Report is not { } report) return record.HasNode(copy.Node) ? SyncState.InSync : SyncState.Outdated;
        if (record.InSync.Contains(new CopyId(copy.Node, report.Identity))) return SyncState.InSync;
        if (report.State == CopyState.Diverged) return SyncState.Diverged;
        if (IsDiverged(report)) return ComparesHistories || IsHeir(copy.Node, report) ? SyncState.Outdated : SyncState.Diverged;
        if (OpenPrimary is null || report.State is not (CopyState.Following or CopyState.Copying)) return SyncState.Outdated;
        return report.State == CopyState.Following && Replication.Async.Contains(copy.Node) ? SyncState.Async : SyncState.CatchingUp;
    }

    /// <summary>Returns a node whose copy may be promoted if an operator states that the <see cref="Unheard"/> have stayed down.</summary>
    public NodeId? FindCopyForStatement() =>
        Copies.FirstOrDefault(copy => BranchRule.CheckStatement(this, copy.Node, Unheard) is null)?.Node;

    /// <summary>Returns the number of bytes by which a secondary is behind, or null if it does not replicate.</summary>
    public ulong? FindLag(NodeId node) =>
        OpenPrimary is { } primary && FindCopy(primary.Node)?.Report?.Lags.Where(lag => lag.Node == node).ToList() is [var found]
            ? found.Bytes
            : null;

    /// <summary>Returns the position of the primary or of a secondary that replicates, or null.</summary>
    public ReplayPosition? FindPosition(NodeId node) =>
        OpenPrimary is not null && Positions.Where(each => (each.Name, each.Node) == (Spec.Name, node)).ToList() is [var found]
            ? found
            : null;

    /// <summary>Returns true for a secondary that replicates from the open primary, and has caught up as far as it is meant to.</summary>
    public bool IsReplicating(DataCopy copy) =>
        OpenPrimary is not null && copy is { IsReachable: true, IsStopping: false, Report.State: CopyState.Following }
        && GetSyncState(copy) is SyncState.InSync or SyncState.Async;

    /// <summary>Returns true if there is no primary, and the copy on a node may lack acknowledged writes.</summary>
    /// <param name="isBeingRead">
    /// The record is in doubt for a moment in many failovers, and never lists an asynchronous copy. Neither must interrupt the readers.
    /// </param>
    internal bool MayBeStale(NodeId node, bool isBeingRead) =>
        ComparesHistories && Primary is null && (Record is { } record
            ? !(isBeingRead ? record.HasNode(node) || Replication.Async.Contains(node) : record.HasNode(node) && IsCurrent)
            : !isBeingRead && Copies.Any(static copy => copy.Report?.Branch > 0));

    /// <summary>Returns why the copy on a node cannot have the primary role, or null if it can.</summary>
    public PromotionObstacle? FindObstacle(NodeId node)
    {
        var (report, isHolder) = (FindCopy(node)?.Report, Primary is { IsStopping: false } primary && primary.Node == node);
        if (!Spec.Capabilities.KeepsInSyncSet)
            return (isHolder ? report?.Score is not < 0 : report?.Score > 0) ? null : PromotionObstacle.NoScore;
        if (Request is not null) return PromotionObstacle.BranchPending;
        if (Record is not { } record) return PromotionObstacle.NoRecord;
        if (!record.HasNode(node)) return PromotionObstacle.NotInSync;
        if (report is null) return isHolder ? null : PromotionObstacle.NotReported;
        if (!record.InSync.Contains(new CopyId(node, report.Identity))) return PromotionObstacle.Replaced;

        // A primary that keeps its role is safe without a current record, because it still waits for every copy that could be promoted.
        // A usable copy reports no position during its promotion.
        var isUnopened = Primary is { IsRunning: false } && report is not { IsUsable: true, Position: null };
        if (isHolder) return isUnopened ? CheckOwnLog(node, report, record) : null;
        if (FindCopy(node) is { IsGoingDown: true }) return PromotionObstacle.NotReported;
        if (IsRecovering(report)) return PromotionObstacle.Recovering;
        if (!report.IsUsable) return PromotionObstacle.NotUsable;
        if (!IsCurrent) return PromotionObstacle.RecordMayBeStale;
        return CheckLog(node, report, record) ?? (report.IsCold && NeedsAbsentPeer(record) ? PromotionObstacle.AwaitsPeer : null);
    }

    /// <summary>Returns why a working primary should not give way to the copy on a node now, or null.</summary>
    public PromotionObstacle? FindSwitchoverObstacle(NodeId node) => FindObstacle(node) ?? GetReadiness(node) switch
    {
        TakeoverReadiness.Lagging => PromotionObstacle.Lagging,
        TakeoverReadiness.AwaitsSlots => PromotionObstacle.AwaitsSlots,
        _ => null,
    };

    /// <summary>The one test of a successor. Without a primary, the slots are those that have reached any in-sync copy.</summary>
    public TakeoverReadiness GetReadiness(NodeId node)
    {
        if (FindCopy(node)?.Report?.Switchover is not { } own || (Primary is { IsStopping: false } && Primary.Node == node))
            return TakeoverReadiness.Ready;
        if (own.IsLagging) return TakeoverReadiness.Lagging;
        var slots = Copies.Where(copy => OpenPrimary is { } primary ? copy.Node == primary.Node : GetSyncState(copy) == SyncState.InSync)
            .SelectMany(static copy => copy.Report?.Switchover.Slots ?? []).ToList();
        if (slots.Exists(slot => slot.FollowsPrimary && !own.Slots.Contains(slot))) return TakeoverReadiness.AwaitsSlots;
        return slots.TrueForAll(static slot => slot.FollowsPrimary) ? TakeoverReadiness.Ready : TakeoverReadiness.LeavesSlots;
    }

    /// <summary>Returns null if the log of a copy reaches every position that is known to be confirmed (invariant I112).</summary>
    /// <remarks>
    /// A server that has kept running knows what it has confirmed, and its keeper promotes it only when its replay gets there. A cold one
    /// has forgotten that, so it is compared with the record and with the other in-sync copies.
    /// </remarks>
    internal PromotionObstacle? CheckLog(NodeId node, CopyReport report, InSyncRecord record) =>
        CheckOwnLog(node, report, record) ?? (report.IsCold && ListPeers(node).Any(OwesPosition) ? PromotionObstacle.Recovering : null);

    private PromotionObstacle? CheckOwnLog(NodeId node, CopyReport report, InSyncRecord record)
    {
        if (!report.IsCold) return null;
        if (IsRecovering(report)) return PromotionObstacle.Recovering;
        var confirmed = ListPeers(node).Select(static copy => copy.Report?.Position?.Offset ?? 0).Append(record.LogOffset).Max();
        return (report.Position?.Offset ?? 0) < confirmed ? PromotionObstacle.Behind : null;
    }

    /// <summary>An earlier promotion would acknowledge nothing, and could leave the returning copy diverged.</summary>
    private bool NeedsAbsentPeer(InSyncRecord record) =>
        PrefersLongestLog && Copies.Any(copy => !IsUp(copy) && record.HasNode(copy.Node))
        && Copies.Count(copy => IsUp(copy) && !Replication.Async.Contains(copy.Node)) < Replication.MinInSync;

    private static bool IsUp(DataCopy copy) =>
        copy is { IsReachable: true, IsStarted: true, IsGoingDown: false, Report: not { State: CopyState.Failed } };

    private IEnumerable<DataCopy> ListPeers(NodeId node) => Copies.Where(copy =>
        copy.Node != node && copy is { IsReachable: true, IsStarted: true, IsStopping: false } && GetSyncState(copy) == SyncState.InSync);

    private static bool OwesPosition(DataCopy peer) => peer.Report is not { } report || LacksPosition(report);

    private static bool IsRecovering(CopyReport report) => report.IsCold && LacksPosition(report);

    private static bool LacksPosition(CopyReport report) => report is { Position: null, State: CopyState.Idle or CopyState.Following };
}
