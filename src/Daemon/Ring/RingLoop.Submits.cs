using System.Diagnostics;
using Membership.Cpg;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <content>Messages of clients on their way into the node.</content>
internal sealed partial class RingLoop
{
    /// <summary>Feeds messages, at most a bounded number and size a turn. Where the turn is over or the node's queue is full the rest of a submission is held, and those behind it wait in their channel.</summary>
    private void TakeSubmits()
    {
        BeginInput();
        var submits = 0;
        var bytes = 0;
        while (submits < _options.SubmitsPerTurn && bytes < _options.SubmitBytesPerTurn && (_isHolding || _mailbox.Submits.Reader.TryRead(out _held)))
        {
            _isHolding = true;
            var result = Submit(_held);
            if (result.Status is GroupStatus.QueueFull) break;
            if (result.Status is GroupStatus.Accepted) Observer.Accepted(result.Counter);
            submits++;
            bytes += _held.Payload.Length;
            _hasReported = true;
            _isHolding = _held.Answer(result);
            if (!_isHolding) _held = default;
        }

        if (submits > 0)
        {
            _node.OnSubmitted(_now, this);
            EndInput();
        }

        _hasMoreWork = _isHolding ? submits > 0 : _mailbox.Submits.Reader.Count > 0;   // what was taken may have made room: alone on a ring no token comes to say so
    }

    private SendResult Submit(in Submission message)
    {
        if (message.Slot != 0) return _node.SendToGroup(_now, message.Slot, message.Payload.Span, message.Level, this);
        var result = _node.Submit(_now, message.Payload.Span, message.Level, this);
        return new SendResult(
            result.Status switch
            {
                SubmitStatus.Accepted => GroupStatus.Accepted,
                SubmitStatus.TooLarge => GroupStatus.TooLarge,
                SubmitStatus.QueueFull => GroupStatus.QueueFull,
                SubmitStatus.NotRunning => GroupStatus.NotRunning,
                _ => throw new UnreachableException($"submit answered {result.Status}"),
            },
            result.Counter);
    }
}
