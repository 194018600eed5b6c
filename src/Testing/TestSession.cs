using Google.Protobuf;
using Membership.Cpg;
using Membership.Links;
using Membership.Requests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>One client's group session on a test node. Accessed under the world's lock.</summary>
internal sealed class TestSession(TestNode node, Action<Proto.GroupEvent> write)
{
    /// <summary>The maximum virtual time to wait for a join, leave or message to be ordered.</summary>
    private static readonly TimeSpan OrderLimit = TimeSpan.FromSeconds(30);

    /// <summary>The virtual time to advance after each request, enough for this node's deliveries to reach all nodes of a healthy ring.</summary>
    private static readonly TimeSpan PropagationDelay = TimeSpan.FromMilliseconds(5);

    private const ulong MessageBytesMax = 16 << 20;
    private readonly List<Membership> _memberships = [];
    private readonly Queue<PendingReceipt> _sent = new();

    /// <summary>The session number, assigned by the node.</summary>
    public uint Number { get; set; }

    public void Handle(Proto.GroupRequest request)
    {
        HandleOne(request);
        if (request.RequestCase is not Proto.GroupRequest.RequestOneofCase.Credit) node.World.Run(PropagationDelay);
    }

    private void HandleOne(Proto.GroupRequest request)
    {
        switch (request.RequestCase)
        {
            case Proto.GroupRequest.RequestOneofCase.Open: Open(); break;
            case Proto.GroupRequest.RequestOneofCase.Join: Join(request.Join); break;
            case Proto.GroupRequest.RequestOneofCase.Leave: Leave(request.Leave); break;
            case Proto.GroupRequest.RequestOneofCase.Send: Send(request.Send); break;
            default: break;   // Credits are ignored, because unit tests need no flow control.
        }
    }

    public void OnChanged(GroupChange change)
    {
        foreach (var membership in _memberships.Where(own => own.Group == change.Group).ToList())
        {
            if (change.Joined.Any(IsSelf)) membership.IsJoined = true;
            if (!membership.IsJoined) continue;
            var membershipEvent = ProtoGroups.ToProtoMembership(change);
            (membershipEvent.Handle, membershipEvent.Group) = (membership.Handle, change.Group);
            Write(new Proto.GroupEvent { Membership = membershipEvent });
            if (change.Left.Any(IsSelf)) _memberships.Remove(membership);
        }
    }

    public void OnMessage(in GroupDelivery message, ByteString payload)
    {
        foreach (var membership in _memberships)
        {
            if (!membership.IsJoined || membership.Group != message.Group || (membership.WithoutOwn && IsSelf(message.Sender))) continue;
            Write(new Proto.GroupEvent
            {
                Message = new Proto.GroupMessage
                {
                    Handle = membership.Handle,
                    Sender = ProtoGroups.ToProtoMember(message.Sender),
                    Counter = message.Order.Counter,
                    Level = message.Order.Level == DeliveryLevel.Safe ? Proto.DeliveryLevel.Safe : Proto.DeliveryLevel.Agreed,
                    Payload = payload,
                    RingId = message.Order.Ring.ToString(),
                    Seq = message.Order.Seq.Value,
                    Index = (uint)message.Order.Index,
                    Size = (uint)payload.Length,
                    ViewNumber = message.View.Ring.Sequence,
                },
            });
        }
    }

    private void Open()
    {
        node.Open(this);
        var self = new Proto.GroupMember { Node = node.Id.Value, Pid = Number, Session = Number };
        write(new Proto.GroupEvent { Opened = new Proto.SessionOpened { Self = self, Boot = node.IncarnationText, MessageBytesMax = MessageBytesMax } });
    }

    private void Join(Proto.JoinGroup join)
    {
        // Validate in the same order as the daemon.
        if (GroupName.Check(join.Group) is { } why) Reject(join.Handle, GroupRejection.BadName, why);
        else if (_memberships.Find(own => own.Handle == join.Handle) is { } other) Reject(join.Handle, GroupRejection.HandleInUse, GroupRejection.HandleInUseMessage(join.Handle, other.Group));
        else if (_memberships.Count >= GroupRejection.SessionGroupsMax) Reject(join.Handle, GroupRejection.GroupsLimit, GroupRejection.GroupsLimitMessage);
        else JoinNew(join);
    }

