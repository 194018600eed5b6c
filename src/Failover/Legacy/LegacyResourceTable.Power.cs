using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <summary>What the cluster does about a missing machine that something waits for.</summary>
/// <param name="Text">A part of a sentence.</param>
/// <param name="IsEnough">Nobody has to help.</param>
internal sealed record PowerHelp(string Text, bool IsEnough);

/// <content>
/// <para>Machines that are switched off, so that what must never run twice can start elsewhere. The device's word is the operator's word: it is about one absence, and comes by the same order.</para>
/// <para>The steps, each on disk before the next: <see cref="Operation.FenceDecided"/> (the keeper of that member begins), <see cref="Operation.FenceFinished"/> (its devices were asked after it), <see cref="Operation.PoweredOn"/>.
/// A shot ends by its time at the latest, which each member counts by itself (<see cref="Operation.FenceExpired"/>); until then its target gets nothing, whether it has come back or not.</para>
/// <para>A watchdog proves the same where a machine that is cut off loses its lease: it is fed while the lease runs, and after that only if nothing is left that must never run twice.</para>
/// </content>
internal sealed partial class LegacyResourceTable
{
    /// <inheritdoc cref="FencingPlan.FirstProtocolVersion"/>
    public const uint PowerRules = FencingPlan.FirstProtocolVersion;

    private readonly SortedSet<NodeId> _going = [];   // members that are about to be switched off

    /// <summary>Of the machines.</summary>
    public FencingRecords Power { get; private set; } = new();

    /// <summary>A member that gets nothing any more, because its machine is about to be switched off.</summary>
    public bool IsGoing(NodeId node) => _going.Contains(node);

    /// <summary>Members that can do something about the power of another machine; those first whose devices answered last and who may switch it off.</summary>
    public IEnumerable<(NodeId Member, FenceCapability Means)> MeansFor(NodeId node) =>
        from member in Members
        where member.Key != node
        from means in member.Value.Capabilities
        where means.Node == node
        orderby means.MayFence ? 0 : 1, means.DevicesRespond ? 0 : 1, member.Key
        select (member.Key, means);

    /// <summary>What is needed of a machine now.</summary>
    public FencingNeed NeedOf(NodeId node)
    {
        if (Rules < PowerRules) return FencingNeed.Nothing;
        var machine = Power.Find(node);
        if (Members.ContainsKey(node)) return _going.Contains(node) && Power.FenceOperation?.Node != node && HasGivenBack(node) ? FencingNeed.Off : FencingNeed.Nothing;
        if (IsExpected(node)) return FencingNeed.Nothing;
        if (!_confirmedDown.Contains(node))
        {
            var isWorthIt = machine is { IsWantedOff: true } || (HasShotsLeft(machine) && (MustBeOff(node) || AreLocksWaiting(node)));
            if (isWorthIt) return FencingNeed.Off;
            if (IsAwaited(node)) return FencingNeed.Status;
        }

        return machine is { IsPowerOnPending: true, IsWantedOff: false } && Power.FenceOperation is null ? FencingNeed.On : FencingNeed.Nothing;
    }

    /// <summary>Something could start here if it were certain that this missing machine is off.</summary>
    public bool IsAwaited(NodeId node) => AreLocksWaiting(node) || _entries.Exists(entry => IsWaitingFor(entry, node));

    /// <summary>Which of the three fencing turns of a partitioned pair belongs to <paramref name="self"/>.</summary>
    public int TurnOfPair(NodeId self, NodeId other) => self > other ? 1 : HadAsMuch(self, other) ? 0 : 2;

    /// <summary>Of a pair that is cut: this node had at least as much that must never run twice as the other one, in the last table that both were in.</summary>
    public bool HadAsMuch(NodeId self, NodeId other) =>
        _entries.Count(entry => entry.Spec.Exclusive && (entry.Holder == self || entry.LostWith.Contains(self))) >= _entries.Count(entry => entry.Spec.Exclusive && entry.LostWith.Contains(other));

    /// <summary>A watchdog has reset a missing machine so long after its lease was over; null: that proves nothing, or nobody needs it.</summary>
    public TimeSpan? ResetAfter(NodeId node) =>
        Rules >= PowerRules && Power.Find(node) is { Watchdog: > 0, IsClear: true } machine && !Members.ContainsKey(node) && !_confirmedDown.Contains(node) && !IsExpected(node) && _entries.Exists(entry => IsOfKeeper(entry) && IsWaitingFor(entry, node))
        && Verdict is { } verdict && !verdict.NodesQuorateAlone.Contains(node) && !verdict.PossiblyActiveAbsentNodes.Contains(node)
            ? TimeSpan.FromMilliseconds(machine.Watchdog * 2.4)   // a feed of a keeper that was frozen still counts, and clocks run unlike
            : null;

