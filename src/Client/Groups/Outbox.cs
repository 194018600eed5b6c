using Membership.V1;

namespace Membership.Client;

/// <summary>
/// A session's outgoing messages in send order: waiting for capacity, ready to be written, or written and awaiting a receipt.
/// </summary>
/// <remarks>
/// Thread-safe. The outbox does not own the connection; its owner reports a connection loss through <see cref="FailAll"/>.
/// </remarks>
internal sealed class Outbox(MembershipClientOptions options)
{
    /// <summary>The maximum number of messages that may wait for capacity. Further sends fail immediately.</summary>
    public const int WaitingMessagesMax = 65536;

    /// <summary>The maximum payload bytes that may wait for capacity. A larger message may wait alone.</summary>
    public const long WaitingBytesMax = 256L << 20;

    private readonly Lock _gate = new();
    // A linked list, because thousands of waiters may cancel at once.
    private readonly LinkedList<PendingSend> _waitingForCapacity = new();
    private readonly Queue<PendingSend> _readyToWrite = new();
    private readonly Queue<PendingSend> _awaitingReceipt = new();
    private readonly List<PendingSend> _confirmed = [];   // Used only by the reader thread.
    private long _waitingBytes;
    private long _acceptedBytes;
    private ulong _windowMessages = ulong.MaxValue;

    /// <summary>The number of messages admitted to the send window, whether ready or already written.</summary>
    public int AcceptedCount
    {
        get
        {
            lock (_gate) return _readyToWrite.Count + _awaitingReceipt.Count;
        }
    }

    /// <summary>
    /// Appends a message. Throws a definite (not indeterminate) <see cref="GroupSendException"/> if too many messages are waiting.
    /// </summary>
    public void Add(PendingSend send)
    {
        lock (_gate)
        {
            if (_waitingForCapacity.Count == 0 && HasCapacity(send))
            {
                AdmitToSendWindow(send);
                return;
            }
            bool isFull = _waitingForCapacity.Count >= WaitingMessagesMax
                || (_waitingForCapacity.Count > 0 && _waitingBytes + send.PayloadBytes > WaitingBytesMax);
            if (isFull)
                throw new GroupSendException(
                    MembershipReason.LimitReached, false,
                    $"Sending: {_waitingForCapacity.Count} messages ({_waitingBytes} bytes) are already queued. "
                    + $"Await earlier sends before sending more.");
            send.MarkWaiting();
            send.WaitingListNode = _waitingForCapacity.AddLast(send);
            _waitingBytes += send.PayloadBytes;
        }
    }

    /// <summary>Returns a request with as many ready messages as fit in one batch, or null if none is ready.</summary>
    public SendToGroup? NextRequest()
    {
        lock (_gate)
        {
            if (!_readyToWrite.TryPeek(out var first)) return null;
            var request = new SendToGroup { Handle = first.GroupHandle, Level = first.Level, Traceparent = first.TraceParent };
            long bytes = 0;
            while (_readyToWrite.TryPeek(out var next) && FitsInBatch(request, bytes, next))
            {
                _readyToWrite.Dequeue();
                _awaitingReceipt.Enqueue(next);
                bytes += next.PayloadBytes;
                request.ExpectsAnswers |= next.ExpectsAnswers;
                request.Payloads.Add(next.TakePayload());
            }
            return request;
        }
    }

    /// <summary>
    /// Confirms delivery of the oldest written message and the given number of following ones. Sends that the caller must still resume are
    /// added to <paramref name="toResume"/>. Returns false if fewer messages are outstanding. Calls to this method and
    /// <see cref="FailOldest"/> must not overlap.
    /// </summary>
    public bool ConfirmDelivery(in GroupReceipt first, uint following, List<PendingSend> toResume)
    {
        TakeOldest(1L + following);
        uint offset = 0;
        foreach (var send in _confirmed)
        {
            send.ConfirmDelivery(
                first with { Position = first.Position with { Index = first.Position.Index + offset }, Counter = first.Counter + offset },
                toResume);
            offset++;
        }
        bool areExpected = offset > following;
        _confirmed.Clear();
        return areExpected;
    }

