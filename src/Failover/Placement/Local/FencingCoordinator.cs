using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Local;

/// <summary>Carries out the table's fencing decisions with this node's fence devices.</summary>
/// <remarks>
/// The devices are queried first, because the answer "off" ends the wait by itself. A node that is on is powered off only if the table
/// needs that and <see cref="FencingPermissions"/> allows it.
/// </remarks>
internal sealed class FencingCoordinator(LocalContext context, KeeperTracker keeper, FencingReporter reporter)
{
    /// <summary>Members act one after another, each this long after the previous one.</summary>
    private static readonly TimeSpan MemberStagger = TimeSpan.FromSeconds(5);

    /// <summary>A timer starts again until its operation has been applied, so even one that is overdue needs a delay.</summary>
    private static readonly TimeSpan ExpiryRepeat = TimeSpan.FromMilliseconds(500);

    /// <summary>A crashed daemon is back within this time. Its node is left alone for that long unless something waits for it.</summary>
    private static readonly TimeSpan DaemonRestartTime = TimeSpan.FromSeconds(3);

    /// <summary>A member that a client wants fenced gets this time to stop its copy, and the client to withdraw the request.</summary>
    private static readonly TimeSpan RequestGrace = TimeSpan.FromSeconds(15);

    /// <summary>A node has other work right after its start, and some devices serve only one client at a time.</summary>
    private static readonly TimeSpan FirstCheckDelay = TimeSpan.FromSeconds(10);

    /// <summary>The usual time of a daemon's restart, with a margin. A turn that begins sooner would be missed.</summary>
    private static readonly TimeSpan TurnLead = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan CheckInterval = TimeSpan.FromHours(1);
    private static readonly TimeSpan FailedCheckInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan AttemptWindow = TimeSpan.FromHours(1);

    private readonly SortedDictionary<NodeId, FenceTargetTracker> _trackers = [];
    private readonly FencingPermissions _permissions = new(context);
    private readonly Dictionary<NodeId, string> _wrongDevices = [];   // inherited, until their node has a tracker
    private LogPosition _ownDecidedAt;               // the operation that this daemon run decided and has not finished
    private Instant? _ownDeadline;                   // null until that operation is first examined
    private bool _hasBegunOwn;                       // the keeper has its power-off order
    private Operation.FenceDecided? _begunDecision;  // the same operation, until the table has its outcome
    private bool _owesBegunDecision;                 // the current view does not know of it
    private bool _hadKeeper;
    private ulong _lastOrderNumber;
    private (LogPosition DecidedAt, Instant End)? _failure;   // of the open operation
    private bool _hasFailureExpired;

    /// <summary>The plan of the active protocol version. The members activate a version together, so a pair agrees on its turns.</summary>
    public FencingPlan Plan
    {
        get => context.ProtocolVersion >= ProtocolFeatures.SafeOffWithin ? field : field.Version7 ?? field;
        set;
    } = FencingPlan.None;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>True if the table's current fence operation is the one that this daemon run decided.</summary>
    public bool OwnsCurrentOperation => IsOwn(Fencing.Records.FenceOperation);

    /// <summary>The absent nodes that this node is to fence, with the start of its turn.</summary>
    public IEnumerable<KeyValuePair<NodeId, Instant>> Turns =>
        from tracker in _trackers.Values
        where tracker is { Need: FencingNeed.Off, AbsenceId: not 0 } && tracker.Turn != FencingTurn.None
        where !context.Table.IsMember(tracker.Target.Node)   // a tracker keeps its need while its order is in flight
        select KeyValuePair.Create(tracker.Target.Node, tracker.Turn.Next(tracker.Turn.From));

    /// <inheritdoc cref="FencingPermissions.StartupGraceEnd"/>
    public Instant StartupGraceEnd => _permissions.StartupGraceEnd;

    private FencingPolicy Fencing => context.Table.Fencing;

