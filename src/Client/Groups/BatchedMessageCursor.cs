namespace Membership.Client;

/// <summary>
/// The messages batched after the first one in an event (GroupMessage.following in group.proto). Each is materialized only when it is read,
/// so that few objects survive a garbage collection.
/// </summary>
/// <param name="first">The event's first message, which supplies the shared fields.</param>
/// <param name="fields">The encoded fields, already validated. Payloads refer to this buffer.</param>
/// <param name="count">The number of following messages.</param>
internal struct BatchedMessageCursor(GroupUpdate.Message first, byte[] fields, int count)
{
    private int _offset;
    private uint _readCount;

    /// <summary>The number of messages not yet read.</summary>
    public readonly int UnreadCount => count - (int)_readCount;

    /// <summary>The bytes of the receive window that the unread messages occupy.</summary>
    public readonly int UnreadBytes => UnreadCount == 0 ? 0 : fields.Length - _offset;

    /// <summary>Returns the next message. Call only while unread messages remain.</summary>
    public GroupUpdate.Message ReadNext()
    {
        ReadOnlySpan<byte> rest = fields.AsSpan(_offset);
        int size = MessageBatch.TakeNextPayload(ref rest).Length;
        _offset = fields.Length - rest.Length;
        _readCount++;
        var position = first.Position with { Index = first.Position.Index + _readCount };
        return new GroupUpdate.Message(
            first.Sender, fields.AsMemory(_offset - size, size), position, first.Level, first.Counter + _readCount, first.ViewNumber,
            first.DeliveredAtNs)
        {
            StreamPosition = first.StreamPosition + _readCount,
            Size = (uint)size,
        };
    }
}
