using System.Diagnostics;
using Membership.Cpg;
using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <content>Passes queued client messages to the node.</content>
internal sealed partial class RingLoop
{
    private readonly SerialLinkBudget _serialLinkBudget = new();

    /// <summary>Returns false if a client's request must be refused, because only a serial link could carry it.</summary>
    public bool TryChargeLinkBudget(int bytes) => !IsOnSerialLink() || _serialLinkBudget.TryCharge(_now, bytes);

    /// <summary>
    /// Submits queued messages to the node, up to the count and byte limits of one iteration. If a limit is reached or the node's send
    /// queue is full, the rest of the current submission is held and later ones stay in the channel.
    /// </summary>
    private void ProcessSubmissions()
    {
        BeginNodeInput();
        var submits = 0;
        var bytes = 0;
        var isLimited = IsOnSerialLink();
        while (submits < _options.SubmitsPerIteration && bytes < _options.SubmitBytesPerIteration
            && (_hasHeldSubmission || _mailbox.SubmissionQueue.Reader.TryRead(out _heldSubmission)))
        {
            _hasHeldSubmission = true;
            var result = isLimited && !_serialLinkBudget.TryCharge(_now, _heldSubmission.Payload.Length)
                ? new SendResult(GroupRequestStatus.LinkTooSlow, 0)
                : Submit(_heldSubmission);
            if (result.Status is GroupRequestStatus.QueueFull) break;
            if (result.Status is GroupRequestStatus.Accepted) Observer.OnMessageAccepted(result.Counter);
            submits++;
            bytes += _heldSubmission.Payload.Length;
            _hasReported = true;
            _hasHeldSubmission = _heldSubmission.CompleteAndAdvance(result);
            if (!_hasHeldSubmission) _heldSubmission = default;
        }

        if (submits > 0)
        {
            _node.OnSubmitted(_now, this);
            EndNodeInput();
        }

        // Sending may have freed queue space, and on a single-node ring no token arrives to trigger a retry.
        _hasMoreWork = _hasHeldSubmission ? submits > 0 : _mailbox.SubmissionQueue.Reader.Count > 0;
    }

    /// <summary>Returns true if a peer is reachable over a serial link only. A node that is alone has no limit.</summary>
    private bool IsOnSerialLink()
    {
        var rates = _options.LinkRates;
        if (rates.Count == 0) return false;
        for (var position = 0; position < _nodes.Count; position++)
        {
            var (hasNetwork, hasSerial) = (false, false);
            for (var link = 0; link < rates.Count; link++)
            {
                if (!IsLinkUp(new LinkId((byte)link), position)) continue;
                if (rates[link] is null) hasNetwork = true;
                else hasSerial = true;
            }
            if (hasSerial && !hasNetwork) return true;
        }
        return false;
    }

    private SendResult Submit(in Submission message)
    {
        if (message.Slot != 0)
            return _node.SendToGroup(
                _now, message.Slot, message.Payload.Span, message.Level, this, message.TraceParent, message.ExpectsAnswers);
        var result = _node.Submit(_now, message.Payload.Span, message.Level, this);
        return new SendResult(
            result.Status switch
            {
                SubmitStatus.Accepted => GroupRequestStatus.Accepted,
                SubmitStatus.TooLarge => GroupRequestStatus.TooLarge,
                SubmitStatus.QueueFull => GroupRequestStatus.QueueFull,
                SubmitStatus.NotRunning => GroupRequestStatus.NotRunning,
                _ => throw new UnreachableException($"unexpected submit status: {result.Status}"),
            },
            result.Counter);
    }
}
