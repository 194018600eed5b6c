using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// Changes the voting configuration by joint consensus. A proposal is delivered in the total order, so all members validate it against the same state.
/// Each member persists the new configuration as pending and then acknowledges it. The change commits when the last acknowledgement of the view is delivered.
/// While it is pending, a partition needs quorum under both the old and the new configuration. If the view ends first, the next quorate view completes the change.
/// </content>
public sealed partial class QuorumNode
{
    /// <summary>The maximum number of operator changes that this node may have in progress.</summary>
    public const int ChangesMax = 64;

    private readonly List<OwnChange> _own = [];
    private readonly Queue<Proposal> _proposals = new();
    private readonly SortedSet<NodeId> _acknowledged = [];
    private readonly SortedSet<NodeId> _leftCleanly = [];
    private readonly SortedSet<NodeId> _askedToDownscale = [];
    private Round? _round;
    private ulong _witnessTerms;   // highest configuration number that the witness has persisted, as reported in this view

    /// <summary>The highest configuration number accepted from a witness. A higher one comes from a faulty witness and would leave no room for later changes.</summary>
    private const ulong WitnessTermsMax = 1UL << 62;

    private Instant _giveUpAt = Instant.Never;

    /// <summary>An unfinished change requested at this node. <c>Overrides</c> is true if it was requested without quorum, which means that the operator knew there was none.</summary>
    private readonly record struct OwnChange(ulong Tag, QuorumChange Change, bool Overrides);

    /// <summary>A proposed change as delivered in the total order. The meaning of <c>Node</c> and <c>Votes</c> depends on its kind.</summary>
    private readonly record struct Proposal(NodeId Sender, ulong Boot, ulong Tag, ProposalKind Kind, NodeId Node, ulong Votes, bool Overrides);

    /// <summary>The voting configuration that the members of the view are currently acknowledging, and the proposal that started it, if any.</summary>
    private sealed record Round(QuorumTerms Terms, Proposal? Asked)
    {
        public bool IsAcknowledgedHere { get; set; }
    }

    /// <summary>Proposes an operator's change. The result is reported through <see cref="IQuorumEffects.ChangeDone"/>, possibly before this call returns. A proposal that is lost in a view change is resent in the next view.</summary>
    public void Change(Instant now, QuorumChange change, ulong tag, IQuorumEffects effects)
    {
        if (_own.Count >= ChangesMax)
        {
            effects.ChangeDone(tag, $"{ChangesMax} changes are already in progress on this node; try again when they have finished");
            return;
        }

        _own.Add(new OwnChange(tag, change, !State.IsQuorate));
        if (_view is not null && !_isSynchronizing) Send(_own[^1], effects);
    }

    /// <summary>Handles the completion of <see cref="IQuorumEffects.Persist"/> for this record or a later one. Acknowledges the pending configuration if the record contains it.</summary>
    public void OnPersisted(Instant now, QuorumRecord record, IQuorumEffects effects)
    {
        if (_round is not { IsAcknowledgedHere: false } round || !record.Pending.Any(round.Terms.IsSame)) return;
        round.IsAcknowledgedHere = true;
        var writer = Begin(QuorumMessageKind.Acknowledge);
        writer.UInt64(round.Terms.Counter);
        effects.Submit(writer.ToArray());
    }

    private void SendOwnChanges(IQuorumEffects effects)
    {
        foreach (var own in _own) Send(own, effects);
    }

    private void Send(OwnChange own, IQuorumEffects effects)
    {
        var (kind, node, votes) = own.Change switch
        {
            QuorumChange.SetVotes change => (ProposalKind.SetVotes, change.Node, change.Votes),
            QuorumChange.SetExpected change => (ProposalKind.SetExpected, default, change.Votes),
            QuorumChange.CancelWaitForAll => (ProposalKind.CancelWaitForAll, default(NodeId), 0UL),
            _ => throw new System.Diagnostics.UnreachableException($"unknown change {own.Change}"),
        };
        Propose(kind, own.Tag, node, votes, own.Overrides, effects);
    }

