using Membership.Client;
using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>The equivalent of one line in heartbeat's haresources: a root resource and all resources colocated with it.</summary>
/// <param name="First">The root resource, whose placement the other members follow.</param>
/// <param name="Members">All resources in the group, including the root.</param>
internal sealed record ResourceGroup(ResourceStatus First, IReadOnlyList<ResourceStatus> Members)
{
    /// <summary>Groups the cluster's resources by colocation, in configuration order.</summary>
    public static IReadOnlyList<ResourceGroup> Of(ResourceTable table)
    {
        var byName = table.Resources.ToDictionary(static resource => resource.Name);
        return [.. table.Resources.GroupBy(FirstOf).Select(static group => new ResourceGroup(group.Key, [.. group]))];

        ResourceStatus FirstOf(ResourceStatus resource)
        {
            while (byName.TryGetValue(resource.With, out var with))
                resource = with;
            return resource;
        }
    }

    /// <summary>Returns whether the node is the group's first preference. A group without a preference is foreign on every node.</summary>
    public bool IsAtHomeOn(uint node) => First.Prefer.FirstOrDefault() == node;

    /// <summary>Returns the <c>cl_status rscstatus</c> value for a node: none, local, foreign, all or transition.</summary>
    public static string HeldBy(uint node, ResourceTable table)
    {
        var groups = Of(table);
        if (groups.Count == 0)
            return "none";
        var here = groups.Where(group => group.First.Owner == node || group.First.Wanted == node).ToList();
        if (!table.Quorate || here.SelectMany(static group => group.Members).Any(static resource => !Settling.IsSettled(resource)))
            return "transition";   // Without quorum the table is stale: this node's resources are stopping or have stopped.
        here.RemoveAll(group => group.First.Owner != node);
        if (here.Count == 0)
            return "none";
        var local = here.Count(group => group.IsAtHomeOn(node));
        if (here.Count == groups.Count(static group => group.First.Owner != 0) || (local > 0 && local < here.Count))
            return "all";
        return local > 0 ? "local" : "foreign";
    }
}