    /// <summary>Machines of whose power something is known, or that somebody can switch off; ascending.</summary>
    public IEnumerable<NodeId> KnownMachines => Power.Nodes.Select(static machine => machine.Key).Union(Members.Values.SelectMany(static member => member.Capabilities).Select(static means => means.Node)).Order();

    /// <summary>What the cluster does by itself so that this missing machine is certainly off; null: nothing, and nothing failed.</summary>
    public PowerHelp? HelpFor(NodeId node)
    {
        var need = NeedOf(node);
        if (need is not (FencingNeed.Off or FencingNeed.Status)) return null;
        if (Power.FenceOperation is { HasFailed: false } shot && shot.Node == node) return new PowerHelp($"node {shot.Executor} is switching that machine off", true);
        if (ResetAfter(node) is { } reset) return new PowerHelp($"its watchdog has reset that machine {reset.TotalSeconds:F0} s after it was gone", true);
        if (!HasShotsLeft(Power.Find(node))) return new PowerHelp($"that machine was switched off, or should have been, {NodePowerRecord.AttemptsPerHourMax} times within an hour, and is not again: look at it", false);
        var means = MeansFor(node).ToList();
        if (means.Count == 0) return null;
        var (member, first) = means[0];
        if (!first.DevicesRespond) return new PowerHelp($"its power devices do not answer node {member} ({first.Reason}): see whether that machine is off", false);
        if (need == FencingNeed.Off && first.MayFence) return new PowerHelp($"node {member} switches that machine off unless it comes back", true);
        return first.Reason.Length == 0 ? new PowerHelp($"node {member} asks its power devices", true) : new PowerHelp($"its power devices say to node {member}: {first.Reason}", false);
    }

    /// <summary>It is needed off, and nobody else is being switched off. A missing machine only when nobody outside the view holds anything that a lease covers: it may be about to come back, and nothing could start before.</summary>
    public bool CanBeShot(NodeId node) => Power.FenceOperation is null && (IsClear || IsParted || Members.ContainsKey(node)) && NeedOf(node) == FencingNeed.Off;

    /// <summary>What a machine was to be switched off for is still so.</summary>
    public bool IsNeeded(FenceOperation shot) => Power.Find(shot.Node) is { IsWantedOff: true }
        || (shot.AbsenceId == 0 ? _entries.Exists(entry => entry.CannotEnd && entry.Owner == shot.Node && !entry.IsHandsOff) : !_confirmedDown.Contains(shot.Node) && (MustBeOff(shot.Node) || AreLocksWaiting(shot.Node)));

    private static bool HasShotsLeft(NodePowerRecord? machine) => machine is null || machine.RecentAttempts.Count < NodePowerRecord.AttemptsPerHourMax;

    /// <summary>Something that must never run twice waits for this missing machine. Of a pair that is cut one waits for the other in any case: whoever had more acts first, or each cut would cost the healthy owner.</summary>
    private bool MustBeOff(NodeId node) =>
        _entries.Exists(entry => entry.Spec.Exclusive && IsWaitingFor(entry, node))
        || (Power.Find(node) is not { HasLeftCleanly: true } && Unaccounted.Contains(node) && _entries.Exists(entry => entry.Spec.Exclusive && !entry.IsStopped && !entry.IsRemoved && entry.MayRunOn(node)));

    private bool AreLocksWaiting(NodeId node) => Members.Values.Any(static member => member.LocksWait) && Unaccounted.Contains(node);

    /// <summary>It could start here if it were certain that this missing machine is off.</summary>
    public bool IsWaitingFor(LegacyResourceEntry entry, NodeId node)
    {
        if (entry.LegacyPhase != LegacyPhase.Idle || entry.IsHandsOff || !Placements.TryGetValue(entry.Spec.Name, out var placement) || placement.Target is null) return false;
        return entry.LostWith.Contains(node) || Replaced(entry)?.LostWith.Contains(node) == true || (!entry.IsFree && !entry.Spec.ServesBothPartitions && Unaccounted.Contains(node));
    }

