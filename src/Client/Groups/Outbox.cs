using Membership.V1;

namespace Membership.Client;

/// <summary>The messages of a session in the order of sending: those without room, those ready to be written, those written without receipt.</summary>
/// <remarks>Safe for several threads. Holds no connection: what is lost with one is told by <see cref="FailAll"/>.</remarks>
internal sealed class Outbox(MembershipClientOptions options)
{
    /// <summary>Messages that may stand in line for room; beyond it sending fails at once.</summary>
    public const int LineMax = 65536;

    /// <summary>Payload that may stand in line for room; a larger message stands there alone.</summary>
    public const long LineBytesMax = 256L << 20;

    private readonly Lock _gate = new();
    private readonly LinkedList<PendingSend> _line = new();   // thousands may give up at once
    private readonly Queue<PendingSend> _ready = new();
    private readonly Queue<PendingSend> _written = new();
    private readonly List<PendingSend> _confirmed = [];   // of the reader alone
    private long _lineBytes;
    private long _acceptedBytes;
    private ulong _windowMessages = ulong.MaxValue;

    /// <summary>Messages that have room: ready or written.</summary>
    public int AcceptedCount
    {
        get
        {
            lock (_gate) return _ready.Count + _written.Count;
        }
    }

    /// <summary>Puts a message at the end. Throws a definite <see cref="GroupSendException"/> when too many stand in line.</summary>
    public void Add(PendingSend send)
    {
        lock (_gate)
        {
            if (_line.Count == 0 && HasRoom(send))
            {
                Accept(send);
                return;
            }
            bool isFull = _line.Count >= LineMax || (_line.Count > 0 && _lineBytes + send.Bytes > LineBytesMax);
            if (isFull) throw new GroupSendException(MembershipReason.LimitReached, false, $"Sending: {_line.Count} messages ({_lineBytes} bytes) stand in line already. Await what was sent before sending more.");
            send.WaitForRoom();
            send.InLine = _line.AddLast(send);
            _lineBytes += send.Bytes;
        }
    }

    /// <summary>The next request with as many messages as travel together, or null: none is ready.</summary>
    public SendToGroup? NextRequest()
    {
        lock (_gate)
        {
            if (!_ready.TryPeek(out var first)) return null;
            var request = new SendToGroup { Handle = first.Handle, Level = first.Level };
            long bytes = 0;
            while (_ready.TryPeek(out var next) && Fits(request, bytes, next))
            {
                _ready.Dequeue();
                _written.Enqueue(next);
                bytes += next.Bytes;
                request.Payloads.Add(next.TakePayload());
            }
            return request;
        }
    }

    /// <summary>The oldest written message and so many that follow it were delivered; what is in <paramref name="toTell"/> afterwards does not know it yet. False: there are not so many. Called by one thread at a time, as <see cref="Refuse"/> is.</summary>
    public bool Confirm(in GroupReceipt first, uint following, List<PendingSend> toTell)
    {
        TakeOldest(1L + following);
        uint behind = 0;
        foreach (var send in _confirmed)
        {
            send.Confirm(first with { Position = first.Position with { Index = first.Position.Index + behind }, Counter = first.Counter + behind }, toTell);
            behind++;
        }
        bool areExpected = behind > following;
        _confirmed.Clear();
        return areExpected;
    }

    /// <summary>The oldest written message was not delivered here. False: there is none.</summary>
    public bool Refuse(Receipt receipt)
    {
        TakeOldest(1);
        if (_confirmed is not [var send]) return false;
        send.Fail(new GroupSendException(MembershipReason.NotPossibleNow, receipt.InDoubt, $"Sending: the message was not delivered here: {receipt.Failure}") { Receipt = receipt });
        return true;
    }

    /// <summary>A new connection: how many messages its daemon takes without receipt; 0: any number.</summary>
    public void OnOpened(ulong windowMessages)
    {
        lock (_gate) _windowMessages = windowMessages == 0 ? ulong.MaxValue : windowMessages;
    }

    /// <summary>The connection is lost: what was written may have been delivered, the rest was not sent.</summary>
    public void FailAll(MembershipException cause)
    {
        PendingSend[] inDoubt, unsent;
        lock (_gate)
        {
            inDoubt = [.. _written];
            unsent = [.. _ready, .. _line];
            _written.Clear();
            _ready.Clear();
            _line.Clear();
            _lineBytes = _acceptedBytes = 0;
        }
        foreach (var send in inDoubt) send.Fail(new GroupSendException(cause.Reason, true, $"{cause.Message} The message was on its way; it is not known whether it was delivered.", cause));
        foreach (var send in unsent) send.Fail(new GroupSendException(cause.Reason, false, $"{cause.Message} The message was not sent.", cause));
    }

    /// <summary>Nobody waits for the message any more. True: it was not sent and will not be.</summary>
    public bool TryWithdraw(PendingSend send)
    {
        lock (_gate)
        {
            if (send.InLine is { List: not null } place)
            {
                _line.Remove(place);
                _lineBytes -= send.Bytes;
                return true;
            }
            if (!_ready.Contains(send)) return false;
            PendingSend[] others = [.. _ready.Where(other => other != send)];
            _ready.Clear();
            foreach (var other in others) _ready.Enqueue(other);
            _acceptedBytes -= send.Bytes;
            AdmitFromLine();
            return true;
        }
    }

    private void TakeOldest(long count)
    {
        _confirmed.Clear();
        lock (_gate)
        {
            while (_confirmed.Count < count && _written.TryDequeue(out var send))
            {
                _acceptedBytes -= send.Bytes;
                _confirmed.Add(send);
            }
            AdmitFromLine();
        }
    }

    private bool HasRoom(PendingSend next)
    {
        int accepted = _ready.Count + _written.Count;
        ulong limit = Math.Min((ulong)options.GroupOutstandingMax, _windowMessages);
        return (ulong)accepted < limit && (accepted == 0 || _acceptedBytes + next.Bytes <= options.GroupOutstandingBytesMax);
    }

    private void Accept(PendingSend send)
    {
        _ready.Enqueue(send);
        _acceptedBytes += send.Bytes;
        send.Accept();
    }

    private void AdmitFromLine()
    {
        while (_line.First is { Value: var next } && HasRoom(next))
        {
            _line.RemoveFirst();
            _lineBytes -= next.Bytes;
            Accept(next);
        }
    }

    private static bool Fits(SendToGroup request, long bytes, PendingSend next) =>
        request.Payloads.Count == 0
        || (next.Handle == request.Handle && next.Level == request.Level && bytes + next.Bytes <= MembershipClientOptions.GroupBatchBytes);
}
