using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>
/// The quorum state machine of one node. It follows views, exchanges reports in the total order and decides with <see cref="QuorumRule"/>.
/// Single-threaded; performs no I/O.
/// </summary>
/// <remarks>
/// A view that only lost members needs no state exchange, because its members already have the same state. In a view with new members, each
/// member multicasts one report. Quorum is decided when the last report is delivered. That is the same log position on every member, so all
/// reach the same result (invariant I32). Until then quorum can be lost but not gained. See QuorumNode.Changes.cs for changes of the voting
/// configuration.
/// </remarks>
public sealed partial class QuorumNode
{
    private readonly NodeId _self;
    private readonly ulong _incarnation;
    private readonly SortedDictionary<NodeId, QuorumReport> _reports = [];
    private bool _isFresh;
    private readonly TimeSpan _waitForAllTimeout;
    private bool _waitsForAll;
    private Instant _waitForAllEndsAt = Instant.Never;
    private bool _hasWaitForAllTimedOut;
    private Instant _decidedAt;
    private View? _view;
    private bool _isInTransitionalView;
    private bool _isSynchronizing;
    private bool _isPrimary;
    private List<PresentNode> _presentNodes = [];

    /// <param name="options">The validated options from this node's configuration file.</param>
    /// <param name="incarnation">The short incarnation id of this daemon run.</param>
    /// <param name="record">The record persisted by an earlier run; null on the first start.</param>
    /// <param name="text">The cluster-wide part of the configuration file; see <see cref="VoterSet.ClusterConfigurationText"/>.</param>
    public QuorumNode(QuorumOptions options, ulong incarnation, QuorumRecord? record, string text = "")
    {
        _self = options.Self;
        (_oldestProtocolVersion, _supportedProtocolVersion) = (options.OldestProtocolVersion, options.SupportedProtocolVersion);
        _incarnation = incarnation;
        _localFileVoterSet = new VoterSet(options, text);
        Record = RestoreRecord(record ?? QuorumRecord.Empty);
        _isFresh = record is null or { Epoch: 0 } || FileContradictsRecord(_localFileVoterSet, record);
        _waitsForAll = ActiveOptions.WaitForAll;
        _waitForAllTimeout = options.WaitForAllTimeout;
        // RestoreRecord set the voter sets.
        Configuration = new ClusterConfigurationState(ActiveVoterSet, [], [], "")
        {
            RequiredNodes = NodesToReach(Record.Pending.Select(voting => voting.VoterSet!)),
        };
        var decision = QuorumRule.Decide(new QuorumInput(ActiveOptions, Record, [], false));
        State = CreateState(null, decision with { IsQuorate = false, Explanation = "this node has not formed a view yet" }, true);
    }

    /// <summary>Exempts this daemon from wait-for-all, because it continues one that was quorate. Call it before the first view.</summary>
    public void InheritQuorum() => _waitsForAll = false;

    /// <summary>The current quorum state.</summary>
    public QuorumState State { get; private set; }

    /// <summary>The promises that this node has given. The wait for earlier leases covers those of an earlier daemon anyway.</summary>
    public PromiseLedger Promises { get; } = new(startedAt: default);

    /// <summary>The number of the committed voting configuration.</summary>
    public ulong CommittedVotingNumber => Record.Voting.Number;

    /// <summary>The number of malformed quorum messages that were dropped.</summary>
    public long MalformedCount { get; private set; }

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline =>
        Min(
            Min(_waitForAllEndsAt, _hasAnnouncedGrant ? _grantExpiresAt : _grantWithdrawalDeadline),
            Min(_excludeAbsentAt, _earlierLeasesExpireAt));

    /// <summary>Handles a regular or transitional view at its position in the total order.</summary>
    public void OnView(Instant now, View view, IQuorumEffects effects)
    {
        if (view.IsTransitional)
        {
            _isInTransitionalView = true;
            RecordTransition(view);
            foreach (var member in view.LeftCleanly) _nodesLeftCleanly.Add(member.Node);
            return;
        }

        if (_view is null && _waitForAllTimeout > TimeSpan.Zero) _waitForAllEndsAt = now + _waitForAllTimeout;
        _decidedAt = now;
        var isAlreadySynchronized = _view is not null && !_isSynchronizing && view.Joined.Count == 0;
        var wasQuorate = State.IsQuorate;
        ResetLease(view, wasQuorate);
        BeginView(view);
        if (isAlreadySynchronized)
        {
            _presentNodes =
                [.. _presentNodes.Where(node => Contains(view, node.Node)).Select(node => node with { WasQuorate = wasQuorate })];
            OnStateSynchronized(now, effects);
        }
        else BeginStateExchange(view, wasQuorate, effects);

        PublishConfiguration(effects);
        CheckInvariants();
    }

