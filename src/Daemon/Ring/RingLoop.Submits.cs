using System.Diagnostics;
using Membership.Cpg;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <content>Passes queued client messages to the node.</content>
internal sealed partial class RingLoop
{
    /// <summary>Submits queued messages to the node, up to the count and byte limits of one iteration. If a limit is reached or the node's send queue is full, the rest of the current submission is held and later ones stay in the channel.</summary>
    private void ProcessSubmissions()
    {
        BeginInput();
        var submits = 0;
        var bytes = 0;
        while (submits < _options.SubmitsPerIteration && bytes < _options.SubmitBytesPerIteration && (_isHolding || _mailbox.Submits.Reader.TryRead(out _held)))
        {
            _isHolding = true;
            var result = Submit(_held);
            if (result.Status is GroupStatus.QueueFull) break;
            if (result.Status is GroupStatus.Accepted) Observer.OnMessageAccepted(result.Counter);
            submits++;
            bytes += _held.Payload.Length;
            _hasReported = true;
            _isHolding = _held.CompleteAndAdvance(result);
            if (!_isHolding) _held = default;
        }

        if (submits > 0)
        {
            _node.OnSubmitted(_now, this);
            EndInput();
        }

        _hasMoreWork = _isHolding ? submits > 0 : _mailbox.Submits.Reader.Count > 0;   // Sending may have freed queue space, and on a single-node ring no token arrives to trigger a retry.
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
                _ => throw new UnreachableException($"unexpected submit status: {result.Status}"),
            },
            result.Counter);
    }
}
