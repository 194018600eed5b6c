using Membership.Links;

namespace Membership.Totem;

// Peer state from the link layer, discovery of other rings, flap damping and merge decisions (docs/protocol/deviations.md: D7, D8, D11).
public sealed partial class TotemNode
{
    private static readonly TimeSpan AnnounceInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Handles a change of a peer's state or incarnation, reported by the link layer.</summary>
    public void OnPeer(Instant now, NodeId node, IncarnationId incarnation, PeerState state, PeerReason reason, ITotemEffects effects)
    {
        if (!_nodes.TryGetPosition(node, out var position) || position == _self) return;
        var peer = _peers[position];
        var isReachable = state == PeerState.Reachable;
        if (isReachable && peer.Incarnation != incarnation.Short) peer.ResetForIncarnation(incarnation.Short);
        if (peer.Incarnation != incarnation.Short || peer.IsReachable == isReachable) return;
        peer.IsReachable = isReachable;
        if (reason == PeerReason.Reconfigured) peer.MemberSince = Instant.Never; // the membership ends because of a reconfiguration, which is not a flap
        _mergeBackoff = TimeSpan.Zero;
        if (!isReachable) peer.Hears = null;
        if (!IsRunning || HasSentLeave) return;
        if (isReachable) OnPeerGained(now, position, effects);
        else OnPeerLost(now, position, reason, effects);
        CheckInvariants();
    }

    /// <summary>Handles a peer's report of the nodes with which it has two-way contact.</summary>
    public void OnRow(Instant now, NodeId node, IncarnationId incarnation, NodeSet hears, ITotemEffects effects)
    {
        if (!_nodes.TryGetPosition(node, out var position) || _peers[position].Incarnation != incarnation.Short) return;
        if (_peers[position].Hears == hears) return;
        _peers[position].Hears = hears;
        _peers[position].IgnoreJoinsUntil = default;
        _mergeBackoff = TimeSpan.Zero;
        if (!IsRunning || HasSentLeave) return;
        if (State == TotemState.Gather) Propose(now, false, effects);
        else ReconsiderMerge(now);
    }

    private void OnPeerGained(Instant now, int position, ITotemEffects effects)
    {
        switch (State)
        {
            case TotemState.Gather:
                // The peer may have missed the Joins that were sent before it became reachable.
                Propose(now, true, effects);
                break;
            case TotemState.Operational:
                if (!_members.Contains(position)) SendAnnounce(now, effects);
                ReconsiderMerge(now);
                break;
            default:
                break;
        }
    }

    private void OnPeerLost(Instant now, int position, PeerReason reason, ITotemEffects effects)
    {
        var gatherReason = reason switch
        {
            PeerReason.Restarted => GatherReason.MemberRestarted,
            PeerReason.Left => GatherReason.MemberLeft,
            PeerReason.Reconfigured => GatherReason.Reconfigured,
            _ => GatherReason.MemberLost,
        };
        switch (State)
        {
            case TotemState.Operational when _members.Contains(position) && _memberIncarnations[position] == _peers[position].Incarnation:
            case TotemState.Commit or TotemState.Recovery when _commit.Members.Contains(position):
                EnterGather(now, gatherReason, position, effects);
                break;
            case TotemState.Gather:
                Propose(now, false, effects);
                break;
            default:
                ReconsiderMerge(now);
                break;
        }
    }

    /// <summary>Excludes a node from new memberships for the given time.</summary>
    private void HoldOut(Instant now, int position, TimeSpan time, ITotemEffects effects)
    {
        if (time <= TimeSpan.Zero) return;
        var peer = _peers[position];
        peer.HeldOutUntil = now + time;
        effects.LogEvent(new TotemLogEvent.HeldOut(_nodes[position], time));
        if (peer.HeldOutUntil < _timers.Due(TotemTimer.HoldDown)) _timers.Arm(TotemTimer.HoldDown, peer.HeldOutUntil);
    }

    /// <summary>Shares the excluded nodes of all members through the token, so that no member attempts a merge that another would block.</summary>
    private void CollectHeldOut(Instant now)
    {
        if (_members.First == _self)
        {
            _token.HeldOut = _token.HeldOutSoFar;
            _token.HeldOutSoFar = NodeSet.Empty;
        }

        _token.HeldOutSoFar |= HeldOutNow(now);
        if (_token.HeldOut == _heldOut) return;
        _heldOut = _token.HeldOut;
        ReconsiderMerge(now);
    }

    private NodeSet _heldOut;

    /// <summary>Returns true if a node must not be admitted. Current members are never excluded this way. All members adopt each other's exclusions, because disagreeing would split the ring.</summary>
    private bool IsHeldOut(Instant now, int position) =>
        !_members.Contains(position) && (_peers[position].HeldOutUntil > now || _heldOut.Contains(position) || IsUnknownToMember(position));