    /// <summary>
    /// Handles a quorum message at its position in the total order. Every member counts and drops a malformed message in the same way.
    /// </summary>
    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload, IQuorumEffects effects)
    {
        if (_view is null) return;
        var reader = new StateReader(payload);
        var kind = (QuorumMessageKind)reader.ReadByte();
        var ring = reader.ReadRingId();
        var isWellFormed = kind switch
        {
            QuorumMessageKind.Report => OnReport(now, delivery.Sender, ring, QuorumReport.Read(ref reader, FirstReportedFile), effects),
            QuorumMessageKind.ReadFiles => OnReloadRequestMessage(ring, ref reader, effects),
            QuorumMessageKind.File => OnConfigFileMessage(now, delivery.Sender, ring, ref reader, effects),
            QuorumMessageKind.Propose => OnChangeProposed(now, delivery, ring, ref reader, effects),
            QuorumMessageKind.Acknowledge => OnChangeAcknowledged(now, delivery.Sender, ring, ref reader, effects),
            QuorumMessageKind.Witness => OnWitnessMessage(now, delivery.Sender, ring, ref reader, effects),
            QuorumMessageKind.WitnessVotingNumber => OnWitnessVotingNumberMessage(now, ring, ref reader, effects),
            QuorumMessageKind.LastGrantElsewhere => OnLastGrantElsewhereMessage(ring, ref reader),
            QuorumMessageKind.ProtocolVersion => OnProtocolVersionMessage(now, delivery.Sender, ring, ref reader, effects),
            _ => false,
        };
        if (!isWellFormed) MalformedCount++;
        if (!_isSynchronizing) PublishConfiguration(effects);   // once per state exchange, not once per member
        CheckInvariants();
    }

    /// <summary>Handles expired timers. Early or repeated calls have no effect.</summary>
    public void OnTick(Instant now, IQuorumEffects effects)
    {
        WithdrawExpiredGrant(now, effects);
        if (now >= _grantWithdrawalDeadline)
        {
            _grantWithdrawalDeadline = Instant.Never;
            effects.ReformRing();
        }

        if (now >= _excludeAbsentAt) ProposeExcludeAbsent(now, effects);
        if (now >= _earlierLeasesExpireAt) ClearEarlierLeases(effects);
        if (now < _waitForAllEndsAt) return;
        (_waitForAllEndsAt, _hasWaitForAllTimedOut) = (Instant.Never, true);
        if (_view is not null && !_isSynchronizing && !_isInTransitionalView) ProposeEndWaitForAll(effects);
    }

    private static Instant Min(Instant left, Instant right) => left < right ? left : right;

    private VoterSet? FirstReportedFile => _reports.Values.FirstOrDefault()?.FileVoterSet;

    private bool IsCurrentRing(RingId ring) => _view is not null && ring == _view.Id.Ring;

    private StateWriter BeginMessage(QuorumMessageKind kind)
    {
        var writer = new StateWriter();
        writer.WriteByte((byte)kind);
        writer.WriteRingId(_view!.Id.Ring); // only called within a view
        return writer;
    }

    private void BeginView(View view)
    {
        _view = view;
        Promises.OnView(view.Members);
        foreach (var gone in _memberConfigFiles.Keys.Where(node => !Contains(view, node)).ToList()) SetMemberFile(gone, null);
        _isInTransitionalView = _isSynchronizing = _isPrimary = _startedProtocolUpgrade = false;
        _reports.Clear();
        ResetWitnessState();
        _proposedDownConfirmations.Clear();
        PermanentlyDown = [];
        _lastSentConfigFile = null;
        _excludeAbsentAt = Instant.Never;
        DiscardRoundAndProposals();
        _nodesLeftCleanly.RemoveWhere(node => Contains(view, node));
    }

    private void BeginStateExchange(View view, bool wasQuorate, IQuorumEffects effects)
    {
        (_isSynchronizing, IsWithholdingReport) = (true, NeedsConversion);
        AnnounceProtocolVersion(effects);
        if (!IsWithholdingReport) SendReport(wasQuorate, effects);

        // Local state is enough to detect that quorum is lost. Gaining quorum requires the reports of all members.
        PresentNode[] present = [.. view.Members.Select(member => new PresentNode(member.Node, false, wasQuorate, false))];
        var decision = QuorumRule.Decide(
            new QuorumInput(ActiveOptions, Record, present, false) { NodesInConfigurationFiles = NodesInConfigFiles });
        if (wasQuorate && !decision.IsQuorate) PublishState(CreateState(view, decision, true), effects);
        else
            State = State with
            {
                IsSynchronizing = true,
                DecidedAt = _decidedAt,
                OutdatedMembers = [],
                RefusedMembers = [],
                NodesBlockingUpgrade = [],
            };
    }

    private void SendReport(bool wasQuorate, IQuorumEffects effects)
    {
        var writer = BeginMessage(QuorumMessageKind.Report);
        new QuorumReport(_waitsForAll, wasQuorate, _isFresh, _recordBeforeBootstrap ?? Record, _localFileVoterSet).Write(writer);
        effects.Submit(writer.ToArray());
    }

    private bool OnReport(Instant now, NodeId sender, RingId ring, QuorumReport? report, IQuorumEffects effects)
    {
        // A release without that protocol version could not parse the report either.
        if (report is null || report.Record.HighestProtocolVersion > _supportedProtocolVersion) return false;
        if (!IsCurrentRing(ring) || !_isSynchronizing || _isInTransitionalView || IsLocalVersionOutdated) return true;
        if (!_reports.TryAdd(sender, report)) return true;
        ReviewWithheldReport(effects);
        if (_reports.Count < _view!.Members.Count) return true;
        _isSynchronizing = false;
        var record = QuorumReport.Merge(_reports.Values);
        _presentNodes =
        [
            .. _reports.Select(pair =>
                new PresentNode(
                    pair.Key, pair.Value.WaitsForAll, pair.Value.WasQuorate, pair.Value.IsFresh,
                    _memberProtocolVersions.GetValueOrDefault(pair.Key) < record.HighestProtocolVersion)
                    {
                        WitnessGrantNumber = pair.Value.Record.WitnessGrantNumber,
                        UnaccountedNodes = pair.Value.Record.UnaccountedNodes,
                        BlocksQuorum = ActsUnderOlderVersion(pair.Key, pair.Value, record),
                    }),
        ];
        foreach (var (node, each) in _reports) SetMemberFile(node, new MemberConfigurationFile(node, each.FileVoterSet, "", 0));
        AdoptMergedRecord(now, record, effects);
        OnStateSynchronized(now, effects);
        return true;
    }

    /// <summary>Decides quorum and resumes outstanding work. Called once all members of the view have the same state.</summary>
    private void OnStateSynchronized(Instant now, IQuorumEffects effects)
    {
        DecideQuorum(now, effects);
        SendConfigFile(effects);
        ResendLocalChanges(effects);
        ProposeEndWaitForAll(effects);
        StartNextChange(now, effects);
    }

    private void DecideQuorum(Instant now, IQuorumEffects effects)
    {
        _decidedAt = now;
        var decision = EvaluateQuorum(Record);
        if (decision.IsQuorate)
        {
            if (!_isPrimary) BecomePrimary(effects);
            PersistWitnessGrant(effects);
            decision = EvaluateQuorum(Record);
            Invariant.Holds(decision.IsQuorate, "QUORUM-2", $"{decision.Votes} of {decision.Expected} votes, needed {decision.Needed}");
            TrackHighestExpectedVotes(effects);
        }

        // A change started with the witness's votes must not commit without them; it stays pending.
        if (_isPrimary && !decision.IsQuorate) InterruptChangeRound();
        _isPrimary = decision.IsQuorate;
        _dependsOnWitness = _isPrimary && _grantHolders.Count > 0 && !IsQuorateWithoutWitness(Record);
        UpdateLease(now, _view!, _isPrimary); // decided only within a view
        UpdateLastManStandingTimer(now);
        PublishState(CreateState(_view, decision, false), effects);
    }

    /// <summary>
    /// The input of the current quorum decision. Pass a modified copy to <see cref="QuorumRule.Decide"/> to evaluate a different
    /// membership.
    /// </summary>
    public QuorumInput DecisionInput =>
        new(ActiveOptions, Record, _presentNodes, _grantHolders.Count > 0)
        {
            NodesInConfigurationFiles = NodesInConfigFiles,
            WitnessGrantHolders = [.. _grantHolders],
        };

    private QuorumDecision EvaluateQuorum(QuorumRecord record) =>
        QuorumRule.Decide(new QuorumInput(
            ActiveOptions, record, _presentNodes, _grantHolders.Count > 0)
        { NodesInConfigurationFiles = NodesInConfigFiles });

    /// <summary>
    /// Makes this view primary and persists the new epoch. Every member has now been in a primary view, so none is fresh or waits for all
    /// any longer.
    /// </summary>
    private void BecomePrimary(IQuorumEffects effects)
    {
        var record = WithGrantHistory(WithSupportedVersion(Record));
        _waitsForAll = _isFresh = false;
        _recordBeforeBootstrap = null;
        Promises.OnViewBecamePrimary(_view!.Members, Record.NewestVotingNumber);   // decided only within a view
        _presentNodes = [.. _presentNodes.Select(node => node with { WaitsForAll = false, IsFresh = false })];
        PersistRecord(record with { Epoch = record.Epoch + 1, Members = [.. _presentNodes.Select(node => node.Node)] }, effects);
        ShareGrantHistory();
    }

    private void TrackHighestExpectedVotes(IQuorumEffects effects)
    {
        if (!ActiveOptions.TrackExpectedVotes) return;

        // Let a pending change complete first. It was agreed under fewer expected votes and might never reach quorum under more.
        if (Record.Pending.Count > 0) return;
        var expected = QuorumRule.GetExpectedVotes(ActiveOptions, Record.Voting, Record.HighestExpected);
        if (expected > Record.HighestExpected) PersistRecord(Record with { HighestExpected = expected }, effects);
    }

    private void AdoptMergedRecord(Instant now, QuorumRecord record, IQuorumEffects effects)
    {
        // A voter set taken from the files is provisional. It is left out of later reports until it has been active in a primary view.
        _recordBeforeBootstrap = record.Voting.VoterSet is null ? record : null;
        record = QuorumReport.WithVoterSets(
            record with { WitnessGrantNumber = Record.WitnessGrantNumber, UnaccountedNodes = Record.UnaccountedNodes },
            _memberConfigFiles.Values.Select(member => member.File));

        // A node must not persist a record before it has been in a primary view. After a restart it would be mistaken for a node that has
        // kept its state.
        if (_isFresh) Record = record;
        else if (!IsSame(record, Record)) PersistRecord(record, effects);
        StartEarlierLeasesTimer(now);
    }

    // A fresh node also persists what is agreed, but with epoch 0, so it is still fresh after a restart. It was in no primary view, so
    // others must not rely on its record.
    private void PersistRecord(QuorumRecord record, IQuorumEffects effects)
    {
        Record = record;
        effects.Persist(_isFresh ? record with { Epoch = 0 } : record);
    }

    private static bool IsSame(QuorumRecord left, QuorumRecord right) =>
        left.Epoch == right.Epoch && left.HighestExpected == right.HighestExpected
        && left.EarlierLeaseDurations == right.EarlierLeaseDurations && left.WitnessGrantNumber == right.WitnessGrantNumber
        && left.UnaccountedNodes.SequenceEqual(right.UnaccountedNodes) && left.Members.SequenceEqual(right.Members)
        && left.Voting.IsSame(right.Voting) && left.Pending.Count == right.Pending.Count
        && left.Pending.Zip(right.Pending).All(pair => pair.First.IsSame(pair.Second));

    private QuorumState CreateState(View? view, QuorumDecision decision, bool isSynchronizing) => new(
        view,
        decision.IsQuorate,
        decision.Votes,
        decision.Needed,
        decision.Expected,
        decision.Explanation,
        [
            .. ActiveOptions.Voters.Select(voter =>
                new QuorumMember(voter.Node, Record.Voting.GetEffectiveVotes(voter), view is not null && Contains(view, voter.Node))),
        ],
        Record.Epoch,
        isSynchronizing,
        _grantHolders.Count > 0,
        decision.Conditions)
    {
        Lease = decision.IsQuorate ? _lease : null,
        WitnessGrantHolders = [.. _grantHolders],
        WitnessGrantNumber = _grantNumber,
        OwnWitnessGrant = _grantHolders.Contains(_self) ? _announcedGrant.Own : null,
        LastWitnessGrantWithoutSelf = _grantHolders.Contains(_self) ? _announcedGrant.LastWithoutSelf : null,
        WitnessVotes = ActiveOptions.Witness == WitnessAlgorithm.None ? 0 : ActiveOptions.WitnessVotes,
        TieBreakerNode = QuorumRule.FindTieBreakerNode(ActiveOptions, Record.Voting.LastPrimaryMembers),
        MinimumEra = _minimumEra,
        LongestLeases = LongestLeases,
        LastPromiseOutsideView = LastPromiseOutsideView,
        DecidedAt = _decidedAt,
        WaitForAllEndsAt = _hasWaitForAllTimedOut ? _decidedAt : _waitForAllEndsAt,
        ProtocolVersion = ActiveProtocolVersion,
        IsProtocolUpgradePending = !_startedProtocolUpgrade && Record.HighestProtocolVersion > ActiveProtocolVersion,
        OutdatedMembers = isSynchronizing ? [] : [.. _presentNodes.Where(static node => node.IsOutdated).Select(static node => node.Node)],
        RefusedMembers = isSynchronizing ? [] : [.. _presentNodes.Where(static node => node.BlocksQuorum).Select(static node => node.Node)],
        NodesBlockingUpgrade = isSynchronizing ? [] : FindNodesBlockingUpgrade(view),
        NodesQuorateAlone = NodesQuorateAlone,
        NeedsMajority = ActiveOptions is { Mode: QuorumMode.Majority, AllowDownscale: false } && NodesQuorateAlone.Length == 0,
        PossiblyActiveAbsentNodes = decision.IsQuorate ? Record.UnaccountedNodes : [],
        NodesThatAnnouncedLeave = _nodesLeftCleanly.Count == 0 ? [] : _nodesLeftCleanly.ToArray(),
    };

    private void PublishState(QuorumState state, IQuorumEffects effects)
    {
        var isSame = state.View == State.View && state.IsQuorate == State.IsQuorate && state.Epoch == State.Epoch
            && state.Votes == State.Votes
            && state.Needed == State.Needed && state.Expected == State.Expected && state.Reason == State.Reason
            && state.IsSynchronizing == State.IsSynchronizing
            && state.Members.SequenceEqual(State.Members) && state.Conditions == State.Conditions
            && ReferenceEquals(state.Lease, State.Lease) && state.ProtocolVersion == State.ProtocolVersion
            && state.IsProtocolUpgradePending == State.IsProtocolUpgradePending
            && state.OutdatedMembers.SequenceEqual(State.OutdatedMembers)
            && state.NodesBlockingUpgrade.SequenceEqual(State.NodesBlockingUpgrade);
        var hasSameDetails = state.LongestLeases == State.LongestLeases && state.WitnessGrantNumber == State.WitnessGrantNumber
            && state.MinimumEra == State.MinimumEra && state.NodesQuorateAlone.SequenceEqual(State.NodesQuorateAlone)
            && state.PossiblyActiveAbsentNodes.SequenceEqual(State.PossiblyActiveAbsentNodes)
            && state.OwnWitnessGrant == State.OwnWitnessGrant && state.LastPromiseOutsideView == State.LastPromiseOutsideView
            && state.LastWitnessGrantWithoutSelf == State.LastWitnessGrantWithoutSelf && state.TieBreakerNode == State.TieBreakerNode;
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
        if (_view is null || _isSynchronizing || _isInTransitionalView) return;
        Invariant.Holds(_presentNodes.Count == _view.Members.Count, "QUORUM-1", $"{_presentNodes.Count} of {_view.Members.Count} members");
        Invariant.Holds(
            State.View == _view && State.IsQuorate == _isPrimary, "QUORUM-3", $"quorate {State.IsQuorate}, primary {_isPrimary}");
    }
}
