using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>
/// A fake group service of one daemon. Sessions join groups and send messages. All members receive events in one order, limited by their
/// flow control credit.
/// </summary>
internal sealed partial class FakeGroupService(string incarnationId) : GroupService.GroupServiceBase
{
    private readonly Lock _gate = new();
    private readonly SortedDictionary<string, List<(FakeGroupSession Session, uint Handle)>> _groups = new(StringComparer.Ordinal);
    private readonly List<FakeGroupSession> _sessions = [];
    private uint _lastSession;
    private ulong _seq;
    private ulong _change;

    /// <summary>If set, the service withholds receipts and messages until this task completes.</summary>
    public TaskCompletionSource? SendGate { get; set; }

    /// <summary>If set, join requests wait until this task completes.</summary>
    public TaskCompletionSource? JoinGate { get; set; }

    /// <summary>If true, the service counts messages but neither delivers nor acknowledges them.</summary>
    public bool DiscardsMessages { get; set; }

    public int WaitingJoinCount { get; private set; }

    /// <summary>The payload text of messages that the service rejects with a failure receipt.</summary>
    public string? RejectedPayload { get; set; }

    /// <summary>The name of a group that rejects every join.</summary>
    public string? GroupThatRejectsJoins { get; set; }

    public ulong SendWindow { get; set; } = 1000;

    public ulong MessageBytesMax { get; set; } = 16 << 20;

    public int SendRequestCount { get; private set; }

    public int MessageCount { get; private set; }

    public int OpenedSessionCount { get; private set; }

    public uint WindowBytes { get; private set; }

    /// <summary>The largest number of bytes that any session has had in flight, that is, sent to the client but not yet credited.</summary>
    public long InFlightBytesMax { get; private set; }

    public long InFlightBytes
    {
        get
        {
            lock (_gate) return _sessions.Sum(session => session.InFlightBytes);
        }
    }

    public int CountMembers(string group)
    {
        lock (_gate) return _groups.TryGetValue(group, out var members) ? members.Count : 0;
    }

    /// <summary>
    /// Sends an event unchanged to the only session. An event with a log position counts against the flow control window.
    /// </summary>
    public void SendEvent(GroupEvent events)
    {
        lock (_gate)
        {
            if (events.Position > 0) _sessions.Single().EnqueueEvent(events);
            else _sessions.Single().Write(events);
        }
    }

    /// <summary>Sends several events to the only session in one response, ignoring the flow control window.</summary>
    public void SendEventsInOneResponse(params GroupEvent[] events)
    {
        lock (_gate) _sessions.Single().OutgoingResponses.Writer.TryWrite(new GroupResponse { Events = { events } });
    }

    /// <summary>Disconnects every session, as the daemon does with a client that does not read.</summary>
    public void DisconnectAll()
    {
        lock (_gate)
        {
            foreach (var session in _sessions.ToList())
            {
                session.Disconnect();
                EndSession(session);   // The session leaves its groups at once, even if its call stays open.
            }
        }
    }

    public override Task<ListGroupsResponse> ListGroups(ListGroupsRequest request, ServerCallContext context)
    {
        lock (_gate)
        {
            var later = _groups.Where(group => group.Value.Count > 0 && string.CompareOrdinal(group.Key, request.After) > 0).ToList();
            var response = new ListGroupsResponse { More = later.Count > 2 };
            foreach (var (name, members) in later.Take(2))
                response.Groups.Add(new Group
                {
                    Name = name,
                    MemberCount = (uint)members.Count,
                    Members = { members.Select(member => member.Session.Self) },
                });
            return Task.FromResult(response);
        }
    }