    /// <summary>
    /// Fails the oldest written message, which was not delivered on this node. Returns false if no message is outstanding.
    /// </summary>
    public bool FailOldest(Receipt receipt)
    {
        TakeOldest(1);
        if (_confirmed is not [var send]) return false;
        send.Fail(new GroupSendException(
            MembershipReason.NotPossibleNow, receipt.InDoubt,
            $"Sending: the message was not delivered on this node: {receipt.Failure}")
        { Receipt = receipt });
        return true;
    }

    /// <summary>
    /// Sets a new connection's send window: the number of messages that the daemon accepts without a receipt, or 0 for no limit.
    /// </summary>
    public void OnOpened(ulong windowMessages)
    {
        lock (_gate) _windowMessages = windowMessages == 0 ? ulong.MaxValue : windowMessages;
    }

    /// <summary>
    /// Fails all messages after a lost connection. Written messages are indeterminate; the others were definitely not sent.
    /// </summary>
    public void FailAll(MembershipException cause)
    {
        PendingSend[] inDoubt, unsent;
        lock (_gate)
        {
            inDoubt = [.. _awaitingReceipt];
            unsent = [.. _readyToWrite, .. _waitingForCapacity];
            _awaitingReceipt.Clear();
            _readyToWrite.Clear();
            _waitingForCapacity.Clear();
            _waitingBytes = _acceptedBytes = 0;
        }
        foreach (var send in inDoubt)
            send.Fail(new GroupSendException(
                cause.Reason, true, $"{cause.Message} The message was in flight; it is not known whether it was delivered.", cause));
        foreach (var send in unsent)
            send.Fail(new GroupSendException(cause.Reason, false, $"{cause.Message} The message was not sent.", cause));
    }

    /// <summary>Tries to remove an abandoned message. Returns true if it was not sent and never will be.</summary>
    public bool TryWithdraw(PendingSend send)
    {
        lock (_gate)
        {
            if (send.WaitingListNode is { List: not null } waiterNode)
            {
                _waitingForCapacity.Remove(waiterNode);
                _waitingBytes -= send.PayloadBytes;
                return true;
            }
            if (!_readyToWrite.Contains(send)) return false;
            PendingSend[] others = [.. _readyToWrite.Where(other => other != send)];
            _readyToWrite.Clear();
            foreach (var other in others) _readyToWrite.Enqueue(other);
            _acceptedBytes -= send.PayloadBytes;
            AdmitWaiting();
            return true;
        }
    }

    private void TakeOldest(long count)
    {
        _confirmed.Clear();
        lock (_gate)
        {
            while (_confirmed.Count < count && _awaitingReceipt.TryDequeue(out var send))
            {
                _acceptedBytes -= send.PayloadBytes;
                _confirmed.Add(send);
            }
            AdmitWaiting();
        }
    }

    private bool HasCapacity(PendingSend next)
    {
        int accepted = _readyToWrite.Count + _awaitingReceipt.Count;
        ulong limit = Math.Min((ulong)options.GroupOutstandingMax, _windowMessages);
        return (ulong)accepted < limit && (accepted == 0 || _acceptedBytes + next.PayloadBytes <= options.GroupOutstandingBytesMax);
    }

    private void AdmitToSendWindow(PendingSend send)
    {
        _readyToWrite.Enqueue(send);
        _acceptedBytes += send.PayloadBytes;
        send.MarkAdmitted();
    }

    private void AdmitWaiting()
    {
        while (_waitingForCapacity.First is { Value: var next } && HasCapacity(next))
        {
            _waitingForCapacity.RemoveFirst();
            _waitingBytes -= next.PayloadBytes;
            AdmitToSendWindow(next);
        }
    }

    private static bool FitsInBatch(SendToGroup request, long bytes, PendingSend next) =>
        request.Payloads.Count == 0
        || (next.GroupHandle == request.Handle && next.Level == request.Level && next.TraceParent == request.Traceparent
            && bytes + next.PayloadBytes <= MembershipClientOptions.GroupBatchBytes);
}