    /// <summary>The peers whose node table, according to their last Join, lacks a node that is in this node's table.</summary>
    private NodeSet _peersMissingNodes;

    /// <summary>Returns true if a live member's table lacks this node. The two cannot share a ring, and the clique rule might drop the member, so the new node waits until all members know it (deviation D20).</summary>
    private bool IsUnknownToMember(int position)
    {
        foreach (var member in _members & _peersMissingNodes)
        {
            var peer = _peers[member];
            if (peer is { IsReachable: true, HasLeft: false, IsSilent: false, IsFailed: false } && peer.MissingNodes.Contains(position)) return true;
        }

        return false;
    }

    private NodeSet HeldOutNow(Instant now)
    {
        var set = NodeSet.Empty;
        for (var i = 0; i < _peers.Length; i++)
        {
            if (_peers[i].HeldOutUntil > now && !_members.Contains(i)) set = set.With(i);
        }

        return set;
    }

    private NodeSet HeldOutByMembers()
    {
        var set = NodeSet.Empty;
        foreach (var member in _commit.Members) set |= _commit.State(member).HeldOut;
        return set;
    }

    private void OnHoldDownTimer(Instant now, ITotemEffects effects)
    {
        var next = Instant.Never;
        foreach (var peer in _peers)
        {
            if (peer.HeldOutUntil > now && peer.HeldOutUntil < next) next = peer.HeldOutUntil;
        }

        _timers.Arm(TotemTimer.HoldDown, next);
        if (State == TotemState.Gather) Propose(now, false, effects);
        else ReconsiderMerge(now);
    }

    /// <summary>Updates flap damping when a new ring is installed, by checking which memberships ended and how long they lasted.</summary>
    /// <remarks>Only the majority of the old ring counts flaps, because a node that lost all its peers is itself the one that flaps. Only unreachable nodes
    /// count, because a membership that ended in a merge does not indicate faulty links.</remarks>
    private void UpdateFlapDamping(Instant now, ITotemEffects effects)
    {
        var isMajority = 2 * (_members & _commit.Members).Count > _members.Count;
        for (var i = 0; i < _peers.Length; i++)
        {
            var peer = _peers[i];
            if (i == _self) continue;
            var isMember = _commit.Members.Contains(i);
            if (isMember && peer.MemberSince == Instant.Never) peer.MemberSince = now;
            if (isMember || peer.MemberSince == Instant.Never) continue;
            var lasted = now - peer.MemberSince;
            peer.MemberSince = Instant.Never;
            if (lasted >= HoldDown.StableMembership) peer.HoldDown.Reset();
            else if (lasted < HoldDown.ShortMembership && isMajority && !peer.IsReachable && !peer.HasLeft) HoldOut(now, i, peer.HoldDown.RecordFlap(now), effects);
        }
    }

    private void OnAnnounce(Instant now, int position, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        var reader = new PacketReader(packet);
        var ring = reader.Ring();
        var isRead = TableMap.TryRead(ref reader, _nodes, out var map);
        var members = isRead ? map.Translate(reader.UInt64()) : NodeSet.Empty;
        var heldOut = isRead ? map.Translate(reader.UInt64()) : NodeSet.Empty;
        if (!reader.IsComplete || !members.Contains(position) || ring.Sequence > RingSequenceLimit)
        {
            ReportMalformed(position, "announce", effects);
            return;
        }

        var peer = _peers[position];
        if (peer.Ring.Sequence > ring.Sequence) return;
        (peer.Ring, peer.RingMembers, peer.IsGathering, peer.HoldsOutSelf) = (ring, members, false, heldOut.Contains(_self));
        ObserveRingSequence(ring.Sequence, effects);
        if (State == TotemState.Gather) DiscardJoin(now, position, effects);
        if (State != TotemState.Operational) return;

        // A member that announces a later ring has left this ring, and its Joins did not reach this node.
        if (_members.Contains(position) && _memberIncarnations[position] == peer.Incarnation && ring.Sequence > _ring.Sequence)
            EnterGather(now, GatherReason.NewInformation, position, effects);
        else ReconsiderMerge(now);
    }

    private void OnAnnounceTimer(Instant now, ITotemEffects effects)
    {
        if (State == TotemState.Operational) SendAnnounce(now, effects);
    }

