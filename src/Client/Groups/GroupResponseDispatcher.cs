using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Client;

/// <summary>Dispatches the responses of one connection: updates to their groups and receipts to the outbox.</summary>
/// <param name="session">The stream that owns the groups.</param>
/// <param name="outbox">The messages that await a receipt.</param>
/// <param name="window">The receive window, which tracks unread bytes.</param>
internal sealed class GroupResponseDispatcher(GroupStream session, Outbox outbox, ReceiveWindow window)
{
    /// <summary>
    /// The time budget for in-place handlers per response. Remaining messages are queued for the read loops, so that receipts and other
    /// groups are not delayed.
    /// </summary>
    private const long HandlerBudgetMilliseconds = 10;

    private readonly SessionDecoder _decoder = new();
    private readonly List<(uint Handle, QueuedUpdate QueuedUpdate)> _updates = [];
    private readonly HashSet<ProcessGroup> _groupsToWake = [];
    private readonly List<PendingSend> _sendsToResume = [];
    private Member _self;
    private int _connection;
    private ProcessGroup? _lastMessageGroup;   // The group of the last message, cached.
    private IResumableWaiter? _afterMessages;
    private long _handlerDeadline;
    private long _bytesReadInPlace;      // The bytes of events that were read in place.

    /// <summary>The stream position of the last dispatched event. All groups share one stream.</summary>
    public ulong Position { get; private set; }

    /// <summary>Handles the first response, which opens the session, and dispatches any other events in it.</summary>
    public SessionOpened HandleFirstResponse(byte[] response)
    {
        if (GroupResponse.Parser.ParseFrom(response).Events is not [{ EventCase: GroupEvent.EventOneofCase.Opened } opening, ..])
            throw new MembershipException(MembershipReason.Internal, "Groups: the daemon's first response did not open the session.");
        (_self, _connection) = (Member.From(opening.Opened.Self), window.ConnectionNumber);
        Dispatch(response);   // The dispatch ignores the opening event itself.
        return opening.Opened;
    }

    /// <summary>
    /// Resumes the dispatched waiters on the thread pool, except for one sender and one reader, which are returned for the caller to
    /// resume.
    /// </summary>
    public (IResumableWaiter? Sender, IResumableWaiter? Reader) ResumeWaiters()
    {
        (var reader, _afterMessages) = (_afterMessages, null);
        foreach (var group in _groupsToWake)
        {
            reader?.Resume(inline: false);
            reader = group;
        }
        var sender = _sendsToResume.Count > 0 ? _sendsToResume[0] : null;
        for (int other = 1; other < _sendsToResume.Count; other++) _sendsToResume[other].Resume(inline: false);
        _groupsToWake.Clear();
        _sendsToResume.Clear();
        return (sender, reader);
    }

    /// <summary>
    /// Dispatches a response. Call <see cref="ResumeWaiters"/> afterwards. Returns the error if the response ends the session, otherwise
    /// null.
    /// </summary>
    public MembershipException? Dispatch(ReadOnlySpan<byte> response)
    {
        _handlerDeadline = Environment.TickCount64 + HandlerBudgetMilliseconds;
        try
        {
            var fields = new WireReader(response);
            while (fields.Next())
            {
                if (fields.Field == GroupResponse.EventsFieldNumber && Dispatch(new SessionEvent(fields.Bytes)) is { } end) return end;
            }
            return null;
        }
        finally
        {
            FlushUpdates();
            ReportHandledBytes();
        }
    }

