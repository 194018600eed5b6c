namespace Membership.Client.Replicas;

/// <summary>The unread changes of one watch. A reset replaces them when there are too many. Guarded by the driver's lock.</summary>
internal sealed class DictionaryWatcher
{
    private const long UnreadBytesMax = 16 << 20;
    private const int ChangeOverheadBytes = 64;

    private List<DictionaryChange<byte[]>> _unread = [];
    private long _unreadBytes;

    public DictionaryWatcher() => Reset();

    public bool HasUnread => _unread.Count > 0;

    public void Reset() => (_unread, _unreadBytes) = ([new(DictionaryChangeKind.Reset, "", null)], 0);

    public void Add(string key, byte[]? value)
    {
        _unread.Add(new(value is null ? DictionaryChangeKind.Removed : DictionaryChangeKind.Set, key, value));
        _unreadBytes += ChangeOverheadBytes + (key.Length * sizeof(char)) + (value?.Length ?? 0);
        if (_unreadBytes > UnreadBytesMax) Reset();
    }

    public List<DictionaryChange<byte[]>> TakeUnread()
    {
        (var taken, _unread, _unreadBytes) = (_unread, [], 0);
        return taken;
    }
}
