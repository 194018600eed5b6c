using Membership.Links;

namespace Membership.Totem;

// Peer state from the link layer, discovery of other rings, flap damping and merge decisions (docs/internals/protocol/deviations.md: D7,
// D8, D11).
public sealed partial class TotemNode
{
    private static readonly TimeSpan AnnounceInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>The votes of a voter outside the ring, and how many of them this ring has. Only flap damping reads them.</summary>
    public (ulong Configured, ulong Granted) WitnessVotes { get; set; }

    /// <summary>Handles a change of a peer's state or incarnation, reported by the link layer.</summary>
    public void OnPeerStateChanged(
        Instant now, NodeId node, IncarnationId incarnation, PeerState state, PeerChangeReason reason, ITotemEffects effects)
    {
        if (!_nodes.TryGetPosition(node, out var position) || position == _self) return;
        var peer = _peers[position];
        var isReachable = state == PeerState.Reachable;
        if (isReachable && peer.Incarnation != incarnation.ShortId) peer.ResetForIncarnation(incarnation.ShortId);
        if (peer.Incarnation != incarnation.ShortId || peer.IsReachable == isReachable) return;
        peer.IsReachable = isReachable;
        // The membership ends because of a reconfiguration, which is not a flap.
        if (reason == PeerChangeReason.Reconfigured) peer.MemberSince = Instant.Never;
        _mergeBackoff = TimeSpan.Zero;
        if (!isReachable) peer.ReachableNodes = null;
        if (!IsRunning || HasSentLeave) return;
        EndHoldDownsThatCostMajority(now);
        if (isReachable) OnPeerReachable(now, position, effects);
        else OnPeerLost(now, position, reason, effects);
        CheckInvariants();
    }

    /// <summary>Handles a peer's report of the nodes with which it has two-way contact.</summary>
    public void OnConnectivityReport(Instant now, NodeId node, IncarnationId incarnation, NodeSet hears, ITotemEffects effects)
    {
        if (!_nodes.TryGetPosition(node, out var position) || _peers[position].Incarnation != incarnation.ShortId) return;
        if (_peers[position].ReachableNodes == hears) return;
        _peers[position].ReachableNodes = hears;
        _peers[position].IgnoreJoinsUntil = default;
        _mergeBackoff = TimeSpan.Zero;
        if (!IsRunning || HasSentLeave) return;
        if (State == TotemState.Gather) ProposeMembership(now, false, effects);
        else ReconsiderMerge(now);
    }

    private void OnPeerReachable(Instant now, int position, ITotemEffects effects)
    {
        ExcludeNodeTemporarily(now, position, _peers[position].FlapDamping.RestartHoldDown(now), effects);
        switch (State)
        {
            case TotemState.Gather:
                // The peer may have missed the Joins that were sent before it became reachable.
                ProposeMembership(now, true, effects);
                break;
            case TotemState.Operational:
                if (!_members.Contains(position)) AnnounceRingSoon(now, effects);
                ReconsiderMerge(now);
                break;
            default:
                break;
        }
    }

    private void OnPeerLost(Instant now, int position, PeerChangeReason reason, ITotemEffects effects)
    {
        var gatherReason = reason switch
        {
            PeerChangeReason.Restarted => GatherReason.MemberRestarted,
            PeerChangeReason.Left => GatherReason.MemberLeft,
            PeerChangeReason.Reconfigured => GatherReason.Reconfigured,
            _ => GatherReason.MemberLost,
        };
        switch (State)
        {
            case TotemState.Operational when _members.Contains(position) && _memberIncarnations[position] == _peers[position].Incarnation:
            case TotemState.Commit or TotemState.Recovery when _commitToken.Members.Contains(position):
                EnterGather(now, gatherReason, position, effects);
                break;
            case TotemState.Gather:
                // The loss of a single member is not paced, because the leases of all others are running out meanwhile.
                if (Timing.Pacing.IsActive && (_members - ReachablePeers()).Without(_self) == NodeSet.FromPosition(position))
                    _joinSentAt = default;
                ProposeMembership(now, false, effects);
                break;
            default:
                ReconsiderMerge(now);
                break;
        }
    }