    private void Propose(ProposalKind kind, ulong tag, NodeId node, ulong votes, bool overrides, IQuorumEffects effects)
    {
        var writer = Begin(QuorumMessageKind.Propose);
        writer.UInt64(tag);
        writer.Byte((byte)kind);
        writer.UInt16(node.Value);
        writer.UInt64(votes);
        writer.Byte(overrides ? (byte)1 : (byte)0);
        effects.Submit(writer.ToArray());
    }

    private bool OnPropose(Instant now, in Delivery delivery, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var (tag, kind, node, votes, overrides) = (reader.UInt64(), (ProposalKind)reader.Byte(), new NodeId(reader.UInt16()), reader.UInt64(), reader.Byte());
        var proposal = new Proposal(delivery.Sender, delivery.SenderBoot, tag, kind, node, votes, overrides == 1);
        if (!reader.IsComplete || overrides > 1 || proposal.Kind is < ProposalKind.SetVotes or > ProposalKind.ConfirmDown) return false;

        // Members may still differ in state, so they could not validate the proposal identically. The sender resends it after the state exchange.
        if (!IsLive(ring) || _isSynchronizing || _isInTransition) return true;
        _proposals.Enqueue(proposal);
        StartWork(now, effects);
        return true;
    }

    private bool OnAcknowledge(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var counter = reader.UInt64();
        if (!reader.IsComplete) return false;
        if (!IsLive(ring) || _round is not { } round || round.Terms.Counter != counter) return true;
        if (_acknowledged.Add(sender)) EndRound(now, effects);
        return true;
    }

    /// <summary>Handles a member's report that the witness has persisted a configuration number. The current round may be waiting for it.</summary>
    private bool OnWitnessTermsTold(Instant now, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var number = reader.UInt64();
        if (!reader.IsComplete || number > WitnessTermsMax) return false;
        if (!IsLive(ring)) return true;
        _witnessTerms = Math.Max(_witnessTerms, number);
        EndRound(now, effects);
        if (!_isInTransition && !_isSynchronizing) StartWork(now, effects);
        return true;
    }

    /// <summary>Commits the round's configuration once all members that are not outdated have persisted it. If this partition needs the witness's votes, the witness must have persisted its number too, because the witness may be the only voter shared with a later quorum under the old configuration.</summary>
    private void EndRound(Instant now, IQuorumEffects effects)
    {
        if (_round is not { } round || _acknowledged.Count < _present.Count(static node => !node.IsOutdated) || (NeedsWitness(round.Terms) && _witnessTerms < round.Terms.Counter)) return;
        var highest = HighestUnder(round.Terms);
        if (round.Terms.Electorate!.Rules.WitnessName != Rules.WitnessName) (_granted, _witnessTerms) = ([], 0);   // an agreed configuration has a voter set; grants from the previous witness no longer count
        Persist(Record with { Terms = round.Terms, Pending = [], HighestExpected = highest, Earlier = EarlierLeases(round.Terms) }, effects);
        NoteEarlierLeases(now);
        ForgetWork();
        if (!_isInTransition) Decide(now, effects);
        if (round.Asked is { } asked) Finish(asked, null, effects);
        if (!_isInTransition) StartWork(now, effects);
    }

    /// <summary>
    /// Returns the highest expected votes to record when <paramref name="next"/> commits. While an operator overrides the expected votes, the result follows the override.
    /// Otherwise a new file, which ends the override, would bring back an old, higher value. Before protocol version 3, only a new override lowers the value.
    /// </summary>
    private ulong HighestUnder(QuorumTerms next)
    {
        if (next.Expected == 0) return Record.HighestExpected;
        if (next.RulesNumber >= QuorumOptions.ThirdRules) return QuorumRule.ExpectedUnder(next.Electorate!.Rules, next, 0);   // an agreed configuration has a voter set
        return next.Expected != Record.Terms.Expected ? next.Expected : Record.HighestExpected;
    }

    private bool NeedsWitness(QuorumTerms next) => _isPrimary && !IsQuorateWithoutWitness(Record with { Pending = [next] });

