using Membership.Links;

namespace Membership.Totem;

// Receives frames and delivers their messages in total order.
public sealed partial class TotemNode
{
    private MessageReassembly[] _reassembly;

    private MessageReassembly NewReassembly() =>
        new(Math.Max(_options.MessageBytesMax, TotemOptions.StateExchangeBytesMax) + TotemOptions.HeaderBytesMax);

    private void OnDataFrame(Instant now, int peer, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!DataFrame.TryRead(packet, out var frame) || !_nodes.TryGetPosition(frame.Sender, out var sender))
        {
            ReportMalformed(peer, "frame", effects);
            return;
        }

        if (packet.Length > FrameBytesMax + (frame.IsEncapsulated ? DataFrame.HeaderBytes : 0))
        {
            ReportMalformed(peer, "frame is too large to be encapsulated during recovery", effects);
            return;
        }

        // This node already has every frame that it originated, so a received frame with its id is a duplicate or a forgery.
        if (sender == _self)
        {
            Counters.FramesDuplicate++;
            return;
        }

        var ring = frame.Ring;
        if (ring == _ring && State is TotemState.Operational or TotemState.Gather)
        {
            if (RejectIfSequencedWithoutToken(peer, frame.Seq, effects)) return;
            if (!_members.Contains(peer) || !_members.Contains(sender) || !StoreFrame(_window, frame)) return;
            if (State != TotemState.Operational) return;
            _lastFrameAt = now;
            OnTokenProgress(now, frame.Seq);
            DeliverReadyFrames(effects);
            return;
        }

        // Other members may install the new ring first and start ordering messages on it. Their frames are stored until this node installs
        // it too.
        if (State == TotemState.Recovery && ring == _commitToken.Ring && _commitToken.Members.Contains(peer)
            && _commitToken.Members.Contains(sender))
        {
            if (RejectIfSequencedWithoutToken(peer, frame.Seq, effects)) return;
            if (!StoreFrame(_newRingWindow, frame)) return;
            OnTokenProgress(now, frame.Seq);
            if (frame.IsEncapsulated) StoreRecoveredFrame(frame);
            return;
        }

        Counters.FramesFromOtherRings++;
    }

    /// <summary>
    /// Detects and logs a frame whose sequence number no correct member can have assigned: this node holds the token and the number exceeds
    /// the token's, or the first token does not exist yet.
    /// </summary>
    private bool RejectIfSequencedWithoutToken(int peer, Seq seq, ITotemEffects effects)
    {
        var isBeforeFirst = State == TotemState.Recovery && _commitToken.Members.FirstPosition == _self && !_hasOriginatedToken;
        if (!isBeforeFirst && (!_isHoldingToken || seq <= _token.Seq)) return false;
        ReportMalformed(peer, "frame was sequenced without the token", effects);
        return true;
    }

    private bool StoreFrame(MessageWindow window, in DataFrame frame)
    {
        if (!window.TryAdd(frame.Seq, frame.Bytes))
        {
            Counters.FramesDuplicate++;
            return false;
        }

        Counters.FramesReceived++;
        return true;
    }

    /// <summary>
    /// A frame that was sequenced after this node forwarded the token proves that the token is still moving. It cancels the retransmission
    /// and restarts the token timeout, so that a slow state exchange does not end the ring and cause another exchange.
    /// </summary>
    private void OnTokenProgress(Instant now, Seq seq)
    {
        if (seq <= _previousSeq || _isHoldingToken) return;
        _timers.Cancel(TotemTimer.TokenRetransmit);
        _timers.Arm(TotemTimer.TokenLoss, GetTokenDeadline(now));
    }

    /// <summary>
    /// Delivers frames in the regular view in sequence order. Stops at the first gap and at the first safe frame that is not yet stable.
    /// </summary>
    private void DeliverReadyFrames(ITotemEffects effects)
    {
        while (_window.DeliveredSeq < _window.Aru)
        {
            var seq = _window.DeliveredSeq.Next;
            var frame = DataFrame.FromValidated(_window[seq]);
            if (frame.IsSafe && seq > _window.StableSeq) break;
            _window.MarkDelivered(seq);
            DeliverFrame(frame, effects);
        }

        _window.ReleaseStableFrames(_window.StableSeq);
    }

    private void DeliverFrame(in DataFrame frame, ITotemEffects effects)
    {
        if (frame.IsEncapsulated) return;
        var sender = _nodes.GetPosition(frame.Sender);
        var pieces = new MessagePieceReader(frame.Body);
        for (var index = 0; pieces.TryNext(out var piece); index++)
        {
            var counter = frame.FirstMessageCounter + (ulong)index;
            if (!piece.IsWhole && !_reassembly[sender].AddFragment(counter, piece)) continue;
            var payload = piece.IsWhole ? piece.Payload : _reassembly[sender].CompletedMessage;
            var delivery = new Delivery(
                frame.Ring, frame.Seq, index, frame.Sender, _memberIncarnations[sender], counter, piece.Level, piece.Service);
            if (sender == _self) RecordOwnDelivery(counter);
            Counters.MessagesDelivered++;
            Counters.BytesDelivered += payload.Length;
            effects.Deliver(delivery, payload);
            if (!piece.IsWhole) _reassembly[sender].Reset();
        }
    }

    private void RecordOwnDelivery(ulong counter)
    {
        Invariant.Holds(counter == _deliveredCounter + 1, "TOTEM-8", $"{counter} after {_deliveredCounter}");
        _deliveredCounter = counter;
        Counters.MessagesSent++;
    }
}
