namespace Membership.Client;

/// <summary>The messages batched after the first one in an event (GroupMessage.following in group.proto). Each is materialized only when it is read, so that few objects survive a garbage collection.</summary>
/// <param name="first">The event's first message, which supplies the shared fields.</param>
/// <param name="fields">The encoded fields, already validated. Payloads refer to this buffer.</param>
/// <param name="count">The number of following messages.</param>
internal struct FollowingMessages(GroupUpdate.Message first, byte[] fields, int count)
{
    private int _offset;
    private uint _read;

    /// <summary>The number of messages not yet read.</summary>
    public readonly int Count => count - (int)_read;

    /// <summary>The bytes of the receive window that the unread messages occupy.</summary>
    public readonly int Bytes => Count == 0 ? 0 : fields.Length - _offset;

    /// <summary>Returns the next message. Call only while unread messages remain.</summary>
    public GroupUpdate.Message Next()
    {
        ReadOnlySpan<byte> rest = fields.AsSpan(_offset);
        int size = MessageBatch.TakeFollowing(ref rest).Length;
        _offset = fields.Length - rest.Length;
        _read++;
        var position = first.Position with { Index = first.Position.Index + _read };
        return new GroupUpdate.Message(first.Sender, fields.AsMemory(_offset - size, size), position, first.Level, first.Counter + _read, first.ViewNumber, first.DeliveredAtNs)
        {
            StreamPosition = first.StreamPosition + _read,
            Size = (uint)size,
        };
    }
}
