using Membership.Configuration;
using Membership.V1;

namespace Membership.Cli.Backup;

/// <summary>Extracts the operator commands that a backup keeps from the resource table.</summary>
internal static class CommandCollector
{
    public static SavedCommands Collect(ResourceTable table) => new(
        [
            .. from resource in table.Resources
               let movedTo = table.Nodes.FirstOrDefault(node => node.Node == resource.MovedTo)?.Name
               select new SavedResource(resource.Name, resource.Stopped, resource.Held, movedTo, CollectServers(resource.Balancer)),
        ],
        [.. from node in table.Nodes where node.Standby select node.Name]);

    private static SavedServer[] CollectServers(BalancerStatus? balancer) =>
    [
        .. from server in balancer?.Servers ?? []
           let weight = server.Weight == server.ConfiguredWeight ? null : (ushort?)server.Weight
           where server.Mode != BalancerServerMode.Enabled || weight is not null
           select new SavedServer(
               server.Name, server.Mode == BalancerServerMode.Drained, server.Mode == BalancerServerMode.Disabled, weight),
    ];
}
