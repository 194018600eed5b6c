using Membership.Links;

namespace Membership.Totem;

// The Recovery state. Old-ring frames are retransmitted on the new ring, then the transitional and regular views are installed (TOCS'95,
// "Recovery Protocol").
public sealed partial class TotemNode
{
    private const int QuietVisitsToComplete = 2;
    private const int QuietVisitsToInstall = 3;

    private readonly SortedSet<ulong> _recoveryQueue = [];
    private MessageWindow _newRingWindow;
    private NodeSet _transitionalMembers;
    private NodeSet _deliveryObligations;
    private Seq _oldRegularViewEndSeq;
    private int _quietVisits;
    private Seq _installSeq;

    private void EnterRecovery(Instant now, ITotemEffects effects)
    {
        ChangeState(TotemState.Recovery, effects);
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
        _quietVisits = 0;
        _stuckSince = default;
        _installSeq = Seq.None;
        _flowControl.Reset();
        _transitionalMembers = FindTransitionalMembers();
        PlanRecovery(effects);
    }

    /// <summary>
    /// Returns the transitional members: the members of the new ring whose old ring id equals this node's. Having been in this node's old
    /// ring is not sufficient.
    /// </summary>
    private NodeSet FindTransitionalMembers()
    {
        var set = NodeSet.FromPosition(_self);
        if (_ring == RingId.None) return set;
        foreach (var member in _commitToken.Members)
        {
            if (_commitToken.GetOldRingState(member).OldRing == _ring) set = set.With(member);
        }

        return set;
    }

    /// <summary>
    /// Determines which old-ring frames this node retransmits and where the old regular view ends. It uses the commit token's states, so
    /// all transitional members agree.
    /// </summary>
    private void PlanRecovery(ITotemEffects effects)
    {
        _recoveryQueue.Clear();
        var (low, high, best) = (_window.Aru, Seq.None, _self);
        _oldRegularViewEndSeq = Seq.None;
        foreach (var member in _transitionalMembers)
        {
            var state = _commitToken.GetOldRingState(member);
            if (state.Aru < low) low = state.Aru;
            if (state.HighestSeq > high) high = state.HighestSeq;
            if (state.DeliveredSeq > _oldRegularViewEndSeq) _oldRegularViewEndSeq = state.DeliveredSeq;
            if (state.Aru > _commitToken.GetOldRingState(best).Aru
                || (state.Aru == _commitToken.GetOldRingState(best).Aru && member < best))
                best = member;
        }

        // The member with the highest aru alone retransmits the frames up to that aru. Above it, the commit token does not show who has
        // which frame, so every member queues the frames that it has and dequeues a frame when another member retransmits it first
        // (deviation D10).
        var bestAru = _commitToken.GetOldRingState(best).Aru;
        var first = best == _self ? low.Next : bestAru.Next;
        if (first <= _window.ReleasedSeq) first = _window.ReleasedSeq.Next;
        if (high > _window.HighestSeq) high = _window.HighestSeq;
        for (var seq = first; seq <= high; seq = seq.Next)
        {
            if (_window.Contains(seq)) _recoveryQueue.Add(seq.Value);
        }

        if (_transitionalMembers.Count == 1) _recoveryQueue.Clear();
        effects.LogEvent(new TotemLogEvent.Recovering(_commitToken.Ring, _ring, _recoveryQueue.Count));
    }

    private void StoreRecoveredFrame(in DataFrame wrapper)
    {
        var inner = DataFrame.FromValidated(wrapper.Body);
        if (inner.Ring != _ring || _ring == RingId.None) return;
        if (!_nodes.TryGetPosition(inner.Sender, out var sender) || !_members.Contains(sender)) return;

        // The frame is kept even if this recovery fails, so that the next recovery does not need it again.
        if (sender != _self) _window.TryAdd(inner.Seq, inner.Bytes);
        _recoveryQueue.Remove(inner.Seq.Value);
    }

