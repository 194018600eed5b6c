using System.Globalization;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Daemon.Views;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Handles a group session's requests in the order in which the client sent them.</summary>
internal sealed partial class GroupSession
{
    /// <summary>The maximum length of a client name, in UTF-8 bytes.</summary>
    public const int ClientNameBytesMax = 64;

    private ClientDescription? _description;   // set when the session is opened
    private Action? _onEnded;

    /// <summary>
    /// The time within which a client must send OpenSession after starting the call. Without this limit, an idle call would occupy a
    /// session slot indefinitely.
    /// </summary>
    public static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(5);

    private readonly Dictionary<uint, GroupSubscription> _subscriptionsByHandle = [];

    /// <summary>Reads and handles requests until the client closes its request stream.</summary>
    /// <exception cref="RpcException">
    /// The first request is not OpenSession or arrives too late, or the node is leaving the cluster.
    /// </exception>
    public async Task ReadAllAsync(
        IAsyncStreamReader<GroupSessionRequest> requests, CancellationToken cancellationToken, CancellationToken leaving)
    {
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, leaving);
        try
        {
            if (!await ReadFirstRequestAsync(requests, linkedCancellation.Token)) return;
            await OpenAsync(requests.Current, linkedCancellation.Token);
            var next = requests.MoveNext(linkedCancellation.Token);
            if (_fastPathOffer is { } offer && await Task.WhenAny(next, offer.Accepted) != next)
            {
                requests = _fastPath = await offer.OpenAsync(GroupSessionRequest.FastPathParser);
                _signal.CanRunInline = () => _reader.UnreadBytes <= FastPathOffer.RingThreadIoBytesMax;
                next = requests.MoveNext(linkedCancellation.Token);
            }
            else _fastPathOffer?.Dispose();   // The client did not take the fast path and stays on the gRPC stream.
            for (; await next; next = requests.MoveNext(linkedCancellation.Token))
            {
                _lease?.Suspend();
                await HandleAsync(requests.Current, linkedCancellation.Token);
                _lease?.Renew();
            }
        }
        catch (Exception error)
            when ((error is OperationCanceledException && leaving.IsCancellationRequested) || error is RingStoppedException)
        {
            // The client gets this error after the receipts of all accepted messages.
            throw ApiErrors.NodeLeaving(ApiErrors.LeavingMessage);
        }
        finally
        {
            _lease?.Suspend();
            _receiptWindow.Complete();
        }
    }

    /// <summary>Called for any received bytes, because a client's renewals wait behind a large message on a slow link.</summary>
    public void RenewLease() => _lease?.Renew();

    private async Task<bool> ReadFirstRequestAsync(IAsyncStreamReader<GroupSessionRequest> requests, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(OpenTimeout, _services.Time);
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await requests.MoveNext(linkedCancellation.Token);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw RichError.Of(
                StatusCode.DeadlineExceeded,
                "NOT_OPENED_IN_TIME",
                $"the session was not opened within {OpenTimeout.TotalSeconds} s. Send OpenSession immediately after starting the call.",
                ("limit_ms", OpenTimeout.TotalMilliseconds.ToString(CultureInfo.InvariantCulture))).ToException();
        }
    }

    private async ValueTask OpenAsync(GroupSessionRequest first, CancellationToken cancellationToken)
    {
        first.SendBatch?.Dispose();
        if (first.Message is not { RequestCase: Proto.GroupRequest.RequestOneofCase.Open } request)
            throw ApiErrors.InvalidArgument(
                "NOT_OPENED",
                $"the first request of a session must be OpenSession, "
                + $"but it was {first.Message?.RequestCase ?? Proto.GroupRequest.RequestOneofCase.Send}. Send OpenSession first.");
        if (Encoding.UTF8.GetByteCount(request.Open.Name) > ClientNameBytesMax)
            throw ApiErrors.InvalidArgument(
                "PROGRAM_NAME", $"the client name is longer than {ClientNameBytesMax} bytes. Use a shorter name.");
        if (request.Open.Pid != 0)
            ClientPid = _client is { UserId: 0 } ? request.Open.Pid : throw RichError.Of(
                StatusCode.PermissionDenied, "ROOT_REQUIRED",
                "only root on the Unix socket may open a session for another process. Leave OpenSession.pid unset.").ToException();
        if (ClientIdentities.Validate(request.Open.Client) is { } error) throw ApiErrors.InvalidArgument("CLIENT_INVALID", error);
        var observed = ObservedClient.Describe((int)ClientPid);
        // The name of a proxy's session is that of the proxy.
        if (request.Open is { Pid: 0, Name.Length: > 0 }) observed = observed with { Program = request.Open.Name };
        _description = ClientIdentities.FromProto(request.Open.Client, observed);
        ClientName = Printable.Escape(request.Open.Name, ClientNameBytesMax);
        // A window of uint.MaxValue disables credits: the client relies on the stream's own flow control.
        if (request.Open.WindowBytes == uint.MaxValue) Volatile.Write(ref _windowBytes, long.MaxValue);
        else if (request.Open.WindowBytes != 0) Volatile.Write(ref _windowBytes, request.Open.WindowBytes);
        if (request.Open.LeaseMs > 0) _lease = new GroupSessionLease(request.Open.LeaseMs);
        _encoder.WritesMessageRuns = request.Open.Runs;
        if (request.Open.Lane) _fastPathOffer = _services.FastPath?.CreateOffer(_client);
        await EnqueueNoticeAsync(
            new Proto.GroupEvent
            {
                Opened = new Proto.SessionOpened
                {
                    Self = GroupProtoConverter.ToProtoMember(new GroupMember(_services.Self, ClientPid, Id)),
                    Boot = ViewProtoMapper.FormatIncarnationId(_services.IncarnationId),
                    MessageBytesMax = (ulong)_services.MessageBytesMax,
                    SendWindow = ReceiptWindow.Capacity,
                    Lane = _fastPathOffer?.Ticket ?? ByteString.Empty,
                },
            },
            cancellationToken);
    }

    private ValueTask HandleAsync(GroupSessionRequest sessionRequest, CancellationToken cancellationToken)
    {
        if (sessionRequest.SendBatch is { } send) return SendAsync(send, cancellationToken);
        var request = sessionRequest.Message!;   // A request that is not a plain send always has a parsed message.
        switch (request.RequestCase)
        {
            case Proto.GroupRequest.RequestOneofCase.Send: return SendAsync(SendBatch.From(request.Send), cancellationToken);
            case Proto.GroupRequest.RequestOneofCase.Credit: return GrantCreditAsync(request.Credit);
            case Proto.GroupRequest.RequestOneofCase.Join: return JoinAsync(request.Join, cancellationToken);
            case Proto.GroupRequest.RequestOneofCase.Leave: return LeaveAsync(request.Leave, cancellationToken);
            case Proto.GroupRequest.RequestOneofCase.Open:
                return RejectAsync(0, "ALREADY_OPEN", "the session is already open. Send OpenSession only once.", cancellationToken);
            default:
                return RejectAsync(
                    0, "UNKNOWN_REQUEST", "this daemon does not support the request, because the client is newer than the daemon.",
                    cancellationToken);
        }
    }

    private ValueTask GrantCreditAsync(Proto.Credit credit)
    {
        // Cap the credit at the bytes sent so far, so that excess credit does not apply to future events.
        var credited = Math.Min(_creditedBytes + (long)Math.Min(credit.Bytes, long.MaxValue / 2), Volatile.Read(ref _sentBytes));
        var isReading = credited > _creditedBytes;
        Volatile.Write(ref _creditedBytes, credited);
        // The client is slow but not stalled, so restart the stall timer.
        if (isReading && Volatile.Read(ref _blockedSince) != 0) Volatile.Write(ref _blockedSince, _services.Time.GetTimestamp());
        _signal.Raise();
        return ValueTask.CompletedTask;
    }

    private async ValueTask JoinAsync(Proto.JoinGroup join, CancellationToken cancellationToken)
    {
        RemoveEndedSubscriptions();
        var status = GroupRequestStatus.Accepted;
        if (GroupName.Validate(join.Group) is { } nameError)
            await RejectAsync(join.Handle, GroupRejection.InvalidNameCode, nameError, cancellationToken);
        else if (_subscriptionsByHandle.TryGetValue(join.Handle, out var other))
            await RejectAsync(
                join.Handle, GroupRejection.HandleInUseCode, GroupRejection.FormatHandleInUseMessage(join.Handle, other.GroupName),
                cancellationToken);
        else if (_subscriptionsByHandle.Count >= GroupRejection.SessionGroupsMax)
            await RejectAsync(join.Handle, GroupRejection.GroupLimitCode, GroupRejection.GroupsLimitMessage, cancellationToken);
        else
        {
            GroupSubscription subscription;
            if (_description is { } client) _onEnded += _services.OnJoining?.Invoke(join.Group, client, ClientPid);
            (status, subscription) = await _services.Host.InvokeAsync(loop => Join(loop, join), cancellationToken);
            if (status == GroupRequestStatus.Accepted) _subscriptionsByHandle[join.Handle] = subscription;
            else await RejectAsync(join.Handle, GroupRejection.GetErrorCode(status), GroupRejection.GetMessage(status), cancellationToken);
        }
    }

    // Registers the subscription and submits the join. Runs on the ring thread.
    private (GroupRequestStatus Status, GroupSubscription Subscription) Join(RingLoop loop, Proto.JoinGroup join)
    {
        // The caller ignores the subscription unless the join is accepted.
        if (_services.Router.IsMemberOrJoining(Id, join.Group)) return (GroupRequestStatus.AlreadyJoined, null!);
        var subscription = _services.Router.RegisterPendingJoin(Id, _reader, join.Group, join.Handle, join.WithoutOwn);
        subscription.IncludesViews = join.Views;
        var result = loop.Node.JoinGroup(loop.Now, Id, ClientPid, join.Group, loop, _description);
        _services.Router.CompleteJoin(Id, subscription, result);
        return (result.Status, subscription);
    }

    private async ValueTask LeaveAsync(Proto.LeaveGroup leave, CancellationToken cancellationToken)
    {
        var status = GroupRequestStatus.NotJoined;
        if (FindActiveSubscription(leave.Handle) is { } subscription)
        {
            subscription.IsLeaving = true;
            _services.Host.WakeForSubmits();
            // Messages sent before the leave must be ordered before it.
            await _receiptWindow.WaitUntilSubmitsProcessedAsync(cancellationToken);
            status = await _services.Host.InvokeAsync(loop => loop.Node.LeaveGroup(loop.Now, subscription.Slot, loop), cancellationToken);
        }
        if (status != GroupRequestStatus.Accepted)
            await RejectAsync(leave.Handle, GroupRejection.GetErrorCode(status), GroupRejection.GetMessage(status), cancellationToken);
    }

    // Wakes the ring thread once per request. If the first message woke it, the thread would send that message alone instead of batching it
    // with the rest.
    private async ValueTask SendAsync(SendBatch send, CancellationToken cancellationToken)
    {
        using var batch = send;
        var slot = FindActiveSubscription(send.GroupHandle)?.Slot ?? 0;
        try
        {
            while (send.TryReadNextPayload(out var payload))
            {
                // The window only drains once the ring thread processes the queued messages.
                if (_receiptWindow.IsFull) _services.Host.WakeForSubmits();
                var tag = await _receiptWindow.ReserveAsync(cancellationToken, send.WithoutReceipts);
                if (slot == 0) _receiptWindow.MarkRejected(tag, ReceiptTable.NotJoinedText, _services.MonotonicNowNs);
                else if (payload.Length > _services.MessageBytesMax)
                    _receiptWindow.MarkRejected(tag, _services.Receipts.TooLargeText, _services.MonotonicNowNs);
                else
                {
                    await _receiptWindow.WaitForByteBudgetAsync(_services.Host, tag, payload.Length, cancellationToken);
                    var following = send.TakeFollowingPayloads(_receiptWindow.FreeSlotCount, out var count);
                    _receiptWindow.Reserve(count, following.Length, send.WithoutReceipts);
                    var submission = new Submission(
                        payload, send.Level, slot, send.AddSubmissionReference(_receiptWindow), tag, following, send.TraceContext,
                        send.ExpectsAnswers);
                    if (!_services.Host.TryEnqueueWithoutWake(submission))
                        await SubmitAsync(send, submission, 1 + count, cancellationToken);
                }
            }
        }
        finally
        {
            _services.Host.WakeForSubmits();
        }
        if (slot == 0)
            await RejectAsync(
                send.GroupHandle, GroupRejection.GetErrorCode(GroupRequestStatus.NotJoined),
                GroupRejection.GetMessage(GroupRequestStatus.NotJoined), cancellationToken);
    }

    private async ValueTask SubmitAsync(SendBatch send, Submission submission, int messages, CancellationToken cancellationToken)
    {
        try
        {
            await _services.Host.SubmitAsync(submission, cancellationToken);
        }
        catch (Exception stopped) when (stopped is RingStoppedException or OperationCanceledException)
        {
            send.CancelSubmission();
            for (var message = 0U; message < messages; message++)
                _receiptWindow.MarkRejected(submission.Tag + message, ReceiptTable.NotSentText, _services.MonotonicNowNs);
            throw;
        }
    }

    private GroupSubscription? FindActiveSubscription(uint handle) =>
        _subscriptionsByHandle.TryGetValue(handle, out var subscription) && subscription is { IsLeaving: false, HasEnded: false }
            ? subscription
            : null;

    private void RemoveEndedSubscriptions()
    {
        if (_subscriptionsByHandle.Count == 0) return;
        List<uint>? ended = null;
        foreach (var (handle, subscription) in _subscriptionsByHandle)
        {
            if (subscription.HasEnded) (ended ??= []).Add(handle);
        }
        ended?.ForEach(handle => _subscriptionsByHandle.Remove(handle));
    }

    private ValueTask RejectAsync(uint handle, string reason, string message, CancellationToken cancellationToken) =>
        EnqueueNoticeAsync(
            new Proto.GroupEvent { Refused = new Proto.GroupRefused { Handle = handle, Reason = reason, Message = message } },
            cancellationToken);

    private async ValueTask EnqueueNoticeAsync(Proto.GroupEvent notice, CancellationToken cancellationToken)
    {
        notice.TNs = _services.MonotonicNowNs;
        await _notices.Writer.WriteAsync(notice, cancellationToken);
        _signal.Raise();
    }
}
