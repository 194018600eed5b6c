using System.Text;
using Google.Protobuf;
using Membership.Cpg;
using Membership.Links;
using Membership.Requests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>One client's group session on a test node. Accessed under the world's lock.</summary>
internal sealed class TestNodeGroupSession(TestNode node, Action<Proto.GroupEvent> write)
{
    /// <summary>The maximum virtual time to wait for a join, leave or message to be ordered.</summary>
    private static readonly TimeSpan OrderingTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The virtual time to advance after each request, enough for this node's deliveries to reach all nodes of a healthy ring.
    /// </summary>
    private static readonly TimeSpan PropagationDelay = TimeSpan.FromMilliseconds(5);

    private const ulong MessageBytesMax = 16 << 20;
    private readonly List<JoinedGroup> _memberships = [];
    private ClientDescription? _client;
    private readonly Queue<PendingReceipt> _pendingReceipts = new();

    /// <summary>The session number, assigned by the node.</summary>
    public uint Number { get; set; }

    public void HandleRequest(Proto.GroupRequest request)
    {
        DispatchRequest(request);
        if (request.RequestCase is not Proto.GroupRequest.RequestOneofCase.Credit) node.World.RunFor(PropagationDelay);
    }

    private void DispatchRequest(Proto.GroupRequest request)
    {
        switch (request.RequestCase)
        {
            case Proto.GroupRequest.RequestOneofCase.Open: Open(request.Open); break;
            case Proto.GroupRequest.RequestOneofCase.Join: Join(request.Join); break;
            case Proto.GroupRequest.RequestOneofCase.Leave: Leave(request.Leave); break;
            case Proto.GroupRequest.RequestOneofCase.Send: Send(request.Send); break;
            default: break;   // Credits are ignored, because unit tests need no flow control.
        }
    }

    public void OnMembershipChanged(GroupChange change)
    {
        foreach (var membership in _memberships.Where(own => own.Group == change.Group).ToList())
        {
            if (change.Joined.Any(IsSelf)) membership.IsJoined = true;
            if (!membership.IsJoined) continue;
            var membershipEvent = GroupProtoConverter.ToProtoMembership(change);
            (membershipEvent.Handle, membershipEvent.Group) = (membership.Handle, change.Group);
            Write(new Proto.GroupEvent { Membership = membershipEvent });
            if (change.Left.Any(IsSelf)) _memberships.Remove(membership);
        }
    }

    public void OnMessage(in GroupDelivery message, ByteString payload)
    {
        foreach (var membership in _memberships)
        {
            if (!membership.IsJoined || membership.Group != message.Group || (membership.ExcludesOwnMessages && IsSelf(message.Sender)))
                continue;
            Write(new Proto.GroupEvent
            {
                Message = new Proto.GroupMessage
                {
                    Handle = membership.Handle,
                    Sender = GroupProtoConverter.ToProtoMember(message.Sender),
                    Counter = message.Order.Counter,
                    Level = message.Order.Level == DeliveryLevel.Safe ? Proto.DeliveryLevel.Safe : Proto.DeliveryLevel.Agreed,
                    Payload = payload,
                    Traceparent = Encoding.UTF8.GetString(message.TraceParent ?? []),
                    RingId = message.Order.Ring.ToString(),
                    Seq = message.Order.Seq.Value,
                    Index = (uint)message.Order.Index,
                    Size = (uint)payload.Length,
                    ViewNumber = message.View.Ring.Sequence,
                },
            });
        }
    }

    private void Open(Proto.OpenSession open)
    {
        _client = ClientIdentities.FromProto(open.Client, new ClientDescription("", 0, open.Name, ""));
        node.OpenGroupSession(this);
        var self = new Proto.GroupMember { Node = node.Id.Value, Pid = Number, Session = Number };
        write(new Proto.GroupEvent
        {
            Opened = new Proto.SessionOpened { Self = self, Boot = node.IncarnationText, MessageBytesMax = MessageBytesMax },
        });
    }

    private void Join(Proto.JoinGroup join)
    {
        // Validate in the same order as the daemon.
        if (GroupName.Validate(join.Group) is { } why) Reject(join.Handle, GroupRejection.InvalidNameCode, why);
        else if (_memberships.Find(own => own.Handle == join.Handle) is { } other)
            Reject(join.Handle, GroupRejection.HandleInUseCode, GroupRejection.FormatHandleInUseMessage(join.Handle, other.Group));
        else if (_memberships.Count >= GroupRejection.SessionGroupsMax)
            Reject(join.Handle, GroupRejection.GroupLimitCode, GroupRejection.GroupsLimitMessage);
        else JoinNew(join);
    }