    private MembershipException? Dispatch(in SessionEvent sessionEvent)
    {
        switch (sessionEvent.Kind)
        {
            case GroupEvent.EventOneofCase.Message:
                DispatchMessages(sessionEvent);
                return null;
            case GroupEvent.EventOneofCase.Membership:
                var changed = GroupEvent.Parser.ParseFrom(sessionEvent.Encoded);
                Position = sessionEvent.Position;
                _updates.Add(
                    (changed.Membership.Handle,
                        new QueuedUpdate(GroupEventConverter.ToMembersChanged(changed, _self), sessionEvent.Encoded.Length, _connection)));
                return null;
            case GroupEvent.EventOneofCase.Receipts:
                return DispatchReceipts(sessionEvent.Body)
                    ? null
                    : new MembershipException(
                        MembershipReason.Internal, "Groups: the daemon returned a receipt for a message that was not sent.");
            case GroupEvent.EventOneofCase.Refused:
                return OnRefused(GroupRefused.Parser.ParseFrom(sessionEvent.Body));
            case GroupEvent.EventOneofCase.Cut:
                string reason = Cut.Parser.ParseFrom(sessionEvent.Body).Reason;
                return new MembershipException(
                    MembershipReason.CutOff, $"Groups: the daemon disconnected this client: {reason}")
                { Detail = reason };
            default:
                return null;   // An unknown event type from a newer daemon.
        }
    }

    private void DispatchMessages(in SessionEvent sessionEvent)
    {
        var run = _decoder.DecodeMessages(sessionEvent);
        ClientTelemetry.RecordDelivered(run.Level, run.UndispatchedCount);
        Position = sessionEvent.Position + (ulong)run.UndispatchedCount - 1;
        if (_lastMessageGroup?.Handle != run.GroupHandle) _lastMessageGroup = session.FindGroup(run.GroupHandle);
        if (_lastMessageGroup?.InlineHandler is { } handler)
        {
            FlushUpdates();   // Queue earlier updates first, so that they are not overtaken.
            handler.Dispatch(ref run, _handlerDeadline);
            _afterMessages = _lastMessageGroup.AfterMessages;
        }
        if (run.UndispatchedCount == 0) _bytesReadInPlace += sessionEvent.Encoded.Length;
        else
            _updates.Add(
                (run.GroupHandle,
                    new QueuedUpdate(run.CopyRemaining(out var following), sessionEvent.Encoded.Length, _connection, following)));
    }

    private void ReportHandledBytes()
    {
        if (_bytesReadInPlace == 0) return;
        window.OnReceived(_bytesReadInPlace);
        session.OnBytesRead(_bytesReadInPlace, _connection);
        _bytesReadInPlace = 0;
    }

    // Dispatches the updates as one batch, because taking the lock for each message would cost as much as the message.
    private void FlushUpdates()
    {
        if (_updates.Count == 0) return;
        long cost = 0;
        foreach (var (_, arrival) in _updates) cost += arrival.Cost;
        window.OnReceived(cost);
        session.DispatchUpdates(_updates, _groupsToWake);
        _updates.Clear();
    }

    private bool DispatchReceipts(ReadOnlySpan<byte> receipts)
    {
        bool areExpected = true;
        var fields = new WireReader(receipts);
        while (areExpected && fields.Next())
        {
            if (fields.Field != SendReceipts.ReceiptsFieldNumber) continue;
            areExpected = _decoder.DecodeReceipt(fields.Bytes, out uint following) is { } receipt
                ? outbox.ConfirmDelivery(receipt, following, _sendsToResume)
                : outbox.FailOldest(Receipt.Parser.ParseFrom(fields.Bytes));
        }
        return areExpected;
    }

    // A stopping daemon rejects joins. Treat that as a lost connection, so that the join is retried after its restart.
    private MembershipException? OnRefused(GroupRefused refused)
    {
        var reason = DaemonErrorCodes.ToReason(refused.Reason) ?? MembershipReason.NotPossibleNow;
        if (reason is MembershipReason.Unavailable)
            return new MembershipException(reason, $"Groups: {refused.Message}") { ErrorCode = refused.Reason, Detail = refused.Message };
        FlushUpdates();   // Dispatch the updates that preceded the rejection.
        session.OnJoinRejected(refused.Handle, reason, refused);
        return null;
    }
}

/// <summary>An update queued for its group's reader.</summary>
/// <param name="Update">The first update of the event.</param>
/// <param name="Cost">The bytes of the receive window that the whole event occupies.</param>
/// <param name="Connection">The sequence number of the connection on which the event arrived.</param>
/// <param name="Following">The remaining messages of the event.</param>
internal readonly record struct QueuedUpdate(GroupUpdate Update, long Cost, int Connection, BatchedMessageCursor Following = default);