    /// <inheritdoc cref="FencingPermissions.Inherit"/>
    public void Inherit(FencingMemory memory, Instant endedAt)
    {
        _permissions.Inherit(memory, endedAt);
        foreach (var peer in memory.Peers)
        {
            if (peer.WrongDevices is { } devices) _wrongDevices[peer.Node] = devices;
        }
    }

    /// <inheritdoc cref="FencingPermissions.Remember"/>
    public FencingMemory Remember() => _permissions.Remember(
        _trackers.Values.Where(static tracker => tracker.AreDevicesWrong)
            .Select(static tracker => KeyValuePair.Create(tracker.Target.Node, tracker.Target.Devices))
            .Concat(_wrongDevices)
            .ToDictionary());

    /// <inheritdoc cref="FailoverNode.IsAboutToFence"/>
    public bool IsAboutToFence(Instant now) =>
        (OwnsCurrentOperation && Fencing.Records.FenceOperation is { HasFailed: false })
        || _trackers.Values.Any(tracker =>
            tracker is { Need: FencingNeed.Off, DevicesRespond: true, Turn.Every.Ticks: > 0 } && tracker.Turn.Next(now) <= now + TurnLead);

    public FencingTurn GetTurn(NodeId node) => _trackers.GetValueOrDefault(node)?.Turn ?? FencingTurn.None;

    /// <summary>Returns the time within which a member knows whether a node is on, once that is needed.</summary>
    public TimeSpan GetQueryTime(NodeId node) => _trackers.GetValueOrDefault(node) is { IsOn: true }
        ? TimeSpan.Zero
        : MemberStagger + (Plan.Devices.FirstOrDefault(target => target.Node == node)?.OffWithin ?? TimeSpan.Zero);

    public void OnResult(Instant now, ulong number, PowerStatus answer, string reason, IFailoverEffects effects)
    {
        if (_trackers.Values.FirstOrDefault(tracker => tracker.Order?.Number == number) is { } ordered)
            CompleteOrder(now, ordered, answer, reason, effects);
    }

    public void OnStatusQueried(Instant now, NodeId node, PowerStatus answer, string reason)
    {
        if (_trackers.TryGetValue(node, out var tracker)) tracker.RecordAnswer(answer, reason, now, GetTimeToLeaveView(node));
        context.HasChanged = true;
    }

    /// <param name="sender">The sender of the operation that the table has just applied.</param>
    /// <param name="operation">That operation.</param>
    /// <param name="ownedBefore">The value of <see cref="OwnsCurrentOperation"/> before it was applied.</param>
    public void OnApplied(NodeId sender, Operation operation, bool ownedBefore)
    {
        var current = Fencing.Records.FenceOperation;
        if (ownedBefore && current is null) _begunDecision = null;
        if (sender == context.Self && operation is Operation.FenceDecided decided && current?.DecidedAt == context.Position)
            (_ownDecidedAt, _ownDeadline, _hasBegunOwn) = (context.Position, null, decided.HasBegun);
    }

    /// <summary>
    /// Starts a view. After a merge, the adopted table may not know of a power-off that this node's keeper has begun. It is then reported
    /// again, because otherwise nobody would power that node on.
    /// </summary>
    public void OnView()
    {
        _permissions.OnView();
        var isOutcomeKnown = _begunDecision is { } begun
            && Fencing.Records.Find(begun.Node)?.RecentAttempts.Contains(_ownDecidedAt) == true;
        if (isOutcomeKnown) _begunDecision = null;
        _owesBegunDecision = _begunDecision is not null && !OwnsCurrentOperation;
    }

    public void Settle(Instant now, IFailoverEffects effects)
    {
        UpdateTrackers(now);
        NextDeadline = _trackers.Count > 0 && now < _permissions.StartupGraceEnd ? _permissions.StartupGraceEnd : Instant.Never;
        TrackFailure(now);
        var hasKeeperReturned = keeper.AcceptsCommands && !_hadKeeper;
        _hadKeeper = keeper.AcceptsCommands;
        foreach (var tracker in _trackers.Values)
        {
            if (hasKeeperReturned) tracker.RepeatFailedCheck(now);
            if (tracker.Order is not null && tracker.Next <= now)
                CompleteOrder(now, tracker, PowerStatus.Unknown, "the keeper did not answer in time", effects);
            if (tracker.Order is null) Advance(now, tracker, effects);
            if (tracker.Next < NextDeadline) NextDeadline = tracker.Next;
        }

        RepeatBegunDecision(effects);
        reporter.Report([.. _trackers.Values.Select(tracker => GetCapability(now, tracker))], effects);
    }