    /// <summary>Discards the round and the proposals of a view that has ended. Pending configurations stay in the record.</summary>
    private void ForgetRound()
    {
        ForgetWork();
        _proposals.Clear();
        _askedToDownscale.Clear();
    }

    private void ForgetWork()
    {
        _round = null;
        _acknowledged.Clear();
    }

    /// <summary>Starts the next configuration change, one at a time. Changes left pending by an earlier view come first, then automatic changes, then proposals.</summary>
    private void StartWork(Instant now, IQuorumEffects effects)
    {
        while (_round is null)
        {
            if (_isPrimary && Record.Pending.Count > 0) StartRound(Unfinished, null, effects);
            else if (_isPrimary && Follows(Record.Terms) is { } next) StartRound(next, null, effects);
            else if (_isPrimary && TermsOfFile() is { } read) StartRound(read, null, effects);
            else if (_isPrimary && NewerRules() is { } newer)
            {
                _raisesRules = true;
                StartRound(newer, null, effects);
            }
            else if (IsBehindWitness) StartRound(Record.Terms with { Counter = NextCounter }, null, effects);
            else if (_proposals.TryDequeue(out var proposal)) Judge(now, proposal, effects);
            else break;
        }

        if (_round is null) AskToDownscale(effects);
    }

    /// <summary>True if the witness has a higher configuration number than the cluster, which happens when all nodes have lost their state directories. The witness would refuse its votes until the cluster's number catches up.</summary>
    private bool IsBehindWitness => _isPrimary && Record.Terms.RulesNumber >= QuorumOptions.ThirdRules && _witnessTerms > Record.Terms.Counter && IsQuorateWithoutWitness(Record);

    private void StartRound(QuorumTerms terms, Proposal? asked, IQuorumEffects effects)
    {
        _round = new Round(terms, asked);
        var pending = Record.Pending.Any(terms.IsSame) ? Record.Pending : [.. Record.Pending, terms];
        Persist(Record with { Pending = pending }, effects);
    }

    /// <summary>The configuration that completes what an earlier view left pending: the newest pending one. Among conflicting voter sets with the same number, the winner is already the committed one and only gets a new number.</summary>
    private QuorumTerms Unfinished
    {
        get
        {
            var newest = Record.Pending[^1].Counter > Record.Terms.Counter ? Record.Pending[^1] : Record.Terms with { Counter = NextCounter };
            var next = Remembering(newest);
            return next.HasContentOf(newest) ? newest : next with { Counter = NextCounter };   // the members differ from those of the view that started the change
        }
    }

    /// <summary>The number for the next configuration. Two partitions that held the witness's votes in turn may not know each other's changes, so each grant has its own range of numbers, above those of all earlier grants.</summary>
    private ulong NextCounter => Math.Max(
        Math.Max(Record.Pending.Count > 0 ? Record.Pending[^1].Counter : Record.Terms.Counter, _witnessTerms), (ulong)_grant << QuorumTerms.NumberBitsOfGrant) + 1;

    /// <summary>Returns the configuration that this primary view adopts automatically because of its membership. Returns null if nothing would change or the view would lose quorum.</summary>
    private QuorumTerms? Follows(QuorumTerms terms)
    {
        NodeId[] absent = [.. terms.Out.Where(node => !IsPresent(node))];
        var next = Remembering(terms with { Counter = NextCounter, Out = absent });
        if (Rules.TieBreaker != TieBreakerKind.None) next = next with { Last = [.. _present.Select(node => node.Node)] };
        if (absent.Length == 0 && terms.Out.Count > 0)
        {
            // All excluded nodes are back, so expected votes that an operator lowered return to the configured value.
            var configured = next with { Expected = 0 };
            if (QuorumRule.ExpectedUnder(Rules, configured, 0) >= terms.Expected) next = configured;
        }

        return next.HasContentOf(terms) || !Verdict(Record with { Terms = next }).IsQuorate ? null : next;
    }