    /// <summary>
    /// Admits the flapping nodes if the other reachable nodes have no majority, because a flapping quorum is better than none. A node that
    /// fails to receive stays excluded, since it would stop the ring.
    /// </summary>
    private void EndHoldDownsThatCostMajority(Instant now)
    {
        var flapping = NodeSet.Empty;
        foreach (var position in _nodes.All - _members)
        {
            if (_peers[position].FlapDamping.AwaitsStableLinks) flapping = flapping.With(position);
        }

        var others = (ReachablePeers() - flapping - _excludedNodes).With(_self);
        if (2 * (_cliqueFinder.SumVotes(others) + WitnessVotes.Granted) > _cliqueFinder.SumVotes(_nodes.All) + WitnessVotes.Configured)
            return;
        foreach (var position in flapping)
        {
            _peers[position].FlapDamping.OnAdmitted();
            if (_peers[position].ExcludedUntil > now) _peers[position].ExcludedUntil = now;
        }

        _excludedNodes -= flapping;
    }

    /// <summary>Lets a flapping node rejoin as soon as it is reachable. This only moves a timer.</summary>
    public void EndHoldDown(Instant now, NodeId node)
    {
        if (!IsRunning || !_nodes.TryGetPosition(node, out var position) || !_peers[position].FlapDamping.AwaitsStableLinks) return;
        _peers[position].FlapDamping.OnAdmitted();
        if (_peers[position].ExcludedUntil <= now) return;
        _peers[position].ExcludedUntil = now;
        _timers.Arm(TotemTimer.HoldDown, now);
    }

    /// <summary>Excludes a node from new memberships for the given time.</summary>
    private void ExcludeNodeTemporarily(Instant now, int position, TimeSpan time, ITotemEffects effects)
    {
        if (time <= TimeSpan.Zero) return;
        var peer = _peers[position];
        peer.ExcludedUntil = now + time;
        effects.LogEvent(new TotemLogEvent.FlappingNodeExcluded(_nodes[position], time));
        if (peer.ExcludedUntil < _timers.GetDeadline(TotemTimer.HoldDown)) _timers.Arm(TotemTimer.HoldDown, peer.ExcludedUntil);
    }

    /// <summary>
    /// Shares the excluded nodes of all members through the token, so that no member attempts a merge that another would block.
    /// </summary>
    private void ShareExclusionsViaToken(Instant now)
    {
        if (_members.FirstPosition == _self)
        {
            _token.ExcludedNodes = _token.NodesExcludedThisRotation;
            _token.NodesExcludedThisRotation = NodeSet.Empty;
        }

        _token.NodesExcludedThisRotation |= GetLocallyExcludedNodes(now);
        if (_token.ExcludedNodes == _excludedNodes) return;

        // The token must reach all members before the merge. One that still excluded the node would block it until the consensus timeout.
        if (!_token.ExcludedNodes.Contains(_excludedNodes)) DelayNextMerge();
        _excludedNodes = _token.ExcludedNodes;
        ReconsiderMerge(now);
    }

    private NodeSet _excludedNodes;

    /// <summary>
    /// Returns true if a node must not be admitted. Current members are never excluded this way. All members adopt each other's exclusions,
    /// because disagreeing would split the ring.
    /// </summary>
    private bool IsNodeExcluded(Instant now, int position) =>
        !_members.Contains(position)
        && (_peers[position].ExcludedUntil > now || _excludedNodes.Contains(position) || IsUnknownToMember(position));

    /// <summary>The peers whose node table, according to their last Join, lacks a node that is in this node's table.</summary>
    private NodeSet _peersMissingNodes;

