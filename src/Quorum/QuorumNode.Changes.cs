using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// Changes the voting configuration by joint consensus. A proposal is delivered in the total order, so all members validate it against the
/// same state. Each member persists the new configuration as pending and then acknowledges it. The change commits when the last
/// acknowledgement of the view is delivered. While it is pending, a partition needs quorum under both the old and the new configuration. If
/// the view ends first, the next quorate view completes the change.
/// </content>
public sealed partial class QuorumNode
{
    /// <summary>The maximum number of operator changes that this node may have in progress.</summary>
    public const int LocalChangesMax = 64;

    private readonly List<LocalChange> _localChanges = [];
    private readonly Queue<Proposal> _proposals = new();
    private readonly SortedSet<NodeId> _acknowledgedNodes = [];
    private readonly SortedSet<NodeId> _nodesLeftCleanly = [];
    private readonly SortedSet<NodeId> _downscaleProposedNodes = [];
    private ChangeRound? _changeRound;
    private ChangeRound? _interruptedRound;   // by a loss of quorum in this view
    private ulong _witnessVotingNumber;   // highest configuration number that the witness has persisted, as reported in this view

    /// <summary>
    /// The highest configuration number accepted from a witness. A higher one comes from a faulty witness and would leave no room for later
    /// changes.
    /// </summary>
    private const ulong WitnessVotingNumberMax = 1UL << 62;

    private Instant _excludeAbsentAt = Instant.Never;

    /// <summary>
    /// An unfinished change requested at this node. <c>Overrides</c> is true if it was requested without quorum, which means that the
    /// operator knew there was none.
    /// </summary>
    private readonly record struct LocalChange(ulong Tag, QuorumChange Change, bool IsForced);

    /// <summary>
    /// A proposed change as delivered in the total order. The meaning of <c>Node</c> and <c>Votes</c> depends on its kind.
    /// </summary>
    private readonly record struct Proposal(
        NodeId Sender, ulong Incarnation, ulong Tag, ProposalKind Kind, NodeId Node, ulong Votes, bool IsForced)
    {
        /// <summary>The new version, for <see cref="ProposalKind.SetDesired"/>.</summary>
        public DesiredVersion? Desired { get; init; }

        /// <summary>The nodes that the sender knows to be permanently down, for <see cref="ProposalKind.SetDesired"/>.</summary>
        public IReadOnlyList<NodeId> ConfirmedDown { get; init; } = [];
    }

    /// <summary>
    /// The voting configuration that the members of the view are currently acknowledging, and the proposal that started it, if any.
    /// </summary>
    private sealed record ChangeRound(VotingConfiguration Voting, Proposal? Origin)
    {
        /// <summary>True if the round commits nothing and only reserves its number as a <see cref="DesiredVersion.Ballot"/>.</summary>
        public bool IsPrepare { get; init; }

        public bool IsAcknowledgedLocally { get; set; }
    }

    /// <summary>
    /// Proposes an operator's change. The result is reported through <see cref="IQuorumEffects.ChangeDone"/>, possibly before this call
    /// returns. A proposal that is lost in a view change is resent in the next view.
    /// </summary>
    public void RequestChange(Instant now, QuorumChange change, ulong tag, IQuorumEffects effects)
    {
        if (_localChanges.Count >= LocalChangesMax)
        {
            effects.ChangeDone(tag, $"{LocalChangesMax} changes are already in progress on this node; try again when they have finished");
            return;
        }

        _localChanges.Add(new LocalChange(tag, change, !State.IsQuorate));
        if (_view is not null && !_isSynchronizing) SendLocalChange(_localChanges[^1], effects);
    }

    /// <summary>Stops resending a requested change, and reports no result for it.</summary>
    public void ForgetChange(ulong tag) => _localChanges.RemoveAll(own => own.Tag == tag);

