using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>The safety properties. They are judged by what really runs on the hosts.</summary>
internal static class Invariants
{
    /// <summary>Unmanaged copies are checked at the grant, because nothing can stop an operator who starts one after it.</summary>
    public static string? CheckGrant(World world, int node)
    {
        var host = world.Hosts[node];
        if (host.HasDeparted && host.TableVersion.Table.Nodes.Departures.ContainsKey(NodeSets.Id(node)))
            return $"n{node + 1} gets a grant after its departure";
        if (host.Session == 0) return $"n{node + 1} gets a grant although no keeper has answered its daemon";
        if (world.GetDefinition(host.TableVersion.IsReloaded) is not { } definition) return null;
        for (var other = 0; other < world.Hosts.Length; other++)
        {
            if (other == node) continue;
            var peer = world.Hosts[other];
            if (IsExclusive(world, definition) && peer.Copies[definition.Service] == Copy.Covered
                && definition.Traits.MayRunOn(NodeSets.Id(other)))
                return $"n{node + 1} gets an exclusive grant while an unmanaged copy runs on n{other + 1}";
            if (definition.Traits.ServesBothPartitions && host.View.Has(other) && peer is { Renews: true, Outbox: [] }
                && HoldsUnderLease(peer, definition))
                return $"n{node + 1} gets a grant while n{other + 1} holds the instance in the same view";
        }

        return null;
    }

    public static string? CheckStart(World world, int node, Definition definition, in Grant grant)
    {
        for (var other = 0; other < world.Hosts.Length; other++)
        {
            if (other == node) continue;
            var host = world.Hosts[other];
            if (grant.IsExclusiveInKeeper && IsExclusive(world, definition) && host.Copies[definition.Service] == Copy.Managed)
                return $"n{node + 1} starts an exclusive instance while it runs on n{other + 1}";
            if (HoldsUnderLease(host, definition) && !(definition.Traits.ServesBothPartitions && world.Scenario.Mode == QuorumMode.TwoNode))
                return $"n{node + 1} starts an instance while n{other + 1} holds it under a valid lease";
        }

        return null;
    }

    private static bool HoldsUnderLease(Host host, Definition definition) =>
        host.Holdings[definition.Instance] is { Exists: true, HasLeaseEnded: false };

    /// <summary>The guarantee ends as soon as the configuration files give it up, even for a table that has not learned of that.</summary>
    private static bool IsExclusive(World world, Definition definition) =>
        definition.Traits.IsExclusive && world.Configured is { Traits.IsExclusive: true };
}