    private void Judge(Instant now, in Proposal proposal, IQuorumEffects effects)
    {
        if (proposal.Kind == ProposalKind.CancelWaitForAll)
        {
            _waitsForAll = _isFresh = false;
            _present = [.. _present.Select(node => node with { WaitsForAll = false, IsFresh = false })];
            Decide(now, effects);
            Finish(proposal, null, effects);
            return;
        }

        if (proposal.Kind == ProposalKind.EndWait)
        {
            // Unlike an operator's cancellation, a timeout confirms nothing about absent nodes. Members without a record still do not count.
            _waitsForAll = false;
            _present = [.. _present.Select(node => node with { WaitsForAll = false })];
            Decide(now, effects);
            return;
        }

        var (next, refusal) = Judge(proposal, effects);
        if (next is null || next.HasContentOf(Record.Terms)) Finish(proposal, refusal, effects);
        else StartRound(next with { Counter = NextCounter }, proposal, effects);
    }

    private (QuorumTerms? Next, string? Refusal) Judge(in Proposal proposal, IQuorumEffects effects)
    {
        if (Record.Pending.Count >= QuorumRecord.PendingMax)
            return (null, $"{QuorumRecord.PendingMax} earlier changes are still pending; restore quorum so that they can complete, then try again");
        switch (proposal.Kind)
        {
            case ProposalKind.SetVotes: return JudgeVotes(proposal.Node, proposal.Votes);
            case ProposalKind.SetExpected: return JudgeExpected(proposal.Votes, proposal.Overrides);
            case ProposalKind.GiveUpAbsent when Rules.Mode == QuorumMode.LastManStanding && _isPrimary:
                return (WithoutNodes(Record.Terms, AbsentVoters()), null);
            case ProposalKind.Downscale when Rules.AllowDownscale && _isPrimary && AbsentVoters().Contains(proposal.Node):
                return (WithoutNodes(Record.Terms, [proposal.Node]), null);
            case ProposalKind.ConfirmDown when _isPrimary && !IsPresent(proposal.Node): return (WithoutWaitingFor(proposal.Node, proposal.Overrides, effects), null);
            default: return (null, null);
        }
    }

    private (QuorumTerms? Next, string? Refusal) JudgeVotes(NodeId node, ulong votes)
    {
        if (Rules.Mode == QuorumMode.TwoNode) return (null, "votes cannot be changed in two-node mode, where a single node has quorum regardless of its votes");
        var place = Rules.Voters.ToList().FindIndex(voter => voter.Node == node);
        if (place < 0) return (null, $"node {node} is not configured; the configured node ids are {string.Join(", ", Rules.Voters.Select(voter => voter.Node))}");
        if (votes > QuorumOptions.VotesMax) return (null, $"{votes} votes exceed the limit of {QuorumOptions.VotesMax} per node");
        if (!_isPrimary) return (null, $"votes cannot be changed without quorum ({State.Reason}); bring the missing nodes back, or lower the expected votes if you are sure that they are down");
        var voter = Rules.Voters[place];
        var others = Record.Terms.Votes.Where(changed => changed.Node != node);
        if (votes != voter.Votes) others = others.Append(new Voter(node, votes));
        var next = Record.Terms with { Votes = [.. others.OrderBy(changed => changed.Node)] };
        return CeasesToBeQuorate(next) is { } reason ? (null, reason) : (next, null);
    }