    public override async Task Session(
        IAsyncStreamReader<GroupRequest> requestStream, IServerStreamWriter<GroupResponse> responseStream, ServerCallContext context)
    {
        var session = new FakeGroupSession();
        Task? writing = null;
        try
        {
            await foreach (var request in requestStream.ReadAllAsync(context.CancellationToken))
            {
                if (request.RequestCase is GroupRequest.RequestOneofCase.Send && SendGate is { } hold)
                    await hold.Task.WaitAsync(context.CancellationToken);
                if (request.RequestCase is GroupRequest.RequestOneofCase.Join && JoinGate is { } joins)
                {
                    WaitingJoinCount++;
                    await joins.Task.WaitAsync(context.CancellationToken);
                }
                lock (_gate) Handle(session, request);
                if (request.RequestCase is GroupRequest.RequestOneofCase.Open)
                    writing = responseStream.WriteAllAsync(session.OutgoingResponses.Reader, context.CancellationToken);
                if (session.IsDisconnected) break;
            }
        }
        catch (OperationCanceledException)
        {
            // The connection was closed, or the daemon is stopping.
        }
        finally
        {
            lock (_gate) EndSession(session);
        }
        session.OutgoingResponses.Writer.TryComplete();
        if (writing is not null) await writing;
    }

    private void Handle(FakeGroupSession session, GroupRequest request)
    {
        switch (request.RequestCase)
        {
            case GroupRequest.RequestOneofCase.Open:
                Open(session, request.Open);
                break;
            case GroupRequest.RequestOneofCase.Join:
                Join(session, request.Join);
                break;
            case GroupRequest.RequestOneofCase.Leave:
                if (session.Groups.Remove(request.Leave.Handle, out string? left))
                    Leave(session, request.Leave.Handle, left, GroupReason.Leave);
                break;
            case GroupRequest.RequestOneofCase.Send:
                SendRequestCount++;
                foreach (var payload in request.Send.Payloads) Send(session, request.Send, payload);
                break;
            case GroupRequest.RequestOneofCase.Credit:
                session.GiveCredit((long)request.Credit.Bytes);
                break;
            default:
                throw new RpcException(new Status(StatusCode.InvalidArgument, "empty request"));
        }
    }

    private void Open(FakeGroupSession session, OpenSession open)
    {
        OpenedSessionCount++;
        WindowBytes = open.WindowBytes;
        session.FlowControlWindow = open.WindowBytes;
        session.Self = new GroupMember { Node = 1, Pid = 77, Session = ++_lastSession };
        session.InFlightChanged = inFlight => InFlightBytesMax = Math.Max(InFlightBytesMax, inFlight);
        _sessions.Add(session);
        session.Write(new GroupEvent
        {
            Opened =
                new SessionOpened { Self = session.Self, Boot = incarnationId, MessageBytesMax = MessageBytesMax, SendWindow = SendWindow },
        });
    }

    private void Join(FakeGroupSession session, JoinGroup join)
    {
        if (join.Group == GroupThatRejectsJoins)
        {
            session.Write(new GroupEvent
            {
                Refused = new GroupRefused { Handle = join.Handle, Reason = "GROUP_NAME", Message = "nobody may join it" },
            });
            return;
        }
        if (!_groups.TryGetValue(join.Group, out var members)) _groups[join.Group] = members = [];
        members.Add((session, join.Handle));
        session.Groups[join.Handle] = join.Group;
        session.OmitsOwnMessagesByHandle[join.Handle] = join.WithoutOwn;
        NotifyMembers(join.Group, joined: session.Self, left: null, GroupReason.Join);
    }

    private void Leave(FakeGroupSession session, uint handle, string group, GroupReason reason)
    {
        // A member receives its own leave event, unless its session has ended.
        if (reason is GroupReason.Leave) NotifyMembers(group, joined: null, left: session.Self, reason);
        _groups[group].Remove((session, handle));
        if (reason is not GroupReason.Leave) NotifyMembers(group, joined: null, left: session.Self, reason);
    }

    private void EndSession(FakeGroupSession session)
    {
        _sessions.Remove(session);
        foreach (var (handle, group) in session.Groups) Leave(session, handle, group, GroupReason.ProcessDown);
        session.Groups.Clear();
    }

