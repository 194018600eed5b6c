namespace Membership.Import.Pacemaker.Resources;

/// <summary>
/// Flattens templates, groups and clones into one draft per primitive, and resolves the ids that constraints name. Stonith resources get
/// no draft.
/// </summary>
internal sealed class DraftCatalog
{
    /// <summary>The limit for the settings of one element, which every member or user of that element inherits.</summary>
    private const int SettingsMax = 256;

    private readonly PacemakerClusterOptions _options;
    private readonly Dictionary<string, PacemakerResource> _resources = [];
    private readonly Dictionary<string, List<PacemakerResource>> _parents = [];
    private readonly Dictionary<string, List<ResourceDraft>> _draftsById = [];
    private readonly List<ResourceDraft> _drafts = [];

    public DraftCatalog(PacemakerFile file, PacemakerClusterOptions options)
    {
        _options = options;
        var duplicates = file.Resources.Where(each => !_resources.TryAdd(each.Id, each)).Select(static each => each.Id).ToHashSet();
        var parents = file.Resources.FindAll(static each =>
            each.Kind is PacemakerResourceKind.Group or PacemakerResourceKind.Clone or PacemakerResourceKind.Bundle);
        foreach (var parent in parents)
            foreach (var member in parent.Members)
                GetOrAdd(_parents, member).Add(parent);
        foreach (var resource in file.Resources.Where(each => ReferenceEquals(_resources[each.Id], each)))
            if (resource is { Kind: PacemakerResourceKind.Primitive, Agent.Class: not "stonith" }
                or { Kind: PacemakerResourceKind.Bundle, Members: [] })
                AddDraft(resource, duplicates);
        foreach (var group in parents.Where(static each => each.Kind == PacemakerResourceKind.Group))
            LinkMembers(group);
    }

    /// <summary>All drafts, in file order.</summary>
    public IReadOnlyList<ResourceDraft> Drafts => _drafts;

    /// <summary>The ids of the resources that are not inside a group or clone.</summary>
    public IEnumerable<string> TopLevelIds => _resources.Values
        .Where(each => each.Kind is not (PacemakerResourceKind.Template or PacemakerResourceKind.Tag) && !_parents.ContainsKey(each.Id))
        .Select(static each => each.Id);

    /// <summary>Returns whether the file has a resource, template or tag with this id.</summary>
    public bool Contains(string id) => _resources.ContainsKey(id);

    /// <summary>
    /// Returns what an id in a constraint stands for: one unit for a resource, and one for each resource of a template or tag. A unit is
    /// a primitive, or the members of a group in order.
    /// </summary>
    public List<List<ResourceDraft>> FindUnits(string id)
    {
        IEnumerable<List<ResourceDraft>> Expand(string member) => _resources.GetValueOrDefault(member)?.Kind switch
        {
            null => [],
            PacemakerResourceKind.Template =>
                _draftsById.GetValueOrDefault(member, []).Select(static draft => new List<ResourceDraft> { draft }),
            PacemakerResourceKind.Clone => _resources[member].Members.Select(inner => _draftsById.GetValueOrDefault(inner, [])),
            _ => [_draftsById.GetValueOrDefault(member, [])],
        };

        var ids = _resources.GetValueOrDefault(id) is { Kind: PacemakerResourceKind.Tag } tag ? tag.Members : [id];
        return [.. ids.Distinct().SelectMany(Expand).Where(static unit => unit.Count > 0)];
    }

