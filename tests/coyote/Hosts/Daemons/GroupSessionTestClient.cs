using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Membership.Exploration.Hosts.Steering;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>
/// A test client that uses the group session protocol directly and checks that the daemon keeps the protocol's guarantees.
/// </summary>
/// <remarks>
/// The client checks these invariants in every session. Events arrive in position order. A membership has no events before its join or
/// after its leave. Each message is delivered at most once. Receipts arrive in send order and never outnumber the sent messages. The event
/// bytes in flight never exceed the flow control window, except for the one event that fills it.
/// </remarks>
internal sealed class GroupSessionTestClient
{
    private readonly DeterministicRuntime _world;
    private readonly InMemoryDaemon _node;
    private readonly string _name;
    private readonly InMemorySessionCall _call;
    private readonly IClientStreamWriter<Proto.GroupRequest> _requests;
    private readonly IAsyncStreamReader<Proto.GroupResponse> _responses;
    private readonly BatchSignal _progress = new();
    private readonly SortedDictionary<uint, GroupMembershipState> _memberships = [];
    private readonly HashSet<(ulong Seq, uint Index, ulong View)> _deliveredPositions = [];
    private long _bytesInFlight;
    private uint _session;
    private int _ownMessagesDelivered;
    private int _ownMessagesFailed;
    private ulong _position;
    private ulong _counter;
    private readonly List<Proto.GroupRequest> _requestsBeforeConnect = [];
    private readonly bool _usesFastPath;
    private MemoryFastPathConnection? _fastPath;

    private GroupSessionTestClient(InMemoryDaemon node, DeterministicRuntime world, string name, uint window, int buffer, bool usesFastPath)
    {
        (_world, _node, _name, WindowBytes, _usesFastPath) = (world, node, name, window, usesFastPath);
        _call = new InMemorySessionCall(world, buffer, node.KilledTokenSource.Token) { ResponseWritten = OnResponseWritten };
        (_requests, _responses) = (_call, _call);
        ServerTask = _call.ServeAsync($"session of {name}", node.GrpcGroupService.Session);
        ReaderTask = world.StartActor(name, ReadAsync);
        world.AddToStateHash(() =>
            (uint)Receipts.Count | ((ulong)(uint)Events.Count << 16) | ((ulong)(uint)SentCount << 32) | ((ulong)(uint)MemberCount << 48)
            | (FinalStatus is null ? 0 : 1UL << 56) | (WasDisconnectedByDaemon ? 1UL << 57 : 0));
    }

    /// <summary>The task that runs the daemon's side of the call.</summary>
    public Task ServerTask { get; }

    /// <summary>The task that reads the responses on the client's side. It completes when the stream ends.</summary>
    public Task ReaderTask { get; }

    /// <summary>The size of the flow control window in bytes.</summary>
    public uint WindowBytes { get; }

    /// <summary>Whether the client automatically grants flow control credit for the events that it reads.</summary>
    public bool GrantsCredit { get; set; } = true;

    /// <summary>Whether the client is still reading responses.</summary>
    public bool IsReading { get; private set; } = true;

    /// <summary>Whether the daemon has confirmed that the session is open.</summary>
    public bool IsOpen { get; private set; }

    /// <summary>The final status of the stream, or null while the stream is open.</summary>
    public Status? FinalStatus { get; private set; }

    /// <summary>Whether the daemon has disconnected this session with a <c>Cut</c> event.</summary>
    public bool WasDisconnectedByDaemon { get; private set; }

    /// <summary>The number of messages that the client has submitted to the daemon.</summary>
    public int SentCount { get; private set; }

    /// <summary>The receipts that the client has received for its messages.</summary>
    public List<Proto.Receipt> Receipts { get; } = [];

    /// <summary>The daemon's rejections of this client's requests.</summary>
    public List<Proto.GroupRefused> Refusals { get; } = [];

    /// <summary>All received events that have a log position.</summary>
    public List<Proto.GroupEvent> Events { get; } = [];

    /// <summary>The received group messages, in delivery order.</summary>
    public IEnumerable<Proto.GroupMessage> Messages =>
        Events.Where(groupEvent => groupEvent.Message is not null).Select(groupEvent => groupEvent.Message);

    /// <summary>The number of group members in the latest membership event, or 0 before the first such event.</summary>
    public int MemberCount => Events.LastOrDefault(groupEvent => groupEvent.Membership is not null)?.Membership.Members.Count ?? 0;

    /// <summary>Opens a session on a node and returns its client.</summary>
    public static GroupSessionTestClient Open(
        DeterministicRuntime world,
        InMemoryDaemon node,
        string name,
        uint window = uint.MaxValue,
        int buffer = 4,
        bool usesFastPath = false)
    {
        var client = new GroupSessionTestClient(node, world, name, window, buffer, usesFastPath);
        _ = client._requests.WriteAsync(
            new Proto.GroupRequest { Open = new Proto.OpenSession { Name = "test", WindowBytes = window, Lane = usesFastPath } });
        return client;
    }