    /// <summary>
    /// Returns true if a live member's table lacks this node. The two cannot share a ring, and the clique rule might drop the member, so
    /// the new node waits until all members know it (deviation D20).
    /// </summary>
    private bool IsUnknownToMember(int position)
    {
        foreach (var member in _members & _peersMissingNodes)
        {
            var peer = _peers[member];
            if (peer is { IsReachable: true, HasLeft: false, MissedJoinTimeout: false, IsFailed: false }
                && peer.NodesMissingFromTable.Contains(position))
                return true;
        }

        return false;
    }

    private NodeSet GetLocallyExcludedNodes(Instant now)
    {
        var set = NodeSet.Empty;
        for (var i = 0; i < _peers.Length; i++)
        {
            if (_peers[i].ExcludedUntil > now && !_members.Contains(i)) set = set.With(i);
        }

        return set;
    }

    private NodeSet GetNodesExcludedByMembers()
    {
        var set = NodeSet.Empty;
        foreach (var member in _commitToken.Members) set |= _commitToken.GetOldRingState(member).HeldOut;
        return set;
    }

    private void OnHoldDownTimer(Instant now, ITotemEffects effects)
    {
        var next = Instant.Never;
        foreach (var peer in _peers)
        {
            if (peer.ExcludedUntil > now && peer.ExcludedUntil < next) next = peer.ExcludedUntil;
        }

        _timers.Arm(TotemTimer.HoldDown, next);
        if (State == TotemState.Gather) ProposeMembership(now, false, effects);
        else ReconsiderMerge(now);
    }

    /// <summary>Updates flap damping when a new ring is installed, by checking which memberships ended and how long they lasted.</summary>
    /// <remarks>
    /// Only the majority of the old ring counts flaps, because a node that lost all its peers is itself the one that flaps. Only
    /// unreachable nodes count, because a membership that ended in a merge does not indicate faulty links.
    /// </remarks>
    private void UpdateFlapDamping(Instant now, ITotemEffects effects)
    {
        var isMajority = 2 * (_members & _commitToken.Members).Count > _members.Count;
        for (var i = 0; i < _peers.Length; i++)
        {
            var peer = _peers[i];
            if (i == _self) continue;
            var isMember = _commitToken.Members.Contains(i);
            if (isMember) peer.FlapDamping.OnAdmitted();
            if (isMember && peer.MemberSince == Instant.Never) peer.MemberSince = now;
            if (isMember || peer.MemberSince == Instant.Never) continue;
            var lasted = now - peer.MemberSince;
            peer.MemberSince = Instant.Never;
            if (lasted >= FlapDamper.StableMembershipDuration) peer.FlapDamping.Reset();
            else if (lasted < FlapDamper.FlapThreshold && isMajority && !peer.IsReachable && !peer.HasLeft)
                ExcludeNodeTemporarily(now, i, peer.FlapDamping.RecordFlap(now, lasted), effects);
        }
    }

    private void OnRingAnnouncement(Instant now, int position, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        var reader = new PacketReader(packet);
        var ring = reader.ReadRingId();
        var isRead = NodeTableTranslator.TryRead(ref reader, _nodes, out var map);
        var members = isRead ? map.Translate(reader.ReadUInt64()) : NodeSet.Empty;
        var heldOut = isRead ? map.Translate(reader.ReadUInt64()) : NodeSet.Empty;
        if (!reader.IsComplete || !members.Contains(position) || ring.Sequence > RingSequenceLimit)
        {
            ReportMalformed(position, "announce", effects);
            return;
        }

        var peer = _peers[position];
        if (peer.AnnouncedRing.Sequence > ring.Sequence) return;
        var wasExcluded = peer.ExcludesLocalNode;
        (peer.AnnouncedRing, peer.RingMembers, peer.IsGathering, peer.ExcludesLocalNode) = (ring, members, false, heldOut.Contains(_self));
        ObserveRingSequence(ring.Sequence, effects);
        if (State == TotemState.Gather) DiscardJoin(now, position, effects);
        if (State != TotemState.Operational) return;
        if (peer.ExcludesLocalNode != wasExcluded) effects.Neighbours(GetNeighbours());

        // A member that announces a later ring has left this ring, and its Joins did not reach this node.
        if (_members.Contains(position) && _memberIncarnations[position] == peer.Incarnation && ring.Sequence > _ring.Sequence)
            EnterGather(now, GatherReason.NewInformation, position, effects);
        else ReconsiderMerge(now);
    }

