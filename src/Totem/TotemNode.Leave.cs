using Membership.Links;

namespace Membership.Totem;

// Graceful shutdown (deviation D16). The node waits until its accepted messages are ordered and stable, then sends Leave to its peers.
public sealed partial class TotemNode
{
    private const int LeaveRepeats = 3;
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
        _leaveDeadline = now + _options.Token;
        _timers.Cancel(TotemTimer.Settle);
        OnLeaveTimer(now, effects);
    }

    private void OnLeaveTimer(Instant now, ITotemEffects effects)
    {
        if (!IsRunning) return;
        if (!HasSentLeave && now < _leaveDeadline && !IsDrained())
        {
            if (_isHolding && State == TotemState.Operational && !IsSingleton) PassHeldToken(now, effects);
            _timers.Arm(TotemTimer.Leave, now + LeaveCheckInterval);
            return;
        }

        foreach (var timer in Enum.GetValues<TotemTimer>().SkipLast(1)) _timers.Cancel(timer);
        Span<byte> packet = stackalloc byte[32];
        var writer = new PacketWriter(packet);
        writer.Byte((byte)PacketKind.Leave);
        writer.Ring(_ring);
        effects.Send(ReachablePeers(), packet[..writer.Length]);
        effects.Flush();
        if (++_leavesSent < LeaveRepeats) _timers.Arm(TotemTimer.Leave, now + LeaveRepeatInterval);
        else Stop(effects);
    }

    /// <summary>True once the Leave message has been sent. The node ignores all further packets.</summary>
    private bool HasSentLeave => _leavesSent > 0;

    /// <summary>Returns true if every accepted local message has been delivered here and is known to be at every member. Other nodes' messages do not matter.</summary>
    private bool IsDrained() => _queue.IsEmpty && _deliveredCounter == _counter && _window.Stable >= _lastOwnSeq;

    private void Stop(ITotemEffects effects)
    {
        IsRunning = false;

        // A message that has a sequence number may still be delivered by other nodes. Only messages that never got one have certainly failed.
        if (!_queue.IsEmpty)
        {
            for (var counter = _queue.HeadCounter; counter <= _counter; counter++) effects.Failed(counter);
        }

        effects.Left();
    }

    private void OnLeave(Instant now, int position, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        var reader = new PacketReader(packet);
        reader.Ring();
        if (!reader.IsComplete)
        {
            ReportMalformed(position, "leave", effects);
            return;
        }

        if (_peers[position].HasLeft) return;
        _peers[position].HasLeft = true;
        OnPeerLost(now, position, PeerReason.Left, effects);
    }
}