    /// <summary>Returns whether the events received so far show this session as a member of the group with the given handle.</summary>
    public bool IsMember(uint handle = 1) =>
        _memberships.TryGetValue(handle, out var membership) && membership is { HasJoined: true, HasLeft: false };

    /// <summary>Requests to join a group.</summary>
    public void Join(string group, uint handle = 1)
    {
        _memberships[handle] = new GroupMembershipState();
        SendRequest(new Proto.GroupRequest { Join = new Proto.JoinGroup { Handle = handle, Group = group } });
    }

    /// <summary>Requests to leave the group with the given handle.</summary>
    public void Leave(uint handle = 1) => SendRequest(new Proto.GroupRequest { Leave = new Proto.LeaveGroup { Handle = handle } });

    /// <summary>Sends the given number of messages in one request.</summary>
    public void Send(int messages, int bytes = 8, uint handle = 1)
    {
        var send = new Proto.GroupRequest { Send = new Proto.SendToGroup { Handle = handle } };
        for (var i = 0; i < messages; i++)
            send.Send.Payloads.Add(ByteString.CopyFrom([.. Enumerable.Repeat((byte)(SentCount + i), bytes)]));
        if (_call.Status is not null) return;
        SentCount += messages;
        SendRequest(send);
    }

    /// <summary>Sends one message whose payload is the given number.</summary>
    public void SendNumberedMessage(byte number, uint handle = 1)
    {
        if (_call.Status is not null) return;
        SentCount++;
        SendRequest(
            new Proto.GroupRequest { Send = new Proto.SendToGroup { Handle = handle, Payloads = { ByteString.CopyFrom(number) } } });
    }

    /// <summary>
    /// Sends a message and waits for its delivery. Afterwards, the client has received everything that was ordered before that message.
    /// </summary>
    public async Task CatchUpAsync()
    {
        Send(1);
        var sentSoFar = SentCount;   // all earlier messages are delivered or fail before this one
        await WaitUntilAsync(() => _ownMessagesDelivered + _ownMessagesFailed >= sentSoFar);
    }

    /// <summary>Grants the daemon flow control credit for the given number of bytes.</summary>
    public void GrantCredit(long bytes)
    {
        _bytesInFlight -= bytes;
        SendRequest(new Proto.GroupRequest { Credit = new Proto.Credit { Bytes = (ulong)bytes } });
    }

    /// <summary>Stops reading responses, to simulate a stalled client.</summary>
    public void StopReading() => IsReading = false;

    /// <summary>Signals to the daemon that no more requests follow.</summary>
    public void CompleteRequestStream()
    {
        if (_usesFastPath) SendRequest(new Proto.GroupRequest());
        else _ = _requests.CompleteAsync();
    }

    /// <summary>Simulates a crash of the client's process.</summary>
    public void Crash()
    {
        _call.CrashClient();
        _fastPath?.CrashClient();
        _progress.Raise();
    }

    /// <summary>Waits until a condition on the received events holds. The iteration fails if the stream ends first.</summary>
    public async Task WaitUntilAsync(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string conditionText = "")
    {
        await WaitUntilOrEndAsync(condition);
        _world.AssertOrFailIteration(
            condition(), $"the stream of {_name} ended with {FinalStatus} before this condition held: {conditionText}");
    }

    /// <summary>Waits until a condition on the received events holds or the stream ends. The end of the stream is not a failure.</summary>
    public async Task WaitUntilOrEndAsync(Func<bool> condition)
    {
        while (true)
        {
            var armed = _progress.WaitForNextRaise();
            if (condition() || FinalStatus is not null) return;
            await armed;
        }
    }

    private void SendRequest(Proto.GroupRequest request)
    {
        if (_call.Status is not null) return;
        if (!_usesFastPath) _ = _requests.WriteAsync(request);
        else if (_fastPath is { } fastPath) fastPath.Write(request);
        else _requestsBeforeConnect.Add(request);   // queued until the fast-path connection is established
    }

    private async Task ReadAsync()
    {
        try
        {
            while (await ReadNextResponseAsync() is { } response)
            {
                long bytes = 0;
                foreach (var groupEvent in response.Events)
                {
                    OnEvent(groupEvent);
                    if (groupEvent.Position > 0) bytes += groupEvent.CalculateSize();
                }

                if (GrantsCredit && bytes > 0) GrantCredit(bytes);
                _progress.Raise();
            }

            FinalStatus = Status.DefaultSuccess;
        }
        catch (RpcException ended)
        {
            FinalStatus = ended.Status;
            _world.AssertOrFailIteration(
                ended.StatusCode is not (StatusCode.Unknown or StatusCode.Internal),
                $"a session must end with a specific status, but ended with {ended.Status}");
        }
        finally
        {
            _progress.Raise();
        }
    }

