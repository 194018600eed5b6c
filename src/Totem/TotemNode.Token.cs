using Membership.Links;

namespace Membership.Totem;

// Message ordering: the processing of one token visit (TOCS'95, "Total Ordering Protocol").
public sealed partial class TotemNode
{
    private static readonly TimeSpan TokenRetransmitDelayMin = TimeSpan.FromMilliseconds(5);

    /// <summary>The time of a full frame at 115200 baud. Earlier repetitions would fill the line and displace the frames.</summary>
    private static readonly TimeSpan SerialRetransmitDelayMin = TimeSpan.FromMilliseconds(120);
    // The first quiet visit counts as 1, so at 3 two full idle rotations have passed and every member has seen the last frames become
    // stable.
    private const int IdleRotationsToHold = 3;

    private readonly Token _token = new();
    private readonly Token _incoming = new();
    private readonly byte[] _tokenPacket = new byte[Math.Max(Token.BytesMax, CommitToken.BytesMax)];
    private int _tokenPacketLength;
    private int _tokenTarget;
    private ulong _tokenSeq;
    private Seq _previousAru;
    private Seq _previousSeq;
    private Seq _retransmitRequestLimit;
    private Instant _lastTokenAt;
    private Instant? _passedAt;
    private (RingId Ring, Instant At) _lastToken;   // the ring and arrival time of the last accepted token
    private Instant _previousRingTokenAt;               // the arrival time of the last token of the ring before that
    private bool _wasLastRotationBusy;
    private TimeSpan _rotationTimeEstimate;
    private TimeSpan _tokenRetransmitDelay;
    private Seq _lastOwnSeq;
    private Seq _stuckAru;
    private Instant _stuckSince;
    private StallAllowance _stallAllowance;

    private MessageWindow TokenWindow => State == TotemState.Recovery ? _newRingWindow : _window;

    private NodeSet TokenMembers => State == TotemState.Recovery ? _commitToken.Members : _members;

    private Instant GetTokenDeadline(Instant now) =>
        now + (State == TotemState.Operational ? _options.TokenTimeout : Timing.TokenTimeout) + GetStallAllowance(now);

    private TimeSpan GetStallAllowance(Instant now) => _stallAllowance.Applies(now) ? Timing.Pacing.ToleratedStall : TimeSpan.Zero;

    private void OnToken(Instant now, int peer, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!_incoming.TryRead(packet))
        {
            ReportMalformed(peer, "token", effects);
            return;
        }

        var isCurrentRing = (State == TotemState.Operational && _incoming.Ring == _ring)
            || (State == TotemState.Recovery && _incoming.Ring == _commitToken.Ring);
        if (!isCurrentRing || _incoming.TokenSeq <= _tokenSeq)
        {
            Counters.TokensDropped++;
            return;
        }

        if (peer != Predecessor(TokenMembers) || !IsMemberOrNone(_incoming.AruNode) || !IsMemberOrNone(_incoming.RecoveringNode))
        {
            ReportMalformed(peer, "token is not from the predecessor, or names non-members", effects);
            return;
        }

        if (Seq.Distance(TokenWindow.ReleasedSeq, _incoming.Seq) > (ulong)_options.FramesInFlightMax)
        {
            ReportMalformed(peer, "token sequence number is beyond the receive window", effects);
            return;
        }

        if (_incoming.Seq < TokenWindow.HighestSeq)
        {
            // A node assigned sequence numbers without holding the token, so any further number on this ring could be a duplicate.
            ReportMalformed(peer, "token sequence number is lower than that of a received frame", effects);
            EnterGather(now, GatherReason.NewInformation, peer, effects);
            return;
        }

        Counters.TokensReceived++;
        RecordTokenArrival(now, _incoming.Ring);
        _token.CopyFrom(_incoming);
        _token.ExcludedNodes = _predecessorTable.Translate(_token.ExcludedNodes.Bits);
        _token.NodesExcludedThisRotation = _predecessorTable.Translate(_token.NodesExcludedThisRotation.Bits);
        _tokenSeq = _token.TokenSeq;
        _timers.Cancel(TotemTimer.TokenRetransmit);
        _timers.Cancel(TotemTimer.HoldCancel);
        _hasRequestedToken = false;
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
        MeasureRotationTime(now);
        if (State == TotemState.Operational && !_isInstalledByAll)
        {
            _isInstalledByAll = true;
            ReconsiderMerge(now);
        }

