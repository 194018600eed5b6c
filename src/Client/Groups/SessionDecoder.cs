using System.Text;
using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Client;

/// <summary>A zero-copy view of one event in a session response: its kind and its undecoded fields.</summary>
internal readonly ref struct SessionEvent
{
    /// <exception cref="InvalidDataException">The bytes are not a valid event.</exception>
    public SessionEvent(ReadOnlySpan<byte> encoded)
    {
        Encoded = encoded;
        var fields = new WireReader(encoded);
        while (fields.Next())
        {
            switch (fields.Field)
            {
                case GroupEvent.PositionFieldNumber: Position = fields.Number; break;
                case GroupEvent.TNsFieldNumber: Time = (long)fields.Number; break;
                case >= GroupEvent.OpenedFieldNumber and <= GroupEvent.CutFieldNumber:
                    Kind = (GroupEvent.EventOneofCase)fields.Field;
                    Body = fields.Bytes;
                    break;
            }
        }
    }

    public ReadOnlySpan<byte> Encoded { get; }

    public ulong Position { get; }

    public long Time { get; }

    public GroupEvent.EventOneofCase Kind { get; }

    public ReadOnlySpan<byte> Body { get; }
}

/// <summary>
/// Decodes messages and receipts without allocating protobuf objects, and remembers the fields that the daemon sends only once.
/// </summary>
internal sealed class SessionDecoder
{
    private string _messageRingId = "";
    private string _receiptRingId = "";
    private byte[] _receiptRingIdBytes = [];
    private Member _sender;
    private byte[] _senderBytes = [];

    /// <summary>Decodes a message event, including its following messages.</summary>
    public MessageBatch DecodeMessages(in SessionEvent sessionEvent)
    {
        uint handle = 0, index = 0;
        int count = 0, begin = 0, end = 0;   // The number and byte range of the following messages.
        ulong counter = 0, seq = 0, view = 0;
        var level = DeliveryLevel.Unspecified;
        var sender = default(Member);
        string? traceParent = null;
        ReadOnlySpan<byte> payload = default;
        var fields = new WireReader(sessionEvent.Body);
        for (int at = 0; fields.Next(); at = sessionEvent.Body.Length - fields.Left)
        {
            switch (fields.Field)
            {
                case GroupMessage.HandleFieldNumber: handle = (uint)fields.Number; break;
                case GroupMessage.SenderFieldNumber: sender = DecodeSender(fields.Bytes); break;
                case GroupMessage.CounterFieldNumber: counter = fields.Number; break;
                case GroupMessage.LevelFieldNumber: level = (DeliveryLevel)fields.Number; break;
                case GroupMessage.PayloadFieldNumber: payload = fields.Bytes; break;
                case GroupMessage.RingIdFieldNumber: _messageRingId = Encoding.UTF8.GetString(fields.Bytes); break;
                case GroupMessage.SeqFieldNumber: seq = fields.Number; break;
                case GroupMessage.IndexFieldNumber: index = (uint)fields.Number; break;
                case GroupMessage.ViewNumberFieldNumber: view = fields.Number; break;
                case GroupMessage.TraceparentFieldNumber: traceParent = Encoding.UTF8.GetString(fields.Bytes); break;
                case GroupMessage.FollowingFieldNumber:
                    (begin, end) = (count++ == 0 ? at : begin, sessionEvent.Body.Length - fields.Left);
                    break;
            }
        }
        var head = new GroupMessageHeader(
            sender, new OrderPosition(_messageRingId, seq, index), level, counter, view, sessionEvent.Time, sessionEvent.Position,
            traceParent);
        return new MessageBatch(handle, head, payload, sessionEvent.Body[begin..end], 1 + count);
    }

    /// <summary>
    /// Decodes the receipt of a delivered message and the number of further messages that it covers. Returns null for a failure receipt.
    /// </summary>
    public GroupReceipt? DecodeReceipt(ReadOnlySpan<byte> receipt, out uint following)
    {
        following = 0;
        ulong counter = 0, seq = 0;
        uint index = 0;
        long time = 0;
        var fields = new WireReader(receipt);
        while (fields.Next())
        {
            switch (fields.Field)
            {
                case V1.Receipt.CounterFieldNumber: counter = fields.Number; break;
                case V1.Receipt.RingIdFieldNumber: ReadReceiptRingId(fields.Bytes); break;
                case V1.Receipt.SeqFieldNumber: seq = fields.Number; break;
                case V1.Receipt.IndexFieldNumber: index = (uint)fields.Number; break;
                case V1.Receipt.TNsFieldNumber: time = (long)fields.Number; break;
                case V1.Receipt.FollowingFieldNumber: following = (uint)fields.Number; break;
                case V1.Receipt.FailureFieldNumber: return null;
            }
        }
        return new GroupReceipt(new OrderPosition(_receiptRingId, seq, index), counter, time);
    }

    // The last sender is cached, because consecutive messages usually have the same sender.
    private Member DecodeSender(ReadOnlySpan<byte> member)
    {
        if (member.SequenceEqual(_senderBytes)) return _sender;
        _senderBytes = member.ToArray();
        uint node = 0, pid = 0, session = 0;
        var fields = new WireReader(member);
        while (fields.Next())
        {
            switch (fields.Field)
            {
                case GroupMember.NodeFieldNumber: node = (uint)fields.Number; break;
                case GroupMember.PidFieldNumber: pid = (uint)fields.Number; break;
                case GroupMember.SessionFieldNumber: session = (uint)fields.Number; break;
            }
        }
        return _sender = new Member(node, pid, session);
    }

    private void ReadReceiptRingId(ReadOnlySpan<byte> ring)
    {
        if (ring.SequenceEqual(_receiptRingIdBytes)) return;
        (_receiptRingIdBytes, _receiptRingId) = (ring.ToArray(), Encoding.UTF8.GetString(ring));
    }
}
