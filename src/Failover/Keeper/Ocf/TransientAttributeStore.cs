using Membership.KeeperContract;

namespace Membership.Keeper.Ocf;

/// <summary>The value of a transient attribute, and the resource whose agent set it last.</summary>
internal sealed record StoredAttribute(string Value, string Writer);

/// <summary>The transient attributes that agents have set on this node. Thread-safe.</summary>
internal sealed class TransientAttributeStore(BootScopedFile<Dictionary<string, StoredAttribute>> file)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, StoredAttribute> _attributes = file.Read() ?? [];

    /// <summary>Raised after each change, without a lock held.</summary>
    public event Action? Changed;

    public Dictionary<string, string> GetValues()
    {
        lock (_gate) return _attributes.ToDictionary(static each => each.Key, static each => each.Value.Value);
    }

    /// <summary>Sets an attribute. Returns false if it is new and the node already has the maximum number.</summary>
    public bool TrySet(string name, StoredAttribute attribute)
    {
        StoredAttribute? before;
        lock (_gate)
        {
            before = _attributes.GetValueOrDefault(name);
            if (before is null && _attributes.Count >= TransientAttributeLimits.CountMax) return false;
            _attributes[name] = attribute;
            if (before != attribute) file.Write(_attributes);
        }

        if (before?.Value != attribute.Value) Changed?.Invoke();
        return true;
    }

    public void Remove(string name) => RemoveWhere(each => each.Key == name);

    public void RemoveWrittenBy(string resource) => RemoveWhere(each => each.Value.Writer == resource);

    private void RemoveWhere(Func<KeyValuePair<string, StoredAttribute>, bool> matches)
    {
        lock (_gate)
        {
            var removed = _attributes.Where(matches).ToList();
            if (removed.Count == 0) return;
            foreach (var (name, _) in removed) _attributes.Remove(name);
            file.Write(_attributes);
        }

        Changed?.Invoke();
    }
}