    private void JoinNew(Proto.JoinGroup join)
    {
        var membership = new Membership(join.Handle, join.Group, join.WithoutOwn);
        _memberships.Add(membership);
        var result = node.Core.JoinGroup(node.World.Now, Number, Number, join.Group, node);
        if (result.Status != GroupStatus.Accepted)
        {
            _memberships.Remove(membership);
            Reject(join.Handle, result.Status);
            return;
        }
        membership.Slot = result.Slot;
        node.World.RunUntil(() => membership.IsJoined || !node.IsUp, OrderLimit);
    }

    private void Leave(Proto.LeaveGroup leave)
    {
        var membership = _memberships.Find(own => own.Handle == leave.Handle);
        var status = membership is null ? GroupStatus.NotJoined : node.Core.LeaveGroup(node.World.Now, membership.Slot, node);
        if (status == GroupStatus.Accepted) node.World.RunUntil(() => !_memberships.Exists(own => own == membership) || !node.IsUp, OrderLimit);
        else Reject(leave.Handle, status);
    }

    private void Send(Proto.SendToGroup send)
    {
        var level = send.Level == Proto.DeliveryLevel.Safe ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        uint slot = _memberships.Find(own => own.Handle == send.Handle)?.Slot ?? 0;
        foreach (var payload in send.Payloads)
        {
            var receipt = new PendingReceipt();
            _sent.Enqueue(receipt);
            var result = SendOne(slot, payload, level);
            if (result.Status == GroupStatus.Accepted) node.ExpectReceipt(result.Counter, receipt);
            else receipt.Fail($"{GroupRejection.Message(result.Status)} The message was not sent.");
        }
        if (node.IsUp) node.Core.OnSubmitted(node.World.Now, node);
        node.World.RunUntil(() => _sent.All(sent => sent.IsDone) || !node.IsUp, OrderLimit);
        WriteReceipts();
        if (slot == 0) Reject(send.Handle, GroupStatus.NotJoined);
    }

    private SendResult SendOne(uint slot, ByteString payload, DeliveryLevel level)
    {
        while (true)
        {
            if (!node.IsUp) return new SendResult(GroupStatus.NotRunning, 0);
            var result = node.Core.SendToGroup(node.World.Now, slot, payload.Span, level, node);
            if (result.Status != GroupStatus.QueueFull) return result;
            node.Core.OnSubmitted(node.World.Now, node);
            node.World.Run(TimeSpan.FromMilliseconds(1));
        }
    }

    private void WriteReceipts()
    {
        var receipts = new Proto.SendReceipts();
        while (_sent.TryPeek(out var sent) && sent.IsDone) receipts.Receipts.Add(_sent.Dequeue().Receipt);
        if (receipts.Receipts.Count > 0) write(new Proto.GroupEvent { Receipts = receipts });
    }

    private void Reject(uint handle, GroupStatus status) => Reject(handle, GroupRejection.ErrorCode(status), GroupRejection.Message(status));

    private void Reject(uint handle, string reason, string message) =>
        write(new Proto.GroupEvent { Refused = new Proto.GroupRefused { Handle = handle, Reason = reason, Message = message } });

    private void Write(Proto.GroupEvent groupEvent)
    {
        groupEvent.Position = node.GroupPosition;
        groupEvent.TNs = node.World.Now.Nanoseconds;
        write(groupEvent);
    }

    private bool IsSelf(GroupMember member) => member.Node == node.Id && member.Session == Number;

    private sealed class Membership(uint handle, string group, bool withoutOwn)
    {
        public uint Handle => handle;

        public string Group => group;

        public bool WithoutOwn => withoutOwn;

        public uint Slot { get; set; }

        public bool IsJoined { get; set; }
    }
}

/// <summary>The receipt of an accepted message whose position in the total order is not known yet.</summary>
internal sealed class PendingReceipt
{
    public Proto.Receipt Receipt { get; } = new();

    public bool IsDone { get; private set; }

    public void Deliver(in Delivery order, Instant now)
    {
        IsDone = true;
        (Receipt.Counter, Receipt.RingId, Receipt.Seq, Receipt.Index, Receipt.TNs) =
            (order.Counter, order.Ring.ToString(), order.Seq.Value, (uint)order.Index, now.Nanoseconds);
    }

    public void Fail(string why)
    {
        IsDone = true;
        Receipt.Failure = why;
    }
}
