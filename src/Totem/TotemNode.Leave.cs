using Membership.Links;

namespace Membership.Totem;

// Graceful shutdown (deviation D16). The node waits until its accepted messages are ordered and stable, then sends Leave to its peers.
public sealed partial class TotemNode
{
    private const int LeaveMessageRepeatCount = 3;
    private static readonly TimeSpan LeaveRepeatInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan LeaveCheckInterval = TimeSpan.FromMilliseconds(2);

    private bool _isLeaving;
    private Instant _leaveDeadline;
    private int _leavesSent;

    /// <summary>Starts a graceful leave. The node waits at most one token timeout for its messages to become stable.</summary>
    public void Leave(Instant now, ITotemEffects effects)
    {
        if (!IsRunning || _isLeaving) return;
        _isLeaving = true;
        _leaveDeadline = now + _options.TokenTimeout;
        _timers.Cancel(TotemTimer.Settle);
        OnLeaveTimer(now, effects);
    }

    private void OnLeaveTimer(Instant now, ITotemEffects effects)
    {
        if (!IsRunning) return;
        if (!HasSentLeave && now < _leaveDeadline && !AreOwnMessagesStable())
        {
            if (_isHoldingToken && State == TotemState.Operational && !IsSingletonRing) PassHeldToken(now, effects);
            _timers.Arm(TotemTimer.Leave, now + LeaveCheckInterval);
            return;
        }

        foreach (var timer in Enum.GetValues<TotemTimer>().SkipLast(1)) _timers.Cancel(timer);
        Span<byte> packet = stackalloc byte[32];
        var writer = new PacketWriter(packet);
        writer.WriteByte((byte)PacketKind.Leave);
        writer.WriteRingId(_ring);
        effects.Send(ReachablePeers(), packet[..writer.Length]);
        effects.Flush();
        if (++_leavesSent < LeaveMessageRepeatCount) _timers.Arm(TotemTimer.Leave, now + LeaveRepeatInterval);
        else Stop(effects);
    }

    /// <summary>True once the Leave message has been sent. The node ignores all further packets.</summary>
    private bool HasSentLeave => _leavesSent > 0;

    /// <summary>
    /// Returns true if every accepted local message has been delivered here and is known to be at every member. Other nodes' messages do
    /// not matter.
    /// </summary>
    private bool AreOwnMessagesStable() =>
        _sendQueue.IsEmpty && _deliveredCounter == _lastMessageCounter && _window.StableSeq >= _lastOwnSeq;

    private void Stop(ITotemEffects effects)
    {
        IsRunning = false;

        // A message that has a sequence number may still be delivered by other nodes. Only messages that never got one have certainly
        // failed.
        if (!_sendQueue.IsEmpty)
        {
            for (var counter = _sendQueue.FirstMessageCounter; counter <= _lastMessageCounter; counter++) effects.Failed(counter);
        }

        effects.Left();
    }

    private void OnLeaveMessage(Instant now, int position, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        var reader = new PacketReader(packet);
        reader.ReadRingId();
        if (!reader.IsComplete)
        {
            ReportMalformed(position, "leave", effects);
            return;
        }

        if (_peers[position].HasLeft) return;
        _peers[position].HasLeft = true;
        OnPeerLost(now, position, PeerChangeReason.Left, effects);
    }
}