    private void ProcessRecoveryTokenVisit(Instant now, Seq stable, ref int sent, ITotemEffects effects)
    {
        var allowance = _flowControl.GetSendAllowance(_token.BytesSentLastRotation, _token.BacklogBytes, _sendQueue.QueuedBytes) - sent;
        sent += ResendOldRingFrames(allowance, effects);
        if (_recoveryQueue.Count > 0)
        {
            if (_token.RecoveringNode == default) _token.RecoveringNode = _options.Self;
        }
        else if (_token.RecoveringNode == _options.Self) _token.RecoveringNode = default;

        // A visit is quiet if no member has old-ring frames left to retransmit. At the second quiet visit in a row, the token's sequence
        // number covers all retransmissions. Once this node has received them, it is obliged to deliver the transitional members' messages
        // even if this recovery fails (I28, D13).
        // From the third quiet visit on, it installs the ring as soon as the retransmissions are stable.
        _quietVisits = _token.RecoveringNode == default ? _quietVisits + 1 : 0;
        if (_quietVisits == QuietVisitsToComplete) _installSeq = _token.Seq;
        if (_quietVisits >= QuietVisitsToComplete && _newRingWindow.Aru >= _installSeq)
            _deliveryObligations |= _transitionalMembers | TransitionalObligations();
        if (_quietVisits >= QuietVisitsToInstall && stable >= _installSeq && _newRingWindow.Aru >= _installSeq) InstallRing(now, effects);
    }

    private int ResendOldRingFrames(int allowance, ITotemEffects effects)
    {
        var sent = 0;
        while (sent < allowance && _recoveryQueue.Count > 0 && Seq.Distance(_token.Aru, _token.Seq) < (ulong)_options.FramesInFlightMax / 4)
        {
            var seq = new Seq(_recoveryQueue.Min);
            _recoveryQueue.Remove(seq.Value);
            var original = _window[seq];
            var length = DataFrame.HeaderBytes + original.Length;
            var buffer = _framePool.Rent(length);
            _token.Seq = _token.Seq.Next;
            DataFrame.WriteHeader(buffer.Bytes, DataFrame.EncapsulatedFlag, _options.Self, _commitToken.Ring, _token.Seq, 0);
            original.CopyTo(buffer.Bytes.AsSpan(DataFrame.HeaderBytes));
            _newRingWindow.AddOwnedBuffer(_token.Seq, buffer, length);
            effects.Send(_commitToken.Members, buffer.Bytes.AsSpan(0, length));
            Counters.FramesSent++;
            sent += length;
        }

        return sent;
    }

    /// <summary>
    /// Marks received encapsulating frames as delivered, because their contents are extracted on arrival. This frees window space, so a
    /// recovery can be larger than one window.
    /// </summary>
    private void SkipEncapsulatedFrames()
    {
        while (_newRingWindow.DeliveredSeq < _newRingWindow.Aru
            && DataFrame.FromValidated(_newRingWindow[_newRingWindow.DeliveredSeq.Next]).IsEncapsulated)
            _newRingWindow.MarkDelivered(_newRingWindow.DeliveredSeq.Next);
    }

    private NodeSet TransitionalObligations()
    {
        var obligations = NodeSet.Empty;
        foreach (var member in _transitionalMembers) obligations |= _commitToken.GetOldRingState(member).Obligations;
        return obligations;
    }

    /// <summary>Forms and installs a singleton ring, which needs no commit token rotation and no retransmission.</summary>
    private void FormSingletonRing(Instant now, RingId ring, ITotemEffects effects)
    {
        _commitToken.ResetForRing(ring);
        _commitToken.AddMember(_self, _incarnation, _gatherEpoch, NodeSet.FromPosition(_self));
        _commitToken.SetOldRingState(_self, LocalOldRingState(now));
        foreach (var timer in GatherTimers) _timers.Cancel(timer);
        ObserveRingSequence(ring.Sequence, effects);
        _tokenSeq = 0;
        _passedAt = null;
        _previousAru = _previousSeq = Seq.None;
        EnterRecovery(now, effects);
        CreateFirstToken();
        effects.RingConfirmed(ring, now);
        InstallRing(now, effects);
        HoldToken(now, Instant.Never);
        if (!_sendQueue.IsEmpty) SendWithHeldToken(now, mayLinger: true, effects);
    }

    /// <summary>
    /// Installs the new ring. Delivers, in this order: the remaining messages of the old regular view, the transitional view, the
    /// transitional messages, and the new regular view.
    /// </summary>
    private void InstallRing(Instant now, ITotemEffects effects)
    {
        Invariant.Holds(
            _commitToken.Ring.Sequence > _ring.Sequence, "TOTEM-10", $"ring {_commitToken.Ring.Sequence} after {_ring.Sequence}");
        var old = _view;
        if (old is not null)
        {
            DeliverInOldRegularView(effects);
            var transitional = CreateTransitionalView(old);
            effects.InstallView(transitional);
            // Add the local obligations again: a member may forward only the nodes in its own table.
            DeliverInTransitionalView(_transitionalMembers | _deliveryObligations | TransitionalObligations(), effects);
            old = transitional;
        }

        AdoptRing(now, effects);
        _view = CreateRegularView(old);
        Counters.ViewsInstalled++;
        effects.InstallView(_view);
        effects.Neighbours(GetNeighbours());
        SendRingAnnouncement(now, effects);
        ReconsiderMerge(now);
    }