    private void NotifyMembers(string group, GroupMember? joined, GroupMember? left, GroupReason reason)
    {
        _change++;
        foreach (var (session, handle) in _groups[group])
        {
            var membership = new GroupMembership
            {
                Handle = handle,
                Group = group,
                View = new View { Id = $"1.1.{incarnationId[..8]}", Number = 1 },
                Reason = reason,
                Change = _change,
            };
            membership.Members.AddRange(
                _groups[group].Select(member => member.Session.Self)
                    .Where(member => !member.Equals(left))
                    .OrderBy(member => member.Session));
            if (joined is not null) membership.Joined.Add(joined);
            if (left is not null) membership.Left.Add(left);
            session.EnqueueEvent(new GroupEvent { Position = _change, Membership = membership });
        }
    }

    private void Send(FakeGroupSession session, SendToGroup send, ByteString payload)
    {
        if (!session.Groups.TryGetValue(send.Handle, out string? group)
            || (RejectedPayload is not null && payload.ToStringUtf8() == RejectedPayload))
        {
            session.Write(
                new GroupEvent { Receipts = new SendReceipts { Receipts = { new Receipt { Failure = "the message is not wanted" } } } });
            return;
        }
        MessageCount++;
        if (DiscardsMessages) return;
        _seq++;
        foreach (var (member, handle) in _groups[group])
        {
            if (member == session && session.OmitsOwnMessagesByHandle[handle]) continue;
            var message = new GroupMessage
            {
                Handle = handle,
                Sender = session.Self,
                Counter = _seq,
                Level = send.Level,
                Payload = payload,
                RingId = member.IsFirstMessage ? $"1.1.{incarnationId[..8]}" : "",
                Seq = _seq,
                ViewNumber = 1,
            };
            member.IsFirstMessage = false;
            member.EnqueueEvent(new GroupEvent { Position = _seq, Message = message });
        }
        session.Write(new GroupEvent
        {
            Receipts = new SendReceipts { Receipts = { new Receipt { Counter = _seq, RingId = $"1.1.{incarnationId[..8]}", Seq = _seq } } },
        });
    }
}

/// <summary>One client session of <see cref="FakeGroupService"/>. Guarded by that service's lock.</summary>
internal sealed class FakeGroupSession
{
    private readonly Queue<GroupEvent> _waiting = new();

    public Channel<GroupResponse> OutgoingResponses { get; } = Channel.CreateUnbounded<GroupResponse>();

    public GroupMember Self { get; set; } = new();

    public SortedDictionary<uint, string> Groups { get; } = [];

    public Dictionary<uint, bool> OmitsOwnMessagesByHandle { get; } = [];

    public bool IsFirstMessage { get; set; } = true;

    public bool IsDisconnected { get; private set; }

    public long FlowControlWindow { get; set; }

    public long InFlightBytes { get; private set; }

    public Action<long>? InFlightChanged { get; set; }

    public void Write(GroupEvent groupEvent) => OutgoingResponses.Writer.TryWrite(new GroupResponse { Events = { groupEvent } });

    public void EnqueueEvent(GroupEvent groupEvent)
    {
        _waiting.Enqueue(groupEvent);
        FlushWithinWindow();
    }

    public void GiveCredit(long bytes)
    {
        InFlightBytes -= bytes;
        FlushWithinWindow();
    }

    public void Disconnect()
    {
        IsDisconnected = true;
        Write(new GroupEvent { Cut = new Cut { Reason = "it did not read for 5 s" } });
        OutgoingResponses.Writer.TryComplete();
    }

    private void FlushWithinWindow()
    {
        while (_waiting.TryPeek(out var next) && (InFlightBytes == 0 || InFlightBytes + next.CalculateSize() <= FlowControlWindow))
        {
            InFlightBytes += next.CalculateSize();
            InFlightChanged?.Invoke(InFlightBytes);
            Write(_waiting.Dequeue());
        }
    }
}