    private void OnAnnounceTimer(Instant now, ITotemEffects effects)
    {
        if (State != TotemState.Operational) return;

        // The loss of the witness changes no peer's state. This timer runs while a node outside the ring is reachable.
        if (WitnessVotes.Granted < WitnessVotes.Configured) EndHoldDownsThatCostMajority(now);
        SendRingAnnouncement(now, effects);
    }

    private void AnnounceRingSoon(Instant now, ITotemEffects effects)
    {
        var due = now + Timing.Pacing.Spacing;
        if (due == now) SendRingAnnouncement(now, effects);
        else if (due < _timers.GetDeadline(TotemTimer.Announce)) _timers.Arm(TotemTimer.Announce, due);
    }

    /// <summary>Announces this ring to the reachable nodes outside it. Announcements stop while there are no such nodes.</summary>
    private void SendRingAnnouncement(Instant now, ITotemEffects effects)
    {
        var outside = ReachablePeers() - _members;
        if (outside.IsEmpty)
        {
            _timers.Cancel(TotemTimer.Announce);
            return;
        }

        var writer = new PacketWriter(_packet);
        writer.WriteByte((byte)PacketKind.Announce);
        writer.WriteRingId(_ring);
        JoinMessage.WriteNodeTable(ref writer, _nodes);
        writer.WriteUInt64(_members.Bits);
        writer.WriteUInt64((_excludedNodes | GetLocallyExcludedNodes(now)).Bits);
        effects.Send(outside, _packet.AsSpan(0, writer.Length));
        effects.Flush();
        _timers.Arm(TotemTimer.Announce, now + AnnounceInterval);
    }

    /// <summary>
    /// Arms or cancels the merge timer. A merge starts after it has been beneficial for a settling period, which is skipped if the merged
    /// ring would contain all configured nodes.
    /// </summary>
    private void ReconsiderMerge(Instant now)
    {
        if (State != TotemState.Operational || _isLeaving) return;

        // A costly prediction is left to the timer.
        var predicted = NodeSet.Empty;
        if (!_cliqueFinder.WasLastSearchCostly && !IsMergeWanted(now, out predicted))
        {
            _timers.Cancel(TotemTimer.Settle);
            _mergeSettleDeadline = default;
            return;
        }

        if (_mergeSettleDeadline == default) _mergeSettleDeadline = now + _options.LinkDownTimeout + _mergeBackoff;
        var until = now + (predicted.Count == _nodes.Count ? TimeSpan.Zero : _options.LinkDownTimeout / 4) + _mergeBackoff;
        _timers.Arm(TotemTimer.Settle, until < _mergeSettleDeadline ? until : _mergeSettleDeadline);
    }

    private Instant _mergeSettleDeadline;

    private void OnMergeSettleTimer(Instant now, ITotemEffects effects)
    {
        _mergeSettleDeadline = default;
        if (State == TotemState.Operational && IsMergeWanted(now, out _)) EnterGather(now, GatherReason.Merge, null, effects);
    }

    /// <summary>Increases the merge backoff if a merge left the membership unchanged. A connectivity change resets the backoff.</summary>
    private void UpdateMergeBackoff(Instant now)
    {
        // Another member has lost a node that still seems reachable. A merge would look possible until that member's next heartbeat.
        if (!((_members - _commitToken.Members) & ReachablePeers()).IsEmpty) DelayNextMerge();
        if (!_isMerging) return;
        _isMerging = false;
        if (_commitToken.Members != _members)
        {
            _mergeBackoff = TimeSpan.Zero;
            return;
        }

        _mergeBackoff = MergeBackoff.GetNextDelay(_mergeBackoff);
        foreach (var peer in _peers)
        {
            if (peer.IsGathering) peer.IgnoreJoinsUntil = now + MergeBackoff.MinDelay;
        }
    }

