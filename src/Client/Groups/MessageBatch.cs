using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Client;

/// <summary>A zero-copy cursor over the undispatched messages of one event in a response buffer.</summary>
/// <param name="handle">The handle of the messages' group.</param>
/// <param name="head">The header of the first message.</param>
/// <param name="payload">The payload of the first message.</param>
/// <param name="following">The encoded fields of the other messages (GroupMessage.following in group.proto), already validated.</param>
/// <param name="count">The total number of messages.</param>
internal ref struct MessageBatch(uint handle, GroupMessageHeader head, ReadOnlySpan<byte> payload, ReadOnlySpan<byte> following, int count)
{
    private readonly GroupMessageHeader _header = head;
    private ReadOnlySpan<byte> _payload = payload;
    private ReadOnlySpan<byte> _followingPayloads = following;
    private uint _offset;

    public readonly uint GroupHandle => handle;

    public readonly DeliveryLevel Level => _header.Level;

    /// <summary>The number of messages not yet dispatched.</summary>
    public readonly int UndispatchedCount => count - (int)_offset;

    /// <summary>Passes the next message to the handler. The message counts as read even if the handler throws.</summary>
    public void DispatchNext(MessageInPlaceHandler handler)
    {
        var next = new MessageInPlace(in _header, _offset++, _payload);
        if (UndispatchedCount > 0) _payload = TakeNextPayload(ref _followingPayloads);
        handler(next);
    }

    /// <summary>Copies the next message and all remaining ones out of the response buffer.</summary>
    public readonly GroupUpdate.Message CopyRemaining(out BatchedMessageCursor others)
    {
        var next = new MessageInPlace(in _header, _offset, _payload).ToMessage();
        others = UndispatchedCount == 1 ? default : new BatchedMessageCursor(next, _followingPayloads.ToArray(), UndispatchedCount - 1);
        return next;
    }

    /// <summary>Consumes and returns the next payload from the encoded fields, which must contain one.</summary>
    public static ReadOnlySpan<byte> TakeNextPayload(scoped ref ReadOnlySpan<byte> fields)
    {
        var reader = new WireReader(fields);
        while (reader.Next() && reader.Field != GroupMessage.FollowingFieldNumber)
        {
            // Skip other fields, which protobuf allows between the payloads.
        }
        fields = fields[^reader.Left..];
        return reader.Bytes;
    }
}
