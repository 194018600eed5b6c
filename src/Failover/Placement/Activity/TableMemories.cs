using Membership.Links;

namespace Membership.Failover.Activity;

/// <summary>Extracts what a member reports from its own table, in case a view adopts a table that does not know it.</summary>
internal static class TableMemories
{
    /// <summary>Returns the instances for which the node has an exclusive or guarded grant, lost or not.</summary>
    public static IReadOnlyList<string> GetGrantedTo(ActivityTable table, NodeId node) =>
        [.. table.Instances.Where(instance => ListHolders(table, instance).Contains(node)).Select(static instance => instance.Name)];

    /// <summary>Returns the nodes with a grant or a lost grant that does not end with their lease.</summary>
    public static IEnumerable<NodeId> ListHolders(ActivityTable table, InstanceActivity instance) =>
        from doubt in ActivityCodec.GetDurableGrants(table.Nodes, instance)
        where instance.OutlastsLease(doubt)
        select doubt.Node;

    public static TableMemory Collect(ActivityTable table)
    {
        SortedDictionary<NodeId, (List<string> Granted, List<string> Unmanaged)> claims = [];
        foreach (var instance in table.Instances)
        {
            foreach (var node in ListHolders(table, instance)) ClaimsOf(node).Granted.Add(instance.Name);
            if (!instance.Traits.IsExclusive) continue;
            foreach (var node in instance.GetNodesInDoubt(DoubtCause.Unmanaged)) ClaimsOf(node).Unmanaged.Add(instance.Name);
        }

        return new TableMemory(
            table.Nodes.LastSharedEras.Values.DefaultIfEmpty().Max(),
            [.. claims.Select(static pair => new ActivityClaim(pair.Key, pair.Value.Granted, pair.Value.Unmanaged))])
        {
            HaveHadGrants = [.. table.Nodes.HaveHadGrants],
        };

        (List<string> Granted, List<string> Unmanaged) ClaimsOf(NodeId node) =>
            claims.TryGetValue(node, out var lists) ? lists : claims[node] = ([], []);
    }
}
