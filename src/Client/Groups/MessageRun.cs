using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Client;

/// <summary>The messages of one event where they lie in its response, as far as they were not handed out yet.</summary>
/// <param name="handle">Of their group.</param>
/// <param name="head">Of the first one.</param>
/// <param name="payload">Of the first one.</param>
/// <param name="following">The fields of the others (GroupMessage.following in group.proto), found well-formed.</param>
/// <param name="count">How many they are in all.</param>
internal ref struct MessageRun(uint handle, MessageHead head, ReadOnlySpan<byte> payload, ReadOnlySpan<byte> following, int count)
{
    private readonly MessageHead _head = head;
    private ReadOnlySpan<byte> _payload = payload;
    private ReadOnlySpan<byte> _following = following;
    private uint _behind;

    public readonly uint Handle => handle;

    public readonly DeliveryLevel Level => _head.Level;

    /// <summary>How many were not handed out yet.</summary>
    public readonly int Count => count - (int)_behind;

    /// <summary>Hands the next one out. It counts as read also where the handler throws.</summary>
    public void HandNextTo(Action<MessageInPlace> handler)
    {
        var next = new MessageInPlace(in _head, _behind++, _payload);
        if (Count > 0) _payload = TakeFollowing(ref _following);
        handler(next);
    }

    /// <summary>Copies of the next one and of those behind it.</summary>
    public readonly GroupUpdate.Message Keep(out FollowingMessages others)
    {
        var next = new MessageInPlace(in _head, _behind, _payload).ToMessage();
        others = Count == 1 ? default : new FollowingMessages(next, _following.ToArray(), Count - 1);
        return next;
    }

    /// <summary>Takes the payload of the next message from fields that have one.</summary>
    public static ReadOnlySpan<byte> TakeFollowing(scoped ref ReadOnlySpan<byte> fields)
    {
        var reader = new WireReader(fields);
        while (reader.Next() && reader.Field != GroupMessage.FollowingFieldNumber)
        {
            // Protobuf lets other fields stand between them.
        }
        fields = fields[^reader.Left..];
        return reader.Bytes;
    }
}