    /// <summary>
    /// Handles the completion of <see cref="IQuorumEffects.Persist"/> for this record or a later one. Acknowledges the pending
    /// configuration if the record contains it.
    /// </summary>
    public void OnPersisted(Instant now, QuorumRecord record, IQuorumEffects effects)
    {
        if (_changeRound is not { IsAcknowledgedLocally: false } round || !record.Pending.Any(round.Voting.IsSame)) return;
        round.IsAcknowledgedLocally = true;
        var writer = BeginMessage(QuorumMessageKind.Acknowledge);
        writer.WriteUInt64(round.Voting.Number);
        effects.Submit(writer.ToArray());
    }

    private void ResendLocalChanges(IQuorumEffects effects)
    {
        foreach (var own in _localChanges) SendLocalChange(own, effects);
    }

    private void SendLocalChange(LocalChange own, IQuorumEffects effects)
    {
        if (own.Change is QuorumChange.SetDesired desired)
        {
            var writer = BeginProposal(ProposalKind.SetDesired, own.Tag, default, 0, false);
            DesiredVersion.Write(writer, desired.Version);
            writer.WriteNodeIds(PermanentlyDown);
            effects.Submit(writer.ToArray());
            return;
        }

        var (kind, node, votes) = own.Change switch
        {
            QuorumChange.SetVotes change => (ProposalKind.SetVotes, change.Node, change.Votes),
            QuorumChange.SetExpectedVotes change => (ProposalKind.SetExpected, default, change.Votes),
            QuorumChange.CancelWaitForAll => (ProposalKind.CancelWaitForAll, default(NodeId), 0UL),
            _ => throw new System.Diagnostics.UnreachableException($"unknown change {own.Change}"),
        };
        Propose(kind, own.Tag, node, votes, own.IsForced, effects);
    }

    private void Propose(ProposalKind kind, ulong tag, NodeId node, ulong votes, bool isForced, IQuorumEffects effects) =>
        effects.Submit(BeginProposal(kind, tag, node, votes, isForced).ToArray());

    private StateWriter BeginProposal(ProposalKind kind, ulong tag, NodeId node, ulong votes, bool isForced)
    {
        var writer = BeginMessage(QuorumMessageKind.Propose);
        writer.WriteUInt64(tag);
        writer.WriteByte((byte)kind);
        writer.WriteUInt16(node.Value);
        writer.WriteUInt64(votes);
        writer.WriteByte(isForced ? (byte)1 : (byte)0);
        return writer;
    }

    private bool OnChangeProposed(Instant now, in Delivery delivery, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var (tag, kind, node, votes, isForced) =
            (reader.ReadUInt64(), (ProposalKind)reader.ReadByte(), new NodeId(reader.ReadUInt16()), reader.ReadUInt64(), reader.ReadByte());
        var proposal = new Proposal(delivery.Sender, delivery.SenderIncarnation, tag, kind, node, votes, isForced == 1);
        if (kind == ProposalKind.SetDesired)
            proposal = proposal with { Desired = DesiredVersion.Read(ref reader), ConfirmedDown = reader.ReadNodeIds() };
        if (!reader.IsComplete || isForced > 1 || proposal.Kind is < ProposalKind.SetVotes or > ProposalKind.SetDesired) return false;

        // Members may still differ in state, so they could not validate the proposal identically. The sender resends it after the state
        // exchange.
        if (!IsCurrentRing(ring) || _isSynchronizing || _isInTransitionalView) return true;
        _proposals.Enqueue(proposal);
        StartNextChange(now, effects);
        return true;
    }

    private bool OnChangeAcknowledged(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var counter = reader.ReadUInt64();
        if (!reader.IsComplete) return false;
        if (!IsCurrentRing(ring) || _changeRound is not { } round || round.Voting.Number != counter) return true;
        if (_acknowledgedNodes.Add(sender)) TryCommitChangeRound(now, effects);
        return true;
    }

