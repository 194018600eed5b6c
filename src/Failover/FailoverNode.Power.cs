using Membership.Links;
using Membership.Replication;

namespace Membership.Failover;

/// <content>
/// <para>What this node does so that a machine is certainly off. Its devices are asked first, by whoever can: "off" ends the waiting by itself. A machine that is on is switched off only for what must never run twice.</para>
/// <para>Who was started behind a cut does not shoot: else each one that was shot would come back and shoot the healthy owner, in turn for ever. And of a pair in mode two-node each has turns of its own (<see cref="FencingTurn"/>).</para>
/// </content>
public sealed partial class FailoverNode
{
    /// <summary>Members act one after the other: the next one where the first has not settled it in this time.</summary>
    private static readonly TimeSpan MemberTime = TimeSpan.FromSeconds(5);

    /// <summary>A side with most of the nodes' own votes may switch off whom it has never met when it has been there for so long: whoever was started with it has had time to come.</summary>
    private static readonly TimeSpan StrangersComeWithin = TimeSpan.FromMinutes(2);

    /// <summary>A daemon that died is back in this time. Where nothing waits, as at the healthy owner of a pair, its machine is left alone for so long.</summary>
    private static readonly TimeSpan RestartTime = TimeSpan.FromSeconds(3);

    /// <summary>After its start a node has other things to do first, and some devices speak to one at a time only.</summary>
    private static readonly TimeSpan FirstCheckAfter = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan CheckEvery = TimeSpan.FromHours(1);
    private static readonly TimeSpan CheckAgainAfter = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan ShotsCountFor = TimeSpan.FromHours(1);

    private readonly SortedDictionary<NodeId, FenceTargetTracker> _errands = [];
    private readonly HashSet<NodeId> _met = [];   // in a view, by this run of the daemon
    private readonly PartitionTimes _cuts = new();
    private FencingPlan _plan = FencingPlan.None;
    private FenceCapability[] _means = [];
    private Instant? _began;
    private Instant _nextErrand = Instant.Never;
    private LogPosition _ownShot;          // decided by this run of the daemon, and not ended yet
    private Instant? _ownShotUntil;  // null: it was not looked at yet
    private bool _hasBegunShot;      // its keeper has the order
    private Operation.FenceDecided? _begunShot;   // the same; null: the tables have how it ended
    private bool _owesShot;          // this view does not know of it
    private ulong _lastOrder;
    private uint _watchdog;
    private bool _locksWait;
    private bool _owesMeans;         // the others have not heard it in this view, or since it changed
    private bool _owesPower;
    private bool _isWatchdogSaid;    // in this view

    /// <summary>This node's file says this of the power of machines.</summary>
    public void OnFencingPlan(FencingPlan plan) => (_plan, _hasChanged) = (plan, true);

    /// <summary>A watchdog resets this machine so long after its last feed; zero: none that counts. Said before the keeper gets anything, and before it is disarmed.</summary>
    public void OnWatchdog(TimeSpan time)
    {
        var milliseconds = time < FencingOperationCodec.WatchdogMax ? (uint)time.TotalMilliseconds : 0;   // a machine that resets later helps nobody
        if (milliseconds != _watchdog) (_watchdog, _owesPower, _hasChanged) = (milliseconds, true, true);
    }

    /// <summary>The others do not count on a watchdog that is not armed, or waits for longer than they believe. Until then nothing exclusive starts here.</summary>
    private bool IsWatchdogKnown => _table.Power.Find(_self) is not { Watchdog: > 0 and var known } || (_watchdog > 0 && _watchdog <= known);

    /// <summary>A program here has waited for long for a lock that a missing machine may have; or none does any more.</summary>
    public void OnLocksWait(bool areWaiting)
    {
        if (areWaiting != _locksWait) (_locksWait, _owesPower, _hasChanged) = (areWaiting, true, true);
    }

    /// <summary>The answer to an order: from the keeper, or for one that does not answer.</summary>
    public void OnFenceResult(Instant now, ulong number, PowerStatus answer, string reason, IFailoverEffects effects)
    {
        if (_errands.Values.FirstOrDefault(errand => errand.Order?.Number == number) is { } errand) Take(now, errand, answer, reason, effects);
    }

    /// <summary>An operator had the devices of a machine asked, and this is what they said.</summary>
    public void OnPowerStatusQueried(Instant now, NodeId node, PowerStatus answer, string reason)
    {
        if (_errands.TryGetValue(node, out var errand)) errand.Hear(answer, reason, now, LeavesWithin(node));
        _hasChanged = true;
    }