    /// <summary>
    /// Delivers old-ring frames in the old regular view, up to the first gap or the first safe frame that no transitional member has
    /// delivered. All transitional members stop at the same frame.
    /// </summary>
    private void DeliverInOldRegularView(ITotemEffects effects)
    {
        while (_window.DeliveredSeq < _window.Aru)
        {
            var seq = _window.DeliveredSeq.Next;
            var frame = DataFrame.FromValidated(_window[seq]);
            if (frame.IsSafe && seq > _oldRegularViewEndSeq) break;
            _window.MarkDelivered(seq);
            DeliverFrame(frame, effects);
        }
    }

    /// <summary>
    /// Delivers the remaining old-ring frames in the transitional view. After a gap, only frames from the given senders are delivered,
    /// because only their messages are known to be complete here.
    /// </summary>
    private void DeliverInTransitionalView(NodeSet senders, ITotemEffects effects)
    {
        for (var seq = _window.DeliveredSeq.Next; seq <= _window.HighestSeq; seq = seq.Next)
        {
            if (!_window.Contains(seq)) continue;
            var frame = DataFrame.FromValidated(_window[seq]);
            var isAfterGap = seq > _window.Aru;
            _window.MarkDelivered(seq);
            if (!isAfterGap || senders.Contains(_nodes.GetPosition(frame.Sender))) DeliverFrame(frame, effects);
        }
    }

    private void AdoptRing(Instant now, ITotemEffects effects)
    {
        _sendQueue.RestartFirstMessage();
        foreach (var reassembly in _reassembly) reassembly.Reset();
        UpdateFlapDamping(now, effects);
        UpdateMergeBackoff(now);
        _ring = _commitToken.Ring;
        _members = _commitToken.Members;
        foreach (var member in _members)
        {
            _memberIncarnations[member] = _commitToken.GetIncarnation(member);
            _memberEpochs[member] = _commitToken.GetGatherEpoch(member);
            _peers[member].IsGathering = _peers[member].ExcludesLocalNode = false;
        }

        (_window, _newRingWindow) = (_newRingWindow, _window);
        _newRingWindow.Clear();
        _recoveryQueue.Clear();
        _deliveryObligations = NodeSet.Empty;
        _excludedNodes = IsSingletonRing ? NodeSet.Empty : GetNodesExcludedByMembers();
        _lastOwnSeq = Seq.None;
        _stuckSince = default;
        _isInstalledByAll = false;
        _failedAttempts = 0;
        foreach (var peer in _peers) peer.MissedJoinTimeout = peer.IsFailed = false;
        foreach (var timer in GatherTimers) _timers.Cancel(timer);
        ChangeState(TotemState.Operational, effects);
    }

    private View CreateTransitionalView(View old)
    {
        var members = ToViewMembers(_transitionalMembers, _memberIncarnations);
        ViewMember[] left = [.. old.Members.Except(members)];
        return new View(
            new ViewId(_commitToken.Ring, _ring), members, old.Id, [], left)
        { LeftCleanly = [.. left.Where(HasAnnouncedLeave)] };
    }

    private bool HasAnnouncedLeave(ViewMember member)
    {
        var peer = _peers[_nodes.GetPosition(member.Node)];
        return peer.HasLeft && peer.Incarnation == member.Incarnation;
    }

    private View CreateRegularView(View? transitional)
    {
        var members = ToViewMembers(_members, _memberIncarnations);
        IEnumerable<ViewMember> joined = transitional is null ? members : members.Except(transitional.Members);
        return new View(ViewId.Regular(_ring), members, transitional?.Id, [.. joined], []);
    }

    private ViewMember[] ToViewMembers(NodeSet set, ulong[] incarnations)
    {
        var members = new ViewMember[set.Count];
        var i = 0;
        foreach (var position in set) members[i++] = new ViewMember(_nodes[position], incarnations[position]);
        return members;
    }

    /// <summary>
    /// Returns the peers that get frequent heartbeats: the ring neighbours, and the nodes that hold this node down. Those must notice
    /// every interruption in order to tell when the links have become stable.
    /// </summary>
    private NodeSet GetNeighbours()
    {
        var neighbours = NodeSet.FromPosition(Successor(_members)).With(Predecessor(_members));
        foreach (var outsider in _nodes.All - _members)
        {
            if (_peers[outsider].ExcludesLocalNode) neighbours = neighbours.With(outsider);
        }

        return neighbours.Without(_self);
    }
}
