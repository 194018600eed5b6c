using Membership.Links;

namespace Membership.Totem;

// Token holding (deviation D5). The last sender holds the token while the ring is idle, and briefly after sending ("lingering"). Other
// nodes request it with HoldCancel.
public sealed partial class TotemNode
{
    // Where members answer each other, a lingering token delays every answer. Two sends in a row are still such a conversation.
    private const int SendsOfSoleSender = 3;

    private static readonly TimeSpan TokenLingerIdleTimeout = TimeSpan.FromMicroseconds(500);
    private static readonly TimeSpan TokenLingerMax = TimeSpan.FromMilliseconds(3);

    /// <summary>How long after the last received frame the token waits for a local answer. Waits on successive nodes overlap.</summary>
    private static readonly TimeSpan AnswerWaitMax = TimeSpan.FromMicroseconds(300);

    private bool _isHoldingToken;
    private Instant _lingerEnd;
    private int _lingerBytes;
    private int _sendsUntilSoleSender;
    private bool _hasRequestedToken;
    private bool _sentWithoutHolding;   // on its last visit, this node sent new frames and passed the token on at once
    private bool _isTokenRequested;   // another node has requested the token since its last visit
    private bool _blocksSafeDelivery;   // other members need the token to deliver a safe message and everything after it
    private ulong _lastAwaitedCounter;    // counters of the last local message that any node (here) or another node (below) waits for
    private ulong _lastRemotelyAwaitedCounter;
    private Instant _lastFrameAt;
    private bool _expectsAnswer;   // until the next submit or token visit
    private bool _isHoldingForAnswer;

    /// <summary>
    /// Announces that this node is about to answer a message that is being delivered, as other nodes are. The next token waits briefly for
    /// the answer, so that one rotation collects them all. Only moves a timer, so it may be called during a delivery.
    /// </summary>
    public void ExpectAnswer(Instant now)
    {
        _expectsAnswer = _sendQueue.IsEmpty;
        if (_timers.IsArmed(TotemTimer.Linger)) _timers.Arm(TotemTimer.Linger, now);
    }

    /// <summary>Holds the token for an expected answer, unless the ring has other work for the token.</summary>
    private bool TryHoldForAnswer(Instant now, int sent)
    {
        (var isExpected, _expectsAnswer) = (_expectsAnswer, false);
        if (!isExpected || sent > 0 || State != TotemState.Operational || IsSingletonRing || now >= _lastFrameAt + AnswerWaitMax
            || _token.BacklogBytes > 0 || _token.RetransmitRequestCount > 0 || _window.DeliveredSeq != _token.Seq)
            return false;
        HoldToken(now, _lastFrameAt + AnswerWaitMax);
        return _isHoldingForAnswer = true;
    }

    /// <summary>
    /// Returns true if this node should briefly keep the token. It sent the ring's last messages and one quiet rotation followed, so it
    /// will probably send the next one, which can then be ordered without delay.
    /// </summary>
    private bool MayKeepTokenBriefly() =>
        State == TotemState.Operational && _sendQueue.IsEmpty && _token.LastSender == _options.Self && _token.IdleRotations == 1
        && _sendsUntilSoleSender == 0
        && _token.Seq != Seq.None && _lastOwnSeq == _token.Seq && (!HasUndeliveredSafeMessage() || IsUndeliveredAwaitedOnlyLocally());

    /// <summary>
    /// Returns true if only this node sent in the last rotation and it has another small message. Such a sender never sees a quiet
    /// rotation, so it lingers without one.
    /// </summary>
    /// <remarks>
    /// One rotation without a hold separates two linger periods. It keeps the other members' rotation time estimates, and with them the
    /// delay of their token requests, from growing to the length of a linger period.
    /// </remarks>
    private bool IsSteadySoleSender() =>
        _sentWithoutHolding && _token.Seq != Seq.None && _lastOwnSeq == _token.Seq && !_isTokenRequested && _token.BacklogBytes == 0
        && _sendsUntilSoleSender <= 1 && !_sendQueue.IsEmpty && _sendQueue.QueuedBytes <= _frameBytes && !HasUndeliveredSafeMessage();

