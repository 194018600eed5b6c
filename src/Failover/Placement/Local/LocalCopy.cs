using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Drives one start of a local copy: it claims a branch, follows the primary, runs notifications, or is the primary.</summary>
internal sealed class LocalCopy
{
    private readonly NodeId _self;
    private readonly RecordWriter _writer;
    private readonly InSyncLoop _inSyncLoop;
    private ulong _failedBranch;
    private (ulong, TransitionPhase) _lastNotified;

    public LocalCopy(NodeId self, RecordWriter writer, CopyStatus status)
    {
        (_self, _writer, Channel) = (self, writer, new CopyChannel(status));
        _inSyncLoop = new InSyncLoop(self, writer, Channel);
    }

    public CopyChannel Channel { get; }

    /// <summary>An operator's rebuild has been accepted, and has not reached the keeper yet.</summary>
    public bool IsRebuildDue { get; set; }

    private CopyStatus Status => Channel.Status;

    /// <summary>The adopted table may lack the report that a notification has ended.</summary>
    public void OnView() => _lastNotified = default;

    public void Advance(CopySet set, IFailoverEffects effects)
    {
        if (!set.Spec.Capabilities.KeepsInSyncSet) Notify(set, effects);
        else if (set.Request is { } request) Claim(set, request, effects);
        else if (set.Primary is { } role && role.Node == _self) _inSyncLoop.Advance(set, role, effects);
        else if (set is { OpenPrimary: { } primary, Record: { } record } && Status.RoleStart == 0) Follow(set, primary, record, effects);
    }

    private void Claim(CopySet set, BranchRequest request, IFailoverEffects effects)
    {
        if (!request.Claimants.Contains(_self) || set.Primary is not null || request.Branch == _failedBranch) return;
        var order = new CopyOrder.Claim(request.Branch, IsContinuation: request.Origin is not null);
        if (Channel.LastOrder != order && Status.Report.Branch != request.Branch) Channel.Send(order, effects);
        if (!Channel.IsIdle || _writer.IsProposing) return;
        if (Status.Report.Branch != request.Branch)
        {
            _failedBranch = request.Branch;
            effects.Submit(new Operation.ClaimFailed(set.Spec.Name, request.Branch));
        }
        else if (request.Node == _self && request.Claimants.All(node => set.FindCopy(node)?.Report?.Branch == request.Branch))
        {
            var first = new InSyncRecord(request.Branch, [new(_self, Status.Report.Identity)], [_self], [_writer.CurrentVoters]);
            _writer.Propose(first with { Origin = request.Origin }, effects);
        }
    }

    private void Follow(CopySet set, PrimaryGrant primary, InSyncRecord record, IFailoverEffects effects)
    {
        var isInSync = record.InSync.Contains(new CopyId(_self, Status.Report.Identity));
        var permission = IsRebuildDue && (!isInSync || set.ComparesHistories) ? FollowPermission.Rebuild
            : isInSync || set.IsDiverged(Status.Report) ? FollowPermission.Resume
            : FollowPermission.Rewrite;
        IsRebuildDue = false;
        if (permission != FollowPermission.Rebuild)
        {
            if (set.IsHeir(_self, Status.Report))
            {
                var claim = new CopyOrder.Claim(record.Branch, IsContinuation: true);
                if (Status.Report is { IsUsable: true, State: CopyState.Idle } && Channel.IsIdle && Channel.LastOrder != claim)
                    Channel.Send(claim, effects);
                return;
            }

            // A keeper that marks branches compares the two logs.
            if (set.IsDiverged(Status.Report) && !set.Spec.Capabilities.MarksBranch) return;

            // A copy from an earlier primary may take hours, so it is not waited for.
            var followed = Channel.LastOrder is CopyOrder.Follow last ? last.RoleStart : Status.FollowedStart;
            if (!Channel.IsIdle && (followed == primary.StartNumber || Channel.LastOrder is CopyOrder.DiscardReplacedData)) return;
            if (Channel.IsIdle && Status.FollowedStart == primary.StartNumber
                && Status.Report.State is CopyState.Following or CopyState.Copying)
            {
                if (isInSync && Status.HasReplacedData) Channel.Send(new CopyOrder.DiscardReplacedData(), effects);
                return;
            }
        }

        var isAsync = set.Replication.Async.Contains(_self);
        Channel.Send(new CopyOrder.Follow(primary.Node, primary.StartNumber, record.Branch, permission, isAsync), effects);
    }

    private void Notify(CopySet set, IFailoverEffects effects)
    {
        if (set.Transition is not { } transition || !transition.Awaited.Contains(_self) || !Channel.IsIdle) return;
        var key = (transition.Number, transition.Phase);
        if (Channel.LastOrder is not CopyOrder.Notify { Transition: var sent } || (sent.Number, sent.Phase) != key)
        {
            Channel.Send(new CopyOrder.Notify(transition), effects);
        }
        else if (_lastNotified != key)
        {
            _lastNotified = key;
            effects.Submit(new Operation.Notified(set.Spec.Name, transition.Number, transition.Phase));
        }
    }
}
