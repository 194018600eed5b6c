using Membership.Replication;

namespace Membership.Failover;

/// <summary>Tells from a configuration which resources need their own grace, and what those graces cost.</summary>
public sealed class ResourceGraces(IReadOnlyList<ResourceSpec> resources)
{
    private readonly Dictionary<string, ResourceSpec> _byName = resources.ToDictionary(static spec => spec.Name);

    /// <summary>The groups of resources that run with each other, except those that an exclusive member keeps running.</summary>
    private IEnumerable<IEnumerable<ResourceSpec>> OrdinaryGroups => resources.GroupBy(spec => ListWithLeaders(spec).Last().Name)
        .Where(static group => !group.Any(static spec => spec is { Exclusive: true, Capabilities.RunsInClient: false }));

    /// <summary>Returns the resources that are stopped by force when the lease expires, and that a grace would keep running.</summary>
    public IEnumerable<string> ListUnprotected() =>
        from members in OrdinaryGroups from spec in members where IsUnprotected(spec) select spec.Name;

    /// <summary>For each member of a group with a grace, returns the shortest grace and the delay that a failover gets.</summary>
    public Dictionary<string, (TimeSpan Grace, TimeSpan Delay)> ListProtected() =>
        (from members in OrdinaryGroups
         let graces = members.Where(HasEffectiveGrace).Select(static spec => spec.Grace).OfType<TimeSpan>().ToList()
         where graces.Count > 0
         from spec in members
         where HasEffectiveGrace(spec) || !members.Any(static each => each.FailsOverAfterGrace)
         select (spec.Name, (graces.Min(), ReplicationOptions.GetLeaseExpiryWait(graces.Max())))).ToDictionary();

    private static bool IsUnprotected(ResourceSpec spec) =>
        spec is { CanHaveGrace: true, Grace: null } && (spec.MustNotFreeze || !spec.Capabilities.CanFreeze);

    private bool HasEffectiveGrace(ResourceSpec spec) =>
        spec is { CanHaveGrace: true, Grace: not null } && !ListWithLeaders(spec).Any(IsUnprotected);

    private IEnumerable<ResourceSpec> ListWithLeaders(ResourceSpec spec) =>
        spec.With is { } name && _byName.TryGetValue(name, out var leader) ? ListWithLeaders(leader).Prepend(spec) : [spec];
}