    private void JoinNew(Proto.JoinGroup join)
    {
        var membership = new JoinedGroup(join.Handle, join.Group, join.WithoutOwn);
        _memberships.Add(membership);
        var result = node.ProtocolStack.JoinGroup(node.World.Now, Number, Number, join.Group, node, _client);
        if (result.Status != GroupRequestStatus.Accepted)
        {
            _memberships.Remove(membership);
            Reject(join.Handle, result.Status);
            return;
        }
        membership.Slot = result.Slot;
        node.World.RunUntil(() => membership.IsJoined || !node.IsUp, OrderingTimeout);
    }

    private void Leave(Proto.LeaveGroup leave)
    {
        var membership = _memberships.Find(own => own.Handle == leave.Handle);
        var status = membership is null
            ? GroupRequestStatus.NotJoined
            : node.ProtocolStack.LeaveGroup(node.World.Now, membership.Slot, node);
        if (status == GroupRequestStatus.Accepted)
            node.World.RunUntil(() => !_memberships.Exists(own => own == membership) || !node.IsUp, OrderingTimeout);
        else Reject(leave.Handle, status);
    }

    private void Send(Proto.SendToGroup send)
    {
        var level = send.Level == Proto.DeliveryLevel.Safe ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        uint slot = _memberships.Find(own => own.Handle == send.Handle)?.Slot ?? 0;
        foreach (var payload in send.Payloads)
        {
            var receipt = new PendingReceipt();
            _pendingReceipts.Enqueue(receipt);
            var result = SendOne(slot, payload, level, send.Traceparent);
            if (result.Status == GroupRequestStatus.Accepted) node.ExpectReceipt(result.Counter, receipt);
            else receipt.MarkFailed($"{GroupRejection.GetMessage(result.Status)} The message was not sent.");
        }
        if (node.IsUp) node.ProtocolStack.OnSubmitted(node.World.Now, node);
        node.World.RunUntil(() => _pendingReceipts.All(sent => sent.IsDone) || !node.IsUp, OrderingTimeout);
        WriteReceipts();
        if (slot == 0) Reject(send.Handle, GroupRequestStatus.NotJoined);
    }

    private SendResult SendOne(uint slot, ByteString payload, DeliveryLevel level, string traceParent)
    {
        while (true)
        {
            if (!node.IsUp) return new SendResult(GroupRequestStatus.NotRunning, 0);
            var result = node.ProtocolStack.SendToGroup(
                node.World.Now, slot, payload.Span, level, node, Encoding.UTF8.GetBytes(traceParent));
            if (result.Status != GroupRequestStatus.QueueFull) return result;
            node.ProtocolStack.OnSubmitted(node.World.Now, node);
            node.World.RunFor(TimeSpan.FromMilliseconds(1));
        }
    }

    private void WriteReceipts()
    {
        var receipts = new Proto.SendReceipts();
        while (_pendingReceipts.TryPeek(out var sent) && sent.IsDone) receipts.Receipts.Add(_pendingReceipts.Dequeue().Receipt);
        if (receipts.Receipts.Count > 0) write(new Proto.GroupEvent { Receipts = receipts });
    }

    private void Reject(uint handle, GroupRequestStatus status) =>
        Reject(handle, GroupRejection.GetErrorCode(status), GroupRejection.GetMessage(status));

    private void Reject(uint handle, string reason, string message) =>
        write(new Proto.GroupEvent { Refused = new Proto.GroupRefused { Handle = handle, Reason = reason, Message = message } });

    private void Write(Proto.GroupEvent groupEvent)
    {
        groupEvent.Position = node.GroupEventPosition;
        groupEvent.TNs = node.World.Now.Nanoseconds;
        write(groupEvent);
    }

    private bool IsSelf(GroupMember member) => member.Node == node.Id && member.Session == Number;

    private sealed class JoinedGroup(uint handle, string group, bool withoutOwn)
    {
        public uint Handle => handle;

        public string Group => group;

        public bool ExcludesOwnMessages => withoutOwn;

        public uint Slot { get; set; }

        public bool IsJoined { get; set; }
    }
}

/// <summary>The receipt of an accepted message whose position in the total order is not known yet.</summary>
internal sealed class PendingReceipt
{
    public Proto.Receipt Receipt { get; } = new();

    public bool IsDone { get; private set; }

    public void MarkDelivered(in Delivery order, Instant now)
    {
        IsDone = true;
        (Receipt.Counter, Receipt.RingId, Receipt.Seq, Receipt.Index, Receipt.TNs) =
            (order.Counter, order.Ring.ToString(), order.Seq.Value, (uint)order.Index, now.Nanoseconds);
    }

    public void MarkFailed(string why)
    {
        IsDone = true;
        Receipt.Failure = why;
    }
}
