namespace Membership.Failover.Planner;

/// <summary>Creates the instances of resources, and resolves the names in their constraints.</summary>
internal static class ResourceRelations
{
    /// <summary>Returns the instances in the order of the resources. A constraint on an unknown resource is ignored.</summary>
    public static Instance[] Build(IEnumerable<ResourceSpec> resources)
    {
        Instance[] instances = [.. resources.Select(static (spec, index) => new Instance(index, spec.Name, spec))];
        var byName = instances.ToDictionary(static instance => instance.Name);
        var clones = BuildClones(instances);
        HashSet<(int, int)> apart = [];
        foreach (var instance in instances)
        {
            instance.Leader = instance.Spec.With is { } with ? byName.GetValueOrDefault(with) : null;
            instance.Leader?.Followers.Add(instance);
            if (instance is { Spec.IsIndependent: true, Leader: { Spec.With: null } head })
                head.Set.AddRange(head.Set.Count == 0 ? [head, instance] : [instance]);
            instance.Dependencies.AddRange(Resolve(instance.Spec.After));
            LinkToClones(instance, clones, byName);
            foreach (var other in Resolve(instance.Spec.ApartFrom))
            {
                if (apart.Add((instance.Index, other.Index))) instance.ApartFrom.Add(other);
                if (apart.Add((other.Index, instance.Index))) other.ApartFrom.Add(instance);
            }
        }

        foreach (var instance in instances)
        {
            foreach (var earlier in instance.Dependencies.Concat(instance.CloneDependencies.SelectMany(static clone => clone.Copies)))
                earlier.Successors.Add(instance);
        }

        return instances;

        IEnumerable<Instance> Resolve(IEnumerable<string> names) => names.Where(byName.ContainsKey).Select(name => byName[name]);
    }

    private static Dictionary<string, Clone> BuildClones(Instance[] instances)
    {
        Dictionary<string, Clone> clones = [];
        foreach (var instance in instances)
        {
            if (instance.Spec.CopyOf is not { } name) continue;
            if (!clones.TryGetValue(name, out var clone)) clones[name] = clone = new Clone(name);
            clone.Add(instance);
            instance.Clone = clone;
        }

        return clones;
    }

    /// <summary>While a resource gains or loses <c>copies</c>, its name has both forms. The removed form is later in the table.</summary>
    private static void LinkToClones(Instance instance, Dictionary<string, Clone> clones, Dictionary<string, Instance> byName)
    {
        if (clones.Count == 0) return;
        foreach (var clone in instance.Spec.WithCopy.Select(clones.GetValueOrDefault).OfType<Clone>())
        {
            instance.RequiredClones.Add(clone);
            clone.Dependents.Add(instance);
        }

        foreach (var clone in instance.Spec.After.Select(clones.GetValueOrDefault).OfType<Clone>())
        {
            if (byName.TryGetValue(clone.Name, out var single) && single.Index < clone.Copies[0].Index) continue;
            instance.CloneDependencies.Add(clone);
            instance.Dependencies.RemoveAll(dependency => dependency == single);
        }

        var name = instance.Spec.ConfiguredName;
        if (instance.Spec.IsPrimaryRole || !clones.TryGetValue(name, out var own)) return;
        instance.EarlierForms.AddRange(own.Copies.Append(byName.GetValueOrDefault(name)).OfType<Instance>().Where(other =>
            other.Index > instance.Index && (instance.Clone is null || other.Clone is null || other.MayRunOn(instance.Spec.Only[0]))));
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
