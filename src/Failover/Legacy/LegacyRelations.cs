namespace Membership.Failover.Legacy;

/// <summary>An index of the relations between resources. It is rebuilt whenever the set of resources changes.</summary>
internal sealed class LegacyRelations
{
    private readonly Dictionary<string, LegacyResourceEntry> _byName = [];
    private readonly Dictionary<string, List<LegacyResourceEntry>> _followers = [];
    private readonly Dictionary<string, List<LegacyResourceEntry>> _apart = [];
    private readonly Dictionary<string, LegacyResourceEntry> _first = [];

    public LegacyRelations(IReadOnlyList<LegacyResourceEntry> entries)
    {
        foreach (var entry in entries) _byName.TryAdd(entry.Spec.Name, entry);
        HashSet<(LegacyResourceEntry, LegacyResourceEntry)> noted = [];
        foreach (var entry in entries)
        {
            if (entry.Spec.With is { } with) Add(_followers, with, entry);
            foreach (var name in entry.Spec.ApartFrom)
            {
                if (Find(name) is not { } other) continue;
                if (noted.Add((entry, other))) Add(_apart, entry.Spec.Name, other);
                if (noted.Add((other, entry))) Add(_apart, other.Spec.Name, entry);
            }
        }
    }

    public LegacyResourceEntry? Find(string name) => _byName.GetValueOrDefault(name);

    /// <summary>Returns the resources that are colocated with a resource, in table order.</summary>
    public IReadOnlyList<LegacyResourceEntry> FollowersOf(LegacyResourceEntry entry) =>
        _followers.TryGetValue(entry.Spec.Name, out var followers) ? followers : [];

    /// <summary>Returns the resources that must not share a node with a resource, whichever of the two declares it.</summary>
    public IReadOnlyList<LegacyResourceEntry> ApartFrom(LegacyResourceEntry entry) =>
        _apart.TryGetValue(entry.Spec.Name, out var others) ? others : [];

    /// <summary>Returns the leader of a resource's colocation group, which may be the resource itself.</summary>
    public LegacyResourceEntry FirstOf(LegacyResourceEntry entry)
    {
        if (_first.TryGetValue(entry.Spec.Name, out var known)) return known;
        return _first[entry.Spec.Name] = entry.Spec.With is { } name && Find(name) is { } with ? FirstOf(with) : entry;
    }

    /// <summary>
    /// Returns true if a name occurs twice or <c>with</c> forms a cycle. Only corrupt bytes cause that, and placement would never end.
    /// </summary>
    public static bool AreMalformed(IEnumerable<ResourceSpec> resources)
    {
        Dictionary<string, string?> next = [];
        if (!resources.All(spec => next.TryAdd(spec.Name, spec.With))) return true;
        Dictionary<string, string> reachedFrom = [];
        foreach (var start in next.Keys)
        {
            var name = start;
            while (name is not null && reachedFrom.TryAdd(name, start)) name = next.GetValueOrDefault(name);
            if (name is not null && reachedFrom[name] == start) return true;
        }


        return false;
    }

    private static void Add(Dictionary<string, List<LegacyResourceEntry>> relation, string name, LegacyResourceEntry entry)
    {
        if (!relation.TryGetValue(name, out var entries)) relation[name] = entries = [];
        entries.Add(entry);
    }
}
