namespace Membership.Client;

/// <summary>The messages that came in one event behind its first (GroupMessage.following in group.proto). Each becomes an object only when it is read, so that few are alive at a collection.</summary>
/// <param name="first">What they have in common with.</param>
/// <param name="fields">Their fields as they came, found well-formed; the payloads stay there.</param>
/// <param name="count">How many they are.</param>
internal struct FollowingMessages(GroupUpdate.Message first, byte[] fields, int count)
{
    private int _at;
    private uint _read;

    /// <summary>How many were not read yet.</summary>
    public readonly int Count => count - (int)_read;

    /// <summary>What these take of the window.</summary>
    public readonly int Bytes => Count == 0 ? 0 : fields.Length - _at;

    /// <summary>The next one, where there is one.</summary>
    public GroupUpdate.Message Next()
    {
        ReadOnlySpan<byte> rest = fields.AsSpan(_at);
        int size = MessageRun.TakeFollowing(ref rest).Length;
        _at = fields.Length - rest.Length;
        _read++;
        var position = first.Position with { Index = first.Position.Index + _read };
        return new GroupUpdate.Message(first.Sender, fields.AsMemory(_at - size, size), position, first.Level, first.Counter + _read, first.ViewNumber, first.DeliveredAtNs)
        {
            StreamPosition = first.StreamPosition + _read,
            Size = (uint)size,
        };
    }
}