    /// <summary>Members that something exclusive does not leave, though it could run elsewhere; and those that an operator wants off.</summary>
    private void NoteWhoGoes()
    {
        _going.Clear();
        if (Rules < PowerRules) return;
        if (Power.FenceOperation is { HasFailed: false } shot && Members.ContainsKey(shot.Node)) _going.Add(shot.Node);
        foreach (var (node, machine) in Power.Nodes)
        {
            if (machine.IsWantedOff && Members.ContainsKey(node) && MeansFor(node).Any()) _going.Add(node);
        }

        foreach (var entry in _entries)
        {
            if (entry is { CannotEnd: true, Owner: { } owner } && !entry.IsHandsOff && HasShotsLeft(Power.Find(owner)) && CanRunBeside(entry, owner) && MeansFor(owner).Any(static means => means.Means.MayFence)) _going.Add(owner);
        }
    }

    private bool CanRunBeside(LegacyResourceEntry entry, NodeId owner) =>
        Members.Any(member => member.Key != owner && member.Value is { Keeper: KeeperState.Answering, IsLeaving: false } && entry.MayRunOn(member.Key) && !_standby.Contains(member.Key) && !entry.IsFailedOn(member.Key));

    /// <summary>All that can leave this member has left it.</summary>
    private bool HasGivenBack(NodeId node) => _entries.TrueForAll(entry => entry.Owner != node || entry.IsHandsOff || CannotLeave(entry));

    private bool CannotLeave(LegacyResourceEntry entry) => entry.CannotEnd || FollowersOf(entry).Any(CannotLeave);

