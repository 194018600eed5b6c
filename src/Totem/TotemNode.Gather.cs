using Membership.Links;

namespace Membership.Totem;

// The Gather state. Nodes exchange connectivity rows until all proposed members compute the same clique from the same matrix (deviations D7, D8).
public sealed partial class TotemNode
{
    private JoinMessage _join;
    private JoinMessage _received;
    private JoinState[] _joins;
    private readonly HearingMatrix _matrix = new();
    private uint _epoch;
    private uint _rowVersion;
    private NodeSet _row;
    private NodeSet _proposal;
    private Instant _startedAt;
    private Instant _proposedSince;
    private Instant _joinSentAt;
    private int _consensusExpiries;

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
        Propose(now, true, effects);
    }

    /// <summary>Enters Gather because of a Join, and applies that Join before making a proposal. Otherwise the first proposal would lack the Join's sender.</summary>
    private void EnterGatherWithJoin(Instant now, GatherReason reason, int peer, ITotemEffects effects)
    {
        BeginGather(now, reason, peer, effects);
        TakeJoin(now, peer, effects);
    }

    private void BeginGather(Instant now, GatherReason reason, int? cause, ITotemEffects effects)
    {
        Counters.Gathers++;
        _isMerging = reason == GatherReason.Merge;
        effects.Fact(new TotemFact.Gathering(reason, cause is { } position ? _nodes[position] : null, _ring, now - _lastTokenAt));
        HoldOutWhoDoesNotReceive(now, effects);
        StopHolding();
        foreach (var timer in TokenTimers) _timers.Cancel(timer);
        _forming.Clear();
        _recoveryQueue.Clear();
        _tokenPacketLength = 0;
        ChangeState(TotemState.Gather, effects);
        _epoch++;
        _consensusExpiries = 0;
        Array.Clear(_joins);
        _join.ClearRows();
        _proposal = NodeSet.Empty;
        _timers.Arm(TotemTimer.Consensus, now + _options.Consensus);
        if (reason is GatherReason.TokenLost or GatherReason.MemberLost or GatherReason.CommitLost or GatherReason.RecoveryLost) effects.Suspect();
    }

    /// <summary>Resends this node's proposal in a new epoch after rejecting a commit token that was based on its outdated Join. The collected rows are kept, because discarding them would reproduce the outdated proposal and livelock.</summary>
    private void InsistOnProposal(Instant now, ITotemEffects effects)
    {
        Counters.Gathers++;
        effects.Fact(new TotemFact.Gathering(GatherReason.CommitRefused, null, _ring, now - _lastTokenAt));
        _epoch++;
        Propose(now, true, effects);
    }

    private static readonly TotemTimer[] TokenTimers =
        [TotemTimer.TokenLoss, TotemTimer.TokenRetransmit, TotemTimer.HoldCancel, TotemTimer.Settle, TotemTimer.Announce];

    /// <summary>How long a starting node waits for all configured nodes before it forms a smaller first ring (deviation D17).</summary>
    private TimeSpan StartGrace => _options.LinkDown;

    private void OnJoin(Instant now, int peer, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!_received.TryRead(packet) || _received.RingSequenceMax > RingSequenceLimit || !_received.Proposal.Contains(peer))
        {
            Malformed(peer, "join", effects);
            return;
        }

        SawRingSequence(_received.RingSequenceMax, effects);
        switch (State)
        {
            case TotemState.Operational: OnJoinWhileOperational(now, peer, effects); break;
            case TotemState.Gather: TakeJoin(now, peer, effects); break;
            default: OnJoinWhileForming(now, peer, effects); break;
        }
    }

    /// <summary>The highest ring sequence number accepted from a peer. A higher one can only come from a faulty node and could overflow the counter.</summary>
    private const ulong RingSequenceLimit = ulong.MaxValue / 4;

    private void OnJoinWhileOperational(Instant now, int peer, ITotemEffects effects)
    {
        if (_members.Contains(peer) && _memberBoots[peer] == _peers[peer].Boot)
        {
            if (_received.Epoch <= _memberEpochs[peer]) return;
            EnterGatherWithJoin(now, GatherReason.JoinFromMember, peer, effects);
            return;
        }

        _peers[peer].IsGathering = true;
        if (_peers[peer].RebuffedUntil > now || !IsMergeWanted(now, out _)) return;
        EnterGatherWithJoin(now, GatherReason.Merge, peer, effects);
    }

    private void OnJoinWhileForming(Instant now, int peer, ITotemEffects effects)
    {
        // Ignore a Join that was sent before its sender agreed to the forming ring.
        if (!_commit.Members.Contains(peer) || _received.Epoch <= _commit.Epoch(peer)) return;
        EnterGatherWithJoin(now, GatherReason.JoinFromMember, peer, effects);
    }

    private void TakeJoin(Instant now, int peer, ITotemEffects effects)
    {
        // Ignore a Join that was reordered over a slower link, because it would restore a proposal that its sender has withdrawn.
        if (_joins[peer].IsKnown && _received.Epoch < _joins[peer].Epoch) return;
        _peers[peer].IsGathering = true;
        _peers[peer].IsSilent = false;
        _joins[peer] = new JoinState { IsKnown = true, Epoch = _received.Epoch, Proposal = _received.ProposesStrangers ? NodeSet.Empty : _received.Proposal };
        _peers[peer].Lacks = _nodes.All - _received.Known;
        _lacking = _peers[peer].Lacks.IsEmpty ? _lacking.Without(peer) : _lacking.With(peer);
        var isNews = false;
        foreach (var origin in _received.Rows)
        {
            if (origin == _self || !IsNewer(origin, _received.Row(origin), origin == peer)) continue;
            _join.SetRow(origin, Completed(origin, _received.Row(origin)));

            // All proposed members receive each other's rows directly. A row from any other node may be known only here, so forward it.
            isNews |= !_proposal.Contains(origin);
        }

        Propose(now, isNews, effects);
    }

    /// <summary>Returns true if a received row supersedes the stored one. Within an incarnation the higher version wins. If two incarnations of an unreachable node conflict, the stored one wins
    /// unless the row comes from that node itself. Otherwise two peers that know different incarnations would overwrite each other forever.</summary>
    private bool IsNewer(int origin, HearingRow row, bool isFirstHand)
    {
        if (_peers[origin].Boot != 0 && _peers[origin].IsReachable && row.Boot != _peers[origin].Boot) return false;
        if (!_join.Rows.Contains(origin)) return true;
        var known = _join.Row(origin);
        return known.Boot == row.Boot ? row.Version > known.Version || (row.Version == known.Version && !known.Hears.Contains(row.Hears)) : isFirstHand;
    }

    /// <summary>Merges a row with the stored copy of the same version. Each forwarding node omits the nodes missing from its table, so only the union of the copies is complete.</summary>
    private HearingRow Completed(int origin, HearingRow row)
    {
        var known = _join.Row(origin);
        var isSame = _join.Rows.Contains(origin) && known.Boot == row.Boot && known.Version == row.Version;
        return isSame ? row with { Hears = row.Hears | known.Hears } : row;
    }

    /// <summary>Recomputes the proposed membership, sends a Join if the proposal or this node's row changed, and checks for consensus.</summary>
    private void Propose(Instant now, bool isNews, ITotemEffects effects)
    {
        if (State != TotemState.Gather) return;
        var row = OwnRow(now);
        if (row != _row)
        {
            _row = row;
            _rowVersion++;
            isNews = true;
        }

        _join.SetRow(_self, new HearingRow(_boot, _rowVersion, _row));
        FillMatrix();
        var proposal = _cliques.Of(_self, Candidates(), _matrix);
        if (proposal != _proposal)
        {
            _proposal = proposal;
            _proposedSince = now;
            isNews = true;
        }

        if (isNews) SendJoinSoon(now, effects);
        CheckConsensus(now, effects);
    }

    /// <summary>Sends a Join as soon as the minimum spacing allows. Joins trigger further Joins, so without the spacing a disagreement would cause a packet storm.</summary>
    private void SendJoinSoon(Instant now, ITotemEffects effects)
    {
        var earliest = _joinSentAt + JoinSpacing;
        if (now >= earliest) SendJoin(now, effects);
        else if (_timers.Due(TotemTimer.Join) > earliest) _timers.Arm(TotemTimer.Join, earliest);
    }

    private static readonly TimeSpan JoinSpacing = TimeSpan.FromMilliseconds(1);

    /// <summary>Returns this node's connectivity row: the nodes with which it is willing to form a ring.</summary>
    private NodeSet OwnRow(Instant now)
    {
        var row = NodeSet.Of(_self);
        for (var i = 0; i < _peers.Length; i++)
        {
            var peer = _peers[i];
            if (i != _self && peer.IsReachable && !peer.HasLeft && !peer.IsSilent && !peer.IsFailed && !IsHeldOut(now, i)) row = row.With(i);
        }

        return row;
    }

    /// <summary>Returns the nodes that the clique rule considers: this node, every node with a row in a Join, and the members of the old ring that have not moved to a later ring.</summary>
    /// <remarks>Nodes of other rings that have sent no Join are omitted. They may never join, so their cliques must not decide which nodes are excluded here.</remarks>
    private NodeSet Candidates()
    {
        var candidates = NodeSet.Of(_self) | _join.Rows;
        foreach (var member in _members & _row)
        {
            if (_peers[member].Ring.Sequence <= _ring.Sequence) candidates = candidates.With(member);
        }

        return candidates;
    }

    private void FillMatrix()
    {
        _matrix.Clear();
        var candidates = Candidates();
        foreach (var left in candidates)
        {
            foreach (var right in candidates)
            {
                if (left < right && GatherHears(left, right) && GatherHears(right, left)) _matrix.Connect(left, right);
            }
        }
    }

    /// <summary>Returns true if one node has contact with another, according to its Join or else its heartbeats. Without either, it is assumed to have contact with the members of its ring.</summary>
    private bool GatherHears(int who, int whom)
    {
        if (_join.Rows.Contains(who)) return _join.Row(who).Hears.Contains(whom);
        if (whom == _self) return true;
        return _peers[who].IsReachable && _peers[who].Hears is { } hears ? hears.Contains(whom) : RingOf(who).Contains(whom);
    }

    private void SendJoin(Instant now, ITotemEffects effects)
    {
        _join.Epoch = _epoch;
        _join.Ring = _ring;
        _join.RingSequenceMax = _ringSequenceMax;
        _join.Proposal = _proposal;
        var length = _join.Write(_packet);
        effects.Send(ReachablePeers(), _packet.AsSpan(0, length));
        effects.Flush();
        _joinSentAt = now;
        _timers.Arm(TotemTimer.Join, now + _options.Join);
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
        if (HasSaidGoodbye || (_isLeaving && _proposal.Count == 1) || !MayFormNow(now)) return;
        foreach (var member in _proposal)
        {
            if (member != _self && !Agrees(member)) return;
        }

        if (_proposal.First != _self) return;
        var sequence = _ringSequenceMax + RingSequenceStep;
        if (sequence > _reservedUpTo)
        {
            // The reservation is exhausted, because a node with a much higher ring sequence number joined. OnReserved retries once the new one is durable.
            EnsureReserved(effects);
            return;
        }

        var ring = new RingId(_options.Self, sequence, _boot);
        effects.Fact(new TotemFact.Consensus(ring, _proposal));
        if (_proposal.Count == 1) FormAlone(now, ring, effects);
        else SendFirstCommit(now, ring, effects);
    }

    /// <summary>The increment between ring sequence numbers. The paper uses 4 to leave ids for transitional configurations.</summary>
    private const ulong RingSequenceStep = 4;

    private bool Agrees(int member) => _joins[member].IsKnown && _joins[member].Proposal == _proposal && _peers[member].IsReachable;

    private bool MayFormNow(Instant now)
    {
        // Delay the exclusion of a node with two-way contact until the proposal has been stable for a while: its Join or new rows may be in flight.
        if (!(HeardBothWays() - _proposal).IsEmpty && now < _proposedSince + ExclusionDelay) return false;
        if (_ring != RingId.None || _proposal == _nodes.All || now - _startedAt >= StartGrace) return true;
        foreach (var member in _proposal)
        {
            if (member != _self && _peers[member].Ring != RingId.None && Agrees(member)) return true;
        }

        return false;
    }

    private NodeSet HeardBothWays()
    {
        var set = NodeSet.Empty;
        foreach (var position in _row)
        {
            if (position != _self && GatherHears(position, _self)) set = set.With(position);
        }

        return set;
    }

    private TimeSpan ExclusionDelay => _options.Join * 3;

    /// <summary>Discards a peer's Join and row, because the peer has announced an installed ring and is no longer gathering.</summary>
    private void ForgetJoin(Instant now, int peer, ITotemEffects effects)
    {
        _joins[peer] = default;
        _join.RemoveRow(peer);
        Propose(now, false, effects);
    }

    /// <summary>Handles the consensus timeout. A node that sent no Join is excluded at the first timeout, and a node that keeps disagreeing at the third.</summary>
    private void OnConsensusTimer(Instant now, ITotemEffects effects)
    {
        if (State != TotemState.Gather) return;
        _consensusExpiries++;
        effects.Suspect();
        var all = true;
        foreach (var member in _proposal)
        {
            if (member == _self || Agrees(member)) continue;
            all = false;
            if (_joins[member].IsKnown && _consensusExpiries < ConsensusPatience) continue;
            if (_joins[member].IsKnown) _peers[member].IsFailed = true;
            else _peers[member].IsSilent = true;
        }

        // If all members agree but no commit token has arrived by the second timeout, the representative has failed.
        if (all && _proposal.First != _self && _consensusExpiries >= 2) _peers[_proposal.First].IsFailed = true;
        _timers.Arm(TotemTimer.Consensus, now + _options.Consensus);
        effects.Fact(new TotemFact.Gathering(GatherReason.ConsensusTimeout, null, _ring, now - _lastTokenAt));
        Propose(now, true, effects);
    }

    private const int ConsensusPatience = 3;
}