    private (QuorumTerms? Next, string? Refusal) JudgeExpected(ulong expected, bool overrides)
    {
        if (Rules.Mode == QuorumMode.TwoNode) return (null, "expected votes cannot be changed in two-node mode, where a single node has quorum");
        if (expected > QuorumOptions.ExpectedMax) return (null, $"{expected} expected votes exceed the limit of {QuorumOptions.ExpectedMax}");
        if (!_isPrimary && !overrides) return (null, $"quorum was lost after this change was requested ({State.Reason}); if you are sure that the missing nodes are down, repeat the request");
        var witness = Rules.Witness == WitnessAlgorithm.None ? 0 : Rules.WitnessVotes;
        var present = 0UL;
        foreach (var voter in Rules.Voters)
        {
            if (IsPresent(voter.Node)) present += Record.Terms.WeightOf(voter);
        }

        if (expected < present + witness || expected <= witness)
        {
            var including = witness > 0 ? $", including the witness's {witness}" : "";
            return (null, $"expected votes ({expected}) cannot be lower than the {present + witness} votes of the nodes that are present{including}");
        }

        var next = Record.Terms with { Expected = expected - witness };
        if (!_isPrimary && next.RulesNumber >= QuorumOptions.ThirdRules) next = next with { Out = [.. next.Out.Where(node => !IsPresent(node))] };   // an excluded node that is present again cannot vote in another partition

        // Exclude the absent nodes when the expected votes drop. Their votes must not count in another partition as if nothing had changed.
        if (expected - witness < QuorumRule.ExpectedUnder(Rules, Record.Terms, Record.HighestExpected)) next = WithoutNodes(next, AbsentVoters());
        return CeasesToBeQuorate(next) is { } reason ? (null, reason) : (next, null);
    }

    private string? CeasesToBeQuorate(QuorumTerms next)
    {
        if (!_isPrimary) return null;
        var verdict = Verdict(Record with { Terms = next });
        return verdict.IsQuorate ? null : $"the cluster would lose quorum: {verdict.Reason}";
    }

    private static QuorumTerms WithoutNodes(QuorumTerms terms, IReadOnlyList<NodeId> nodes) =>
        terms with { Out = [.. terms.Out.Union(nodes).Order()] };

    private NodeId[] AbsentVoters() =>
        [.. Rules.Voters.Where(voter => Record.Terms.VotesOf(voter) > 0 && !IsPresent(voter.Node)).Select(voter => voter.Node)];

    private bool IsPresent(NodeId node) => _present.Exists(present => present.Node == node);

    private void Finish(in Proposal proposal, string? refusal, IQuorumEffects effects)
    {
        if (proposal.Sender != _self || proposal.Boot != _boot || proposal.Kind is ProposalKind.GiveUpAbsent or ProposalKind.Downscale or ProposalKind.EndWait or ProposalKind.ConfirmDown) return;
        var tag = proposal.Tag;
        if (_own.RemoveAll(own => own.Tag == tag) > 0) effects.ChangeDone(tag, refusal);
    }

    /// <summary>Proposes to remove the votes of nodes that left cleanly (allow_downscale). Every member that saw the leave proposes it, and the first proposal takes effect.</summary>
    private void AskToDownscale(IQuorumEffects effects)
    {
        if (!Rules.AllowDownscale || !_isPrimary || _leftCleanly.Count == 0) return;
        foreach (var node in AbsentVoters())
        {
            if (_leftCleanly.Contains(node) && _askedToDownscale.Add(node)) Propose(ProposalKind.Downscale, 0, node, 0, false, effects);
        }
    }

    /// <summary>Starts the last-man-standing window if this partition is quorate and a voter is absent. Otherwise cancels the window.</summary>
    private void ArmGivingUp(Instant now)
    {
        var isDue = Rules.Mode == QuorumMode.LastManStanding && _isPrimary && AbsentVoters().Length > 0;
        if (!isDue) _giveUpAt = Instant.Never;
        else if (_giveUpAt == Instant.Never) _giveUpAt = now + Rules.LastManStandingWindow;
    }

    /// <summary>Proposes to end wait-for-all once this daemon's configured start wait has elapsed. The proposal is repeated in each view until it is delivered.</summary>
    private void EndWait(IQuorumEffects effects)
    {
        if (_hasWaited && _waitsForAll) Propose(ProposalKind.EndWait, 0, default, 0, false, effects);
    }

    /// <summary>Handles the end of a last-man-standing window without further failures. The member with the lowest id proposes to exclude the absent voters.</summary>
    private void GiveUpAbsent(IQuorumEffects effects)
    {
        _giveUpAt = Instant.Never;
        if (_isSynchronizing || _isInTransition || !_isPrimary || _present[0].Node != _self) return;
        Propose(ProposalKind.GiveUpAbsent, 0, default, 0, false, effects);
    }
}
