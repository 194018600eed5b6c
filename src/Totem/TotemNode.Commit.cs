using Membership.Links;

namespace Membership.Totem;

// The Commit state. The commit token collects each member's old-ring state in its first rotation and distributes it in its second (TOCS'95, "Membership Protocol").
public sealed partial class TotemNode
{
    private CommitToken _commit;
    private CommitToken _receivedCommit;

    /// <summary>Translates the node sets in tokens from the predecessor's node table. The table arrives with the commit token and cannot change without a new ring.</summary>
    private TableMap _predecessorTable;
    private bool _hasOriginatedToken;

    /// <summary>Creates and sends the commit token. Called on the representative once consensus is reached.</summary>
    private void SendFirstCommit(Instant now, RingId ring, ITotemEffects effects)
    {
        _commit.Begin(ring);
        foreach (var member in _proposal)
        {
            var epoch = member == _self ? _gatherEpoch : _joins[member].Epoch;
            _commit.AddMember(member, _peers[member].Incarnation, epoch, _localJoin.Row(member).Hears);
        }

        _commit.SetState(_self, LocalOldRingState(now));
        _commit.Visits = 1;
        EnterCommit(now, effects);
    }

    private OldRingState LocalOldRingState(Instant now) => new(_ring, _window.Aru, _window.High, _window.Delivered, _obligations, HeldOutNow(now));

    private void EnterCommit(Instant now, ITotemEffects effects)
    {
        _newRingWindow.Clear();
        _hasOriginatedToken = false;
        _tokenSeq = 0;
        _passedAt = null;
        _previousAru = _previousSeq = Seq.None;
        foreach (var timer in GatherTimers) _timers.Cancel(timer);
        ObserveRingSequence(_commit.Ring.Sequence, effects);
        ChangeState(TotemState.Commit, effects);
        ForwardCommit(now, effects);
    }

    private static readonly TotemTimer[] GatherTimers = [TotemTimer.Join, TotemTimer.Consensus];

    private void ForwardCommit(Instant now, ITotemEffects effects)
    {
        _tokenPacketLength = _commit.Write(_tokenPacket);
        _tokenTarget = Successor(_commit.Members);
        _retransmitAfter = RetransmitStart;
        _timers.Arm(TotemTimer.TokenLoss, now + _options.Token);
        SendStoredToken(now + _retransmitAfter, effects);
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
        var isStale = token.IsFilled
            || token.Ring.Sequence <= _ring.Sequence
            || token.Epoch(_self) != _gatherEpoch
            || token.Incarnation(_self) != _incarnation
            || token.Ring.Representative != _nodes[token.Members.First];
        if (isStale) return;
        if (!IsAcceptable(token))
        {
            effects.LogEvent(new TotemLogEvent.CommitRefused(token.Ring, token.Members, _proposal));
            ResendProposal(now, effects);
            return;
        }

        ObserveRingSequence(token.Ring.Sequence, effects);
        if (token.Ring.Sequence > _reservedUpTo) return;
        CopyCommit(token);
        _commit.SetState(_self, LocalOldRingState(now));
        _commit.Visits++;
        effects.LogEvent(new TotemLogEvent.Committing(token.Ring, token.Members, _proposal));
        EnterCommit(now, effects);
    }

    /// <summary>Returns true if the commit token has exactly the members and incarnations that this node proposes, and the clique rule yields that membership from the token's connectivity matrix.</summary>
    private bool IsAcceptable(CommitToken token)
    {
        if (token.Members != _proposal) return false;
        _matrix.Clear();
        foreach (var left in token.Members)
        {
            if (left != _self && token.Incarnation(left) != _peers[left].Incarnation) return false;
            foreach (var right in token.Members)
            {
                if (left < right && token.Hears(left).Contains(right) && token.Hears(right).Contains(left)) _matrix.Connect(left, right);
            }
        }

        return _cliques.MembershipOf(_self, token.Members, _matrix) == token.Members;
    }

    private void CopyCommit(CommitToken token)
    {
        _predecessorTable = token.SenderTable;
        _commit.Begin(token.Ring);
        _commit.Visits = token.Visits;
        foreach (var member in token.Members)
        {
            _commit.AddMember(member, token.Incarnation(member), token.Epoch(member), token.Hears(member));
            _commit.SetState(member, token.State(member));
        }
    }

    /// <summary>Handles the commit token's second rotation, in which it carries every member's state, and enters Recovery.</summary>
    private void OnCommitWhileCommitting(Instant now, ITotemEffects effects)
    {
        if (_receivedCommit.Ring != _commit.Ring || _receivedCommit.Members != _commit.Members || !_receivedCommit.IsFilled) return;
        CopyCommit(_receivedCommit);
        _commit.Visits++;
        EnterRecovery(now, effects);
        ForwardCommit(now, effects);
    }

    /// <summary>On the representative, creates the ring's first regular token, exactly once, after the commit token has completed two rotations.</summary>
    private void OnCommitWhileRecovering(Instant now, ITotemEffects effects)
    {
        var isDone = _receivedCommit.Ring == _commit.Ring && _receivedCommit.Visits == 2 * _commit.Members.Count;
        if (!isDone || _commit.Members.First != _self || _hasOriginatedToken) return;
        _hasOriginatedToken = true;
        CreateFirstToken();
        _timers.Cancel(TotemTimer.TokenRetransmit);
        _timers.Arm(TotemTimer.TokenLoss, now + _options.Token);
        ProcessTokenVisit(now, effects);
    }

    private void CreateFirstToken()
    {
        _token.Ring = _commit.Ring;
        _token.TokenSeq = 1;
        _tokenSeq = 1;
        _token.Seq = _token.Aru = Seq.None;
        _token.AruNode = default;
        _token.FlowBytes = _token.BacklogBytes = 0;
        _token.RecoveringNode = default;
        _token.LastSender = _options.Self;
        _token.IdleRotations = 0;
        _token.HeldOut = _token.HeldOutSoFar = HeldOutByMembers();
        _token.ClearRequests();
    }
}
