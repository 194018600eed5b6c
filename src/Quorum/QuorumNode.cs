using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>The quorum state machine of one node. It follows views, exchanges reports in the total order and decides with <see cref="QuorumRule"/>. Single-threaded; performs no I/O.</summary>
/// <remarks>
/// A view that only lost members needs no state exchange, because its members already have the same state. In a view with new members, each member multicasts one report.
/// Quorum is decided when the last report is delivered. That is the same log position on every member, so all reach the same result (invariant I32).
/// Until then quorum can be lost but not gained. See QuorumNode.Changes.cs for changes of the voting configuration.
/// </remarks>
public sealed partial class QuorumNode
{
    private readonly NodeId _self;
    private readonly ulong _boot;
    private readonly SortedDictionary<NodeId, QuorumReport> _reports = [];
    private bool _isFresh;
    private readonly TimeSpan _startWait;
    private bool _waitsForAll;
    private Instant _waitEnds = Instant.Never;
    private bool _hasWaited;
    private View? _view;
    private bool _isInTransition;
    private bool _isSynchronizing;
    private bool _isPrimary;
    private List<PresentNode> _present = [];

    /// <param name="options">The validated options from this node's configuration file.</param>
    /// <param name="boot">The short incarnation id of this daemon run.</param>
    /// <param name="record">The record persisted by an earlier run; null on the first start.</param>
    /// <param name="text">The cluster-wide part of the configuration file; see <see cref="Electorate.Text"/>.</param>
    public QuorumNode(QuorumOptions options, ulong boot, QuorumRecord? record, string text = "")
    {
        _self = options.Self;
        _knowsRules = options.KnowsRules;
        _boot = boot;
        _file = new Electorate(options, text);
        Record = TakeUp(record ?? QuorumRecord.Empty);
        _isFresh = record is null or { Epoch: 0 } || Contradicts(_file, record);
        _waitsForAll = Rules.WaitForAll;
        _startWait = options.StartWait;
        Configuration = new ClusterConfigurationState(InForce, [], [], "") { Nodes = NodesToReach(Record.Pending.Select(terms => terms.Electorate!)) };   // RestoreRecord set the voter sets
        var verdict = QuorumRule.Decide(new QuorumQuestion(Rules, Record, [], false));
        State = Make(null, verdict with { IsQuorate = false, Reason = "this node has not formed a view yet" }, true);
    }

    /// <summary>The current quorum state.</summary>
    public QuorumState State { get; private set; }

    /// <summary>The number of malformed quorum messages that were dropped.</summary>
    public long Malformed { get; private set; }

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline => Earlier(Earlier(_waitEnds, _hasToldGrant ? _grantEnds : _mustBeHeardBy), Earlier(_giveUpAt, _earlierEnds));

    /// <summary>Handles a regular or transitional view at its position in the total order.</summary>
    public void OnView(Instant now, View view, IQuorumEffects effects)
    {
        if (view.Transitional)
        {
            _isInTransition = true;
            NoteWhoComes(view);
            foreach (var member in view.LeftCleanly) _leftCleanly.Add(member.Node);
            return;
        }

        if (_view is null && _startWait > TimeSpan.Zero) _waitEnds = now + _startWait;
        var knowsAll = _view is not null && !_isSynchronizing && view.Joined.Count == 0;
        var wasQuorate = State.IsQuorate;
        BeginLease(view, wasQuorate);
        BeginView(view);
        if (knowsAll)
        {
            _present = [.. _present.Where(node => Contains(view, node.Node)).Select(node => node with { WasQuorate = wasQuorate })];
            Settle(now, effects);
        }
        else BeginExchange(view, wasQuorate, effects);

        TellConfiguration(effects);
        CheckInvariants();
    }

