using Membership.Links;

namespace Membership.Totem;

// The Gather state. Nodes exchange connectivity rows until all proposed members compute the same clique from the same matrix (deviations
// D7, D8).
public sealed partial class TotemNode
{
    private JoinMessage _localJoin;
    private JoinMessage _receivedJoin;
    private JoinState[] _joins;
    private readonly ConnectivityMatrix _connectivityMatrix = new();
    private uint _gatherEpoch;
    private uint _rowVersion;
    private NodeSet _localConnectivityRow;
    private NodeSet _proposedMembers;
    private Instant _startedAt;
    private Instant _proposedSince;
    private Instant _joinSentAt;
    private int _consensusTimeoutCount;
    private int _failedAttempts;
    private bool _isWithdrawn;       // see Withdraw
    private Instant _phaseBeganAt;   // the start of Gather, or of Commit and Recovery

    /// <summary>This node's rank. It is read when a gather begins, so a change neither starts nor prolongs one.</summary>
    public NodeRank Rank { get; set; }

    private FormationTiming Timing => new(_options, _failedAttempts);

    /// <summary>The latest Join received from a peer in the current Gather state.</summary>
    private struct JoinState
    {
        public bool IsKnown;
        public uint Epoch;
        public NodeSet Proposal;
    }

    private void EnterGather(Instant now, GatherReason reason, int? cause, ITotemEffects effects)
    {
        BeginGather(now, reason, cause, effects);
        ProposeMembership(now, true, effects);
    }

    /// <summary>
    /// Enters Gather because of a Join, and applies that Join before making a proposal. Otherwise the first proposal would lack the Join's
    /// sender.
    /// </summary>
    private void EnterGatherWithJoin(Instant now, GatherReason reason, int peer, ITotemEffects effects)
    {
        BeginGather(now, reason, peer, effects);
        ApplyJoin(now, peer, effects);
    }

    private void BeginGather(Instant now, GatherReason reason, int? cause, ITotemEffects effects)
    {
        Counters.GatherCount++;
        // A merge whose commit token was lost has not ended yet. If it changes nothing in the end, the next one must back off.
        _isMerging = reason == GatherReason.Merge || (_isMerging && reason == GatherReason.CommitLost);
        effects.LogEvent(new TotemLogEvent.Gathering(reason, cause is { } position ? _nodes[position] : null, _ring, now - _lastTokenAt));
        if (State is TotemState.Commit or TotemState.Recovery && now - _phaseBeganAt >= Timing.TokenTimeout / 2) RecordFailedAttempt();
        if (State != TotemState.Gather || reason == GatherReason.Started) _phaseBeganAt = now;
        ExcludeMemberFailingToReceive(now, effects);
        StopHoldingToken();
        foreach (var timer in TokenTimers) _timers.Cancel(timer);
        _newRingWindow.Clear();
        _recoveryQueue.Clear();
        _tokenPacketLength = 0;
        ChangeState(TotemState.Gather, effects);
        _gatherEpoch++;
        _consensusTimeoutCount = 0;
        Array.Clear(_joins);
        _localJoin.ClearConnectivityRows();
        if (Rank != ConnectivityRow.GetRank(_rowVersion)) _rowVersion = ConnectivityRow.GetNextVersion(_rowVersion, Rank);
        _proposedMembers = NodeSet.Empty;
        _timers.Arm(TotemTimer.Consensus, now + Timing.ConsensusTimeout);
        if (reason is GatherReason.TokenLost or GatherReason.MemberLost or GatherReason.CommitLost or GatherReason.RecoveryLost)
            effects.Suspect();
    }

    /// <summary>
    /// Resends this node's proposal in a new epoch after rejecting a commit token that was based on its outdated Join. The collected rows
    /// are kept, because discarding them would reproduce the outdated proposal and livelock.
    /// </summary>
    private void ResendProposal(Instant now, ITotemEffects effects)
    {
        Counters.GatherCount++;
        effects.LogEvent(new TotemLogEvent.Gathering(GatherReason.CommitRefused, null, _ring, now - _lastTokenAt));
        _gatherEpoch++;
        ProposeMembership(now, true, effects);
    }

    private static readonly TotemTimer[] TokenTimers =
        [TotemTimer.TokenLoss, TotemTimer.TokenRetransmit, TotemTimer.HoldCancel, TotemTimer.Settle, TotemTimer.Announce];

