using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <summary>The cluster's response to an absent node that something waits for.</summary>
/// <param name="Text">A clause for a reason text.</param>
/// <param name="IsEnough">No operator is needed.</param>
internal sealed record PowerHelp(string Text, bool IsEnough);

/// <content>
/// <para>Fencing. A fence device's report has the effect of an operator's confirmation: it applies to one absence.</para>
/// <para>
/// Each step is stored on disk before the next: <see cref="Operation.FenceDecided"/>, <see cref="Operation.FenceFinished"/> and
/// <see cref="Operation.PoweredOn"/>.
/// 
/// An operation ends at the latest with <see cref="Operation.FenceExpired"/>. Until then its target gets no resources.</para>
/// <para>
/// A watchdog gives the same proof for a partitioned node: once the lease has expired, the keeper feeds it only if no exclusive resource is
/// left.
/// </para>
/// </content>
internal sealed partial class LegacyResourceTable
{
    /// <inheritdoc cref="FencingPlan.FirstProtocolVersion"/>
    public const uint PowerRules = FencingPlan.FirstProtocolVersion;

    private readonly SortedSet<NodeId> _going = [];   // members that are about to be fenced

    /// <summary>The fencing records.</summary>
    public FencingRecords Power { get; private set; } = new();

    /// <summary>Returns true if a member gets no resources because it is about to be fenced.</summary>
    public bool IsGoing(NodeId node) => _going.Contains(node);

    /// <summary>
    /// Returns the members that can operate a node's fence devices. Those that may fence and whose devices respond come first.
    /// </summary>
    public IEnumerable<(NodeId Member, FenceCapability Means)> MeansFor(NodeId node) =>
        from member in Members
        where member.Key != node
        from capability in member.Value.Capabilities
        where capability.Node == node
        orderby capability.MayFence ? 0 : 1, capability.DevicesRespond ? 0 : 1, member.Key
        select (member.Key, capability);

    /// <summary>Returns what the cluster needs from a node's fence devices.</summary>
    public FencingNeed NeedOf(NodeId node)
    {
        if (Rules < PowerRules) return FencingNeed.Nothing;
        var record = Power.Find(node);
        if (Members.ContainsKey(node))
        {
            return _going.Contains(node) && Power.FenceOperation?.Node != node && HasReleasedResources(node)
                ? FencingNeed.Off
                : FencingNeed.Nothing;
        }

        if (IsExpected(node)) return FencingNeed.Nothing;
        if (!_confirmedDown.Contains(node))
        {
            var mustFence = record is { IsWantedOff: true } || (HasAttemptsLeft(record) && (MustBeOff(node) || AreLocksWaiting(node)));
            if (mustFence) return FencingNeed.Off;
            if (IsAwaited(node)) return FencingNeed.Status;
        }


        return record is { IsPowerOnPending: true, IsWantedOff: false } && Power.FenceOperation is null
            ? FencingNeed.On
            : FencingNeed.Nothing;
    }

    /// <summary>Returns true if something could start once this absent node is known to be off.</summary>
    public bool IsAwaited(NodeId node) => AreLocksWaiting(node) || _entries.Exists(entry => IsWaitingFor(entry, node));

    /// <summary>Returns which of the three fencing turns of a partitioned pair belongs to <paramref name="self"/>.</summary>
    public int TurnOfPair(NodeId self, NodeId other) => self > other ? 1 : HadAsMuch(self, other) ? 0 : 2;

    /// <summary>Returns true if this node had at least as many exclusive resources as the other before the partition.</summary>
    public bool HadAsMuch(NodeId self, NodeId other) =>
        _entries.Count(entry => entry.Spec.Exclusive && (entry.Holder == self || entry.LostWith.Contains(self)))
            >= _entries.Count(entry => entry.Spec.Exclusive && entry.LostWith.Contains(other));

    /// <summary>
    /// Returns how long after its lease an absent node's watchdog has reset it; null if that is no proof or is not needed.
    /// </summary>
    public TimeSpan? ResetAfter(NodeId node) =>
        Rules >= PowerRules && Power.Find(node) is { Watchdog: > 0, IsClear: true } record && !Members.ContainsKey(node)
            && !_confirmedDown.Contains(node) && !IsExpected(node)
            && _entries.Exists(entry => IsOfKeeper(entry) && IsWaitingFor(entry, node))
        && Verdict is { } quorum && !quorum.NodesQuorateAlone.Contains(node) && !quorum.PossiblyActiveAbsentNodes.Contains(node)
            ? TimeSpan.FromMilliseconds(record.Watchdog * 2.4)   // allows for a late feed by a frozen keeper, and for clock drift
            : null;

