using Membership.Failover;

namespace Membership.Configuration;

/// <summary>Checks the resources with roles, before they are expanded into their copies.</summary>
internal static class ReplicationValidator
{
    private const int CopiesMax = Settings.ConfigurationLimits.RoleCopiesMax;

    public static void Check(
        IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> resources, IReadOnlyList<NodeConfiguration> nodes, bool isPair)
    {
        foreach (var (spec, map) in resources)
        {
            if (spec.WithSecondary is { } followed) CheckWithSecondary(resources.First(other => other.Spec.Name == followed).Spec, map);
            if (spec.Replication is not { } replication) continue;
            CheckCopies(spec, replication, map);
            if (spec.ServesBothPartitions) map.AddError("split", "would allow two primaries, which split the data. Delete it.");
            if (isPair && spec.Capabilities.KeepsInSyncSet && nodes.Any(static node => node.FencingLevels.Count == 0))
                map.AddWarning(
                    WarningKind.FenceMissing, "copies",
                    "are on a pair without a witness and without fence devices on both nodes. If either node is lost, even the secondary, "
                    + "writes stop until you run mbr node confirm-down. Add a witness or fence devices.");
        }
    }

    /// <summary>Reports a resource whose data another resource of its type uses on the same node.</summary>
    /// <param name="key">The key that names the data.</param>
    internal static void CheckOwnData<TSettings>(
        ResourceSpec spec, YamlMapBinder map, ResourceList resources, string key, Func<TSettings, string> getData)
        where TSettings : class
    {
        var data = FindData(spec);
        if (resources.Items.Select(static each => each.Spec)
            .FirstOrDefault(other => other.Name != spec.Name && spec.Only.Intersect(other.Only).Any() && FindData(other) == data)
            is { } same)
            map.AddError(key, $"is also used by {same.Name} on the same node. Give each resource its own.");

        string? FindData(ResourceSpec resource) => resource.FindSettings<TSettings>() is { } settings ? getData(settings) : null;
    }

    private static void CheckWithSecondary(ResourceSpec followed, YamlMapBinder map)
    {
        if (!followed.Capabilities.HasReadableSecondaries || map.Find("with_secondary") is YamlList { Items.Count: > 1 })
            map.AddError("with_secondary", "must name one resource of type postgresql, whose secondaries answer queries.");
        foreach (var key in ((string[])["with", "same_node_as", "copies"]).Where(key => map.Find(key) is not null))
            map.AddError(key, "conflicts with with_secondary, which chooses the node. Delete one of them.");
    }

    private static void CheckCopies(ResourceSpec spec, ReplicationSpec replication, YamlMapBinder map)
    {
        var isPair = spec.Capabilities.IsMirroredPair;
        if (isPair ? spec.Only.Count != 2 : spec.Only.Count is < 2 or > CopiesMax)
            map.AddError(
                "copies",
                $"names {Plural.Format(spec.Only.Count, "node")}, but must name {(isPair ? "exactly 2" : $"2 to {CopiesMax}")}. "
                + "Example: copies: [n1, n2].");
        else if (replication.Async.Except(spec.Only).Any())
            map.AddError("async", "lists a node that has no copy. Add the node to copies, or remove it here.");
        else if (spec.Only.Count - replication.Async.Count < replication.MinInSync)
            map.AddError("async", $"leaves fewer than {replication.MinInSync} copies that can be in sync. Remove a node from it.");
    }
}