    /// <summary>
    /// Returns true if all undelivered messages are stable, were sent by this node, and are not awaited by any other node.
    /// </summary>
    private bool IsUndeliveredAwaitedOnlyLocally()
    {
        if (_window.StableSeq < _token.Seq || _lastRemotelyAwaitedCounter > _deliveredCounter) return false;
        for (var seq = _window.DeliveredSeq.Next; seq <= _window.Aru; seq = seq.Next)
        {
            if (DataFrame.FromValidated(_window[seq]).Sender != _options.Self) return false;
        }

        return true;
    }

    /// <summary>
    /// Returns true if sending can be deferred because no node waits for the queued messages and the token is lingering here. They are sent
    /// with the next message or before the token leaves.
    /// </summary>
    private bool MayDeferSend() =>
        _isHoldingToken && _timers.IsArmed(TotemTimer.Linger) && _sendQueue.FirstMessageCounter > _lastAwaitedCounter;

    private void HoldToken(Instant now, Instant until)
    {
        _isHoldingToken = true;
        _sentWithoutHolding = false;
        _blocksSafeDelivery = HasUndeliveredSafeMessage();
        _lingerEnd = default;
        _lingerBytes = 0;
        _timers.Cancel(TotemTimer.TokenRetransmit);
        if (IsSingletonRing)
        {
            _timers.Cancel(TotemTimer.TokenLoss);
            _timers.Arm(TotemTimer.Hold, now + IdleTokenHoldTime);
            return;
        }

        _timers.Arm(TotemTimer.Hold, until);
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(until));
    }

    /// <summary>
    /// Orders the queued messages immediately with the held token. A sole sender then briefly keeps the token for its next message.
    /// </summary>
    private void SendWithHeldToken(Instant now, bool mayLinger, ITotemEffects effects)
    {
        if (IsSingletonRing)
        {
            OrderInSingletonRing(effects);
            return;
        }

        var tail = Seq.None;
        var budget = Math.Min(_options.BytesPerTokenVisitMax, _options.FlowControlWindowBytes / 2) - _lingerBytes;
        if (MaySendNewFrames()) _lingerBytes += SendNewFrames(budget, ref tail, effects);
        if (tail != Seq.None) SendPostTokenFrames(tail, effects);
        BecomeLastSender();
        if (!mayLinger || !_sendQueue.IsEmpty || _lingerBytes > _options.BytesPerTokenVisitMax / 2 || _blocksSafeDelivery
            || HasUndeliveredSafeMessage())
            PassHeldToken(now, effects);
        else KeepTokenBriefly(now);
        effects.Flush();
        DeliverReadyFrames(effects);
    }

    private void BecomeLastSender()
    {
        _token.LastSender = _options.Self;
        _token.IdleRotations = 0;
        if (_sendsUntilSoleSender > 0) _sendsUntilSoleSender--;
    }

    /// <summary>Orders and delivers all queued messages in a singleton ring, where every message is stable immediately.</summary>
    private void OrderInSingletonRing(ITotemEffects effects)
    {
        do
        {
            var tail = Seq.None;
            SendNewFrames(_options.BytesPerTokenVisitMax, ref tail, effects);
            UpdateAru(Seq.None);
            _window.ReleaseStableFrames(_window.Aru);
            DeliverReadyFrames(effects);
        }
        while (!_sendQueue.IsEmpty);
    }

    private bool HasUndeliveredSafeMessage()
    {
        for (var seq = _window.DeliveredSeq.Next; seq <= _window.Aru; seq = seq.Next)
        {
            if (DataFrame.FromValidated(_window[seq]).IsSafe) return true;
        }

        return false;
    }

    private void KeepTokenBriefly(Instant now)
    {
        if (_lingerEnd == default) _lingerEnd = now + TokenLingerMax;
        _timers.Cancel(TotemTimer.Hold);
        var until = now + TokenLingerIdleTimeout;
        _timers.Arm(TotemTimer.Linger, until < _lingerEnd ? until : _lingerEnd);
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
    }

    private void ReleaseHeldToken(Instant now, ITotemEffects effects)
    {
        if (!_isHoldingToken || State != TotemState.Operational) return;
        if (IsSingletonRing) ConfirmSingletonRing(now, effects);
        else if (_sendQueue.IsEmpty) PassHeldToken(now, effects);
        else SendWithHeldToken(now, mayLinger: false, effects);
    }

    /// <summary>Confirms the ring periodically in a singleton ring, where no token rotation does so.</summary>
    private void ConfirmSingletonRing(Instant now, ITotemEffects effects)
    {
        effects.RingConfirmed(_ring, now);
        _timers.Arm(TotemTimer.Hold, now + IdleTokenHoldTime);
    }

    private void PassHeldToken(Instant now, ITotemEffects effects)
    {
        StopHoldingToken();
        _token.BytesSentLastRotation = _flowControl.UpdateRotationBytes(_token.BytesSentLastRotation, _lingerBytes);
        _token.BacklogBytes = _flowControl.UpdateTokenBacklog(_token.BacklogBytes, _sendQueue.QueuedBytes);
        UpdateAru(Seq.None);
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
        PassToken(now, effects);
    }

    private void StopHoldingToken()
    {
        _isHoldingToken = _isHoldingForAnswer = _isTokenRequested = false;
        _timers.Cancel(TotemTimer.Hold);
        _timers.Cancel(TotemTimer.Linger);
    }

    /// <summary>
    /// Requests the token for a queued message, because another node may be holding it. The request is sent immediately if the ring was
    /// idle or the token is overdue, and otherwise after a short delay.
    /// </summary>
    private void ScheduleTokenRequest(Instant now, ITotemEffects effects)
    {
        if (now - _lastTokenAt > TokenRequestDelay || _token.IdleRotations >= IdleRotationsToHold - 1) RequestToken(now, effects);
        else _timers.Arm(TotemTimer.HoldCancel, now + TokenRequestDelay);
    }

    private TimeSpan TokenRequestDelay =>
        _rotationTimeEstimate * 2 > TokenRequestDelayMin ? _rotationTimeEstimate * 2 : TokenRequestDelayMin;

    private static readonly TimeSpan TokenRequestDelayMin = TimeSpan.FromMicroseconds(300);
    private static readonly TimeSpan TokenRequestRetry = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// Sends HoldCancel to the presumed token holder. Retries go to all members, because the token may have been lost on its way to the
    /// holder. In a large cluster, the last sender omits its first request: the token returns to it before another node can hold it.
    /// </summary>
    private void RequestToken(Instant now, ITotemEffects effects)
    {
        if (State != TotemState.Operational || _isHoldingToken || _sendQueue.IsEmpty || IsSingletonRing) return;
        Span<byte> packet = stackalloc byte[32];
        var writer = new PacketWriter(packet);
        writer.WriteByte((byte)PacketKind.HoldCancel);
        writer.WriteRingId(_ring);
        var isHolderKnown = _nodes.TryGetPosition(_token.LastSender, out var holder) && _members.Contains(holder) && holder != _self;
        if (isHolderKnown && !_hasRequestedToken) effects.SendTo(holder, packet[..writer.Length]);
        else if (_hasRequestedToken || !Timing.Pacing.IsActive) effects.Send(_members, packet[..writer.Length]);
        if (_hasRequestedToken) ExpediteTokenRetransmit(now);
        effects.Flush();
        _hasRequestedToken = true;
        _timers.Arm(TotemTimer.HoldCancel, now + Timing.Pacing.Stretch(TokenRequestRetry, rounds: 8));
    }

    /// <summary>
    /// Retransmits the last forwarded token now, in case it was lost, instead of waiting for the long timeout of an idle ring.
    /// </summary>
    private void ExpediteTokenRetransmit(Instant now)
    {
        if (_timers.IsArmed(TotemTimer.TokenRetransmit)
            && _timers.GetDeadline(TotemTimer.TokenRetransmit) > now + InitialTokenRetransmitDelay)
            _timers.Arm(TotemTimer.TokenRetransmit, now);
    }

    private void OnHoldCancel(Instant now, int peer, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        var reader = new PacketReader(packet);
        var ring = reader.ReadRingId();
        if (!reader.IsComplete)
        {
            ReportMalformed(peer, "hold cancel", effects);
            return;
        }

        if (ring != _ring || State != TotemState.Operational) return;
        if (!_isHoldingToken)
        {
            _isTokenRequested = true;   // the token may be on its way here; do not hold it when it arrives
            ExpediteTokenRetransmit(now);
            return;
        }

        _token.IdleRotations = 0;
        ReleaseHeldToken(now, effects);
    }
}
