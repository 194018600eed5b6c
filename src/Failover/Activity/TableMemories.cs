using Membership.Links;

namespace Membership.Failover.Activity;

/// <summary>Extracts what a member reports from its own table, in case a view adopts a table that does not know it.</summary>
internal static class TableMemories
{
    /// <summary>Returns the exclusive instances for which the node has a grant or a lost grant.</summary>
    public static IReadOnlyList<string> GetGrantedTo(ActivityTable table, NodeId node) =>
    [
        .. from instance in table.Instances
           where ActivityCodec.GetDurableGrants(table.Nodes, instance).Any(doubt => doubt.Node == node && IsExclusive(instance, doubt))
           select instance.Name,
    ];

    public static TableMemory Collect(ActivityTable table)
    {
        SortedDictionary<NodeId, (List<string> Granted, List<string> Unmanaged)> claims = [];
        foreach (var instance in table.Instances)
        {
            foreach (var doubt in ActivityCodec.GetDurableGrants(table.Nodes, instance).Where(doubt => IsExclusive(instance, doubt)))
                ClaimsOf(doubt.Node).Granted.Add(instance.Name);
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

    private static bool IsExclusive(InstanceActivity instance, in Doubt doubt) => instance.Traits.IsExclusive || doubt.IsExclusiveInKeeper;
}