    /// <summary>The nodes that can be fenced or that have a fencing record, in ascending order.</summary>
    public IEnumerable<NodeId> KnownMachines =>
        Power.Nodes.Select(static record => record.Key)
            .Union(Members.Values.SelectMany(static member => member.Capabilities).Select(static capability => capability.Node)).Order();

    /// <summary>
    /// Describes what the cluster is doing to prove that an absent node is off; null if it does nothing and nothing has failed.
    /// </summary>
    public PowerHelp? HelpFor(NodeId node)
    {
        var need = NeedOf(node);
        if (need is not (FencingNeed.Off or FencingNeed.Status)) return null;
        if (Power.FenceOperation is { HasFailed: false } operation && operation.Node == node)
            return new PowerHelp($"node {operation.Executor} is switching that machine off", true);
        if (ResetAfter(node) is { } reset)
            return new PowerHelp($"its watchdog has reset that machine {reset.TotalSeconds:F0} s after it was gone", true);
        if (!HasAttemptsLeft(Power.Find(node)))
        {
            return new PowerHelp(
                $"that machine was switched off, or should have been, {NodePowerRecord.AttemptsPerHourMax} times within an hour, "
                + "and is not again: look at it",
                false);
        }

        var capability = MeansFor(node).ToList();
        if (capability.Count == 0) return null;
        var (member, first) = capability[0];
        if (!first.DevicesRespond)
            return new PowerHelp($"its power devices do not answer node {member} ({first.Reason}): see whether that machine is off", false);
        if (need == FencingNeed.Off && first.MayFence)
            return new PowerHelp($"node {member} switches that machine off unless it comes back", true);
        return first.Reason.Length == 0
            ? new PowerHelp($"node {member} asks its power devices", true)
            : new PowerHelp($"its power devices say to node {member}: {first.Reason}", false);
    }

    /// <summary>
    /// Returns true if the node must be fenced and no operation is in progress. An absent node is fenced only after its leases have
    /// expired, because it may return and nothing could start earlier.
    /// </summary>
    public bool CanBeShot(NodeId node) =>
        Power.FenceOperation is null && (IsClear || IsParted || Members.ContainsKey(node)) && NeedOf(node) == FencingNeed.Off;

    /// <summary>Returns true if the reason for an operation still holds.</summary>
    public bool IsNeeded(FenceOperation operation) => Power.Find(operation.Node) is { IsWantedOff: true }
        || (operation.AbsenceId == 0
            ? _entries.Exists(entry => entry.CannotEnd && entry.Owner == operation.Node && !entry.IsHandsOff)
            : !_confirmedDown.Contains(operation.Node) && (MustBeOff(operation.Node) || AreLocksWaiting(operation.Node)));

    private static bool HasAttemptsLeft(NodePowerRecord? record) =>
        record is null || record.RecentAttempts.Count < NodePowerRecord.AttemptsPerHourMax;

    /// <summary>
    /// Returns true if an exclusive resource waits for this absent node. In a partitioned pair the owner fences too; otherwise every
    /// partition would cost the healthy owner.
    /// </summary>
    private bool MustBeOff(NodeId node) =>
        _entries.Exists(entry => entry.Spec.Exclusive && IsWaitingFor(entry, node))
        || (Power.Find(node) is not { HasLeftCleanly: true } && Unaccounted.Contains(node)
            && _entries.Exists(entry => entry.Spec.Exclusive && !entry.IsStopped && !entry.IsRemoved && entry.MayRunOn(node)));

    private bool AreLocksWaiting(NodeId node) => Members.Values.Any(static member => member.LocksWait) && Unaccounted.Contains(node);

    /// <summary>Returns true if the resource could start once this absent node is known to be off.</summary>
    public bool IsWaitingFor(LegacyResourceEntry entry, NodeId node)
    {
        if (entry.LegacyPhase != LegacyPhase.Idle || entry.IsHandsOff || !Placements.TryGetValue(entry.Spec.Name, out var placement)
            || placement.Target is null)
        {
            return false;
        }

        return entry.LostWith.Contains(node) || FindReplaced(entry)?.LostWith.Contains(node) == true
            || (!entry.IsFree && !entry.Spec.ServesBothPartitions && Unaccounted.Contains(node));
    }