    /// <summary>
    /// Handles a member's report that the witness has persisted a configuration number. The current round may be waiting for it.
    /// </summary>
    private bool OnWitnessVotingNumberMessage(Instant now, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var number = reader.ReadUInt64();
        if (!reader.IsComplete || number > WitnessVotingNumberMax) return false;
        if (!IsCurrentRing(ring)) return true;
        _witnessVotingNumber = Math.Max(_witnessVotingNumber, number);
        TryCommitChangeRound(now, effects);
        if (!_isInTransitionalView && !_isSynchronizing) StartNextChange(now, effects);
        return true;
    }

    /// <summary>
    /// Commits the round's configuration once all members that are not outdated have persisted it. If this partition needs the witness's
    /// votes, the witness must have persisted its number too, because the witness may be the only voter shared with a later quorum under
    /// the old configuration.
    /// </summary>
    private void TryCommitChangeRound(Instant now, IQuorumEffects effects)
    {
        if (_changeRound is not { } round || _acknowledgedNodes.Count < _presentNodes.Count(static node => !node.IsOutdated)
            || (NeedsWitness(round.Voting) && _witnessVotingNumber < round.Voting.Number))
            return;
        if (round.IsPrepare)
        {
            StartAcceptRound(round, effects);
            return;
        }

        var highest = GetHighestExpectedVotes(round.Voting);
        // An agreed configuration has a voter set; grants from the previous witness no longer count.
        if (round.Voting.VoterSet!.Options.WitnessName != ActiveOptions.WitnessName) (_grantHolders, _witnessVotingNumber) = ([], 0);
        PersistRecord(
            Record with
            {
                Voting = KeepingConversion(round.Voting),
                Pending = [],
                HighestExpected = highest,
                EarlierLeaseDurations = GetEarlierLeaseDurations(round.Voting),
            }, effects);
        StartEarlierLeasesTimer(now);
        Promises.OnVotingChanged(now);
        AbortChangeRound();
        if (!_isInTransitionalView) DecideQuorum(now, effects);
        if (round.Origin is { } origin) CompleteProposal(origin, null, effects);
        if (!_isInTransitionalView && Desired is not null) SendConfigFile(effects);
        if (!_isInTransitionalView) StartNextChange(now, effects);
    }

    /// <summary>
    /// Returns the highest expected votes to record when <paramref name="next"/> commits. While an operator overrides the expected votes,
    /// the result follows the override. Otherwise a new file, which ends the override, would bring back an old, higher value.
    /// </summary>
    private ulong GetHighestExpectedVotes(VotingConfiguration next) =>
        // An agreed configuration has a voter set.
        next.Expected == 0 ? Record.HighestExpected : QuorumRule.GetExpectedVotes(next.VoterSet!.Options, next, 0);

    private bool NeedsWitness(VotingConfiguration next) => _isPrimary && !IsQuorateWithoutWitness(Record with { Pending = [next] });

    /// <summary>Discards the round and the proposals of a view that has ended. Pending configurations stay in the record.</summary>
    private void DiscardRoundAndProposals()
    {
        AbortChangeRound();
        _interruptedRound = null;
        _proposals.Clear();
        _downscaleProposedNodes.Clear();
    }

    private void InterruptChangeRound()
    {
        _interruptedRound = _changeRound;
        AbortChangeRound();
    }

    /// <summary>Repeats the round of a pending change. A proposer in the same view still awaits its result.</summary>
    private void ResumePendingChange(IQuorumEffects effects)
    {
        var origin = _interruptedRound is { } round && round.Voting.Desired == Desired && Record.Pending[^1].IsSame(round.Voting)
            ? round.Origin
            : null;
        _interruptedRound = null;
        StartChangeRound(UnfinishedChange, origin, effects);
    }

    private void AbortChangeRound()
    {
        _changeRound = null;
        _acknowledgedNodes.Clear();
    }