    /// <summary>Handles a quorum message at its position in the total order. Every member counts and drops a malformed message in the same way.</summary>
    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload, IQuorumEffects effects)
    {
        if (_view is null) return;
        var reader = new StateReader(payload);
        var kind = (QuorumMessageKind)reader.Byte();
        var ring = reader.Ring();
        var isUnderstood = kind switch
        {
            QuorumMessageKind.Report => OnReport(now, delivery.Sender, ring, QuorumReport.Read(ref reader, isFull: false), effects),
            QuorumMessageKind.FullReport => OnReport(now, delivery.Sender, ring, QuorumReport.Read(ref reader, isFull: true), effects),
            QuorumMessageKind.ReadFiles => OnReadFiles(ring, ref reader, effects),
            QuorumMessageKind.File => OnFile(now, delivery.Sender, ring, ref reader, effects),
            QuorumMessageKind.Propose => OnPropose(now, delivery, ring, ref reader, effects),
            QuorumMessageKind.Acknowledge => OnAcknowledge(now, delivery.Sender, ring, ref reader, effects),
            QuorumMessageKind.Witness => OnWitnessTold(now, delivery.Sender, ring, ref reader, effects),
            QuorumMessageKind.WitnessTerms => OnWitnessTermsTold(now, ring, ref reader, effects),
            QuorumMessageKind.Elsewhere when _knowsRules > 0 => OnElsewhereTold(ring, ref reader),
            QuorumMessageKind.Rules when _knowsRules > 0 => OnRulesTold(delivery.Sender, ring, ref reader, effects),
            _ => false,
        };
        if (!isUnderstood) Malformed++;
        TellConfiguration(effects);
        CheckInvariants();
    }

    /// <summary>Handles expired timers. Early or repeated calls have no effect.</summary>
    public void OnTick(Instant now, IQuorumEffects effects)
    {
        EndGrant(now, effects);
        if (now >= _mustBeHeardBy)
        {
            _mustBeHeardBy = Instant.Never;
            effects.BeginAnew();
        }

        if (now >= _giveUpAt) GiveUpAbsent(effects);
        if (now >= _earlierEnds) ForgetEarlierLeases(effects);
        if (now < _waitEnds) return;
        (_waitEnds, _hasWaited) = (Instant.Never, true);
        if (_view is not null && !_isSynchronizing && !_isInTransition) EndWait(effects);
    }

    private static Instant Earlier(Instant left, Instant right) => left < right ? left : right;

    private bool IsLive(RingId ring) => _view is not null && ring == _view.Id.Ring;

    private StateWriter Begin(QuorumMessageKind kind)
    {
        var writer = new StateWriter();
        writer.Byte((byte)kind);
        writer.Ring(_view!.Id.Ring); // only called within a view
        return writer;
    }

    private void BeginView(View view)
    {
        _view = view;
        foreach (var gone in _files.Keys.Where(node => !Contains(view, node)).ToList()) _files.Remove(gone);
        _isInTransition = _isSynchronizing = _isPrimary = _raisesRules = false;
        _reports.Clear();
        ForgetWitness();
        _saidDown.Clear();
        _toldFile = null;
        _giveUpAt = Instant.Never;
        ForgetRound();
        _leftCleanly.RemoveWhere(node => Contains(view, node));
    }

    private void BeginExchange(View view, bool wasQuorate, IQuorumEffects effects)
    {
        _isSynchronizing = true;
        SayRules(effects);
        var report = new QuorumReport(_waitsForAll, wasQuorate, _isFresh, _beforeFounding ?? Record) { File = _file };
        var full = Begin(QuorumMessageKind.FullReport);
        report.WriteFull(full);
        effects.Submit(full.ToArray());
        if (HasOlderPeers && Record.RulesNumber == 0)
        {
            var plain = Begin(QuorumMessageKind.Report);
            report.Write(plain);
            effects.Submit(plain.ToArray());
        }

        // Local state is enough to detect that quorum is lost. Gaining quorum requires the reports of all members.
        PresentNode[] present = [.. view.Members.Select(member => new PresentNode(member.Node, false, wasQuorate, false))];
        var verdict = QuorumRule.Decide(new QuorumQuestion(Rules, Record, present, false) { InFiles = InFiles });
        if (wasQuorate && !verdict.IsQuorate) Show(Make(view, verdict, true), effects);
        else State = State with { IsSynchronizing = true, Outdated = [], RulesAwait = [] };
    }

    private bool OnReport(Instant now, NodeId sender, RingId ring, QuorumReport? report, IQuorumEffects effects)
    {
        if (report is null || report.Record.RulesNumber > _knowsRules) return false;   // a release without that protocol version could not parse the report either
        if (!IsLive(ring) || !_isSynchronizing || _isInTransition || IsOutdated) return true;
        if (!_reports.TryAdd(sender, report) || _reports.Count < _view!.Members.Count) return true;
        _isSynchronizing = false;
        var record = QuorumReport.Merge(_reports.Values);
        _present = [.. _reports.Select(pair => new PresentNode(pair.Key, pair.Value.WaitsForAll, pair.Value.WasQuorate, pair.Value.IsFresh, _rulesKnown.GetValueOrDefault(pair.Key) < record.RulesNumber) { Grant = pair.Value.Record.Grant, Unmet = pair.Value.Record.Unmet })];
        foreach (var (node, said) in _reports)
        {
            if (said.File is { } file) _files[node] = new MemberFile(node, file, "", 0);
        }

        Adopt(now, record, effects);
        Settle(now, effects);
        return true;
    }

    /// <summary>Decides quorum and resumes outstanding work. Called once all members of the view have the same state.</summary>
    private void Settle(Instant now, IQuorumEffects effects)
    {
        Decide(now, effects);
        SendFile(effects);
        SendOwnChanges(effects);
        EndWait(effects);
        StartWork(now, effects);
    }

    private void Decide(Instant now, IQuorumEffects effects)
    {
        var verdict = Verdict(Record);
        if (verdict.IsQuorate)
        {
            if (!_isPrimary) BecomePrimary(effects);
            NoteGrant(effects);
            verdict = Verdict(Record);
            Invariant.Holds(verdict.IsQuorate, "QUORUM-2", $"{verdict.Votes} of {verdict.Expected} votes, needed {verdict.Needed}");
            NoteHighest(effects);
        }

        if (_isPrimary && !verdict.IsQuorate) ForgetWork();   // a change started with the witness's votes must not commit without them; it stays pending
        _isPrimary = verdict.IsQuorate;
        _restsOnWitness = _isPrimary && _granted.Count > 0 && !IsQuorateWithoutWitness(Record);
        SettleLease(now, _view!, _isPrimary); // decided only within a view
        ArmGivingUp(now);
        Show(Make(_view, verdict, false), effects);
    }

    /// <summary>The input of the current quorum decision. Pass a modified copy to <see cref="QuorumRule.Decide"/> to evaluate a different membership.</summary>
    public QuorumQuestion Question => new(Rules, Record, _present, _granted.Count > 0) { InFiles = InFiles, GrantedTo = [.. _granted] };

    private QuorumVerdict Verdict(QuorumRecord record) => QuorumRule.Decide(new QuorumQuestion(Rules, record, _present, _granted.Count > 0) { InFiles = InFiles });

    /// <summary>Makes this view primary and persists the new epoch. Every member has now been in a primary view, so none is fresh or waits for all any longer.</summary>
    private void BecomePrimary(IQuorumEffects effects)
    {
        var record = WithPast(Record);
        _waitsForAll = _isFresh = false;
        _beforeFounding = null;
        _present = [.. _present.Select(node => node with { WaitsForAll = false, IsFresh = false })];
        Persist(record with { Epoch = record.Epoch + 1, Members = [.. _present.Select(node => node.Node)] }, effects);
        SharePast();
    }

    private void NoteHighest(IQuorumEffects effects)
    {
        if (!Rules.TrackExpectedVotes) return;

        // Let a pending change complete first. It was agreed under fewer expected votes and might never reach quorum under more. Nodes without protocol versions do not wait, so if one is present no member waits.
        if (Record.Pending.Count > 0 && _present.All(node => _rulesKnown.GetValueOrDefault(node.Node) > 0)) return;
        var expected = QuorumRule.ExpectedUnder(Rules, Record.Terms, Record.HighestExpected);
        if (expected > Record.HighestExpected) Persist(Record with { HighestExpected = expected }, effects);
    }

    private void Adopt(Instant now, QuorumRecord record, IQuorumEffects effects)
    {
        // A voter set taken from the files is provisional. It is left out of later reports until it has been active in a primary view.
        _beforeFounding = record.Terms.Electorate is null ? record : null;
        record = QuorumReport.Found(record with { Grant = Record.Grant, Unmet = Record.Unmet }, _files.Values.Select(member => member.File).DefaultIfEmpty(_file));

        // A node must not persist a record before it has been in a primary view. After a restart it would be mistaken for a node that has kept its state.
        if (_isFresh) Record = record;
        else if (!IsSame(record, Record)) Persist(record, effects);
        NoteEarlierLeases(now);
    }

    // A fresh node also persists what is agreed, but with epoch 0, so it is still fresh after a restart. It was in no primary view, so others must not rely on its record.
    private void Persist(QuorumRecord record, IQuorumEffects effects)
    {
        Record = record;
        effects.Persist(_isFresh ? record with { Epoch = 0 } : record);
    }

    private static bool IsSame(QuorumRecord left, QuorumRecord right) =>
        left.Epoch == right.Epoch && left.HighestExpected == right.HighestExpected && left.Earlier == right.Earlier && left.Grant == right.Grant && left.Unmet.SequenceEqual(right.Unmet) && left.Members.SequenceEqual(right.Members)
        && left.Terms.IsSame(right.Terms) && left.Pending.Count == right.Pending.Count
        && left.Pending.Zip(right.Pending).All(pair => pair.First.IsSame(pair.Second));

    private QuorumState Make(View? view, QuorumVerdict verdict, bool isSynchronizing) => new(
        view,
        verdict.IsQuorate,
        verdict.Votes,
        verdict.Needed,
        verdict.Expected,
        verdict.Reason,
        [.. Rules.Voters.Select(voter => new QuorumMember(voter.Node, Record.Terms.VotesOf(voter), view is not null && Contains(view, voter.Node)))],
        Record.Epoch,
        isSynchronizing,
        _granted.Count > 0,
        verdict.Flags)
    {
        Lease = verdict.IsQuorate ? _lease : null,
        GrantedTo = [.. _granted],
        Grant = _grant,
        LeastEra = _leastEra,
        WaitsBy = LongestLeases,
        RulesNumber = Record.Terms.RulesNumber,
        AreRulesComing = !_raisesRules && Record.RulesNumber > Record.Terms.RulesNumber,
        Outdated = isSynchronizing ? [] : [.. _present.Where(static node => node.IsOutdated).Select(static node => node.Node)],
        HasUnawareMember = !isSynchronizing && _present.Exists(node => node is { IsOutdated: true, WasQuorate: true } && !_rulesKnown.ContainsKey(node.Node)),
        RulesAwait = isSynchronizing ? [] : RulesAwait(view),
        QuorateAlone = QuorateAlone,
        MayHaveActed = verdict.IsQuorate ? Record.Unmet : [],
    };

    private void Show(QuorumState state, IQuorumEffects effects)
    {
        var isSame = state.View == State.View && state.IsQuorate == State.IsQuorate && state.Epoch == State.Epoch && state.Votes == State.Votes
            && state.Needed == State.Needed && state.Expected == State.Expected && state.Reason == State.Reason && state.IsSynchronizing == State.IsSynchronizing
            && state.Members.SequenceEqual(State.Members) && state.Flags.SequenceEqual(State.Flags)
            && ReferenceEquals(state.Lease, State.Lease) && state.RulesNumber == State.RulesNumber && state.AreRulesComing == State.AreRulesComing && state.Outdated.SequenceEqual(State.Outdated) && state.RulesAwait.SequenceEqual(State.RulesAwait);
        var hasSameDetails = state.WaitsBy == State.WaitsBy && state.Grant == State.Grant && state.LeastEra == State.LeastEra && state.QuorateAlone.SequenceEqual(State.QuorateAlone) && state.MayHaveActed.SequenceEqual(State.MayHaveActed);
        State = state;
        if (!isSame) effects.Changed(state);
        else if (!hasSameDetails) effects.DetailsChanged(state);
    }

    private static bool Contains(View view, NodeId node)
    {
        foreach (var member in view.Members)
        {
            if (member.Node == node) return true;
        }

        return false;
    }

    private void CheckInvariants()
    {
        if (_view is null || _isSynchronizing || _isInTransition) return;
        Invariant.Holds(_present.Count == _view.Members.Count, "QUORUM-1", $"{_present.Count} of {_view.Members.Count} members");
        Invariant.Holds(State.View == _view && State.IsQuorate == _isPrimary, "QUORUM-3", $"quorate {State.IsQuorate}, primary {_isPrimary}");
    }
}