    private void RecordFailedAttempt() => _failedAttempts = Math.Min(_failedAttempts + 1, FormationTiming.FailedAttemptsMax);

    private void OnJoin(Instant now, int peer, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!_receivedJoin.TryRead(packet) || _receivedJoin.HighestRingSequence > RingSequenceLimit
            || !_receivedJoin.ProposedMembers.Contains(peer))
        {
            ReportMalformed(peer, "join", effects);
            return;
        }

        ObserveRingSequence(_receivedJoin.HighestRingSequence, effects);
        switch (State)
        {
            case TotemState.Operational: OnJoinWhileOperational(now, peer, effects); break;
            case TotemState.Gather: ApplyJoin(now, peer, effects); break;
            default: OnJoinWhileForming(now, peer, effects); break;
        }
    }

    /// <summary>
    /// The highest ring sequence number accepted from a peer. A higher one can only come from a faulty node and could overflow the counter.
    /// </summary>
    private const ulong RingSequenceLimit = ulong.MaxValue / 4;

    private void OnJoinWhileOperational(Instant now, int peer, ITotemEffects effects)
    {
        if (_members.Contains(peer) && _memberIncarnations[peer] == _peers[peer].Incarnation)
        {
            if (_receivedJoin.GatherEpoch <= _memberEpochs[peer]) return;
            EnterGatherWithJoin(now, GatherReason.JoinFromMember, peer, effects);
            return;
        }

        RecordGatheringPeer(peer);

        // The peer's row shows the end of a hold-down sooner than its next announcement.
        if (_peers[peer].JoinRow?.Contains(_self) == true) _peers[peer].ExcludesLocalNode = false;
        if (_peers[peer].IgnoreJoinsUntil > now) return;
        if (_cliqueFinder.WasLastSearchCostly) ReconsiderMerge(now);
        else if (IsMergeWanted(now, out _)) EnterGatherWithJoin(now, GatherReason.Merge, peer, effects);
    }

    private void OnJoinWhileForming(Instant now, int peer, ITotemEffects effects)
    {
        // Ignore a Join that was sent before its sender agreed to the forming ring.
        if (!_commitToken.Members.Contains(peer) || _receivedJoin.GatherEpoch <= _commitToken.GetGatherEpoch(peer)) return;
        EnterGatherWithJoin(now, GatherReason.JoinFromMember, peer, effects);
    }

    private void ApplyJoin(Instant now, int peer, ITotemEffects effects)
    {
        // Ignore a Join that was reordered over a slower link, because it would restore a proposal that its sender has withdrawn.
        if (_joins[peer].IsKnown && _receivedJoin.GatherEpoch < _joins[peer].Epoch) return;
        RecordGatheringPeer(peer);
        _peers[peer].MissedJoinTimeout = false;
        _joins[peer] = new JoinState
        {
            IsKnown = true,
            Epoch = _receivedJoin.GatherEpoch,
            Proposal = _receivedJoin.ProposesUnknownNodes ? NodeSet.Empty : _receivedJoin.ProposedMembers,
        };
        _peers[peer].NodesMissingFromTable = _nodes.All - _receivedJoin.SharedNodes;
        _peersMissingNodes = _peers[peer].NodesMissingFromTable.IsEmpty ? _peersMissingNodes.Without(peer) : _peersMissingNodes.With(peer);
        var hasChanged = false;
        foreach (var origin in _receivedJoin.NodesWithConnectivityRow)
        {
            if (origin == _self || !IsNewerConnectivityRow(origin, _receivedJoin.GetConnectivityRow(origin), origin == peer)) continue;
            _localJoin.SetConnectivityRow(origin, MergeConnectivityRow(origin, _receivedJoin.GetConnectivityRow(origin)));

            // All proposed members receive each other's rows directly. A row from any other node may be known only here, so forward it.
            hasChanged |= !_proposedMembers.Contains(origin);
        }

        ProposeMembership(now, hasChanged, effects);
    }

    private void RecordGatheringPeer(int peer)
    {
        _peers[peer].IsGathering = true;
        _peers[peer].JoinRow =
            _receivedJoin.NodesWithConnectivityRow.Contains(peer) ? _receivedJoin.GetConnectivityRow(peer).ReachableNodes : null;
    }

    /// <summary>
    /// Returns true if a received row supersedes the stored one. Within an incarnation the higher version wins. If two incarnations of an
    /// unreachable node conflict, the stored one wins unless the row comes from that node itself. Otherwise two peers that know different
    /// incarnations would overwrite each other forever.
    /// </summary>
    private bool IsNewerConnectivityRow(int origin, ConnectivityRow row, bool isFirstHand)
    {
        if (_peers[origin].Incarnation != 0 && _peers[origin].IsReachable && row.Incarnation != _peers[origin].Incarnation) return false;
        if (!_localJoin.NodesWithConnectivityRow.Contains(origin)) return true;
        var known = _localJoin.GetConnectivityRow(origin);
        return known.Incarnation == row.Incarnation
            ? row.Version > known.Version || (row.Version == known.Version && !known.ReachableNodes.Contains(row.ReachableNodes))
            : isFirstHand;
    }

    /// <summary>
    /// Merges a row with the stored copy of the same version. Each forwarding node omits the nodes missing from its table, so only the
    /// union of the copies is complete.
    /// </summary>
    private ConnectivityRow MergeConnectivityRow(int origin, ConnectivityRow row)
    {
        var known = _localJoin.GetConnectivityRow(origin);
        var isSame = _localJoin.NodesWithConnectivityRow.Contains(origin) && known.Incarnation == row.Incarnation
            && known.Version == row.Version;
        return isSame ? row with { ReachableNodes = row.ReachableNodes | known.ReachableNodes } : row;
    }

    /// <summary>
    /// Recomputes the proposed membership, sends a Join if the proposal or this node's row changed, and checks for consensus.
    /// </summary>
    private void ProposeMembership(Instant now, bool hasChanged, ITotemEffects effects)
    {
        if (State != TotemState.Gather) return;
        var row = GetLocalConnectivityRow(now);
        if (row != _localConnectivityRow)
        {
            _localConnectivityRow = row;
            RaiseRowVersion();
            hasChanged = true;
        }

        _localJoin.SetConnectivityRow(_self, new ConnectivityRow(_incarnation, _rowVersion, _localConnectivityRow));

        // A costly search runs once for each Join sent, instead of once for each Join received.
        var isDeferred = _cliqueFinder.WasLastSearchCostly && !_proposedMembers.IsEmpty;
        if (!isDeferred) hasChanged |= UpdateProposal(now);
        if (hasChanged) SendJoinSoon(now, effects);
        if (!isDeferred) CheckConsensus(now, effects);
    }

    private void RaiseRowVersion() => _rowVersion = ConnectivityRow.GetNextVersion(_rowVersion, ConnectivityRow.GetRank(_rowVersion));

    /// <summary>A node has the highest rank until its Join arrives, or the others could agree to exclude an owner before that.</summary>
    private NodeRank GetRank(int node) =>
        _localJoin.NodesWithConnectivityRow.Contains(node) ? _localJoin.GetConnectivityRow(node).Rank : NodeRank.Owner;

    /// <summary>Applies the clique rule to the known rows, and returns true if the proposal has changed.</summary>
    private bool UpdateProposal(Instant now)
    {
        var candidates = GetMembershipCandidates();
        Span<NodeSet> contacts = stackalloc NodeSet[NodeTable.NodesMax];
        Span<NodeRank> ranks = stackalloc NodeRank[NodeTable.NodesMax];
        foreach (var candidate in candidates) (contacts[candidate], ranks[candidate]) = (GetContacts(candidate), GetRank(candidate));
        _connectivityMatrix.ConnectMutualContacts(candidates, contacts);
        _connectivityMatrix.SetRanks(candidates, ranks);
        var proposal = _cliqueFinder.FindMembershipOf(_self, candidates, _connectivityMatrix);
        if (proposal == _proposedMembers) return false;
        (_proposedMembers, _proposedSince) = (proposal, now);
        return true;
    }

    /// <summary>
    /// Sends a Join as soon as the minimum spacing allows. Joins trigger further Joins, so without the spacing a disagreement would cause a
    /// packet storm.
    /// </summary>
    private void SendJoinSoon(Instant now, ITotemEffects effects)
    {
        var earliest = _joinSentAt + Timing.GetJoinSpacing(now - _phaseBeganAt);
        if (now >= earliest) SendJoin(now, effects);
        else if (_timers.GetDeadline(TotemTimer.Join) > earliest) _timers.Arm(TotemTimer.Join, earliest);
    }

    /// <summary>Returns this node's connectivity row: the nodes with which it is willing to form a ring.</summary>
    private NodeSet GetLocalConnectivityRow(Instant now)
    {
        var row = NodeSet.FromPosition(_self);
        if (_isWithdrawn) return row;
        for (var i = 0; i < _peers.Length; i++)
        {
            var peer = _peers[i];
            if (i != _self && peer.IsReachable && !peer.HasLeft && !peer.MissedJoinTimeout && !peer.IsFailed && !IsNodeExcluded(now, i))
                row = row.With(i);
        }

        return row;
    }

    /// <summary>
    /// Returns the nodes that the clique rule considers: this node, every node with a row in a Join, and the members of the old ring that
    /// have not moved to a later ring.
    /// </summary>
    /// <remarks>
    /// Nodes of other rings that have sent no Join are omitted. They may never join, so their cliques must not decide which nodes are
    /// excluded here.
    /// </remarks>
    private NodeSet GetMembershipCandidates()
    {
        var candidates = NodeSet.FromPosition(_self) | _localJoin.NodesWithConnectivityRow;
        foreach (var member in _members & _localConnectivityRow)
        {
            if (_peers[member].AnnouncedRing.Sequence <= _ring.Sequence) candidates = candidates.With(member);
        }

        return candidates;
    }

    /// <summary>
    /// Returns the nodes with which a node has contact, according to its Join or else its heartbeats. Without either, it is assumed to have
    /// contact with the members of its ring.
    /// </summary>
    private NodeSet GetContacts(int node)
    {
        if (_localJoin.NodesWithConnectivityRow.Contains(node)) return _localJoin.GetConnectivityRow(node).ReachableNodes;
        return (_peers[node] is { IsReachable: true, ReachableNodes: { } reported } ? reported : GetRingMembersOf(node)).With(_self);
    }

    private void SendJoin(Instant now, ITotemEffects effects)
    {
        if (_cliqueFinder.WasLastSearchCostly) UpdateProposal(now);
        _localJoin.GatherEpoch = _gatherEpoch;
        _localJoin.LastInstalledRing = _ring;
        _localJoin.HighestRingSequence = _ringSequenceMax;
        _localJoin.ProposedMembers = _proposedMembers;

        // Proposed members receive each other's rows directly. In a large cluster, the copies would not fit in one datagram.
        var proposed = Timing.Pacing.IsActive ? _proposedMembers.Without(_self) : NodeSet.Empty;
        var peers = ReachablePeers();
        if (!proposed.IsEmpty) effects.Send(peers & proposed, _packet.AsSpan(0, _localJoin.Write(_packet, omittedRows: proposed)));
        if (!proposed.Contains(peers)) effects.Send(peers - proposed, _packet.AsSpan(0, _localJoin.Write(_packet)));
        effects.Flush();
        _joinSentAt = now;
        _timers.Arm(TotemTimer.Join, now + Timing.JoinRetransmitInterval);
    }

    private NodeSet ReachablePeers()
    {
        var set = NodeSet.Empty;
        for (var i = 0; i < _peers.Length; i++)
        {
            if (i != _self && _peers[i].IsReachable) set = set.With(i);
        }

        return set;
    }

    private void OnJoinTimer(Instant now, ITotemEffects effects)
    {
        if (State != TotemState.Gather) return;
        SendJoin(now, effects);
        CheckConsensus(now, effects);
    }

    private void CheckConsensus(Instant now, ITotemEffects effects)
    {
        // A leaving node still forms a ring so that its accepted messages get ordered, but it does not form a singleton ring.
        if (HasSentLeave || (_isLeaving && _proposedMembers.Count == 1) || !MayFormRingNow(now)) return;
        foreach (var member in _proposedMembers)
        {
            if (member != _self && !AgreesWithProposal(member)) return;
        }

        if (_proposedMembers.FirstPosition != _self) return;
        if (IsReservationExhausted)
        {
            // The reservation is exhausted, because a node with a much higher ring sequence number joined. OnReserved retries once the new
            // one is durable.
            EnsureRingSequenceReserved(effects);
            return;
        }

        var ring = new RingId(_options.Self, _ringSequenceMax + RingSequenceStep, _incarnation);
        effects.LogEvent(new TotemLogEvent.ConsensusReached(ring, _proposedMembers));
        if (_proposedMembers.Count == 1) FormSingletonRing(now, ring, effects);
        else SendFirstCommitToken(now, ring, effects);
    }

    /// <summary>The increment between ring sequence numbers. The paper uses 4 to leave ids for transitional configurations.</summary>
    private const ulong RingSequenceStep = 4;

    private bool IsReservationExhausted => _ringSequenceMax + RingSequenceStep > _reservedRingSequence;

    private bool AgreesWithProposal(int member) =>
        _joins[member].IsKnown && _joins[member].Proposal == _proposedMembers && _peers[member].IsReachable;

    private bool MayFormRingNow(Instant now)
    {
        // Delay the exclusion of a node with two-way contact until the proposal has been stable for a while: its Join or new rows may be in
        // flight.
        if (!(PeersWithMutualContact() - _proposedMembers).IsEmpty && now < _proposedSince + Timing.ExclusionDelay) return false;
        if (_ring != RingId.None || _proposedMembers == _nodes.All || now - _startedAt >= Timing.StartupGracePeriod) return true;
        foreach (var member in _proposedMembers)
        {
            if (member != _self && _peers[member].AnnouncedRing != RingId.None && AgreesWithProposal(member)) return true;
        }

        return false;
    }

    private NodeSet PeersWithMutualContact()
    {
        var set = NodeSet.Empty;
        foreach (var position in _localConnectivityRow)
        {
            if (position != _self && GetContacts(position).Contains(_self)) set = set.With(position);
        }

        return set;
    }

    /// <summary>Discards a peer's Join and row, because the peer has announced an installed ring and is no longer gathering.</summary>
    private void DiscardJoin(Instant now, int peer, ITotemEffects effects)
    {
        _joins[peer] = default;
        _localJoin.RemoveConnectivityRow(peer);
        ProposeMembership(now, false, effects);
    }

    private void OnConsensusTimer(Instant now, ITotemEffects effects)
    {
        if (State != TotemState.Gather) return;
        _consensusTimeoutCount++;
        if (IsReservationExhausted && _consensusTimeoutCount >= 2)
        {
            Withdraw(now, effects);
            return;
        }

        effects.Suspect();

        // Paced Joins need time to answer a new proposal. The limit ensures progress if the proposal never stops changing.
        var isProposalNew = Timing.Pacing.IsActive && now < _proposedSince + Timing.ExclusionDelay;
        if (!isProposalNew || _consensusTimeoutCount >= 2 * ConsensusTimeoutsMax) ExcludeNodesThatBlockConsensus();
        if (Timing.Pacing.IsActive) RecordFailedAttempt();
        _timers.Arm(TotemTimer.Consensus, now + Timing.ConsensusTimeout);
        effects.LogEvent(new TotemLogEvent.Gathering(GatherReason.ConsensusTimeout, null, _ring, now - _lastTokenAt));
        ProposeMembership(now, true, effects);
    }

    /// <summary>
    /// Empties this node's row until its reservation is durable, so that the other nodes form a ring without it (deviation D3). It cannot
    /// install any ring meanwhile, not even one of its own. The others would give up on a representative at the same timeout.
    /// </summary>
    private void Withdraw(Instant now, ITotemEffects effects)
    {
        if (_isWithdrawn) return;
        _isWithdrawn = true;
        effects.LogEvent(new TotemLogEvent.Withdrawn());
        effects.Withdrawn();
        ProposeMembership(now, true, effects);
    }

    private void EndWithdrawal(Instant now, ITotemEffects effects)
    {
        (_isWithdrawn, _consensusTimeoutCount) = (false, 0);
        _timers.Arm(TotemTimer.Consensus, now + Timing.ConsensusTimeout);
        ProposeMembership(now, true, effects);
    }

    /// <summary>A node that sent no Join is excluded at the first timeout, and a node that keeps disagreeing at the third.</summary>
    private void ExcludeNodesThatBlockConsensus()
    {
        var allAgree = true;
        foreach (var member in _proposedMembers)
        {
            if (member == _self || AgreesWithProposal(member)) continue;
            allAgree = false;
            if (_joins[member].IsKnown && _consensusTimeoutCount < ConsensusTimeoutsMax) continue;
            if (_joins[member].IsKnown) _peers[member].IsFailed = true;
            else _peers[member].MissedJoinTimeout = true;
        }

        // If all members agree but no commit token has arrived by the second timeout, the representative has failed.
        if (allAgree && _proposedMembers.FirstPosition != _self && _consensusTimeoutCount >= 2)
            _peers[_proposedMembers.FirstPosition].IsFailed = true;
    }

    private const int ConsensusTimeoutsMax = 3;
}