    /// <summary>
    /// Starts the next configuration change, one at a time. Changes left pending by an earlier view come first, then automatic changes,
    /// then proposals.
    /// </summary>
    private void StartNextChange(Instant now, IQuorumEffects effects)
    {
        while (_changeRound is null)
        {
            if (_isPrimary && Record.Pending.Count > 0) ResumePendingChange(effects);
            else if (_isPrimary && FindAutomaticChange(Record.Voting) is { } next) StartChangeRound(next, null, effects);
            else if (_isPrimary && FindChangeFromFiles() is { } read) StartChangeRound(read, null, effects);
            else if (_isPrimary && FindProtocolUpgrade() is { } newer)
            {
                _startedProtocolUpgrade = true;
                StartChangeRound(newer, null, effects);
            }
            else if (IsConfigurationBehindWitness) StartChangeRound(Record.Voting with { Number = NextConfigurationNumber }, null, effects);
            else if (_proposals.TryDequeue(out var proposal)) ProcessProposal(now, proposal, effects);
            else break;
        }

        if (_changeRound is null) ProposeDownscale(effects);
    }

    /// <summary>
    /// True if the witness has a higher configuration number than the cluster, which happens when all nodes have lost their state
    /// directories. The witness would refuse its votes until the cluster's number catches up.
    /// </summary>
    private bool IsConfigurationBehindWitness =>
        _isPrimary && _witnessVotingNumber > Record.Voting.Number && IsQuorateWithoutWitness(Record);

    /// <summary>Starts a change, which carries the newest desired version. An uncommitted version needs a prepare round first.</summary>
    private void StartChangeRound(VotingConfiguration voting, Proposal? origin, IQuorumEffects effects)
    {
        var desired = voting.Desired?.Version > (NewestDesired?.Version ?? 0) ? voting.Desired : NewestDesired;
        if (desired is not null) voting = voting with { Number = NextConfigurationNumber, Desired = desired };
        PersistRound(new ChangeRound(voting, origin) { IsPrepare = desired != Desired }, effects);
    }

    /// <summary>Proposes the desired version of a completed prepare round, with the number of that round as its ballot.</summary>
    private void StartAcceptRound(ChangeRound prepared, IQuorumEffects effects)
    {
        AbortChangeRound();
        if (_isInTransitionalView) return;
        var desired = prepared.Voting.Desired! with { Ballot = prepared.Voting.Number };   // only a desired version is prepared
        var voting = prepared.Voting with { Number = NextConfigurationNumber, Desired = desired };
        PersistRound(new ChangeRound(voting, prepared.Origin), effects);
    }

    private void PersistRound(ChangeRound round, IQuorumEffects effects)
    {
        _changeRound = round;
        var voting = round.Voting;
        var pending = Record.Pending.Any(voting.IsSame) ? Record.Pending : [.. Record.Pending.Where(IsStillNeeded), voting];
        PersistRecord(Record with { Pending = pending }, effects);

        // An earlier round with the same votes adds no condition for quorum, and repeated view changes would fill the list with them.
        bool IsStillNeeded(VotingConfiguration earlier) =>
            voting.Desired is null || !voting.HasSameContentAs(earlier with { Desired = voting.Desired });
    }

    /// <summary>
    /// The configuration that completes what an earlier view left pending: the newest pending one. Among conflicting voter sets with the
    /// same number, the winner is already the committed one and only gets a new number.
    /// </summary>
    private VotingConfiguration UnfinishedChange
    {
        get
        {
            var newest = Record.Pending[^1].Number > Record.Voting.Number
                ? Record.Pending[^1]
                : Record.Voting with { Number = NextConfigurationNumber };
            var next = WithAbsentSoloNodes(newest);
            // The members differ from those of the view that started the change.
            return next.HasSameContentAs(newest) ? newest : next with { Number = NextConfigurationNumber };
        }
    }

    /// <summary>
    /// The number for the next configuration. Two partitions that held the witness's votes in turn may not know each other's changes, so
    /// each grant has its own range of numbers, above those of all earlier grants.
    /// </summary>
    private ulong NextConfigurationNumber => Math.Max(
        Math.Max(Record.NewestVotingNumber, _witnessVotingNumber),
        (ulong)_grantNumber << VotingConfiguration.GrantNumberShift) + 1;