    /// <summary>Returns the fencing operations that are submitted after a delay.</summary>
    public IEnumerable<(Operation Operation, TimeSpan Delay)> GetTimers()
    {
        if (Fencing.Records.FenceOperation is { } operation)
            yield return (new Operation.FenceExpired(operation.DecidedAt), _hasFailureExpired ? ExpiryRepeat : operation.ExpiryWait);

        if (!context.IsFirstMember) yield break;
        foreach (var (node, record) in Fencing.Records.Nodes)
        {
            foreach (var attempt in record.RecentAttempts) yield return (new Operation.FenceForgotten(node, attempt), AttemptWindow);
            if (Fencing.GetWatchdogWait(node) is { } reset)
                yield return (new Operation.NodeProvedDown(node, context.Table.GetAbsenceId(node), DownProof.Watchdog, false), reset);
        }
    }

    /// <summary>
    /// Each view starts the timer of an open operation again, because its executor may yet begin. One that has failed sends nothing more,
    /// so its time runs on through the views. It blocks all other fencing until then.
    /// </summary>
    private void TrackFailure(Instant now)
    {
        if (Fencing.Records.FenceOperation is not { HasFailed: true } failed) _failure = null;
        else if (_failure?.DecidedAt != failed.DecidedAt) _failure = (failed.DecidedAt, now + failed.ExpiryWait);
        _hasFailureExpired = now >= _failure?.End;
        if (!_hasFailureExpired && _failure is { End: var end } && end < NextDeadline) NextDeadline = end;
    }

    private void UpdateTrackers(Instant now)
    {
        foreach (var tracker in _trackers.Values.ToArray())
        {
            if (tracker.Order is null && !Plan.Devices.Contains(tracker.Target)) _trackers.Remove(tracker.Target.Node);
        }

        var rank = 1 + Plan.Devices.Count(target => target.Node < context.Self);   // not the node id, which may be as high as 65535
        foreach (var target in Plan.Devices.Where(target => target.Node != context.Self && !_trackers.ContainsKey(target.Node)))
        {
            var areWrong = _wrongDevices.Remove(target.Node, out var devices) && devices == target.Devices;
            _trackers.Add(target.Node, new FenceTargetTracker(target, now + FirstCheckDelay + (MemberStagger * rank), areWrong));
        }

        _permissions.Observe(now, Plan, _trackers.Keys);
        if (!context.IsLive) return;
        foreach (var tracker in _trackers.Values.Where(tracker => !context.Table.IsMember(tracker.Target.Node))) tracker.OnAbsent();
    }

    /// <summary>Takes the next step for a node that has no order in flight.</summary>
    private void Advance(Instant now, FenceTargetTracker tracker, IFailoverEffects effects)
    {
        var (target, node) = (tracker.Target, tracker.Target.Node);
        if (context.CanDecide && Fencing.Records.FenceOperation is { HasFailed: false } operation && IsOwn(operation))
        {
            if (operation.Node == node && !_hasBegunOwn) BeginPowerOff(now, tracker, operation, effects);
            tracker.Postpone(now);
            return;
        }

        if (context.IsDeparting)
        {
            tracker.Postpone(now);
            return;
        }

        // The node may have joined and left again while the last order was in flight, and a node that was not met may be fenced later.
        var (need, absenceId) = (context.CanDecide ? Fencing.GetNeed(node) : FencingNeed.Nothing, GetAbsenceId(node));
        if (need != tracker.Need || absenceId != tracker.AbsenceId) BeginNeed(now, tracker, need, absenceId);
        else if (need == FencingNeed.Off) UpdateTurn(now, tracker);

        if (tracker.IsOn && Fencing.CanFence(node) && _permissions.KeepsQuorumWithout(node) && !_permissions.IsSpared(node)
            && !context.IsRestarting && tracker.Turn.LeftAt(now) > TimeSpan.Zero)
        {
            tracker.OnPowerOffProposed(now);
            var milliseconds = (uint)GetOperationTime(target).TotalMilliseconds;
            effects.Submit(new Operation.FenceDecided(node, tracker.OrderAbsenceId, milliseconds, target.StaysOff));
        }
        else if (tracker.Next <= now && keeper.AcceptsCommands) SendOrder(now, tracker, tracker.NextAction, target.OffWithin, effects);
        else if (tracker.Next <= now) RecordAnswer(now, tracker, PowerStatus.Unknown, "the keeper does not answer");
    }

