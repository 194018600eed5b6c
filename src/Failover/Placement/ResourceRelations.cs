namespace Membership.Failover.Placement;

/// <summary>Expands resources into instances, and resolves the names in their constraints.</summary>
internal static class ResourceRelations
{
    /// <summary>Returns the instances in the order of the resources. A constraint on an unknown resource is ignored.</summary>
    public static Instance[] Build(IEnumerable<ResourceSpec> resources)
    {
        Instance[] instances = [.. resources.Select(static (spec, index) => new Instance(index, spec.Name, spec))];
        var byName = instances.ToDictionary(static instance => instance.Name);
        HashSet<(int, int)> apart = [];
        foreach (var instance in instances)
        {
            instance.Leader = instance.Spec.With is { } with ? byName.GetValueOrDefault(with) : null;
            instance.Leader?.Followers.Add(instance);
            instance.Dependencies.AddRange(Resolve(instance.Spec.After));
            foreach (var other in Resolve(instance.Spec.ApartFrom))
            {
                if (apart.Add((instance.Index, other.Index))) instance.ApartFrom.Add(other);
                if (apart.Add((other.Index, instance.Index))) other.ApartFrom.Add(instance);
            }
        }

        return instances;

        IEnumerable<Instance> Resolve(IEnumerable<string> names) => names.Where(byName.ContainsKey).Select(name => byName[name]);
    }

    /// <summary>Returns true if a name occurs twice or <c>with</c> forms a cycle. Only damaged bytes can say that.</summary>
    public static bool AreMalformed(IEnumerable<ResourceSpec> resources)
    {
        Dictionary<string, string?> leaders = [];
        if (!resources.All(spec => leaders.TryAdd(spec.Name, spec.With))) return true;
        Dictionary<string, string> reachedFrom = [];
        foreach (var start in leaders.Keys)
        {
            var name = start;
            while (name is not null && reachedFrom.TryAdd(name, start)) name = leaders.GetValueOrDefault(name);
            if (name is not null && reachedFrom[name] == start) return true;
        }

        return false;
    }
}
