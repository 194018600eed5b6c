using System.Globalization;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.Lanes;
using Membership.Daemon.Views;
using Membership.Grpc.Errors;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Handles a group session's requests in the order in which the client sent them.</summary>
internal sealed partial class GroupSession
{
    /// <summary>The maximum length of a client name, in UTF-8 bytes.</summary>
    public const int ProgramNameBytesMax = 64;

    /// <summary>The time within which a client must send OpenSession after starting the call. Without this limit, an idle call would occupy a session slot indefinitely.</summary>
    public static readonly TimeSpan OpenMax = TimeSpan.FromSeconds(5);

    private readonly Dictionary<uint, Subscription> _handles = [];

    /// <summary>Reads and handles requests until the client closes its request stream.</summary>
    /// <exception cref="RpcException">The first request is not OpenSession or arrives too late, or the node is leaving the cluster.</exception>
    public async Task ReadAllAsync(IAsyncStreamReader<SessionRequest> requests, CancellationToken cancellationToken, CancellationToken leaving)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, leaving);
        try
        {
            if (!await FirstAsync(requests, either.Token)) return;
            await OpenAsync(requests.Current, either.Token);
            var next = requests.MoveNext(either.Token);
            if (_offer is { } offer && await Task.WhenAny(next, offer.Taken) != next)
            {
                requests = _lane = await offer.OpenAsync(SessionRequest.OnLane);
                _signal.IsLight = () => _reader.UnreadBytes <= LaneOffer.SmallBytes;
                next = requests.MoveNext(either.Token);
            }
            else _offer?.Dispose();   // The client did not take the fast path and stays on the gRPC stream.
            for (; await next; next = requests.MoveNext(either.Token)) await HandleAsync(requests.Current, either.Token);
        }
        catch (Exception ends) when ((ends is OperationCanceledException && leaving.IsCancellationRequested) || ends is RingStoppedException)
        {
            throw ApiErrors.Leaving(ApiErrors.LeavingSentence);   // The client gets this error after the receipts of all accepted messages.
        }
        finally
        {
            _window.Complete();
        }
    }

    private async Task<bool> FirstAsync(IAsyncStreamReader<SessionRequest> requests, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(OpenMax, _services.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await requests.MoveNext(either.Token);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw RichError.Of(
                StatusCode.DeadlineExceeded,
                "NOT_OPENED_IN_TIME",
                $"the session was not opened within {OpenMax.TotalSeconds} s. Send OpenSession immediately after starting the call.",
                ("limit_ms", OpenMax.TotalMilliseconds.ToString(CultureInfo.InvariantCulture))).ToException();
        }
    }

    private async ValueTask OpenAsync(SessionRequest first, CancellationToken cancellationToken)
    {
        first.Send?.Dispose();
        if (first.Message is not { RequestCase: Proto.GroupRequest.RequestOneofCase.Open } request)
            throw ApiErrors.Invalid("NOT_OPENED", $"the first request of a session must be OpenSession, but it was {first.Message?.RequestCase ?? Proto.GroupRequest.RequestOneofCase.Send}. Send OpenSession first.");
        if (Encoding.UTF8.GetByteCount(request.Open.Name) > ProgramNameBytesMax)
            throw ApiErrors.Invalid("PROGRAM_NAME", $"the client name is longer than {ProgramNameBytesMax} bytes. Use a shorter name.");
        Name = Printable.Text(request.Open.Name, ProgramNameBytesMax);
        // A window of uint.MaxValue disables credits: the client relies on the stream's own flow control.
        if (request.Open.WindowBytes == uint.MaxValue) Volatile.Write(ref _windowBytes, long.MaxValue);
        else if (request.Open.WindowBytes != 0) Volatile.Write(ref _windowBytes, request.Open.WindowBytes);
        _encoder.WritesRuns = request.Open.Runs;
        if (request.Open.Lane) _offer = _services.Lanes?.Offer(_client);
        await TellAsync(
            new Proto.GroupEvent
            {
                Opened = new Proto.SessionOpened
                {
                    Self = ProtoGroups.Member(new GroupMember(_services.Self, Pid, Id)),
                    Boot = ProtoViews.Boot(_services.Boot),
                    MessageBytesMax = (ulong)_services.MessageBytesMax,
                    SendWindow = ReceiptWindow.Capacity,
                    Lane = _offer?.Ticket ?? ByteString.Empty,
                },
            },
            cancellationToken);
    }

    private ValueTask HandleAsync(SessionRequest asked, CancellationToken cancellationToken)
    {
        if (asked.Send is { } send) return SendAsync(send, cancellationToken);
        var request = asked.Message!;   // A request that is not a plain send always has a parsed message.
        switch (request.RequestCase)
        {
            case Proto.GroupRequest.RequestOneofCase.Send: return SendAsync(SendBatch.Of(request.Send), cancellationToken);
            case Proto.GroupRequest.RequestOneofCase.Credit: return CreditAsync(request.Credit);
            case Proto.GroupRequest.RequestOneofCase.Join: return JoinAsync(request.Join, cancellationToken);
            case Proto.GroupRequest.RequestOneofCase.Leave: return LeaveAsync(request.Leave, cancellationToken);
            case Proto.GroupRequest.RequestOneofCase.Open: return RefuseAsync(0, "ALREADY_OPEN", "the session is already open. Send OpenSession only once.", cancellationToken);
            default: return RefuseAsync(0, "UNKNOWN_REQUEST", "this daemon does not support the request, because the client is newer than the daemon.", cancellationToken);
        }
    }

    private ValueTask CreditAsync(Proto.Credit credit)
    {
        // Cap the credit at the bytes sent so far, so that excess credit does not apply to future events.
        var credited = Math.Min(_creditedBytes + (long)Math.Min(credit.Bytes, long.MaxValue / 2), Volatile.Read(ref _sentBytes));
        var isReading = credited > _creditedBytes;
        Volatile.Write(ref _creditedBytes, credited);
        if (isReading && Volatile.Read(ref _blockedSince) != 0) Volatile.Write(ref _blockedSince, _services.Time.GetTimestamp());   // The client is slow but not stalled, so restart the stall timer.
        _signal.Raise();
        return ValueTask.CompletedTask;
    }

    private async ValueTask JoinAsync(Proto.JoinGroup join, CancellationToken cancellationToken)
    {
        ForgetEnded();
        var status = GroupStatus.Accepted;
        if (GroupName.Check(join.Group) is { } why) await RefuseAsync(join.Handle, GroupRefusal.BadName, why, cancellationToken);
        else if (_handles.TryGetValue(join.Handle, out var other)) await RefuseAsync(join.Handle, GroupRefusal.HandleInUse, GroupRefusal.HandleSentence(join.Handle, other.Name), cancellationToken);
        else if (_handles.Count >= GroupRefusal.SessionGroupsMax) await RefuseAsync(join.Handle, GroupRefusal.GroupsLimit, GroupRefusal.GroupsLimitSentence, cancellationToken);
        else
        {
            Subscription subscription;
            (status, subscription) = await _services.Host.ActAsync(loop => Join(loop, join), cancellationToken);
            if (status == GroupStatus.Accepted) _handles[join.Handle] = subscription;
            else await RefuseAsync(join.Handle, GroupRefusal.Word(status), GroupRefusal.Sentence(status), cancellationToken);
        }
    }

    // Registers the subscription and submits the join. Runs on the ring thread.
    private (GroupStatus Status, Subscription Subscription) Join(RingLoop loop, Proto.JoinGroup join)
    {
        if (_services.Hub.IsIn(Id, join.Group)) return (GroupStatus.AlreadyJoined, null!);   // The caller ignores the subscription unless the join is accepted.
        var subscription = _services.Hub.Expect(Id, _reader, join.Group, join.Handle, join.WithoutOwn);
        var result = loop.Node.JoinGroup(loop.Now, Id, Pid, join.Group, loop);
        _services.Hub.Answered(Id, subscription, result);
        return (result.Status, subscription);
    }

    private async ValueTask LeaveAsync(Proto.LeaveGroup leave, CancellationToken cancellationToken)
    {
        var status = GroupStatus.NotJoined;
        if (MembershipOf(leave.Handle) is { } subscription)
        {
            subscription.IsLeaving = true;
            _services.Host.WakeForSubmits();
            await _window.AllAnsweredAsync(cancellationToken);   // Messages sent before the leave must be ordered before it.
            status = await _services.Host.ActAsync(loop => loop.Node.LeaveGroup(loop.Now, subscription.Slot, loop), cancellationToken);
        }
        if (status != GroupStatus.Accepted) await RefuseAsync(leave.Handle, GroupRefusal.Word(status), GroupRefusal.Sentence(status), cancellationToken);
    }

    // Wakes the ring thread once per request. If the first message woke it, the thread would send that message alone instead of batching it with the rest.
    private async ValueTask SendAsync(SendBatch send, CancellationToken cancellationToken)
    {
        using var batch = send;
        var slot = MembershipOf(send.Handle)?.Slot ?? 0;
        try
        {
            while (send.TryNext(out var payload))
            {
                if (_window.IsFull) _services.Host.WakeForSubmits();   // The window only drains once the ring thread processes the queued messages.
                var tag = await _window.TakeAsync(cancellationToken, send.WithoutReceipts);
                if (slot == 0) _window.Refuse(tag, ReceiptTable.NotJoined, _services.Now);
                else if (payload.Length > _services.MessageBytesMax) _window.Refuse(tag, _services.Receipts.TooLarge, _services.Now);
                else
                {
                    await _window.WaitForRoomAsync(_services.Host, tag, payload.Length, cancellationToken);
                    var following = send.TakeFollowing(_window.Room, out var count);
                    _window.Take(count, following.Length, send.WithoutReceipts);
                    var submission = new Submission(payload, send.Level, slot, send.HandOver(_window), tag, following);
                    if (!_services.Host.TryQueue(submission)) await SubmitAsync(send, submission, 1 + count, cancellationToken);
                }
            }
        }
        finally
        {
            _services.Host.WakeForSubmits();
        }
        if (slot == 0) await RefuseAsync(send.Handle, GroupRefusal.Word(GroupStatus.NotJoined), GroupRefusal.Sentence(GroupStatus.NotJoined), cancellationToken);
    }

    private async ValueTask SubmitAsync(SendBatch send, Submission submission, int messages, CancellationToken cancellationToken)
    {
        try
        {
            await _services.Host.SubmitAsync(submission, cancellationToken);
        }
        catch (Exception stopped) when (stopped is RingStoppedException or OperationCanceledException)
        {
            send.TakeBack();
            for (var message = 0U; message < messages; message++) _window.Refuse(submission.Tag + message, ReceiptTable.NotSent, _services.Now);
            throw;
        }
    }

    private Subscription? MembershipOf(uint handle) =>
        _handles.TryGetValue(handle, out var subscription) && subscription is { IsLeaving: false, IsOver: false } ? subscription : null;

    private void ForgetEnded()
    {
        if (_handles.Count == 0) return;
        List<uint>? ended = null;
        foreach (var (handle, subscription) in _handles)
        {
            if (subscription.IsOver) (ended ??= []).Add(handle);
        }
        ended?.ForEach(handle => _handles.Remove(handle));
    }

    private ValueTask RefuseAsync(uint handle, string reason, string message, CancellationToken cancellationToken) =>
        TellAsync(new Proto.GroupEvent { Refused = new Proto.GroupRefused { Handle = handle, Reason = reason, Message = message } }, cancellationToken);

    private async ValueTask TellAsync(Proto.GroupEvent notice, CancellationToken cancellationToken)
    {
        notice.TNs = _services.Now;
        await _notices.Writer.WriteAsync(notice, cancellationToken);
        _signal.Raise();
    }
}