    /// <summary>
    /// A permission may arrive after the need, and a reason that gets no grace after one that does. In a pair, a node may also become
    /// unable to serve, and give up its turn.
    /// </summary>
    private void UpdateTurn(Instant now, FenceTargetTracker tracker)
    {
        var turn = _permissions.GetTurn(now, tracker.Target, Plan);
        var givesWay = context.Rank == NodeRank.Unable && turn.Every > TimeSpan.Zero;
        if (givesWay || (now < tracker.Turn.From && turn.From < tracker.Turn.From)) tracker.ChangeTurn(turn, now);
    }

    private void BeginNeed(Instant now, FenceTargetTracker tracker, FencingNeed need, ulong absenceId)
    {
        var node = tracker.Target.Node;
        var earlierMembers = Fencing.GetExecutors(node).TakeWhile(executor => executor.Member != context.Self).Count();
        var isUrgent = need != FencingNeed.Off || context.Table.IsMember(node) || _permissions.IsWantedOff(node) || Fencing.IsAwaited(node);
        var delay = need == FencingNeed.Nothing
            ? (tracker.DevicesRespond ? CheckInterval : FirstCheckDelay)
            : (MemberStagger * earlierMembers) + (isUrgent ? TimeSpan.Zero : DaemonRestartTime);
        if (need == FencingNeed.Off && context.Table.IsMember(node) && Fencing.IsRequested(node)) delay += RequestGrace;
        var turn = need == FencingNeed.Off ? _permissions.GetTurn(now, tracker.Target, Plan) : FencingTurn.None;
        tracker.Begin(need, absenceId, now + delay, turn);
    }

    /// <summary>
    /// Sends the power-off once every node that could act next has the decision on disk, and only if it can finish in time. A node that
    /// has returned, or that no longer needs to be off, is left alone.
    /// </summary>
    private void BeginPowerOff(Instant now, FenceTargetTracker tracker, FenceOperation operation, IFailoverEffects effects)
    {
        _ownDeadline ??= now + GetOperationTime(tracker.Target);
        var within = tracker.Turn.LeftAt(now);
        var hasReturned = operation.AbsenceId != 0 && context.Table.IsMember(operation.Node);
        var isTooLate = within == TimeSpan.Zero || now + within > _ownDeadline;
        if (context.IsDeparting || context.IsRestarting || hasReturned || isTooLate || !Fencing.IsStillNeeded(operation)
            || !_permissions.KeepsQuorumWithout(operation.Node) || _permissions.IsSpared(operation.Node))
        {
            effects.Submit(new Operation.FenceFinished(operation.DecidedAt, false, PowerStatus.Unknown, false, ""));
            _ownDecidedAt = default;
        }
        else if (keeper.AcceptsCommands && context.Table.IsDurable(context.Self, operation.DecidedAt))
        {
            _hasBegunOwn = true;
            _begunDecision = new Operation.FenceDecided(operation.Node, operation.AbsenceId, operation.Milliseconds, operation.StaysOff)
            {
                HasBegun = true,
            };
            SendOrder(now, tracker, FenceAction.PowerOff, within, effects);
        }
    }

