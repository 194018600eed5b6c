namespace Membership.Failover;

/// <summary>Who has to do with whom, by name, so that nobody looks through all resources for it. Made anew when there are others.</summary>
internal sealed class Relations
{
    private readonly Dictionary<string, ResourceEntry> _byName = [];
    private readonly Dictionary<string, List<ResourceEntry>> _followers = [];
    private readonly Dictionary<string, List<ResourceEntry>> _apart = [];
    private readonly Dictionary<string, ResourceEntry> _first = [];

    public Relations(IReadOnlyList<ResourceEntry> entries)
    {
        foreach (var entry in entries) _byName.TryAdd(entry.Spec.Name, entry);
        HashSet<(ResourceEntry, ResourceEntry)> noted = [];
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

    public ResourceEntry? Find(string name) => _byName.GetValueOrDefault(name);

    /// <summary>What runs with it, in the order of the table.</summary>
    public IReadOnlyList<ResourceEntry> FollowersOf(ResourceEntry entry) => _followers.TryGetValue(entry.Spec.Name, out var followers) ? followers : [];

    /// <summary>What must not be on its node, whichever of the two says so.</summary>
    public IReadOnlyList<ResourceEntry> ApartFrom(ResourceEntry entry) => _apart.TryGetValue(entry.Spec.Name, out var others) ? others : [];

    /// <summary>What it runs with, at the beginning of that chain; itself where it runs with nothing.</summary>
    public ResourceEntry FirstOf(ResourceEntry entry)
    {
        if (_first.TryGetValue(entry.Spec.Name, out var known)) return known;
        return _first[entry.Spec.Name] = entry.Spec.With is { } name && Find(name) is { } with ? FirstOf(with) : entry;
    }

    /// <summary>True when a name is there twice or <c>with</c> forms a cycle. Only damaged bytes say that, and placement would never end.</summary>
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

    private static void Add(Dictionary<string, List<ResourceEntry>> relation, string name, ResourceEntry entry)
    {
        if (!relation.TryGetValue(name, out var entries)) relation[name] = entries = [];
        entries.Add(entry);
    }
}
