namespace Membership.Daemon.Locks;

/// <summary>
/// Remembers the names of sessions that ended while holding no locks. Nothing was lost, so their clients may continue with the same name at
/// this daemon.
/// </summary>
internal sealed class SessionsEndedWithoutLocks
{
    /// <summary>
    /// The maximum number of names, about 20 MB. The oldest is evicted first, and its client is then notified that its session has ended.
    /// </summary>
    private const int NamesMax = 65536;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, LinkedListNode<string>> _nodes = new(StringComparer.Ordinal);
    private readonly LinkedList<string> _names = [];

    /// <summary>Records a session that ended without locks.</summary>
    public void Add(string name)
    {
        lock (_gate)
        {
            if (!_nodes.ContainsKey(name)) _nodes[name] = _names.AddLast(name);
            if (_names.Count <= NamesMax) return;
            _nodes.Remove(_names.First!.Value);   // the list is not empty
            _names.RemoveFirst();
        }
    }

    /// <summary>Removes a name. Returns true if its session ended without locks and may therefore be reopened.</summary>
    public bool TryTake(string name)
    {
        lock (_gate)
        {
            if (!_nodes.Remove(name, out var node)) return false;
            _names.Remove(node);
            return true;
        }
    }
}
