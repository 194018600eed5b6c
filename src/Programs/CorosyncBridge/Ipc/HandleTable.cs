namespace Membership.Corosync.Ipc;

/// <summary>The objects that a client refers to by number, such as iterators. Bounded, because clients can leak them.</summary>
internal sealed class HandleTable<T> where T : class
{
    private const int CountMax = 1024;

    private readonly Dictionary<ulong, T> _items = [];
    private ulong _lastHandle;

    public IEnumerable<T> Items => _items.Values;

    /// <summary>Returns the new handle, or null if the table is full.</summary>
    public ulong? Add(T item)
    {
        if (_items.Count == CountMax) return null;
        _items[++_lastHandle] = item;
        return _lastHandle;
    }

    /// <summary>Adds an item, and returns the response that carries its handle.</summary>
    public IpcMessage AddAndDescribe(T item, int responseId) =>
        Add(item) is { } handle ? new IpcMessage(responseId).Field(handle) : new IpcMessage(responseId, CsError.NoMemory);

    public T? Find(ulong handle) => _items.GetValueOrDefault(handle);

    public T? Remove(ulong handle) => _items.Remove(handle, out var item) ? item : null;
}
