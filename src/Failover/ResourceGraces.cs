using Membership.Replication;

namespace Membership.Failover;

/// <summary>Tells from a configuration which resources need their own grace, and what those graces cost.</summary>
public sealed class ResourceGraces(IReadOnlyList<ResourceSpec> resources)
{
    private readonly Dictionary<string, string?> _leaders = resources.ToDictionary(static spec => spec.Name, static spec => spec.With);

    /// <summary>The groups of resources that run with each other, except those that an exclusive member keeps running.</summary>
    private IEnumerable<IEnumerable<ResourceSpec>> OrdinaryGroups => resources.GroupBy(spec => FindHead(spec.Name))
        .Where(static group => !group.Any(static spec => spec is { Exclusive: true, Capabilities.RunsInClient: false }));

    /// <summary>Returns the resources that are stopped by force when the lease expires, and that a grace would keep running.</summary>
    public IEnumerable<string> ListUnprotected() =>
        from members in OrdinaryGroups
        from spec in members
        where spec is { CanHaveGrace: true, Grace: null } && (spec.MustNotFreeze || !spec.Capabilities.CanFreeze)
        select spec.Name;

    /// <summary>For each member of a group with a grace, returns the shortest grace and the delay that a failover gets.</summary>
    public Dictionary<string, (TimeSpan Grace, TimeSpan Delay)> ListProtected() =>
        (from members in OrdinaryGroups
         let graces = members.Where(static spec => spec.CanHaveGrace).Select(static spec => spec.Grace).OfType<TimeSpan>().ToList()
         where graces.Count > 0
         from spec in members
         select (spec.Name, (graces.Min(), ReplicationOptions.GetLeaseExpiryWait(graces.Max())))).ToDictionary();

    private string FindHead(string name) => _leaders.GetValueOrDefault(name) is { } leader ? FindHead(leader) : name;
}
