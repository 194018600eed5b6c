using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Daemon.Keeper;

/// <summary>Finds the file systems that a resource needs on one node, according to a configuration that need not be active yet.</summary>
internal sealed class ConfiguredMounts(IReadOnlyList<ResourceSpec> resources, NodeId node)
{
    private readonly Dictionary<string, ResourceSpec> _byName = resources.ToDictionary(static spec => spec.Name);
    private readonly ILookup<string?, ResourceSpec> _copies = resources.Where(spec => spec.MayRunOn(node)).ToLookup(spec => spec.CopyOf);

    /// <summary>The mount point of each <c>mount</c> resource, by name.</summary>
    private readonly Dictionary<string, string> _mountPoints = (
        from spec in resources
        let settings = spec.FindSettings<MountSettings>()
        where settings is not null
        select (spec.Name, settings.At)).ToDictionary();

    /// <summary>Returns the mount points on which a resource stands, directly or through others. An address uses no files.</summary>
    public IReadOnlyList<string> ListMountPoints(ResourceSpec resource)
    {
        if (_mountPoints.Count == 0 || resource.Capabilities.IsAddress) return [];
        HashSet<string> supports = [];
        for (Queue<ResourceSpec> pending = new([resource]); pending.TryDequeue(out var user);)
        {
            foreach (var support in ListSupports(user).Where(each => supports.Add(each.Name))) pending.Enqueue(support);
        }

        return [.. supports.Select(_mountPoints.GetValueOrDefault).OfType<string>().Order(StringComparer.Ordinal)];
    }

    /// <summary><c>after</c> counts only for a member of the same group that cannot stop while it is in use.</summary>
    private IEnumerable<ResourceSpec> ListSupports(ResourceSpec user) =>
        Find(user is { With: { } leader, IsIndependent: false } ? [leader] : [])
            .Concat(user.WithCopy.SelectMany(clone => _copies[clone]))
            .Concat(Find(user.After).Where(earlier => earlier.Capabilities.AwaitsStopAfterFailure && FindHead(earlier) == FindHead(user)));

    private IEnumerable<ResourceSpec> Find(IEnumerable<string> names) => names.Select(_byName.GetValueOrDefault).OfType<ResourceSpec>();

    /// <summary>Constraints have no cycles.</summary>
    private string FindHead(ResourceSpec spec) => _byName.GetValueOrDefault(spec.With ?? "") is { } leader ? FindHead(leader) : spec.Name;
}