    private void LookAtPower(Instant now, IFailoverEffects effects)
    {
        _began ??= now;
        ReadPlan(now);
        NoteMissing(now);
        _nextErrand = Instant.Never;
        foreach (var errand in _errands.Values)
        {
            if (errand.Order is not null && errand.Next <= now) Take(now, errand, PowerStatus.Unknown, "the keeper did not answer in time", effects);
            if (errand.Order is null) GoOn(now, errand, effects);
            if (errand.Next < _nextErrand) _nextErrand = errand.Next;
        }

        SayPower(now, effects);
    }

    private void ReadPlan(Instant now)
    {
        foreach (var errand in _errands.Values.ToArray())
        {
            if (errand.Order is null && !_plan.Devices.Contains(errand.Target)) _errands.Remove(errand.Target.Node);
        }

        var rank = 1 + _plan.Devices.Count(target => target.Node < _self);   // node ids may be as high as 65535
        foreach (var target in _plan.Devices)
        {
            if (target.Node != _self) _errands.TryAdd(target.Node, new FenceTargetTracker(target, now + FirstCheckAfter + (MemberTime * rank)));
        }
    }

    /// <summary>Also of machines without devices: the file may get some behind the cut.</summary>
    private void NoteMissing(Instant now)
    {
        if (!_isLive || _plan == FencingPlan.None) return;
        foreach (var node in _met.Union(_errands.Keys)) _cuts.Note(node, !_table.Members.ContainsKey(node), now, _plan);
        foreach (var errand in _errands.Values.Where(errand => !_table.Members.ContainsKey(errand.Target.Node))) errand.NoteMissing();
    }

    /// <summary>Nothing is under way about this machine: what is needed next.</summary>
    private void GoOn(Instant now, FenceTargetTracker errand, IFailoverEffects effects)
    {
        var node = errand.Target.Node;
        var canDecide = _isLive && !_isSuspended;
        if (canDecide && _table.Power.FenceOperation is { HasFailed: false } shot && IsOwn(shot))
        {
            if (shot.Node == node && !_hasBegunShot) BeginShot(now, errand, shot, effects);
            errand.Rest(now);
            return;
        }

        var need = canDecide ? _table.NeedOf(node) : FencingNeed.Nothing;
        var absence = AbsenceOf(node);
        if (need != errand.Need || absence != errand.Absence) Begin(now, errand, need, absence);   // while the last order was under way it may have come and gone again
        else if (need == FencingNeed.Off && errand.Turn == FencingTurn.None) errand.Allow(TurnOf(now, errand));   // who has not met it may act later
        if (errand.IsOn && _table.CanBeShot(node) && DoOthersGoOnWithout(node) && errand.Turn.LeftAt(now) > TimeSpan.Zero)
        {
            errand.Decide(now);
            Say(new Operation.FenceDecided(node, errand.Since, (uint)ShotTime(errand.Target).TotalMilliseconds, errand.Target.StaysOff), effects);
        }
        else if (errand.Next <= now && _keeper == KeeperState.Answering && !_isKeeperAway) Give(now, errand, errand.NextDeed, errand.Target.OffWithin, effects);
        else if (errand.Next <= now) Hear(now, errand, PowerStatus.Unknown, "the keeper does not answer");
    }

    private void Begin(Instant now, FenceTargetTracker errand, FencingNeed need, ulong absence)
    {
        var node = errand.Target.Node;
        var others = _table.MeansFor(node).TakeWhile(means => means.Member != _self).Count();
        var isUrgent = need != FencingNeed.Off || _table.Members.ContainsKey(node) || _table.Power.Find(node) is { IsWantedOff: true } || _table.IsAwaited(node);
        errand.Begin(need, absence, need == FencingNeed.Nothing ? now + (errand.Answers ? CheckEvery : FirstCheckAfter) : now + (MemberTime * others) + (isUrgent ? TimeSpan.Zero : RestartTime), need == FencingNeed.Off ? TurnOf(now, errand) : FencingTurn.None);
    }

    private void Give(Instant now, FenceTargetTracker errand, FenceAction deed, TimeSpan within, IFailoverEffects effects)
    {
        var node = errand.Target.Node;
        var isUrgent = errand.Need is FencingNeed.Off or FencingNeed.Status && !_table.Members.ContainsKey(node);
        var order = new FenceOrder(++_lastOrder, node, deed, within) { IsUrgent = isUrgent };
        errand.Give(order, AbsenceOf(node), now);
        effects.RunFenceOrder(order);
    }

    /// <summary>Names the absence that an answer is about; 0: it is here.</summary>
    private ulong AbsenceOf(NodeId node) => _table.Members.ContainsKey(node) ? 0 : _table.MissingSince(node);