    private void AddDraft(PacemakerResource primitive, HashSet<string> duplicates)
    {
        // A primitive is at most in a group inside a clone, so a third level is an error or a cycle.
        List<PacemakerResource> family = [primitive];
        while (family.Count <= 3 && _parents.TryGetValue(family[^1].Id, out var parents))
            family.Add(parents[0]);
        var template = primitive.Template is { } id ? _resources.GetValueOrDefault(id) : null;
        var sources = template is null ? family : [primitive, template, .. family.Skip(1)];
        var oversized = sources.Find(static each =>
            each.Parameters.Count + each.Meta.Count + each.Utilization.Count + each.Operations.Count > SettingsMax);
        var merged = Merge(oversized is null ? sources : [primitive]);
        var isCloned = family.Exists(static each => each.Kind == PacemakerResourceKind.Clone);
        var hasRoles = isCloned && PacemakerValues.IsTrue(merged.Meta.GetValueOrDefault("promotable"));
        var draft = new ResourceDraft(merged) { IsClone = isCloned && !hasRoles, HasRoles = hasRoles };
        _drafts.Add(draft);
        foreach (var source in sources.DistinctBy(static each => each.Id))
            GetOrAdd(_draftsById, source.Id).Add(draft);

        if (oversized is not null)
            draft.Fail($"{oversized.Id} has more than {SettingsMax} settings");
        if (family.Find(static each => each.Kind == PacemakerResourceKind.Bundle) is { } bundle)
            draft.Fail($"bundles are not supported ({bundle.Id}); use type: container");
        if (hasRoles && family.Exists(static each => each is { Kind: PacemakerResourceKind.Group, Members.Count: > 1 }))
            draft.Fail("it is in a promotable group, and only a single resource can have roles");
        if (sources.Find(each => duplicates.Contains(each.Id)) is { } duplicate)
            draft.Fail($"the id {duplicate.Id} is defined twice");
        if (family.Exists(each => _parents.GetValueOrDefault(each.Id)?.Count > 1)
            || family.Skip(1).Select(static each => each.Kind).ToList()
                is not ([] or [_] or [PacemakerResourceKind.Group, PacemakerResourceKind.Clone]))
            draft.Fail("it is a member of two groups or clones, or they contain each other");
        foreach (var source in sources)
        {
            if (source.Defects is [var defect, ..])
                draft.Fail(ReferenceEquals(source, primitive) ? defect : $"in {source.Id}, {defect}");
            if (source.Members.FirstOrDefault(member => !Contains(member)) is { } missing)
                draft.Fail($"{source.Id} has the member {missing}, which is not in the file");
        }
    }

    // The nearest definition of a setting wins: the primitive, its template, its group, its clone, and then the defaults.
    private PacemakerResource Merge(List<PacemakerResource> sources)
    {
        var merged = new PacemakerResource(sources[0].Origin, sources[0].Kind, sources[0].Id) { Agent = sources[0].Agent };
        foreach (var source in sources)
        {
            foreach (var (name, value) in source.Parameters)
                merged.Parameters.TryAdd(name, value);
            foreach (var (name, value) in source.Meta)
                merged.Meta.TryAdd(name, value);
            foreach (var (name, value) in source.Utilization)
                merged.Utilization.TryAdd(name, value);
            var defined = merged.Operations.Select(static each => each.Name).ToHashSet();
            merged.Operations.AddRange(source.Operations.Where(each => !defined.Contains(each.Name)));
        }
        // Pacemaker 0.6 and 1.0 also accepted these meta attributes among the parameters.
        foreach (var name in merged.Parameters.Keys
            .Where(static name => PacemakerValues.NormalizeName(name) is "target-role" or "is-managed").ToList())
            if (merged.Parameters.Remove(name, out var value))
                merged.Meta.TryAdd(PacemakerValues.NormalizeName(name), value);
        foreach (var (name, value) in _options.MetaDefaults)
            merged.Meta.TryAdd(name, value);
        return merged;
    }

    private void LinkMembers(PacemakerResource group)
    {
        List<ResourceDraft> members =
        [
            .. group.Members.Distinct().Where(id => _resources.GetValueOrDefault(id)?.Kind == PacemakerResourceKind.Primitive)
                .SelectMany(id => _draftsById.GetValueOrDefault(id, [])),
        ];
        _draftsById[group.Id] = members;   // In the order of the group, which in crm's text is not that of the file.
        foreach (var (previous, member) in members.Zip(members.Skip(1)))
        {
            if (!PacemakerValues.IsFalse(group.Meta.GetValueOrDefault("collocated")))
                member.ColocatedWith.Add(previous);
            if (!PacemakerValues.IsFalse(group.Meta.GetValueOrDefault("ordered")))
                member.StartsAfter.Add(previous);
        }
    }

    private static List<T> GetOrAdd<T>(Dictionary<string, List<T>> lists, string key) =>
        lists.TryGetValue(key, out var list) ? list : lists[key] = [];
}