        if (_passedAt is { } passed) effects.RingConfirmed(_token.Ring, passed);
        ProcessTokenVisit(now, effects);
    }

    /// <summary>
    /// Returns the last time this node handled a token of any ring other than the given one, including rings that it never installed.
    /// Returns zero if there was none since startup.
    /// </summary>
    public Instant GetLastTokenTimeBeforeRing(RingId ring) => _lastToken.Ring == ring ? _previousRingTokenAt : _lastToken.At;

    private void RecordTokenArrival(Instant now, RingId ring)
    {
        if (_lastToken.Ring != ring) _previousRingTokenAt = _lastToken.At;
        _lastToken = (ring, now);
    }

    private bool IsMemberOrNone(NodeId node) =>
        node == default || (_nodes.TryGetPosition(node, out var position) && TokenMembers.Contains(position));

    /// <summary>
    /// Processes one token visit: serves and adds retransmission requests, continues recovery, sends new frames, updates the aru, forwards
    /// or holds the token, and delivers.
    /// </summary>
    private void ProcessTokenVisit(Instant now, ITotemEffects effects)
    {
        // Safe delivery rule of TOCS'95: a frame is stable once the token's aru has covered it on two successive visits.
        var stable = _token.Aru < _previousAru ? _token.Aru : _previousAru;
        _retransmitRequestLimit = _options.PostTokenBytes > 0 ? _previousSeq : _token.Seq;
        if (State == TotemState.Recovery) SkipEncapsulatedFrames();
        TokenWindow.ReleaseStableFrames(stable);
        if (GatherIfMemberFailsToReceive(now, effects)) return;

        var sent = ServeRetransmitRequests(effects);
        RequestMissingFrames();
        if (State == TotemState.Recovery) ProcessRecoveryTokenVisit(now, stable, ref sent, effects);
        if (State == TotemState.Recovery) FinishTokenVisit(now, sent, default, effects);
        else ProcessOperationalTokenVisit(now, sent, effects);
    }

    private void ProcessOperationalTokenVisit(Instant now, int sent, ITotemEffects effects)
    {
        var isQuiet = sent == 0 && _token.RetransmitRequestCount == 0 && _window.Aru == _token.Seq && _token.Aru == _token.Seq;
        ShareExclusionsViaToken(now);
        if (_token.LastSender != _options.Self && _token.Seq != Seq.None) _sendsUntilSoleSender = SendsOfSoleSender;
        if (isQuiet && IsSteadySoleSender())
        {
            HoldToken(now, now + IdleTokenHoldTime);
            SendWithHeldToken(now, mayLinger: true, effects);
            return;
        }

        var newBytes = 0;
        var tail = Seq.None;
        if (MaySendNewFrames())
        {
            var allowance = _flowControl.GetSendAllowance(_token.BytesSentLastRotation, _token.BacklogBytes, _sendQueue.QueuedBytes) - sent;
            newBytes = SendNewFrames(allowance, ref tail, effects);
        }

        _sentWithoutHolding = newBytes > 0;
        if (newBytes > 0) BecomeLastSender();
        else if (!isQuiet || _isTokenRequested) _token.IdleRotations = 0;
        else if (_token.LastSender == _options.Self && _token.IdleRotations < byte.MaxValue) _token.IdleRotations++;

        _isTokenRequested = false;
        FinishTokenVisit(now, sent + newBytes, tail, effects);
    }

    private void FinishTokenVisit(Instant now, int sent, Seq tail, ITotemEffects effects)
    {
        _token.BytesSentLastRotation = _flowControl.UpdateRotationBytes(_token.BytesSentLastRotation, sent);
        _token.BacklogBytes = _flowControl.UpdateTokenBacklog(_token.BacklogBytes, _sendQueue.QueuedBytes);
        UpdateAru(tail);
        if (TryHoldForAnswer(now, sent)) return;
        if (MayHoldToken()) HoldToken(now, now + IdleTokenHoldTime);
        else if (MayKeepTokenBriefly())
        {
            HoldToken(now, now + IdleTokenHoldTime);
            KeepTokenBriefly(now);
        }
        else
        {
            PassToken(now, effects);
            if (tail != Seq.None) SendPostTokenFrames(tail, effects);
        }

        if (State == TotemState.Operational) DeliverReadyFrames(effects);
    }

    /// <summary>
    /// True if leases on this node depend on token rotation. An idle token then rotates twice as often, so that a lease outlasts the pause
    /// that a member failure causes.
    /// </summary>
    public bool HasLeases { get; set; }

    private TimeSpan IdleTokenHoldTime => _options.LinkDownTimeout / (HasLeases ? 6 : 3);

    private bool MayHoldToken() =>
        State == TotemState.Operational
        && _sendQueue.IsEmpty
        && (IsSingletonRing || (_token.LastSender == _options.Self && _token.IdleRotations >= IdleRotationsToHold));

    private bool MaySendNewFrames() =>
        !_sendQueue.IsEmpty && Seq.Distance(_token.Aru, _token.Seq) < (ulong)_options.FramesInFlightMax / 2;

    /// <summary>
    /// Retransmits the requested frames that this node has, and returns the bytes sent. Requests that it cannot serve stay on the token.
    /// </summary>
    private int ServeRetransmitRequests(ITotemEffects effects)
    {
        if (_token.RetransmitRequestCount == 0) return 0;
        var window = TokenWindow;
        var sent = 0;
        _incoming.CopyFrom(_token);
        _token.ClearRetransmitRequests();
        for (var i = 0; i < _incoming.RetransmitRequestCount; i++)
        {
            var range = _incoming.GetRetransmitRequest(i);
            var openFirst = Seq.None;
            for (var k = 0; k < range.Count; k++)
            {
                var seq = new Seq(range.First.Value + (ulong)k);
                if (window.Contains(seq) && sent < _options.BytesPerTokenVisitMax)
                {
                    var frame = window[seq];
                    effects.Send(TokenMembers, frame);
                    sent += frame.Length;
                    Counters.FramesResent++;
                    CloseRange(ref openFirst, seq);
                }
                else if (seq > window.StableSeq && openFirst == Seq.None) openFirst = seq;
            }

            CloseRange(ref openFirst, new Seq(range.First.Value + (ulong)range.Count));
        }

        return sent;
    }

    private void CloseRange(ref Seq first, Seq end)
    {
        if (first == Seq.None) return;
        _token.TryAddRetransmitRequest(new SeqRange(first, (int)(end.Value - first.Value)));
        first = Seq.None;
    }

    /// <summary>
    /// Adds retransmission requests for the frames that this node lacks, up to the request limit, unless the token already requests them.
    /// </summary>
    private void RequestMissingFrames()
    {
        var window = TokenWindow;
        if (window.Aru >= _retransmitRequestLimit) return;
        var after = window.Aru;
        while (window.TryFindMissing(after, _retransmitRequestLimit, out var missing))
        {
            if (!IsRetransmitRequested(missing) && !_token.TryAddRetransmitRequest(missing)) return;
            after = new Seq(missing.First.Value + (ulong)missing.Count - 1);
        }
    }

    private bool IsRetransmitRequested(SeqRange range)
    {
        for (var i = 0; i < _token.RetransmitRequestCount; i++)
        {
            var requested = _token.GetRetransmitRequest(i);
            if (requested.First <= range.First && requested.First.Value + (ulong)requested.Count >= range.First.Value + (ulong)range.Count)
                return true;
        }

        return false;
    }

    /// <summary>
    /// Sequences, stores and multicasts new frames, and returns their total size. Frames that may be sent after the token are left for
    /// <see cref="SendPostTokenFrames"/>.
    /// </summary>
    private int SendNewFrames(int allowance, ref Seq tail, ITotemEffects effects)
    {
        var sent = 0;
        var before = _token.Seq;
        while (sent < allowance && !_sendQueue.IsEmpty && _window.IsInWindow(_token.Seq.Next)) sent += PackAndStoreNextFrame();
        if (sent == 0) return 0;
        var tailBytes = Math.Min(_options.PostTokenBytes, sent);
        var seq = before.Next;
        var early = sent - tailBytes;
        for (; seq <= _token.Seq && early > 0 && !IsSingletonRing; seq = seq.Next)
        {
            var frame = _window[seq];
            effects.Send(_members, frame);
            early -= frame.Length;
        }

        if (seq <= _token.Seq && !IsSingletonRing) tail = seq;
        return sent;
    }

    private void SendPostTokenFrames(Seq tail, ITotemEffects effects)
    {
        for (var seq = tail; seq <= _token.Seq; seq = seq.Next) effects.Send(_members, _window[seq]);
        effects.Flush();
    }

    /// <summary>Packs and stores this node's next frame, and returns its length.</summary>
    private int PackAndStoreNextFrame()
    {
        // Leave space for the additional header that encapsulates the frame during recovery.
        var limit = Math.Min(_frameBytes, FrameBytesMax) - DataFrame.HeaderBytes;
        var buffer = _framePool.Rent(limit);
        var body = _sendQueue.PackIntoFrame(
            buffer.Bytes.AsSpan(DataFrame.HeaderBytes, limit - DataFrame.HeaderBytes), out var firstCounter, out var isSafe);
        _token.Seq = _token.Seq.Next;
        DataFrame.WriteHeader(buffer.Bytes, isSafe ? DataFrame.SafeFlag : (byte)0, _options.Self, _ring, _token.Seq, firstCounter);
        _window.AddOwnedBuffer(_token.Seq, buffer, DataFrame.HeaderBytes + body);
        _lastOwnSeq = _token.Seq;
        Counters.FramesSent++;
        return DataFrame.HeaderBytes + body;
    }

    /// <summary>
    /// Applies the aru rule of TOCS'95: a node that lacks frames lowers the token's aru to its own, and only that node raises it again. A
    /// local frame counts as received only after it has been sent.
    /// </summary>
    private void UpdateAru(Seq tail)
    {
        var aru = TokenWindow.Aru;
        if (tail != Seq.None && aru >= tail) aru = new Seq(tail.Value - 1);
        var none = default(NodeId);
        if (aru < _token.Aru || _token.AruNode == _options.Self || _token.AruNode == none)
        {
            _token.Aru = aru < _token.Seq ? aru : _token.Seq;
            _token.AruNode = _token.Aru == _token.Seq ? none : _options.Self;
        }
    }

    private void PassToken(Instant now, ITotemEffects effects)
    {
        _previousSeq = _token.Seq;
        _previousAru = _token.Aru;
        _token.TokenSeq++;
        _tokenSeq = _token.TokenSeq;
        _tokenPacketLength = _token.Write(_tokenPacket);
        _tokenTarget = Successor(TokenMembers);
        _tokenRetransmitDelay = InitialTokenRetransmitDelay;
        _passedAt = now;

        // Another node is about to hold this token, so the retransmission timeout must include the hold time.
        var isHeldNext = State == TotemState.Operational && _token.IdleRotations >= IdleRotationsToHold - 1
            && _token.LastSender != _options.Self;
        SendStoredToken(now + (isHeldNext ? (IdleTokenHoldTime * 1.1) + _tokenRetransmitDelay : _tokenRetransmitDelay), effects);
    }

    /// <summary>Sends the stored token or commit token, and arms the timer that retransmits it until there is a sign of progress.</summary>
    private void SendStoredToken(Instant retransmitAt, ITotemEffects effects)
    {
        effects.SendTo(_tokenTarget, _tokenPacket.AsSpan(0, _tokenPacketLength));
        effects.Flush();
        _timers.Arm(TotemTimer.TokenRetransmit, retransmitAt);
    }

    private TimeSpan InitialTokenRetransmitDelay
    {
        get
        {
            var floor = TokenRetransmitDelayMin > _options.TokenTimeout / 100 ? TokenRetransmitDelayMin : _options.TokenTimeout / 100;
            if (_options.HasSerialLink && floor < SerialRetransmitDelayMin) floor = SerialRetransmitDelayMin;
            floor += Timing.Pacing.Spacing / 2;   // every member retransmits until the token returns
            var start = _rotationTimeEstimate * 4;
            return start < floor ? floor : start > TokenRetransmitDelayMax ? TokenRetransmitDelayMax : start;
        }
    }

    private TimeSpan TokenRetransmitDelayMax => _options.TokenTimeout / 5;

    private void OnTokenRetransmit(Instant now, ITotemEffects effects)
    {
        if (State == TotemState.Gather) return;
        Counters.TokensResent++;
        SendStoredToken(now + _tokenRetransmitDelay, effects);
        _tokenRetransmitDelay = _tokenRetransmitDelay * 1.5 < TokenRetransmitDelayMax
            ? _tokenRetransmitDelay * 1.5
            : TokenRetransmitDelayMax;
    }

    /// <summary>Handles the failure of a link to a peer. A token that it may have lost is resent at once, on the remaining links.</summary>
    public void OnLinkFailed(Instant now, NodeId peer)
    {
        if (_timers.IsArmed(TotemTimer.TokenRetransmit) && _nodes[_tokenTarget] == peer) _timers.Arm(TotemTimer.TokenRetransmit, now);
    }

    private void OnTokenLoss(Instant now, ITotemEffects effects)
    {
        if (State == TotemState.Gather) return;
        Counters.TokenLosses++;
        var reason = State switch
        {
            TotemState.Operational => GatherReason.TokenLost,
            TotemState.Commit => GatherReason.CommitLost,
            _ => GatherReason.RecoveryLost,
        };
        EnterGather(now, reason, null, effects);
    }

    /// <summary>
    /// Updates the rotation time estimate from rotations in which no node held the token. The estimate falls immediately but rises slowly,
    /// so that a rotation delayed by a lost token does not lengthen the next retransmission timeout.
    /// </summary>
    private void MeasureRotationTime(Instant now)
    {
        var rotation = now - _lastTokenAt;
        var wasBusy = _wasLastRotationBusy;
        _lastTokenAt = now;
        _wasLastRotationBusy = _token.IdleRotations == 0;
        if (!wasBusy || !_wasLastRotationBusy || rotation > _options.TokenTimeout) return;
        var raised = _rotationTimeEstimate * 9 / 8;
        _rotationTimeEstimate = _rotationTimeEstimate == TimeSpan.Zero || rotation < raised ? rotation : raised;
        Counters.MeasuredRotations++;
        Counters.LastRotationNanoseconds = rotation.Ticks * 100;
    }

    /// <summary>
    /// Enters Gather and returns true if another member has kept the aru from advancing for too long. The other members make this decision,
    /// not the failing one (deviation D9).
    /// </summary>
    private bool GatherIfMemberFailsToReceive(Instant now, ITotemEffects effects)
    {
        if (_token.AruNode == default || _token.Aru != _stuckAru || _stuckSince == default)
        {
            _stuckAru = _token.Aru;
            _stuckSince = now;
            return false;
        }

        if (now - _stuckSince < FailToReceiveTimeout || _token.AruNode == _options.Self) return false;
        EnterGather(now, GatherReason.FailedToReceive, _nodes.GetPosition(_token.AruNode), effects);
        return true;
    }

    /// <summary>
    /// On entering Gather for any reason, excludes a member that has blocked the aru. Every member that saw the blockage must exclude the
    /// same node, or the clique rule could drop a healthy member that detected it instead.
    /// </summary>
    private void ExcludeMemberFailingToReceive(Instant now, ITotemEffects effects)
    {
        var (since, node) = (_stuckSince, _token.AruNode);
        _stuckSince = default;
        if (State is not (TotemState.Operational or TotemState.Recovery) || since == default
            || _lastTokenAt - since < FailToReceiveTimeout - _options.TokenTimeout)
            return;
        if (node == default || node == _options.Self || !_nodes.TryGetPosition(node, out var peer)) return;
        effects.LogEvent(new TotemLogEvent.FailedToReceive(node, _token.Aru));
        _peers[peer].IsFailed = true;
        ExcludeNodeTemporarily(now, peer, _peers[peer].FlapDamping.RecordReceiveFailure(now), effects);
    }

    private TimeSpan FailToReceiveTimeout => _options.TokenTimeout * 3;
}