    /// <summary>Gives the members time to learn of a change before the next merge, unless a backoff already delays it.</summary>
    private void DelayNextMerge()
    {
        if (_mergeBackoff == TimeSpan.Zero) _mergeBackoff = _options.LinkDownTimeout / 2;
    }

    private TimeSpan _mergeBackoff;
    private bool _isMerging;

    /// <summary>
    /// Returns true if gathering now is predicted to produce a membership that is stronger, for each of its members, than that member's
    /// current ring. No node loses from such a merge.
    /// </summary>
    /// <param name="now">The current time.</param>
    /// <param name="predicted">The predicted membership.</param>
    private bool IsMergeWanted(Instant now, out NodeSet predicted)
    {
        predicted = _members;

        // A member that has not installed this ring still refuses the nodes that it gave up on. The merge would repeat without end.
        if (!IsRingInstallSettled) return false;
        var outside = NodeSet.Empty;
        for (var i = 0; i < _peers.Length; i++)
        {
            if (IsMergeCandidate(now, i) && !_members.Contains(i)) outside = outside.With(i);
        }

        if (outside.IsEmpty) return false;
        var candidates = _members | outside;
        foreach (var position in outside) candidates |= _peers[position].RingMembers;
        PredictConnectivity(now, candidates);
        predicted = _cliqueFinder.FindMembershipOf(_self, candidates, _connectivityMatrix);
        if (predicted == _members) return false;
        foreach (var member in predicted)
        {
            if (!_cliqueFinder.IsStronger(predicted, GetRingMembersOf(member))) return false;
        }

        return true;
    }

    private bool IsMergeCandidate(Instant now, int position)
    {
        var peer = _peers[position];
        return position != _self && peer.IsReachable && !peer.HasLeft && !peer.ExcludesLocalNode && !IsNodeExcluded(now, position);
    }

    private NodeSet GetRingMembersOf(int position)
    {
        if (_members.Contains(position)) return _members;
        var peer = _peers[position];
        return peer.IsGathering || peer.RingMembers.IsEmpty ? NodeSet.FromPosition(position) : peer.RingMembers;
    }

    /// <summary>Fills the matrix from the heartbeats. Two nodes without a known row are connected only if they share a ring.</summary>
    private void PredictConnectivity(Instant now, NodeSet candidates)
    {
        Span<NodeSet> contacts = stackalloc NodeSet[NodeTable.NodesMax];
        var withoutRow = NodeSet.Empty;
        foreach (var node in candidates)
        {
            if (FindConnectivityRow(now, node) is { } row) contacts[node] = row;
            else withoutRow = withoutRow.With(node);
        }

        foreach (var node in withoutRow) contacts[node] = candidates - withoutRow;
        _connectivityMatrix.ConnectMutualContacts(candidates, contacts);
        foreach (var left in withoutRow)
        {
            foreach (var right in withoutRow & GetRingMembersOf(left))
            {
                if (left < right) _connectivityMatrix.Connect(left, right);
            }
        }
    }

    /// <summary>Returns the best known connectivity row of a node, or null if none is known.</summary>
    private NodeSet? FindConnectivityRow(Instant now, int position)
    {
        // A gathering node may refuse nodes that it hears. A merge that expected them would fail, and the node's next Join would repeat it.
        if (!_members.Contains(position) && _peers[position] is { IsGathering: true, JoinRow: { } offered } gathering)
            return (gathering.ReachableNodes ?? offered) & offered;
        if (position != _self) return _peers[position].ReachableNodes;
        var row = NodeSet.FromPosition(_self);
        for (var i = 0; i < _peers.Length; i++)
        {
            if (IsMergeCandidate(now, i)) row = row.With(i);
        }

        return row;
    }
}