    /// <summary>Announces this ring to the reachable nodes outside it. Announcements stop while there are no such nodes.</summary>
    private void SendAnnounce(Instant now, ITotemEffects effects)
    {
        var outside = ReachablePeers() - _members;
        if (outside.IsEmpty)
        {
            _timers.Cancel(TotemTimer.Announce);
            return;
        }

        var writer = new PacketWriter(_packet);
        writer.Byte((byte)PacketKind.Announce);
        writer.Ring(_ring);
        JoinMessage.WriteTable(ref writer, _nodes);
        writer.UInt64(_members.Bits);
        writer.UInt64(_heldOut.Bits);
        effects.Send(outside, _packet.AsSpan(0, writer.Length));
        effects.Flush();
        _timers.Arm(TotemTimer.Announce, now + AnnounceInterval);
    }

    /// <summary>Arms or cancels the merge timer. A merge starts after it has been beneficial for a settling period, which is skipped if the merged ring would contain all configured nodes.</summary>
    private void ReconsiderMerge(Instant now)
    {
        if (State != TotemState.Operational || _isLeaving) return;
        if (!IsMergeWanted(now, out var predicted))
        {
            _timers.Cancel(TotemTimer.Settle);
            _settleEnd = default;
            return;
        }

        if (_settleEnd == default) _settleEnd = now + _options.LinkDown + _mergeBackoff;
        var until = now + (predicted.Count == _nodes.Count ? TimeSpan.Zero : _options.LinkDown / 4) + _mergeBackoff;
        _timers.Arm(TotemTimer.Settle, until < _settleEnd ? until : _settleEnd);
    }

    private Instant _settleEnd;

    private void OnSettleTimer(Instant now, ITotemEffects effects)
    {
        _settleEnd = default;
        if (State == TotemState.Operational && IsMergeWanted(now, out _)) EnterGather(now, GatherReason.Merge, null, effects);
    }

    /// <summary>Increases the merge backoff if a merge left the membership unchanged. A connectivity change resets the backoff.</summary>
    private void UpdateMergeBackoff(Instant now)
    {
        if (!_isMerging) return;
        _isMerging = false;
        if (_commit.Members != _members)
        {
            _mergeBackoff = TimeSpan.Zero;
            return;
        }

        _mergeBackoff = MergeBackoff.After(_mergeBackoff);
        foreach (var peer in _peers)
        {
            if (peer.IsGathering) peer.IgnoreJoinsUntil = now + MergeBackoff.Min;
        }
    }

    private TimeSpan _mergeBackoff;
    private bool _isMerging;

    /// <summary>Returns true if gathering now is predicted to produce a membership that is stronger, for each of its members, than that member's current ring. No node loses from such a merge.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="predicted">The predicted membership.</param>
    private bool IsMergeWanted(Instant now, out NodeSet predicted)
    {
        predicted = _members;
        var outside = NodeSet.Empty;
        for (var i = 0; i < _peers.Length; i++)
        {
            if (IsCandidate(now, i) && !_members.Contains(i)) outside = outside.With(i);
        }

        if (outside.IsEmpty) return false;
        var candidates = _members | outside;
        foreach (var position in outside) candidates |= _peers[position].RingMembers;
        _matrix.Clear();
        foreach (var left in candidates)
        {
            foreach (var right in candidates)
            {
                if (left < right && HaveMutualContact(now, left, right)) _matrix.Connect(left, right);
            }
        }

        predicted = _cliques.MembershipOf(_self, candidates, _matrix);
        if (predicted == _members) return false;
        foreach (var member in predicted)
        {
            if (!_cliques.IsStronger(predicted, RingOf(member))) return false;
        }

        return true;
    }

    private bool IsCandidate(Instant now, int position)
    {
        var peer = _peers[position];
        return position != _self && peer.IsReachable && !peer.HasLeft && !peer.HoldsOutSelf && !IsHeldOut(now, position);
    }

    private NodeSet RingOf(int position)
    {
        if (_members.Contains(position)) return _members;
        var peer = _peers[position];
        return peer.IsGathering || peer.RingMembers.IsEmpty ? NodeSet.Of(position) : peer.RingMembers;
    }

    private bool HaveMutualContact(Instant now, int left, int right)
    {
        var (first, second) = (RowOf(now, left), RowOf(now, right));
        if (first is { } leftRow && !leftRow.Contains(right)) return false;
        if (second is { } rightRow && !rightRow.Contains(left)) return false;
        return first is not null || second is not null || RingOf(left).Contains(right);
    }

    /// <summary>Returns the best known connectivity row of a node, or null if none is known.</summary>
    private NodeSet? RowOf(Instant now, int position)
    {
        if (position != _self) return _peers[position].Hears;
        var row = NodeSet.Of(_self);
        for (var i = 0; i < _peers.Length; i++)
        {
            if (IsCandidate(now, i)) row = row.With(i);
        }

        return row;
    }
}
