using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Compares a copy's WAL with one primary's, and makes the copy stream: as it is, after a rewind, or after a full copy.</summary>
/// <param name="branch">The primary's branch.</param>
internal sealed class PostgresFollower(
    uint self, ulong branch, DataDirectory data, PostgresServer server, RecoveryMonitor recovery, ReplayFinisher replay,
    DataRewriter rewriter, Upstream upstream, Action<string> log)
{
    private readonly WalTail _tail = new(data);
    private StandbySnapshot? _standby;   // the reading on which the plan rests

    /// <summary>Changes no data, except that a copy which has nothing that the primary lacks joins its branch.</summary>
    public async Task<FollowPlan> PlanAsync(CopyAction action, CancellationToken cancellationToken)
    {
        if (action == CopyAction.Rebuild || data.IsEmpty) return new(FollowStep.Copy);
        var marker = data.ReadMarker();
        var isOfBranch = marker?.Branch == branch;
        var plan = marker is { IsIncomplete: true } ? new FollowPlan(FollowStep.Copy, "a rewind was interrupted")
            : (marker?.Node ?? self) != self ? PlanReplacement("the data was copied from another node", cancellationToken)
            : await CompareAsync(marker is { IsPromoting: true }, isOfBranch, cancellationToken);
        if (isOfBranch || plan.Step == FollowStep.Stay) return plan;

        // Outside one branch, equal timelines prove nothing: a database may have been copied, and started by hand.
        if (_standby is null) return new(FollowStep.Stay, $"it cannot be compared with the primary: {plan.Reason}");
        var isSame = await upstream.HasSameWalAsync(_tail.DigestBefore(_tail.FindEnd(_standby)), data.SegmentBytes, cancellationToken);
        if (isSame is null) return new(FollowStep.Stay, "the primary no longer has the WAL with which to compare it");
        if (isSame is false) return new(FollowStep.Stay, "it has other WAL than the primary on the same timeline");
        log("the primary has all of this copy's WAL, so the copy joins its branch");
        data.JoinBranch(self, branch);
        return plan;
    }

    public async Task CarryOutAsync(FollowPlan plan, CopyAction action, bool isAsync, CancellationToken cancellationToken)
    {
        var evidence = plan.Step == FollowStep.Stream ? await StreamAsync(plan.Fork, cancellationToken) : plan.Reason;
        if (evidence is null) return;
        if (action == CopyAction.Resume) throw new ResourceException($"cannot stream from the primary: {evidence}");
        if (plan.Step == FollowStep.Rewind)
        {
            var isEndRecorded = server.IsReady || await recovery.ReadRecordedEndAsync(cancellationToken) > plan.Fork;
            evidence = await rewriter.RewindAsync(plan.Fork, _standby?.Received ?? 0, isEndRecorded, isAsync, cancellationToken);
            if (evidence is null) return;
        }

        await rewriter.CopyAsync(branch, evidence, isRebuild: action == CopyAction.Rebuild, cancellationToken);
    }

    private async Task<FollowPlan> CompareAsync(bool isPromoting, bool isOfBranch, CancellationToken cancellationToken)
    {
        var own = ReadOwnWal(cancellationToken) with { IsOfBranch = isOfBranch, IsPromoting = isPromoting };
        var history = own.History;
        if (history.FindCommon(upstream.History) is not var (mine, theirs)) return Decide(0);
        if (!isPromoting && !server.IsRunning) throw new ResourceException($"PostgreSQL does not start{server.Log.ErrorSuffix}");
        if (!isPromoting && isOfBranch && mine == history.Last && theirs == upstream.History.Last)
        {
            // The copy may be streaming, so only a later reading of the primary shows that it is ahead.
            var received = server.IsReady ? (await replay.ReadAsync(cancellationToken))?.Received ?? 0 : 0;
            if (received > theirs.End) await upstream.RefreshAsync(cancellationToken);
            if (received <= upstream.History.Last.End) return new(FollowStep.Stream);

            // The histories no longer differ once the primary has passed that position, so the copy leaves the branch.
            replay.Disconnect();
            data.JoinBranch(self, branch: 0);
            return Decide(received);
        }

        if (isPromoting) return Decide(await recovery.FindEndAsync(cancellationToken) ?? 0);
        if (await replay.WaitUntilReadyAsync(cancellationToken) is { } failure) return PlanReplacement(failure, cancellationToken);

        // A standby that is known to end before the fork keeps serving its readers. pg_rewind would overlook WAL that is not replayed.
        _standby = server.IsReady ? await replay.ReadAsync(cancellationToken) : null;
        if (_standby?.HasRequestedWal != true || _standby.Received > theirs.End) _standby = await replay.RunAsync(cancellationToken);
        if (_standby is null) return Decide(ulong.MaxValue);
        if (history.Last.Id == data.WrittenTimeline) own = own with { IsWriter = true, HasGap = _tail.HasRecordsAfter(_standby.Replayed) };
        return Decide(_tail.FindEnd(_standby));

        FollowPlan Decide(ulong end) => FollowRule.Decide(own with { History = history.EndingAt(end) }, upstream.History);
    }

    /// <summary>Data that cannot be replayed here may still have the only record of a commit.</summary>
    private FollowPlan PlanReplacement(string reason, CancellationToken cancellationToken) =>
        FollowRule.MayHaveLostCommit(ReadOwnWal(cancellationToken), upstream.History)
            ? new(FollowStep.Stay, $"{reason}, but it may have acknowledged commits that the primary lacks")
            : new(FollowStep.Copy, reason);

    /// <summary>WAL that is missing, or lies beyond a damaged record, may have a commit too.</summary>
    private OwnWal ReadOwnWal(CancellationToken cancellationToken) => new(
        data.ReadHistory(Math.Max(data.Timeline, data.WrittenTimeline)), IsOfBranch: true,
        fork => data.Timeline == 0
            || (WalScan.Run(data, fork, cancellationToken) is var (end, hasCommit) && (hasCommit || _tail.HasRecordsAfter(end))));

    private async Task<string?> StreamAsync(ulong fork, CancellationToken cancellationToken)
    {
        var hasSlotsToDrop = _standby is not null && !await TryDropSlotsAsync();
        var isAtFork = upstream.History.Timelines.SkipLast(1).Any(each => each.End == fork);
        if (isAtFork && _standby?.Replayed == fork && (_standby.Received > fork || _tail.FillsSegment(fork)))
        {
            // The server would ask for the rest of an incomplete record, which the new timeline does not have.
            await server.StopAsync(DataRewriter.ShutdownTimeout);
            _tail.EraseFrom(fork);
        }

        var evidence = await rewriter.StreamAsync(cancellationToken);
        if (evidence is null && hasSlotsToDrop) _ = await TryDropSlotsAsync();
        return evidence;

        Task<bool> TryDropSlotsAsync() => ClientSlots.TryDropSupersededAsync(data, server, upstream, log, cancellationToken);
    }
}
