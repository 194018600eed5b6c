using System.Globalization;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Configuration;

/// <summary>Parses node attributes (<c>has</c>), and the keys of a resource that refer to them (<c>only</c>, <c>needs</c>).</summary>
internal static class NodeAttributeReader
{
    private const int NeedsMax = 8;

    /// <summary>Parses <c>has</c>. OCF agents can read these attributes too, so they have the limits of transient attributes.</summary>
    public static SortedDictionary<string, string> ReadAttributes(ConfigurationErrorList errors, YamlMapBinder node)
    {
        const string Remedy = "Example: has: { rack: a, memory: 32 }.";
        SortedDictionary<string, string> attributes = new(StringComparer.Ordinal);
        foreach (var (name, value, path) in ReadEntries(errors, node, "has", TransientAttributeLimits.CountMax, Remedy))
        {
            if (node.ReadScalar(value, path, "a word or a number", Remedy) is not { } text) continue;
            if (TransientAttributeLimits.IsValidValue(text)) attributes[name] = text;
            else
                errors.Add(
                    value, path,
                    $"is {Printable.Quote(text)}, but must have at most {TransientAttributeLimits.BytesMax} bytes, and no quotes, "
                    + "backslashes, $ or control characters.");
        }

        return attributes;
    }

    /// <summary>Parses <c>only</c> as a map. Returns the nodes that have all its attributes, and the map as text.</summary>
    public static (List<NodeId> Nodes, string Text) ReadOnly(
        ConfigurationErrorList errors, YamlMapBinder resource, IReadOnlyList<NodeConfiguration> nodes)
    {
        const string Remedy = "Example: only: { rack: a } or only: { rack: [a, b] }.";
        var errorsBefore = errors.Errors.Count;
        SortedDictionary<string, string[]> wanted = new(StringComparer.Ordinal);
        foreach (var (name, value, path) in ReadEntries(errors, resource, "only", TransientAttributeLimits.CountMax, Remedy))
        {
            var items = value is YamlList list ? list.Items : [value];
            wanted[name] = [.. items.Select(item => resource.ReadScalar(item, path, "an attribute value", Remedy)).OfType<string>()];
            CheckExists(errors, nodes, name, value, path);
        }

        var text = string.Join(", ", wanted.Select(static each => $"{each.Key}: {string.Join(" or ", each.Value)}"));
        var matching = nodes.Where(node => wanted.All(each => each.Value.Contains(node.Attributes.GetValueOrDefault(each.Key))));
        List<NodeId> ids = [.. matching.Select(static node => node.Id)];
        if (ids.Count == 0 && nodes.Count > 0 && errors.Errors.Count == errorsBefore)
            resource.AddError(
                "only", $"requires {Printable.Escape(text, 200)}, which no node has. Correct the value, or add it to has: of a node.");
        return (ids, text);
    }

    /// <summary>Parses <c>needs</c>, in the order of the names.</summary>
    public static List<CapacityNeed> ReadNeeds(
        ConfigurationErrorList errors, YamlMapBinder resource, IReadOnlyList<NodeConfiguration> nodes)
    {
        List<CapacityNeed> needs = [];
        foreach (var (name, value, path) in ReadEntries(errors, resource, "needs", NeedsMax, "Example: needs: { memory: 12 }."))
        {
            var amount = (uint)resource.ReadNumber(value, path, 0, uint.MaxValue, 0);
            if (!CheckExists(errors, nodes, name, value, path)) continue;
            var capacities = ReadCapacities(errors, nodes, name, value, path);
            if (capacities.Count > 0 && capacities.Values.Max() is var largest && amount > largest)
                errors.AddWarning(
                    WarningKind.CannotServe, value, path,
                    $"is {amount}, but no node has more than {largest}, so the resource cannot start.");
            if (amount > 0) needs.Add(new CapacityNeed(name, amount, capacities));
        }

        return [.. needs.OrderBy(static need => need.Name, StringComparer.Ordinal)];
    }

    private static Dictionary<NodeId, uint> ReadCapacities(
        ConfigurationErrorList errors, IReadOnlyList<NodeConfiguration> nodes, string name, YamlNode at, string path)
    {
        Dictionary<NodeId, uint> capacities = [];
        foreach (var node in nodes)
        {
            if (!node.Attributes.TryGetValue(name, out var text)) continue;
            if (uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var capacity)) capacities[node.Id] = capacity;
            else
                errors.Add(
                    at, path,
                    $"uses {name} as a capacity, but node {Printable.Escape(node.Name)} has the value {Printable.Quote(text)}. "
                    + $"Give it a whole number from 0 to {uint.MaxValue}, without a unit.");
        }

        return capacities;
    }

    private static bool CheckExists(
        ConfigurationErrorList errors, IReadOnlyList<NodeConfiguration> nodes, string name, YamlNode at, string path)
    {
        if (nodes.Count == 0 || nodes.Any(node => node.Attributes.ContainsKey(name))) return true;
        errors.Add(at, path, () =>
        {
            var nearest = SpellingSuggester.FindClosest(name, nodes.SelectMany(static node => node.Attributes.Keys).Distinct());
            return $"is not an attribute of any node. {(nearest is null ? "Add it to has: of the nodes." : $"Did you mean {nearest}?")}";
        });
        return false;
    }

    private static IEnumerable<(string Name, YamlNode Value, string Path)> ReadEntries(
        ConfigurationErrorList errors, YamlMapBinder map, string key, int countMax, string remedy)
    {
        var entries = map.ReadEntries(key, remedy);
        if (entries.Count > countMax) map.AddError(key, $"has {entries.Count} entries, above the maximum of {countMax}. Delete some.");
        if (map.Find(key) is YamlMap { Entries.Count: 0 }) map.AddError(key, $"is an empty map. Delete it. {remedy}");
        HashSet<string> seen = new(StringComparer.Ordinal);
        foreach (var (name, value) in entries.Take(countMax))
        {
            var path = $"{map.PathOf(key)}.{Printable.Escape(name.Text)}";
            if (!TransientAttributeLimits.IsValidName(name.Text))
                errors.Add(name, path, "is not a valid attribute name. Use letters, digits, dots, dashes and underscores.");
            else if (!seen.Add(name.Text)) errors.Add(name, path, "is defined twice. Delete one of them.");
            else yield return (name.Text, value, path);
        }
    }
}