    /// <summary>
    /// Returns the configuration that this primary view adopts automatically because of its membership. Returns null if nothing would
    /// change or the view would lose quorum.
    /// </summary>
    private VotingConfiguration? FindAutomaticChange(VotingConfiguration voting)
    {
        NodeId[] absent = [.. voting.Excluded.Where(node => !IsPresent(node))];
        var next = WithAbsentSoloNodes(voting with { Number = NextConfigurationNumber, Excluded = absent });
        if (ActiveOptions.TieBreaker != TieBreakerKind.None)
            next = next with { LastPrimaryMembers = [.. _presentNodes.Select(node => node.Node)] };
        if (absent.Length == 0 && voting.Excluded.Count > 0)
        {
            // All excluded nodes are back, so expected votes that an operator lowered return to the configured value.
            var configured = next with { Expected = 0 };
            if (QuorumRule.GetExpectedVotes(ActiveOptions, configured, 0) >= voting.Expected) next = configured;
        }

        return next.HasSameContentAs(voting) || !EvaluateQuorum(Record with { Voting = next }).IsQuorate ? null : next;
    }

    private void ProcessProposal(Instant now, in Proposal proposal, IQuorumEffects effects)
    {
        if (proposal.Kind == ProposalKind.CancelWaitForAll)
        {
            _waitsForAll = _isFresh = false;
            _presentNodes = [.. _presentNodes.Select(node => node with { WaitsForAll = false, IsFresh = false })];
            DecideQuorum(now, effects);
            CompleteProposal(proposal, null, effects);
            return;
        }

        if (proposal.Kind == ProposalKind.EndWait)
        {
            // Unlike an operator's cancellation, a timeout confirms nothing about absent nodes. Members without a record still do not
            // count.
            _waitsForAll = false;
            _presentNodes = [.. _presentNodes.Select(node => node with { WaitsForAll = false })];
            DecideQuorum(now, effects);
            return;
        }

        var (next, refusal) = ValidateProposal(proposal, effects);
        if (next is null || next.HasSameContentAs(Record.Voting)) CompleteProposal(proposal, refusal, effects);
        else StartChangeRound(next with { Number = NextConfigurationNumber }, proposal, effects);
    }

    private (VotingConfiguration? Next, NodeText? Refusal) ValidateProposal(in Proposal proposal, IQuorumEffects effects)
    {
        if (Record.Pending.Count >= QuorumRecord.PendingConfigurationsMax)
            return (null,
                $"{QuorumRecord.PendingConfigurationsMax} earlier changes are still pending; restore quorum so that they can complete, "
                + $"then try again");
        switch (proposal.Kind)
        {
            case ProposalKind.SetVotes: return ValidateSetVotes(proposal.Node, proposal.Votes);
            case ProposalKind.SetExpected: return ValidateSetExpectedVotes(proposal.Votes, proposal.IsForced);
            case ProposalKind.ExcludeAbsent when ActiveOptions.Mode == QuorumMode.LastManStanding && _isPrimary:
                return (WithoutNodes(Record.Voting, AbsentVoters()), null);
            case ProposalKind.Downscale when ActiveOptions.AllowDownscale && _isPrimary && AbsentVoters().Contains(proposal.Node):
                return (WithoutNodes(Record.Voting, [proposal.Node]), null);
            case ProposalKind.ConfirmDown when _isPrimary && !IsPresent(proposal.Node):
                return (ApplyConfirmedDown(proposal.Node, proposal.IsForced, effects), null);
            // A proposal that is resent after a view change may have been committed meanwhile.
            case ProposalKind.SetDesired when proposal.Desired is { } desired && desired.Digest != Desired?.Digest:
                return DesiredVersionRule.FindRefusal(State, Desired, desired.Version, proposal.ConfirmedDown) is { } refusal
                    ? (null, refusal)
                    : (Record.Voting with { Desired = desired }, null);
            default: return (null, null);
        }
    }

