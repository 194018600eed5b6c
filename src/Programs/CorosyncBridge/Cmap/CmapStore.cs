using Membership.Corosync.Ipc;

namespace Membership.Corosync.Cmap;

/// <summary>The node's key-value store. As in corosync, it is neither replicated nor persistent.</summary>
internal sealed class CmapStore
{
    private const int KeysMax = 8192;

    /// <summary>These keys mirror configuration files. A write would not change the cluster, so it is refused.</summary>
    private static readonly string[] ReadOnlyPrefixes = ["nodelist.", "quorum.", "runtime.", "system.", "totem.", "uidgid.config."];

    private readonly SortedDictionary<string, CmapValue> _values = new(StringComparer.Ordinal);

    /// <summary>Raised with the key, the old value and the new value. Null stands for an absent key.</summary>
    public event Action<string, CmapValue?, CmapValue?>? Changed;

    public CmapValue? Find(string key) => _values.GetValueOrDefault(key);

    public IReadOnlyList<string> ListKeys(string prefix) =>
        [.. _values.Keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))];

    /// <summary>Sets a key for a client, or deletes it if the value is null.</summary>
    public CsError Write(string key, CmapValue? value)
    {
        if (ReadOnlyPrefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal))) return CsError.Access;
        if (!_values.ContainsKey(key))
        {
            if (value is null) return CsError.NotExist;
            if (!IsValidKey(key)) return CsError.NameTooLong;
            if (_values.Count >= KeysMax) return CsError.NoMemory;
        }

        Put(key, value);
        return CsError.Ok;
    }

    /// <summary>Replaces a set of keys that the bridge maintains. Only real changes are reported.</summary>
    public void Replace(IEnumerable<string> oldKeys, IReadOnlyDictionary<string, CmapValue> values)
    {
        foreach (var key in oldKeys.Except(values.Keys)) Put(key, null);
        foreach (var (key, value) in values) Put(key, value);
    }

    private static bool IsValidKey(string key) =>
        key.Length is >= 3 and < IpcMessage.NameBytes
        && key.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '_' or '-' or '/' or ':');

    private void Put(string key, CmapValue? value)
    {
        var old = Find(key);
        if (value?.IsSameAs(old) ?? old is null) return;
        if (value is null) _values.Remove(key);
        else _values[key] = value;
        Changed?.Invoke(key, old, value);
    }
}