    /// <summary>
    /// Finds the members to fence: those that cannot stop a resource that could run elsewhere, and those that an operator wants off.
    /// </summary>
    private void FindMembersToFence()
    {
        _going.Clear();
        if (Rules < PowerRules) return;
        if (Power.FenceOperation is { HasFailed: false } operation && Members.ContainsKey(operation.Node)) _going.Add(operation.Node);
        foreach (var (node, record) in Power.Nodes)
        {
            if (record.IsWantedOff && Members.ContainsKey(node) && MeansFor(node).Any()) _going.Add(node);
        }


        foreach (var entry in _entries)
        {
            if (entry is { CannotEnd: true, Owner: { } owner } && !entry.IsHandsOff && HasAttemptsLeft(Power.Find(owner))
                && CanRunElsewhere(entry, owner) && MeansFor(owner).Any(static capability => capability.Means.MayFence))
            {
                _going.Add(owner);
            }
        }
    }

    private bool CanRunElsewhere(LegacyResourceEntry entry, NodeId owner) =>
        Members.Any(member => member.Key != owner && member.Value is { Keeper: KeeperState.Answering, IsLeaving: false }
            && entry.MayRunOn(member.Key) && !_standby.Contains(member.Key) && !entry.IsFailedOn(member.Key));

    /// <summary>Returns true if the member has released every resource that it can release.</summary>
    private bool HasReleasedResources(NodeId node) =>
        _entries.TrueForAll(entry => entry.Owner != node || entry.IsHandsOff || CannotLeave(entry));

    private bool CannotLeave(LegacyResourceEntry entry) => entry.CannotEnd || FollowersOf(entry).Any(CannotLeave);