    private void SendOrder(Instant now, FenceTargetTracker tracker, FenceAction action, TimeSpan within, IFailoverEffects effects)
    {
        var node = tracker.Target.Node;
        var isUrgent = tracker.Need is FencingNeed.Off or FencingNeed.Status && !context.Table.IsMember(node);
        var order = new KeeperCommand.FenceOrder(++_lastOrderNumber, node.Value, action, within, isUrgent);
        tracker.OnOrderSent(order, GetAbsenceId(node), now);
        effects.Keeper.Send(order);
    }

    private void CompleteOrder(Instant now, FenceTargetTracker tracker, PowerStatus answer, string reason, IFailoverEffects effects)
    {
        var (node, action) = (tracker.Target.Node, tracker.Order!.Action);   // not null: this is the order's result
        RecordAnswer(now, tracker, answer, reason);
        context.HasChanged = true;
        switch (action, answer)
        {
            case (FenceAction.PowerOff, _):
                effects.Submit(new Operation.FenceFinished(_ownDecidedAt, true, answer, MustStayOff(node), tracker.Message));
                break;
            case (FenceAction.QueryStatus or FenceAction.PowerOn, PowerStatus.On) when tracker.Need == FencingNeed.On:
                effects.Submit(new Operation.PoweredOn(node));
                break;
            case (FenceAction.QueryStatus, PowerStatus.Off) when tracker.Need == FencingNeed.On:
                if (!context.IsDeparting) SendOrder(now, tracker, FenceAction.PowerOn, tracker.Target.OffWithin, effects);
                break;
            case (FenceAction.QueryStatus, _) when tracker.AreDevicesWrong:
                break;
            case (FenceAction.QueryStatus, PowerStatus.Off) when MustStayOff(node):
                tracker.RequirePowerOff();
                break;
            case (FenceAction.QueryStatus, PowerStatus.Off) when tracker.Need != FencingNeed.Nothing && tracker.OrderAbsenceId != 0:
                effects.Submit(new Operation.NodeProvedDown(node, tracker.OrderAbsenceId, DownProof.Devices, false));
                break;
            default:
                break;
        }
    }

    private void RecordAnswer(Instant now, FenceTargetTracker tracker, PowerStatus answer, string reason)
    {
        tracker.RecordAnswer(answer, reason, now, GetTimeToLeaveView(tracker.Target.Node));
        tracker.CompleteOrder(answer, now, tracker.DevicesRespond ? CheckInterval : FailedCheckInterval);
    }

    private void RepeatBegunDecision(IFailoverEffects effects)
    {
        if (!_owesBegunDecision || !context.IsLive) return;
        if (Fencing.Records.FenceOperation is not null) return;
        _owesBegunDecision = false;
        effects.Submit(_begunDecision!);   // not null while it is owed
    }

    private FenceCapability GetCapability(Instant now, FenceTargetTracker tracker)
    {
        var node = tracker.Target.Node;
        var mayFence = _permissions.MayFence(now, node) && _permissions.KeepsQuorumWithout(node);
        return new FenceCapability(node, mayFence, tracker.DevicesRespond, tracker.Message);
    }

    /// <summary>The position alone does not identify an operation, because two partitions may each have decided one there.</summary>
    private bool IsOwn(FenceOperation? operation) =>
        operation is not null && operation.Executor == context.Self && operation.DecidedAt == _ownDecidedAt;

    private bool MustStayOff(NodeId node) => FencingPermissions.MustStayOff(context.Table.Quorum, node);

    private ulong GetAbsenceId(NodeId node) => context.Table.IsMember(node) ? 0 : context.Table.GetAbsenceId(node);

    /// <summary>Returns the time within which a member that lost power leaves the view; null for a non-member or if unknown.</summary>
    private TimeSpan? GetTimeToLeaveView(NodeId node) =>
        context.CanDecide && context.Table.IsMember(node) && context.Table.Quorum is { } quorum
            ? quorum.LongestLeases.Lease + MemberStagger
            : null;

    /// <summary>An operation gets the devices' time twice: once for storing the decision on disk, and once for the devices.</summary>
    private static TimeSpan GetOperationTime(FenceTarget target) => target.OffWithin * 2;
}