    private (VotingConfiguration? Next, NodeText? Refusal) ValidateSetVotes(NodeId node, ulong votes)
    {
        if (ActiveOptions.Mode == QuorumMode.TwoNode)
            return (null, "votes cannot be changed in two-node mode, where a single node has quorum regardless of its votes");
        var index = ActiveOptions.Voters.ToList().FindIndex(voter => voter.Node == node);
        if (index < 0)
            return (null,
                $"node {node} is not configured; "
                + $"the configured node ids are {string.Join(", ", ActiveOptions.Voters.Select(voter => voter.Node))}");
        if (votes > QuorumOptions.VotesMax) return (null, $"{votes} votes exceed the limit of {QuorumOptions.VotesMax} per node");
        if (!_isPrimary)
            return (null,
                $"votes cannot be changed without quorum ({State.Explanation}); bring the missing nodes back, "
                + $"or lower the expected votes if you are sure that they are down");
        var voter = ActiveOptions.Voters[index];
        var others = Record.Voting.Votes.Where(changed => changed.Node != node);
        if (votes != voter.Votes) others = others.Append(new Voter(node, votes));
        var next = Record.Voting with { Votes = [.. others.OrderBy(changed => changed.Node)] };

        // The witness's present grant would keep this view quorate, but no later view would get one.
        if (ActiveOptions.Voters.All(each => next.GetEffectiveVotes(each) == 0))
            return (null, $"the cluster would lose quorum: node {node} has the last vote, and at least one node needs a vote");
        return DescribeQuorumLoss(next) is { } reason ? (null, reason) : (next, null);
    }

    private (VotingConfiguration? Next, NodeText? Refusal) ValidateSetExpectedVotes(ulong expected, bool isForced)
    {
        if (ActiveOptions.Mode == QuorumMode.TwoNode)
            return (null, "expected votes cannot be changed in two-node mode, where a single node has quorum");
        if (expected > QuorumOptions.ExpectedVotesMax)
            return (null, $"{expected} expected votes exceed the limit of {QuorumOptions.ExpectedVotesMax}");
        if (!_isPrimary && !isForced)
            return (null,
                $"quorum was lost after this change was requested ({State.Explanation}); if you are sure that the missing nodes are down, "
                + $"repeat the request");
        var witness = ActiveOptions.Witness == WitnessAlgorithm.None ? 0 : ActiveOptions.WitnessVotes;
        var present = 0UL;
        foreach (var voter in ActiveOptions.Voters)
        {
            if (IsPresent(voter.Node)) present += Record.Voting.GetAssignedVotes(voter);
        }

        if (!_isPrimary && witness > 0 && present > 0 && expected == present && _grantHolders.Count == 0)
            return (OutvoteWitness(present, witness), null);
        if (expected < present + witness || expected <= witness)
        {
            var including = witness > 0 ? $", including the witness's {witness}" : "";
            return (null,
                $"expected votes ({expected}) cannot be lower than the {present + witness} votes of the nodes that are present{including}");
        }

        var next = Record.Voting with { Expected = expected - witness };
        // An excluded node that is present again cannot vote in another partition.
        if (!_isPrimary) next = next with { Excluded = [.. next.Excluded.Where(node => !IsPresent(node))] };

        // Exclude the absent nodes when the expected votes drop. Their votes must not count in another partition as if nothing had changed.
        if (expected - witness < QuorumRule.GetExpectedVotes(ActiveOptions, Record.Voting, Record.HighestExpected))
            next = WithoutNodes(next, AbsentVoters());
        return DescribeQuorumLoss(next) is { } reason ? (null, reason) : (next, null);
    }

    /// <summary>
    /// Returns a configuration in which the members are a majority alone. The witness can only be removed with quorum, so until then the
    /// first member has as many more votes as the witness has.
    /// </summary>
    private VotingConfiguration OutvoteWitness(ulong present, ulong witness)
    {
        var first = ActiveOptions.Voters.First(voter => IsPresent(voter.Node) && Record.Voting.GetAssignedVotes(voter) > 0);
        var raised = new Voter(first.Node, Record.Voting.GetAssignedVotes(first) + witness);
        return Record.Voting with
        {
            Expected = present + witness,
            Votes = [.. Record.Voting.Votes.Where(changed => changed.Node != first.Node).Append(raised).OrderBy(changed => changed.Node)],
            Excluded = [.. Record.Voting.Excluded.Where(node => !IsPresent(node)).Union(AbsentVoters()).Order()],
        };
    }

