using System.Net;
using System.Text.Json.Nodes;
using Membership.Failover;

namespace Membership.Configuration;

/// <summary>Checks the resources with roles, before they are expanded into their copies.</summary>
public static class ReplicationValidator
{
    private const int CopiesMax = Settings.ConfigurationLimits.RoleCopiesMax;

    /// <summary>Returns true for heartbeat's DRBD script in a resource that both partitions of a pair may run.</summary>
    public static bool PromotesDrbdInBothPartitions(ResourceSpec spec) =>
        spec is { ServesBothPartitions: true, Type: "script" }
        && Path.GetFileName(JsonNode.Parse(spec.Settings)?["script"]?.GetValue<string>()) == "drbddisk";

    public static void Check(
        IReadOnlyList<(ResourceSpec Spec, YamlMapBinder Map)> resources, IReadOnlyList<NodeConfiguration> nodes, bool isPair)
    {
        foreach (var (spec, map) in resources)
        {
            if (PromotesDrbdInBothPartitions(spec))
                map.AddWarning(
                    "split",
                    "is serve-both, so a network partition promotes DRBD on both nodes and splits the data. Replace the script by type: drbd.");
            if (spec.WithSecondary is { } followed) CheckWithSecondary(resources.First(other => other.Spec.Name == followed).Spec, map);
            if (spec.Replication is not { } replication) continue;
            CheckCopies(spec, replication, map);
            if (spec.Type == "postgresql") CheckListen(spec, map, resources.Select(static each => each.Spec));
            if (spec.ServesBothPartitions) map.AddError("split", "would allow two primaries, which split the data. Delete it.");
            if (spec is { Type: "drbd", Exclusive: false })
                map.AddError("exclusive", "is false, but DRBD cannot be promoted while its old primary may be running. Delete the line.");
            if (isPair && spec.Capabilities.KeepsInSyncSet && nodes.Any(static node => node.FencingLevels.Count == 0))
                map.AddWarning(
                    "copies",
                    "are on a pair without a witness and without fence devices on both nodes. If either node is lost, even the secondary, "
                    + "writes stop until you run mbr node confirm-down. Add a witness or fence devices.");
            if (resources.FirstOrDefault(other => other.Spec.Name != spec.Name && SharesData(spec, other.Spec)).Spec is { } same)
                map.AddError(GetDataKey(spec), $"is also used by {same.Name} on the same node. Give each resource its own.");
        }
    }

    private static void CheckListen(ResourceSpec database, YamlMapBinder map, IEnumerable<ResourceSpec> resources)
    {
        var addresses = (map.Find("listen") as YamlScalar)?.Text.Split(',', StringSplitOptions.TrimEntries) ?? ["*"];
        if (addresses.Any(static each => each is "*" or "0.0.0.0" or "::")) return;
        if (addresses.All(static each => each == "localhost" || (IPAddress.TryParse(each, out var ip) && IPAddress.IsLoopback(ip))))
            map.AddWarning("listen", "has only loopback addresses, so the other copies cannot replicate. Delete the line.");
        else if (resources.FirstOrDefault(each => each.Type == "ip" && (each.With ?? each.WithSecondary) == database.Name) is { } address)
            map.AddWarning(
                "listen",
                $"is a list of addresses, but PostgreSQL starts before {address.Name} is on its node, and then refuses that address's "
                + "clients. Delete the line, or list the address and set the sysctl ip_nonlocal_bind on the nodes.");
    }

    private static void CheckWithSecondary(ResourceSpec followed, YamlMapBinder map)
    {
        if (followed.Type != "postgresql" || map.Find("with_secondary") is YamlList { Items.Count: > 1 })
            map.AddError("with_secondary", "must name one resource of type postgresql, whose secondaries answer queries.");
        foreach (var key in ((string[])["with", "copies"]).Where(key => map.Find(key) is not null))
            map.AddError(key, "conflicts with with_secondary, which chooses the node. Delete one of them.");
    }

    private static void CheckCopies(ResourceSpec spec, ReplicationSpec replication, YamlMapBinder map)
    {
        if (spec.Type == "drbd" ? spec.Only.Count != 2 : spec.Only.Count is < 2 or > CopiesMax)
            map.AddError(
                "copies",
                $"names {Plural.Format(spec.Only.Count, "node")}, but must name {(spec.Type == "drbd" ? "exactly 2" : $"2 to {CopiesMax}")}. "
                + "Example: copies: [n1, n2].");
        else if (replication.Async.Except(spec.Only).Any())
            map.AddError("async", "lists a node that has no copy. Add the node to copies, or remove it here.");
        else if (spec.Only.Count - replication.Async.Count < replication.MinInSync)
            map.AddError("async", $"leaves fewer than {replication.MinInSync} copies that can be in sync. Remove a node from it.");
    }

    private static string GetDataKey(ResourceSpec spec) => spec.Type == "drbd" ? "resource" : "data";

    private static bool SharesData(ResourceSpec spec, ResourceSpec other) =>
        spec.Capabilities.KeepsInSyncSet && spec.Type == other.Type && spec.Only.Intersect(other.Only).Any()
        && JsonNode.DeepEquals(JsonNode.Parse(spec.Settings)?[GetDataKey(spec)], JsonNode.Parse(other.Settings)?[GetDataKey(spec)]);
}
