using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>The equivalent of one line in heartbeat's haresources: a root resource and all resources colocated with it.</summary>
/// <param name="Root">The root resource, whose placement the other members follow.</param>
/// <param name="Members">All resources in the group, including the root.</param>
internal sealed record ResourceGroup(ResourceStatus Root, IReadOnlyList<ResourceStatus> Members)
{
    /// <summary>Groups the resources by colocation, in configuration order. Copies never move, so they are in no group.</summary>
    public static IReadOnlyList<ResourceGroup> FromTable(ResourceTable table) =>
    [
        .. table.Resources.Where(static resource => resource.CopyOf.Length == 0)
            .GroupBy(resource => ResourceTableReader.FindGroupHead(table, resource))
            .Select(static group => new ResourceGroup(group.Key, [.. group])),
    ];

    /// <summary>Returns whether the node is the group's first preference. A group without a preference is foreign on every node.</summary>
    public bool IsFirstPreference(uint node) => Root.Prefer.FirstOrDefault() == node;

    /// <summary>Returns the <c>cl_status rscstatus</c> value for a node: none, local, foreign, all or transition.</summary>
    public static string GetRscStatus(uint node, ResourceTable table)
    {
        var groups = FromTable(table);
        if (groups.Count == 0)
            return "none";
        var groupsOnNode = groups.Where(group => group.Root.Owner == node || group.Root.Wanted == node).ToList();
        if (!table.Quorate
            || groupsOnNode.SelectMany(static group => group.Members).Any(static resource => !ResourceConvergence.IsSettled(resource)))
            return "transition";   // Without quorum the table is stale: this node's resources are stopping or have stopped.
        groupsOnNode.RemoveAll(group => group.Root.Owner != node);
        if (groupsOnNode.Count == 0)
            return "none";
        var local = groupsOnNode.Count(group => group.IsFirstPreference(node));
        if (groupsOnNode.Count == groups.Count(static group => group.Root.Owner != 0) || (local > 0 && local < groupsOnNode.Count))
            return "all";
        return local > 0 ? "local" : "foreign";
    }
}