    private NodeText? DescribeQuorumLoss(VotingConfiguration next)
    {
        if (!_isPrimary) return null;
        var decision = EvaluateQuorum(Record with { Voting = next });
        if (decision.IsQuorate) return null;
        return $"the cluster would lose quorum: {decision.Explanation}";
    }

    private static VotingConfiguration WithoutNodes(VotingConfiguration voting, IReadOnlyList<NodeId> nodes) =>
        voting with { Excluded = [.. voting.Excluded.Union(nodes).Order()] };

    private NodeId[] AbsentVoters() =>
        [
            .. ActiveOptions.Voters.Where(voter => Record.Voting.GetEffectiveVotes(voter) > 0 && !IsPresent(voter.Node))
                .Select(voter => voter.Node),
        ];

    private bool IsPresent(NodeId node) => _presentNodes.Exists(present => present.Node == node);

    private void CompleteProposal(in Proposal proposal, NodeText? refusal, IQuorumEffects effects)
    {
        if (proposal.Sender != _self || proposal.Incarnation != _incarnation
            || proposal.Kind is ProposalKind.ExcludeAbsent or ProposalKind.Downscale or ProposalKind.EndWait or ProposalKind.ConfirmDown)
            return;
        var tag = proposal.Tag;
        if (_localChanges.RemoveAll(own => own.Tag == tag) > 0) effects.ChangeDone(tag, refusal);
    }

    /// <summary>
    /// Proposes to remove the votes of nodes that left cleanly (allow_downscale). Every member that saw the leave proposes it, and the
    /// first proposal takes effect.
    /// </summary>
    private void ProposeDownscale(IQuorumEffects effects)
    {
        if (!ActiveOptions.AllowDownscale || !_isPrimary || _nodesLeftCleanly.Count == 0) return;
        foreach (var node in AbsentVoters())
        {
            if (_nodesLeftCleanly.Contains(node) && !_restartingNodes.Contains(node) && _downscaleProposedNodes.Add(node))
                Propose(ProposalKind.Downscale, 0, node, 0, false, effects);
        }
    }

    /// <summary>
    /// Starts the last-man-standing window if this partition is quorate and a voter is absent. Otherwise cancels the window.
    /// </summary>
    private void UpdateLastManStandingTimer(Instant now)
    {
        var isDue = ActiveOptions.Mode == QuorumMode.LastManStanding && _isPrimary && AbsentVoters().Length > 0;
        if (!isDue) _excludeAbsentAt = Instant.Never;
        else if (_excludeAbsentAt == Instant.Never) _excludeAbsentAt = now + ActiveOptions.LastManStandingWindow;
    }

    /// <summary>
    /// Proposes to end wait-for-all once this daemon's configured start wait has elapsed. The proposal is repeated in each view until it is
    /// delivered.
    /// </summary>
    private void ProposeEndWaitForAll(IQuorumEffects effects)
    {
        if (_hasWaitForAllTimedOut && _waitsForAll) Propose(ProposalKind.EndWait, 0, default, 0, false, effects);
    }

    /// <summary>
    /// Handles the end of a last-man-standing window without further failures. The member with the lowest id proposes to exclude the absent
    /// voters.
    /// </summary>
    private void ProposeExcludeAbsent(Instant now, IQuorumEffects effects)
    {
        _excludeAbsentAt = Instant.Never;
        if (_isSynchronizing || _isInTransitionalView || !_isPrimary || _presentNodes[0].Node != _self) return;
        if (AbsentVoters().Any(_restartingNodes.Contains)) UpdateLastManStandingTimer(now);
        else Propose(ProposalKind.ExcludeAbsent, 0, default, 0, false, effects);
    }
}