    private async Task<Proto.GroupResponse?> ReadNextResponseAsync()
    {
        while (true)
        {
            var armed = _progress.WaitForNextRaise();
            if (IsReading || _call.Status is not null) break;
            await armed;
        }

        if (_fastPath is { } fastPath && await fastPath.ReadAsync() is { } response) return response;
        return await _responses.MoveNext(CancellationToken.None) ? _responses.Current : null;
    }

    // Checks flow control when the daemon writes a response, because that shows what the daemon believes it may send.
    private void OnResponseWritten(Proto.GroupResponse response)
    {
        foreach (var groupEvent in response.Events)
        {
            if (groupEvent.Position == 0) continue;
            _world.AssertOrFailIteration(
                _bytesInFlight < WindowBytes,
                $"the daemon must not send an event while the flow control window of {WindowBytes} bytes is full");
            _bytesInFlight += groupEvent.CalculateSize();
        }
    }

    private void OnEvent(Proto.GroupEvent groupEvent)
    {
        _world.AssertOrFailIteration(!WasDisconnectedByDaemon, "no event may follow a Cut event, which disconnects the session");
        if (groupEvent.Position > 0)
        {
            _world.AssertOrFailIteration(groupEvent.Position > _position, "events must arrive in position order");
            _position = groupEvent.Position;
            Events.Add(groupEvent);
        }

        switch (groupEvent.EventCase)
        {
            case Proto.GroupEvent.EventOneofCase.Opened:
                IsOpen = true;
                _session = groupEvent.Opened.Self.Session;
                if (_usesFastPath) ConnectFastPath(groupEvent.Opened.Lane);
                break;
            case Proto.GroupEvent.EventOneofCase.Refused:
                Refusals.Add(groupEvent.Refused);
                break;
            case Proto.GroupEvent.EventOneofCase.Cut:
                WasDisconnectedByDaemon = true;
                break;
            case Proto.GroupEvent.EventOneofCase.Receipts:
                foreach (var receipt in groupEvent.Receipts.Receipts) OnReceipt(receipt);
                break;
            case Proto.GroupEvent.EventOneofCase.Membership:
                OnMembership(groupEvent.Membership);
                break;
            case Proto.GroupEvent.EventOneofCase.Message:
                OnMessage(groupEvent.Message);
                break;
            default:
                _world.AssertOrFailIteration(false, $"a session received an unexpected event: {groupEvent.EventCase}");
                break;
        }
    }

    private void ConnectFastPath(ByteString ticket)
    {
        _fastPath = _node.FastPathProvider.RedeemTicket(ticket);
        _requestsBeforeConnect.ForEach(request => _fastPath?.Write(request));
    }

    private void OnReceipt(Proto.Receipt receipt)
    {
        Receipts.Add(receipt);
        if (receipt.Failure.Length > 0) _ownMessagesFailed++;
        _world.AssertOrFailIteration(Receipts.Count <= SentCount, "a session must not receive more receipts than it sent messages");
        _world.AssertOrFailIteration(
            receipt.Failure.Length > 0 || receipt.Seq > 0, "a receipt must contain a log position or a failure reason");
        if (receipt.Counter == 0) return;
        _world.AssertOrFailIteration(receipt.Counter > _counter, "receipts must arrive in send order");
        _counter = receipt.Counter;
    }

    private void OnMembership(Proto.GroupMembership change)
    {
        if (!_memberships.TryGetValue(change.Handle, out var membership))
        {
            _world.AssertOrFailIteration(false, "a membership event must refer to a handle of this session");
            return;
        }

        _world.AssertOrFailIteration(!membership.HasLeft, "no membership event may follow the session's own leave");
        if (!membership.HasJoined)
            _world.AssertOrFailIteration(change.Joined.Any(IsSelf), "the first event of a membership must be the session's own join");
        membership.HasJoined = true;
        if (change.Left.Any(IsSelf)) membership.HasLeft = true;
    }

    private bool IsSelf(Proto.GroupMember member) => member.Node == _node.Services.Self.Value && member.Session == _session;

    private void OnMessage(Proto.GroupMessage message)
    {
        var isMember = IsMember(message.Handle);
        _world.AssertOrFailIteration(isMember, "a message must arrive between the session's join and its leave");
        var logPosition = (message.Seq, message.Index, message.ViewNumber);
        _world.AssertOrFailIteration(_deliveredPositions.Add(logPosition), "a message must not be delivered twice");
        _world.AssertOrFailIteration(message.Payload.Span.IndexOfAnyExcept(message.Payload.Span[0]) < 0, "a payload must arrive unchanged");
        if (IsSelf(message.Sender)) _ownMessagesDelivered++;
    }

    private sealed class GroupMembershipState
    {
        public bool HasJoined { get; set; }

        public bool HasLeft { get; set; }
    }
}