    private void ApplyPower(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.FenceCapabilities means: Members[sender] = Members[sender] with { Capabilities = means.Capabilities }; break;
            case Operation.FenceDecided shoot: Shoot(sender, shoot); break;
            case Operation.FenceFinished done when Power.FenceOperation is { } shot && shot.DecidedAt == done.DecidedAt && shot.Executor == sender: EndShot(done); break;
            case Operation.FenceExpired over when Power.FenceOperation is { } shot && shot.DecidedAt == over.DecidedAt: EndShot(shot); break;
            case Operation.FenceForgotten forgotten: Power.Find(forgotten.Node)?.RecentAttempts.Remove(forgotten.DecidedAt); break;
            case Operation.NodeProvedDown { Proof: DownProof.Watchdog } reset when IsMissingSince(reset.Node, reset.AbsenceId): NoteReset(reset.Node); break;
            case Operation.NodeProvedDown off when IsMissingSince(off.Node, off.AbsenceId): Confirm(off.Node, off.IsPermanent); break;
            case Operation.PoweredOn on when Power.Find(on.Node) is { } machine: (machine.IsPowerOnPending, machine.IsBooting) = (false, !Members.ContainsKey(on.Node)); break;
            case Operation.PowerCommand power:
                SwitchPower(power);
                AwaitDisks();   // an operator's word
                break;
            case Operation.WatchdogChanged guarded:
                Members[sender] = Members[sender] with { Watchdog = guarded.Milliseconds };
                Power.GetOrAdd(sender).Watchdog = guarded.Milliseconds;
                break;
            case Operation.StopFailed stuck when Find(stuck.Name) is { } entry && entry.Owner == sender && entry.StartNumber == stuck.StartNumber: entry.CannotEnd = true; break;
            case Operation.LocksWaiting locks: Members[sender] = Members[sender] with { LocksWait = locks.AreWaiting }; break;
            default: break;
        }
    }

    private void Shoot(NodeId sender, Operation.FenceDecided shoot)
    {
        if (Power.FenceOperation is not null) return;
        var machine = Power.Find(shoot.Node);
        if (machine is not { IsWantedOff: true } && !HasShotsLeft(machine) && !shoot.HasBegun) return;
        var isInTime = shoot.AbsenceId == 0 ? _going.Contains(shoot.Node) && HasGivenBack(shoot.Node) : (IsClear || IsParted) && IsMissingSince(shoot.Node, shoot.AbsenceId) && !_confirmedDown.Contains(shoot.Node);
        if (!isInTime && !shoot.HasBegun) return;   // whether it is needed the sender has judged, by what quorum says: that may have changed here already
        Power.FenceOperation = new FenceOperation(sender, shoot.Node, shoot.AbsenceId, Now, shoot.Milliseconds, shoot.StaysOff);
        AwaitDisks();
    }

    private void EndShot(Operation.FenceFinished done)
    {
        var shot = Power.FenceOperation!;   // it was found by it
        Power.FenceOperation = !done.HasBegun || done.Answer == PowerStatus.Off ? null : shot with { HasFailed = true };
        if (!done.HasBegun) return;
        if (done.Answer != PowerStatus.Off)
        {
            NoteFailure(shot, done.Reason);
            return;
        }

        NoteOutcome(shot, done.Reason);
        var isConfirmed = IsMissingSince(shot.Node, shot.AbsenceId);
        NoteToComeBack(shot.Node, !shot.StaysOff && !(isConfirmed && done.IsPermanent));
        if (isConfirmed) Confirm(shot.Node, done.IsPermanent);
    }

    /// <summary>Nothing of it is under way any more, and nobody knows that the machine is off: it may be, and is then switched on again.</summary>
    private void EndShot(FenceOperation shot)
    {
        Power.FenceOperation = null;
        if (!shot.HasFailed) NoteFailure(shot, $"node {shot.Executor} did not say in time how it ended");
        NoteToComeBack(shot.Node, !shot.StaysOff);
    }

    /// <summary>Once a shot: an operator hears of it and may ask again at once, while the rest of its time still runs.</summary>
    private void NoteFailure(FenceOperation shot, string reason)
    {
        NoteOutcome(shot, reason);
        Power.GetOrAdd(shot.Node).IsWantedOff = false;
    }

    private void NoteOutcome(FenceOperation shot, string outcome)
    {
        var machine = Power.GetOrAdd(shot.Node);
        machine.RecentAttempts.Add(shot.DecidedAt);
        machine.Outcome = outcome;
    }

    private void NoteToComeBack(NodeId node, bool isToComeBack)
    {
        var machine = Power.GetOrAdd(node);
        (machine.IsPowerOnPending, machine.Incarnation) = (isToComeBack, Members.TryGetValue(node, out var facts) ? facts.Incarnation : 0);
    }

    private bool IsMissingSince(NodeId node, ulong since) => since != 0 && !Members.ContainsKey(node) && since == MissingSince(node);

    /// <summary>It goes by its own will: whoever switches it off after that wants it off. By older rules the cluster switched it on again where an attempt to switch it off had failed before.</summary>
    private void NoteLeft(NodeId node)
    {
        var machine = Power.GetOrAdd(node);
        machine.HasLeftCleanly = true;
        if (Rules >= ProtocolVersions.V3) machine.IsPowerOnPending = false;
    }

    /// <summary>An operator's word about the power of a machine. What was known of it may have changed since: the devices of one that is missing are asked anew. By older rules nobody asked again whether one was off that had been before.</summary>
    private void SwitchPower(Operation.PowerCommand power)
    {
        var machine = Power.GetOrAdd(power.Node);
        machine.IsWantedOff = !power.IsOn;
        if (Rules >= ProtocolVersions.V3) machine.IsBooting = false;
        if (Rules >= ProtocolVersions.V3 && !power.IsOn) _confirmedDown.Remove(power.Node);
        NoteToComeBack(power.Node, power.IsOn && !Members.ContainsKey(power.Node));
    }

    /// <summary>A view begins: who is here with another run of its daemon is on, and what was said of its power is void.</summary>
    private void NotePower()
    {
        if (Rules < PowerRules) return;
        foreach (var (node, facts) in Members)
        {
            if (Power.Find(node) is null && facts.Watchdog == 0) continue;
            var machine = Power.GetOrAdd(node);
            if (facts.Keeper != KeeperState.Starting) machine.Watchdog = facts.Watchdog;   // else the keeper of an earlier daemon goes on, and feeds it
            (machine.IsClear, machine.HasLeftCleanly, machine.IsBooting) = (false, facts.IsLeaving, false);
            if (machine.Incarnation != facts.Incarnation) (machine.IsWantedOff, machine.IsPowerOnPending, machine.Incarnation) = (false, false, 0);
        }

        if (Power.FenceOperation is not null) AwaitDisks();
    }

    private void NoteClearOfMissing()
    {
        foreach (var (node, machine) in Power.Nodes) machine.IsClear |= !Members.ContainsKey(node) && !_away.ContainsKey(node);   // whose daemon is away has a longer lease
    }

    /// <summary>What a keeper starts it also looks at before it feeds the watchdog. Of users' own programs it knows nothing.</summary>
    public static bool IsOfKeeper(LegacyResourceEntry entry) => entry.Spec.Type != ServedByPrograms;

    /// <summary>Its watchdog has reset a missing machine, unless nothing was left there of what its keeper had.</summary>
    private void NoteReset(NodeId node)
    {
        foreach (var entry in _entries.Where(IsOfKeeper)) entry.LostWith.Remove(node);
    }
}