    private void Take(Instant now, FenceTargetTracker errand, PowerStatus answer, string reason, IFailoverEffects effects)
    {
        var (target, deed) = (errand.Target, errand.Order!.Action);   // not null: this is its answer
        Hear(now, errand, answer, reason);
        _hasChanged = true;
        switch (deed, answer)
        {
            case (FenceAction.PowerOff, _):
                Say(new Operation.FenceFinished(_ownShot, true, answer, IsForGood(target.Node), errand.Said), effects);
                break;
            case (FenceAction.QueryStatus or FenceAction.PowerOn, PowerStatus.On) when errand.Need == FencingNeed.On: Say(new Operation.PoweredOn(target.Node), effects); break;
            case (FenceAction.QueryStatus, PowerStatus.Off) when errand.Need == FencingNeed.On: Give(now, errand, FenceAction.PowerOn, target.OffWithin, effects); break;
            case (FenceAction.QueryStatus, _) when errand.AreWrong: break;
            case (FenceAction.QueryStatus, PowerStatus.Off) when IsForGood(target.Node): errand.HoldOff(); break;
            case (FenceAction.QueryStatus, PowerStatus.Off) when errand.Need != FencingNeed.Nothing && errand.Since != 0:
                Say(new Operation.NodeProvedDown(target.Node, errand.Since, DownProof.Devices, false), effects);
                break;
            default: break;
        }
    }

    private void Hear(Instant now, FenceTargetTracker errand, PowerStatus answer, string reason)
    {
        errand.Hear(answer, reason, now, LeavesWithin(errand.Target.Node));
        errand.Take(answer, now, errand.Answers ? CheckEvery : CheckAgainAfter);
    }

    /// <summary>A member that has lost its power is out of the view after this time. Null: it is no member, or nobody can say.</summary>
    private TimeSpan? LeavesWithin(NodeId node) =>
        _isLive && !_isSuspended && _table.Members.ContainsKey(node) && _table.Verdict is { } verdict ? verdict.LongestLeases.Lease + MemberTime : null;

    /// <summary>From the decision on: as long again as the devices may take, for the disks that have to know of it.</summary>
    private static TimeSpan ShotTime(FenceTarget target) => target.OffWithin * 2;

    /// <summary>The keeper begins when nobody who could act next is without the word, and only where it can end in time. A machine that has come back by then, or that nobody needs off any more, is left alone.</summary>
    private void BeginShot(Instant now, FenceTargetTracker errand, FenceOperation shot, IFailoverEffects effects)
    {
        _ownShotUntil ??= now + ShotTime(errand.Target);
        var within = errand.Turn.LeftAt(now);
        if ((shot.AbsenceId != 0 && _table.Members.ContainsKey(shot.Node)) || !_table.IsNeeded(shot) || !DoOthersGoOnWithout(shot.Node) || within == TimeSpan.Zero || now + within > _ownShotUntil)
        {
            Say(new Operation.FenceFinished(shot.DecidedAt, false, PowerStatus.Unknown, false, ""), effects);
            _ownShot = default;
        }
        else if (_keeper == KeeperState.Answering && !_isKeeperAway && _table.IsKept(_self, shot.DecidedAt))
        {
            _hasBegunShot = true;
            _begunShot = new Operation.FenceDecided(shot.Node, shot.AbsenceId, shot.Milliseconds, shot.StaysOff) { HasBegun = true };
            Give(now, errand, FenceAction.PowerOff, within, effects);
        }
    }

    /// <summary>An own word took its place in the order.</summary>
    private void NoteShot(Operation own)
    {
        if (own is Operation.FenceDecided shoot && _table.Power.FenceOperation is { } shot && shot.DecidedAt == _place) (_ownShot, _ownShotUntil, _hasBegunShot) = (shot.DecidedAt, null, shoot.HasBegun);
    }

    /// <summary>Two sides may have decided something at the same place, each in an order of its own.</summary>
    private bool IsOwn(FenceOperation? shot) => shot is not null && shot.Executor == _self && shot.DecidedAt == _ownShot;

    /// <summary>Of two sides that meet one table goes on, and that may be the one that knows nothing of what this node's keeper has begun: nobody would switch that machine on again.</summary>
    private void NoteShotOfView()
    {
        if (_begunShot is { } begun && _table.Power.Find(begun.Node)?.RecentAttempts.Contains(_ownShot) == true) _begunShot = null;   // others know how it ended
        _owesShot = _begunShot is not null && !IsOwn(_table.Power.FenceOperation);
    }

    private void SayShotAgain(IFailoverEffects effects)
    {
        if (!_owesShot || _table.Power.FenceOperation is not null) return;
        _owesShot = false;
        Say(_begunShot!, effects);   // not null: it is owed
    }

