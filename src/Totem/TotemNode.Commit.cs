using Membership.Links;

namespace Membership.Totem;

// The Commit state. The commit token collects each member's old-ring state in its first rotation and distributes it in its second (TOCS'95,
// "Membership Protocol").
public sealed partial class TotemNode
{
    private CommitToken _commitToken;
    private CommitToken _receivedCommit;

    /// <summary>
    /// Translates the node sets in tokens from the predecessor's node table. The table arrives with the commit token and cannot change
    /// without a new ring.
    /// </summary>
    private NodeTableTranslator _predecessorTable;
    private bool _hasOriginatedToken;

    /// <summary>Creates and sends the commit token. Called on the representative once consensus is reached.</summary>
    private void SendFirstCommitToken(Instant now, RingId ring, ITotemEffects effects)
    {
        _commitToken.ResetForRing(ring);
        foreach (var member in _proposedMembers)
        {
            var epoch = member == _self ? _gatherEpoch : _joins[member].Epoch;
            _commitToken.AddMember(member, _peers[member].Incarnation, epoch, _localJoin.GetConnectivityRow(member).ReachableNodes);
        }

        _commitToken.SetOldRingState(_self, LocalOldRingState(now));
        _commitToken.HopCount = 1;
        EnterCommit(now, effects);
    }

    private OldRingState LocalOldRingState(Instant now) =>
        new(_ring, _window.Aru, _window.HighestSeq, _window.DeliveredSeq, _deliveryObligations, GetLocallyExcludedNodes(now));

    private void EnterCommit(Instant now, ITotemEffects effects)
    {
        _newRingWindow.Clear();
        _hasOriginatedToken = false;
        _phaseBeganAt = now;
        _tokenSeq = 0;
        _passedAt = null;
        _previousAru = _previousSeq = Seq.None;
        foreach (var timer in GatherTimers) _timers.Cancel(timer);
        ObserveRingSequence(_commitToken.Ring.Sequence, effects);
        ChangeState(TotemState.Commit, effects);
        ForwardCommitToken(now, effects);
    }

    private static readonly TotemTimer[] GatherTimers = [TotemTimer.Join, TotemTimer.Consensus];

    private void ForwardCommitToken(Instant now, ITotemEffects effects)
    {
        _tokenPacketLength = _commitToken.Write(_tokenPacket);
        _tokenTarget = Successor(_commitToken.Members);
        _tokenRetransmitDelay = InitialTokenRetransmitDelay;
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
        SendStoredToken(now + _tokenRetransmitDelay, effects);
    }

    private void OnCommitToken(Instant now, int peer, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!_receivedCommit.TryRead(packet) || _receivedCommit.Ring.Sequence > RingSequenceLimit)
        {
            ReportMalformed(peer, "commit token", effects);
            return;
        }

        if (!_receivedCommit.Members.Contains(_self) || !_receivedCommit.Members.Contains(peer)) return;
        switch (State)
        {
            case TotemState.Gather: OnCommitWhileGathering(now, effects); break;
            case TotemState.Commit: OnCommitWhileCommitting(now, effects); break;
            case TotemState.Recovery: OnCommitWhileRecovering(now, effects); break;
            default: break;
        }
    }

    private void OnCommitWhileGathering(Instant now, ITotemEffects effects)
    {
        var token = _receivedCommit;
        var isStale = token.HasAllMemberStates
            || token.Ring.Sequence <= _ring.Sequence
            || token.GetGatherEpoch(_self) != _gatherEpoch
            || token.GetIncarnation(_self) != _incarnation
            || token.Ring.Representative != _nodes[token.Members.FirstPosition];
        if (isStale) return;
        if (!IsCommitTokenAcceptable(token))
        {
            effects.LogEvent(new TotemLogEvent.CommitRefused(token.Ring, token.Members, _proposedMembers));
            ResendProposal(now, effects);
            return;
        }

        ObserveRingSequence(token.Ring.Sequence, effects);
        if (token.Ring.Sequence > _reservedRingSequence) return;
        CopyCommitToken(token);
        _commitToken.SetOldRingState(_self, LocalOldRingState(now));
        _commitToken.HopCount++;
        effects.LogEvent(new TotemLogEvent.Committing(token.Ring, token.Members, _proposedMembers));
        EnterCommit(now, effects);
    }

    /// <summary>
    /// Returns true if the commit token has exactly the members and incarnations that this node proposes, and the clique rule yields that
    /// membership from the token's connectivity matrix.
    /// </summary>
    private bool IsCommitTokenAcceptable(CommitToken token)
    {
        if (token.Members != _proposedMembers) return false;
        Span<NodeSet> contacts = stackalloc NodeSet[NodeTable.NodesMax];
        foreach (var member in token.Members)
        {
            if (member != _self && token.GetIncarnation(member) != _peers[member].Incarnation) return false;
            contacts[member] = token.GetConnectivityRow(member);
        }

        _connectivityMatrix.ConnectMutualContacts(token.Members, contacts);
        return _cliqueFinder.FindMembershipOf(_self, token.Members, _connectivityMatrix) == token.Members;
    }

    private void CopyCommitToken(CommitToken token)
    {
        _predecessorTable = token.SenderNodeTable;
        _commitToken.ResetForRing(token.Ring);
        _commitToken.HopCount = token.HopCount;
        foreach (var member in token.Members)
        {
            _commitToken.AddMember(member, token.GetIncarnation(member), token.GetGatherEpoch(member), token.GetConnectivityRow(member));
            _commitToken.SetOldRingState(member, token.GetOldRingState(member));
        }
    }

    /// <summary>Handles the commit token's second rotation, in which it carries every member's state, and enters Recovery.</summary>
    private void OnCommitWhileCommitting(Instant now, ITotemEffects effects)
    {
        if (_receivedCommit.Ring != _commitToken.Ring || _receivedCommit.Members != _commitToken.Members
            || !_receivedCommit.HasAllMemberStates)
            return;
        CopyCommitToken(_receivedCommit);
        _commitToken.HopCount++;
        EnterRecovery(now, effects);
        ForwardCommitToken(now, effects);
    }

    /// <summary>
    /// On the representative, creates the ring's first regular token, exactly once, after the commit token has completed two rotations.
    /// </summary>
    private void OnCommitWhileRecovering(Instant now, ITotemEffects effects)
    {
        var isDone = _receivedCommit.Ring == _commitToken.Ring && _receivedCommit.HopCount == 2 * _commitToken.Members.Count;
        if (!isDone || _commitToken.Members.FirstPosition != _self || _hasOriginatedToken) return;
        _hasOriginatedToken = true;
        CreateFirstToken();
        _timers.Cancel(TotemTimer.TokenRetransmit);
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
        ProcessTokenVisit(now, effects);
    }

    private void CreateFirstToken()
    {
        _token.Ring = _commitToken.Ring;
        _token.TokenSeq = 1;
        _tokenSeq = 1;
        _token.Seq = _token.Aru = Seq.None;
        _token.AruNode = default;
        _token.BytesSentLastRotation = _token.BacklogBytes = 0;
        _token.RecoveringNode = default;
        _token.LastSender = _options.Self;
        _token.IdleRotations = 0;
        _token.ExcludedNodes = _token.NodesExcludedThisRotation = GetNodesExcludedByMembers();
        _token.ClearRetransmitRequests();
    }
}