    private void ApplyFencing(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.FenceCapabilities capability:
                Members[sender] = Members[sender] with { Capabilities = capability.Capabilities };
                break;
            case Operation.FenceDecided decided: BeginFencing(sender, decided); break;
            case Operation.FenceFinished finished
                    when Power.FenceOperation is { } open && open.DecidedAt == finished.DecidedAt && open.Executor == sender:
                EndFencing(finished);
                break;
            case Operation.FenceExpired expired when Power.FenceOperation is { } open && open.DecidedAt == expired.DecidedAt:
                EndFencing(open);
                break;
            case Operation.FenceForgotten forgotten: Power.Find(forgotten.Node)?.RecentAttempts.Remove(forgotten.DecidedAt); break;
            case Operation.NodeProvedDown { Proof: DownProof.Watchdog } reset when IsMissingSince(reset.Node, reset.AbsenceId):
                OnWatchdogReset(reset.Node);
                break;
            case Operation.NodeProvedDown off when IsMissingSince(off.Node, off.AbsenceId): Confirm(off.Node, off.IsPermanent); break;
            case Operation.PoweredOn on when Power.Find(on.Node) is { } record:
                (record.IsPowerOnPending, record.IsBooting) = (false, !Members.ContainsKey(on.Node));
                break;
            case Operation.PowerCommand power:
                ApplyPowerCommand(power);
                AwaitDisks();   // operator commands must be durable
                break;
            case Operation.WatchdogChanged watchdog:
                Members[sender] = Members[sender] with { Watchdog = watchdog.Milliseconds };
                Power.GetOrAdd(sender).Watchdog = watchdog.Milliseconds;
                break;
            case Operation.StopFailed stopFailed
                    when Find(stopFailed.Name) is { } entry && entry.Owner == sender && entry.StartNumber == stopFailed.StartNumber:
                entry.CannotEnd = true;
                break;
            case Operation.LocksWaiting locks: Members[sender] = Members[sender] with { LocksWait = locks.AreWaiting }; break;
            default: break;
        }
    }

    private void BeginFencing(NodeId sender, Operation.FenceDecided decided)
    {
        if (Power.FenceOperation is not null) return;
        var record = Power.Find(decided.Node);
        if (record is not { IsWantedOff: true } && !HasAttemptsLeft(record) && !decided.HasBegun) return;
        var isInTime = decided.AbsenceId == 0
            ? _going.Contains(decided.Node) && HasReleasedResources(decided.Node)
            : (IsClear || IsParted) && IsMissingSince(decided.Node, decided.AbsenceId) && !_confirmedDown.Contains(decided.Node);
        if (!isInTime && !decided.HasBegun) return;   // the sender checked the need, because the quorum state may differ between members
        Power.FenceOperation = new FenceOperation(sender, decided.Node, decided.AbsenceId, Now, decided.Milliseconds, decided.StaysOff);
        AwaitDisks();
    }

    private void EndFencing(Operation.FenceFinished finished)
    {
        var operation = Power.FenceOperation!;   // the caller has matched it
        Power.FenceOperation = !finished.HasBegun || finished.Answer == PowerStatus.Off ? null : operation with { HasFailed = true };
        if (!finished.HasBegun) return;
        if (finished.Answer != PowerStatus.Off)
        {
            RecordFailure(operation, finished.Reason);
            return;
        }


        RecordOutcome(operation, finished.Reason);
        var isConfirmed = IsMissingSince(operation.Node, operation.AbsenceId);
        SetPowerOnPending(operation.Node, !operation.StaysOff && !(isConfirmed && finished.IsPermanent));
        if (isConfirmed) Confirm(operation.Node, finished.IsPermanent);
    }

    /// <summary>Ends an operation that timed out. The node may be off, so it is powered on again.</summary>
    private void EndFencing(FenceOperation operation)
    {
        Power.FenceOperation = null;
        if (!operation.HasFailed) RecordFailure(operation, $"node {operation.Executor} did not say in time how it ended");
        SetPowerOnPending(operation.Node, !operation.StaysOff);
    }

    /// <summary>Records a failure once per operation, so that an operator can repeat the command before the operation expires.</summary>
    private void RecordFailure(FenceOperation operation, string reason)
    {
        RecordOutcome(operation, reason);
        Power.GetOrAdd(operation.Node).IsWantedOff = false;
    }

    private void RecordOutcome(FenceOperation operation, string outcome)
    {
        var record = Power.GetOrAdd(operation.Node);
        record.RecentAttempts.Add(operation.DecidedAt);
        record.Outcome = outcome;
    }

    private void SetPowerOnPending(NodeId node, bool powersOn)
    {
        var record = Power.GetOrAdd(node);
        (record.IsPowerOnPending, record.Incarnation) = (powersOn, Members.TryGetValue(node, out var facts) ? facts.Incarnation : 0);
    }

    private bool IsMissingSince(NodeId node, ulong absenceId) =>
        absenceId != 0 && !Members.ContainsKey(node) && absenceId == MissingSince(node);

    /// <summary>Records that a node is leaving voluntarily. From version 3 this cancels a pending power-on.</summary>
    private void RecordLeaving(NodeId node)
    {
        var record = Power.GetOrAdd(node);
        record.HasLeftCleanly = true;
        if (Rules >= ProtocolVersions.V3) record.IsPowerOnPending = false;
    }

    /// <summary>
    /// Applies an operator's power command. From version 3 an earlier confirmation is dropped, so the devices are queried again.
    /// </summary>
    private void ApplyPowerCommand(Operation.PowerCommand power)
    {
        var record = Power.GetOrAdd(power.Node);
        record.IsWantedOff = !power.IsOn;
        if (Rules >= ProtocolVersions.V3) record.IsBooting = false;
        if (Rules >= ProtocolVersions.V3 && !power.IsOn) _confirmedDown.Remove(power.Node);
        SetPowerOnPending(power.Node, power.IsOn && !Members.ContainsKey(power.Node));
    }

    /// <summary>
    /// Updates the records at the start of a view. A member with a new incarnation has power, so its pending commands are dropped.
    /// </summary>
    private void UpdateFencingRecords()
    {
        if (Rules < PowerRules) return;
        foreach (var (node, facts) in Members)
        {
            if (Power.Find(node) is null && facts.Watchdog == 0) continue;
            var record = Power.GetOrAdd(node);
            // A keeper from before the restart still feeds it.
            if (facts.Keeper != KeeperState.Starting) record.Watchdog = facts.Watchdog;
            (record.IsClear, record.HasLeftCleanly, record.IsBooting) = (false, facts.IsLeaving, false);
            if (record.Incarnation != facts.Incarnation)
                (record.IsWantedOff, record.IsPowerOnPending, record.Incarnation) = (false, false, 0);
        }


        if (Power.FenceOperation is not null) AwaitDisks();
    }

    private void MarkAbsentLeasesExpired()
    {
        // A restart lease is longer.
        foreach (var (node, record) in Power.Nodes) record.IsClear |= !Members.ContainsKey(node) && !_away.ContainsKey(node);
    }

    /// <summary>Returns true if the keeper runs the resource. The watchdog does not cover resources that client programs run.</summary>
    public static bool IsOfKeeper(LegacyResourceEntry entry) => entry.Spec.Type != ServedByPrograms;

    /// <summary>Records that an absent node's watchdog has expired, so none of its keeper's resources is left.</summary>
    private void OnWatchdogReset(NodeId node)
    {
        foreach (var entry in _entries.Where(IsOfKeeper)) entry.LostWith.Remove(node);
    }
}