    /// <summary>Only earlier terms let this missing node be quorate alone: it has to stay off until it can reach the others.</summary>
    private bool IsForGood(NodeId node) => _table.Verdict is { } verdict && verdict.NodesQuorateAlone.Contains(node) && !verdict.Flags.Contains("two-node");

    /// <summary>A stop that fails is worth the machine of a member, not the quorum of the others: without it they would run nothing, and nobody would switch that machine on again. What an operator wants off he has seen.</summary>
    private bool DoOthersGoOnWithout(NodeId node)
    {
        if (!_table.Members.ContainsKey(node) || _table.Power.Find(node) is { IsWantedOff: true }) return true;
        if (_table.Verdict is not { } verdict) return false;
        var votes = verdict.Members.Where(member => member.IsPresent && member.Node == node).Aggregate(0UL, static (sum, member) => sum + member.Votes);
        return verdict.Votes >= verdict.Needed + votes;
    }

    private bool MayShoot(Instant now, NodeId node) => _met.Contains(node) || (HasMostVotes && now >= _began + StrangersComeWithin);

    private bool HasMostVotes
    {
        get
        {
            var members = _table.Verdict?.Members ?? [];
            return members.Where(static member => member.IsPresent).Sum(static member => (decimal)member.Votes) * 2 > members.Sum(static member => (decimal)member.Votes);
        }
    }

    private FencingTurn TurnOf(Instant now, FenceTargetTracker errand)
    {
        var (node, whole) = (errand.Target.Node, new FencingTurn(now, errand.Target.OffWithin, TimeSpan.Zero));
        if (_table.Members.ContainsKey(node) || _table.Power.Find(node) is { IsWantedOff: true }) return whole;
        if (!MayShoot(now, node) || _table.Verdict is not { } verdict) return FencingTurn.None;
        if (!verdict.NodesQuorateAlone.Contains(node)) return verdict.PossiblyActiveAbsentNodes.Contains(node) ? whole with { From = now + _plan.Delay } : whole;   // it may have decided the same about this machine, in a view of its own
        return _cuts.TurnOfPair(node, _table.TurnOfPair(_self, node), errand.Target.OffWithin);
    }

    /// <summary>Whether a member may be switched off depends on the votes of this view, so that who reported it has to say it again.</summary>
    private static FenceCapability[] JudgedAnew(IEnumerable<FenceCapability> reported, IReadOnlyList<ReplicaMember> members) =>
        [.. reported.Select(means => means with { MayFence = means.MayFence && members.All(member => member.Node != means.Node) })];

    private void OwePower() => (_owesMeans, _owesPower) = (_means.Length > 0, _watchdog > 0 || _locksWait);

    /// <summary>What the others have to know. In a new view the reports say it.</summary>
    private void SayPower(Instant now, IFailoverEffects effects)
    {
        FenceCapability[] means = [.. _errands.Values.Select(errand => new FenceCapability(errand.Target.Node, MayShoot(now, errand.Target.Node) && DoOthersGoOnWithout(errand.Target.Node), errand.Answers, errand.Said))];
        _owesMeans |= !means.SequenceEqual(_means);
        _means = means;
        if (!_isLive || _table.Rules < LegacyResourceTable.PowerRules) return;
        SayShotAgain(effects);
        if (_keeper == KeeperState.Answering && !_isWatchdogSaid && !IsWatchdogKnown) _owesPower = true;   // an earlier daemon of this machine had said otherwise
        if (_owesMeans) Say(new Operation.FenceCapabilities(means), effects);
        if (_owesPower) Say(new Operation.WatchdogChanged(_watchdog), effects);
        if (_owesPower) Say(new Operation.LocksWaiting(_locksWait), effects);
        _isWatchdogSaid |= _owesPower;
        _owesMeans = _owesPower = false;
    }

    /// <summary>What a member says on behalf of all when its time has come.</summary>
    private IEnumerable<(Operation Word, TimeSpan After)> PowerReminders(bool isFirst)
    {
        if (_table.Power.FenceOperation is { } shot) yield return (new Operation.FenceExpired(shot.DecidedAt), ReplicationOptions.GetLeaseExpiryWait(TimeSpan.FromMilliseconds(shot.Milliseconds)));
        if (!isFirst) yield break;
        foreach (var (node, machine) in _table.Power.Nodes)
        {
            foreach (var place in machine.RecentAttempts) yield return (new Operation.FenceForgotten(node, place), ShotsCountFor);
            if (_table.ResetAfter(node) is { } reset) yield return (new Operation.NodeProvedDown(node, _table.MissingSince(node), DownProof.Watchdog, false), reset);
        }
    }
}
