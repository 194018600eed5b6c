using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Daemon.Keeper;

/// <summary>Tells from the group of an address which service its health check tests.</summary>
internal sealed class AddressGroups
{
    private readonly Dictionary<string, ResourceSpec> _byName;
    private readonly ILookup<string, ResourceSpec> _byHead;
    private readonly ILookup<string?, ResourceSpec> _ownCopies;

    public AddressGroups(IReadOnlyList<ResourceSpec> resources, NodeId self)
    {
        _byName = resources.ToDictionary(static spec => spec.Name);
        _byHead = resources.ToLookup(FindHead);
        _ownCopies = resources.Where(spec => spec.MayRunOn(self)).ToLookup(static spec => spec.CopyOf);
    }

    /// <summary>Returns true for a checked address that is alone in its group, so that its service should run on every node.</summary>
    public bool HasStandbyCheck(ResourceSpec resource) =>
        FindCheck(resource) is { Command: null } && resource is { With: null, WithCopy.Count: 0 } && _byHead[resource.Name].Count() == 1;

    /// <summary>Returns the systemd resources in the group of a checked address, and the copies that the group runs with.</summary>
    public List<string> ListUnits(ResourceSpec resource) => FindCheck(resource) is null ? [] :
    [
        .. _byHead[FindHead(resource)].SelectMany(member => member.WithCopy.SelectMany(clone => _ownCopies[clone]).Prepend(member))
            .Where(static spec => spec.Capabilities is ResourceDescriptor<SystemdSettings>).Select(static spec => spec.Name).Distinct(),
    ];

    private static HealthSettings? FindCheck(ResourceSpec resource) =>
        resource.Capabilities.IsAddress ? HealthCheckChange.Read(resource.Settings) : null;

    /// <summary>Constraints have no cycles.</summary>
    private string FindHead(ResourceSpec resource) =>
        _byName.GetValueOrDefault(resource.With ?? "") is { } leader ? FindHead(leader) : resource.Name;
}
