using System.Globalization;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Configuration;

/// <content>Parses the keys that all resources share. Each type has a <see cref="ResourceReader"/> for its own keys.</content>
public sealed partial class ConfigurationReader
{
    private const int ResourceNameLengthMax = 64;

    private readonly ResourceTypeSelector _types = new();

    // The line on which each resource name first appears, for reporting duplicates.
    private readonly Dictionary<string, int> _seenResourceNames = new(StringComparer.Ordinal);

    private List<ResourceSpec> ReadResources(
        YamlMapBinder file, List<NodeConfiguration> nodes, QuorumConfiguration quorum, TimingConfiguration timing,
        out ServiceProtection protection)
    {
        const string Remedy =
            "Use a list with one entry per resource, such as - { name: web-ip, type: ip, address: 10.0.0.100/24 }, or delete the line.";
        var items = file.ReadList("resources", Remedy);
        if (items.Count > ConfigurationLimits.ResourcesMax)
            file.AddError(
                "resources",
                $"has {items.Count} entries, above the maximum of {ConfigurationLimits.ResourcesMax}. "
                + $"Combine related services into one resource.");

        List<(string Name, YamlMapBinder Map)> named = [];   // read all names first, because a resource may refer to a later one
        for (var i = 0; i < Math.Min(items.Count, ConfigurationLimits.ResourcesMax); i++)
        {
            if (file.ReadSection(items[i], $"resources[{i}]", Remedy, ResourceKeys.Common, ResourceTypeSelector.AllKeys) is { } map)
                named.Add((ReadResourceName(map), map));
        }
        List<(ResourceSpec Spec, YamlMapBinder Map)> resources =
            [.. named.Select(each => (ReadResource(each.Name, each.Map, nodes, quorum), each.Map))];
        new ResourceConstraintValidator(resources, nodes, _errors).Check();
        _types.Complete(new ResourceList(resources, (file.Find("cluster") as YamlScalar)?.Text ?? "", timing));
        protection = new ServiceProtector(resources, nodes, quorum.Mode).Apply();
        foreach (var (spec, map) in resources.Where(static each => each.Spec.CopyOf is null))
        {
            CheckSplitBrainPolicy(map, spec, quorum);
            WarnOfUnfencedNodes(map, spec, nodes, quorum);
        }

        foreach (var (spec, map) in resources.Where(static each => each.Spec.Grace is not null))
        {
            if (timing.Grace == TimeSpan.Zero) map.AddWarning(WarningKind.NoEffect, "grace", "has no effect while timing.grace is 0s.");
            else if (!spec.CanHaveGrace)
                map.AddWarning(
                    WarningKind.NoEffect, "grace",
                    "has no effect on addresses, balancers, consumers, exclusive resources and those with copies.");
        }

        ReplicationValidator.Check(resources, nodes, quorum.Mode == QuorumMode.TwoNode);
        return new CloneExpander(resources, nodes).Expand(file);
    }

    private string ReadResourceName(YamlMapBinder map)
    {
        const string Form = "1 to 64 letters, digits, dots, dashes or underscores";
        const string Remedy = "Give the resource a name, such as name: web-ip.";
        map.Require("name", Remedy);
        if (map.ReadString("name", Form, Remedy) is not { } name) return "";
        var isName = name.Length is >= 1 and <= ResourceNameLengthMax
            && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');
        if (!isName) map.AddError("name", $"is {Printable.Quote(name)}, but must be {Form}. {Remedy}");
        else if (!_seenResourceNames.TryAdd(name, map.LocationOf("name").Line))
            map.AddError(
                "name",
                $"is {name}, which the resource on line {_seenResourceNames[name]} already uses. Give each resource a unique name.");
        return name;
    }

    private ResourceSpec ReadResource(string name, YamlMapBinder map, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        var reader = _types.Select(map);
        var (type, settings) = (reader?.Keys.Name ?? "", reader?.ReadSettings(map, nodes) ?? "{}");
        var (only, onlyAttributes) = map.Find("only") is YamlMap
            ? NodeAttributeReader.ReadOnly(_errors, map, nodes)
            : (ReadNodeNames(map, "only", nodes), null);
        var replication = reader?.HasRoles(map) == true ? ReadReplication(map, nodes) : null;
        var hasCopies = map.Find("copies") is not null;
        var isClone = hasCopies && replication is null;
        var (failback, failbackAfter) = ReadFailback(map);
        var isExclusive = map.ReadBool(
            "exclusive",
            (ResourceDescriptor.Named(type).IsExclusiveByDefault && !isClone)
            || (replication is not null && quorum.Mode == QuorumMode.TwoNode));
        var allowed = hasCopies ? ReadCopyNodes(map, nodes, only) : only;
        var withSecondary = ReadResourceReferences(map, "with_secondary", name).FirstOrDefault();
        var (with, sameNodeAs) = (ReadColocation(map, "with", name), ReadColocation(map, "same_node_as", name));
        if (with is not null && sameNodeAs is not null) map.AddError("same_node_as", "conflicts with the key with. Delete one of them.");
        if (sameNodeAs is not null && map.Find("after") is not null)
            map.AddError("same_node_as", "conflicts with the key after, because a set starts and stops together. Use with instead.");
        var stopTimeout = map.ReadDuration("stop_timeout");
        var resource = new ResourceSpec(name, type, settings)
        {
            Prefer = ReadPreferredNodes(map, nodes, isClone ? only : allowed),
            Only = [.. allowed.Order()],
            Replication = hasCopies ? replication : null,
            OnlyAttributes = onlyAttributes,
            CopyOf = isClone ? name : null,
            WithCopy = withSecondary is null
                ? ReadResourceReferences(map, "with_copy", name)
                : [.. ReadResourceReferences(map, "with_copy", name).Where(each => each != withSecondary), withSecondary],
            WithSecondary = withSecondary,
            Parameters = reader?.ReadParameters(map),
            Needs = NodeAttributeReader.ReadNeeds(_errors, map, nodes),
            With = with ?? sameNodeAs,
            IsIndependent = with is null && sameNodeAs is not null,
            FailsAlone = !map.ReadFlag("critical"),
            After = ReadResourceReferences(map, "after", name),
            ApartFrom = ReadResourceReferences(map, "apart_from", name),
            Failback = failback,
            FailbackAfter = failbackAfter,
            Restarts = (int)map.ReadNumber("restarts"),
            StopTimeout = stopTimeout,
            PinsDefaultStopTimeout = stopTimeout == ResourceSpec.StopTimeoutDefault && map.Find("stop_timeout") is not null,
            Probes = ProbeReader.Read(map, nodes),
            Exclusive = isExclusive,
            MustNotFreeze = !map.ReadFlag("freeze"),
            Grace = map.Find("grace") is null ? null : map.ReadDuration("grace", TimeSpan.Zero),
            ServesBothPartitions = map.ReadWord("split") == "serve-both",
            FencesOnStopFailure = map.ReadWord("on_stop_failure", isExclusive ? "fence" : "block") == "fence",
        };
        if (resource is { Capabilities.IsAddress: true, Restarts: ResourceSpec.RestartsDefault } && map.Find("restarts") is not null)
            resource = resource with { PinsDefaultRestarts = true };
        if (resource is { FailsAlone: true, With: null })
            map.AddWarning(WarningKind.NoEffect, "critical", "has no effect without with: there is no group to move.");
        return resource;
    }

    private static ReplicationSpec ReadReplication(YamlMapBinder map, List<NodeConfiguration> nodes)
    {
        map.Require("copies", "List the nodes that have a copy of the data, such as copies: [n1, n2].");
        return new ReplicationSpec
        {
            MinInSync = map.Declares("min_in_sync") ? (int)map.ReadNumber("min_in_sync") : 1,
            Async = map.Find("async") is YamlList { Items.Count: 0 } ? [] : [.. ReadNodeNames(map, "async", nodes).Order()],
        };
    }

    private static List<NodeId> ReadCopyNodes(YamlMapBinder map, List<NodeConfiguration> nodes, List<NodeId> only)
    {
        if (map.Find("copies") is YamlList { Items.Count: > 0 })
        {
            if (map.Find("only") is not null) map.AddError("only", "conflicts with the list under copies. Delete it, or set copies: all.");
            return ReadNodeNames(map, "copies", nodes);
        }

        if (map.Find("copies") is not YamlScalar { Text: "all" })
            map.AddError("copies", "must be all or a list of nodes, not a count. Example: copies: [n1, n2].");
        return only.Count > 0 ? only : nodes.ConvertAll(static node => node.Id);
    }

    private void CheckSplitBrainPolicy(YamlMapBinder map, ResourceSpec resource, QuorumConfiguration quorum)
    {
        if (resource is { ServesBothPartitions: true, Exclusive: true })
            map.AddError(
                "split",
                "is serve-both, which conflicts with exclusive: an exclusive resource must never run on two nodes. Delete one of them.");
        // With a witness there is no warning: the key may remain from when the two-node cluster had no witness, and the witness now
        // decides.
        else if (resource.ServesBothPartitions && quorum is { Mode: not QuorumMode.TwoNode, Witness: null })
            map.AddWarning(WarningKind.NoEffect, "split", "has no effect: both partitions can have quorum only in quorum.mode two-node.");
        if (quorum.Mode == QuorumMode.TwoNode && !resource.Exclusive && map.Find("split") is null
            && map.Find("exclusive") is null or YamlScalar { Flag: false })
            _errors.Add(
                map.LocationOf("exclusive"), map.Path,
                "is not exclusive, so in quorum.mode two-node both nodes would run it during a network partition (split brain). "
                + "Set mode: majority and add either a witness with algorithm ffsplit or a third node, or accept the risk with split: "
                + "serve-both.");
    }

    private static (Failback When, TimeSpan After) ReadFailback(YamlMapBinder map)
    {
        const string Form = "never, always or after DURATION";
        const string Remedy = "Example: failback: after 10m.";
        const string After = "after ";
        if (map.ReadString("failback", Form, Remedy) is not { } text) return (Failback.Never, TimeSpan.Zero);
        if (text is not "never" && map.Find("prefer") is null)
            map.AddWarning(WarningKind.NoEffect, "failback", "has no effect without prefer: there is no preferred node to fail back to.");
        if (text is "never") return (Failback.Never, TimeSpan.Zero);
        if (text is "always") return (Failback.Always, TimeSpan.Zero);
        var (min, max) = (TimeSpan.FromSeconds(1), TimeSpan.FromHours(24));
        if (!text.StartsWith(After, StringComparison.Ordinal) || !Units.TryParseDuration(text[After.Length..].Trim(), out var time))
            map.AddError("failback", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        else if (time < min || time > max)
            map.AddError("failback", $"is {Printable.Quote(text)}, but the duration must be 1s to 24h. {Remedy}");
        else return (Failback.After, time);
        return (Failback.Never, TimeSpan.Zero);
    }

    private static List<NodeId> ReadPreferredNodes(YamlMapBinder map, List<NodeConfiguration> nodes, List<NodeId> only)
    {
        var prefer = ReadNodeNames(map, "prefer", nodes);
        var excluded = only.Count == 0 ? [] : prefer.Except(only).ToList();
        if (excluded.Count > 0)
            map.AddError(
                "prefer",
                $"lists {FormatNodeNames(excluded, nodes)}, which the key only excludes. Add the node to only, or remove it from prefer.");
        return prefer;
    }

    internal static string FormatNodeNames(IEnumerable<NodeId> chosen, IReadOnlyList<NodeConfiguration> nodes) =>
        string.Join(", ", chosen.Select(id => nodes.First(node => node.Id == id).Name));

    internal static List<NodeId> ReadNodeNames(YamlMapBinder map, string key, IReadOnlyList<NodeConfiguration> nodes)
    {
        List<NodeId> chosen = [];
        if (nodes.Count == 0) return chosen;   // already reported as an error in the nodes section
        foreach (var (text, at, path) in map.ReadStringOrStrings(
            key, "the name or id of a node", $"Example: {key}: [{Printable.Escape(nodes[0].Name)}]."))
        {
            if (FindNode(nodes, text) is not { } node)
                map.Errors.Add(
                    at, path,
                    () => $"is {Printable.Quote(text)}, which is not a configured node. "
                        + $"{SuggestNearest(text, nodes.Select(each => each.Name), "Use a name from the nodes section.")}");
            else if (chosen.Contains(node.Id))
                map.Errors.Add(at, path, () => $"is {text}, which is already in the list. Delete the duplicate.");
            else chosen.Add(node.Id);
        }
        if (map.Find(key) is YamlList { Items.Count: 0 })
            map.AddError(key, "is an empty list. List node names, or delete the line to allow all nodes.");
        return chosen;
    }

    private static NodeConfiguration? FindNode(IReadOnlyList<NodeConfiguration> nodes, string text) =>
        nodes.FirstOrDefault(node => node.Name == text)
        ?? (ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
            ? nodes.FirstOrDefault(node => node.Id.Value == id)
            : null);

    private string? ReadColocation(YamlMapBinder map, string key, string self)
    {
        if (map.Find(key) is not YamlList) return ReadResourceReferences(map, key, self).FirstOrDefault();
        var remedy = key == "with" ? "chain them: each one names the next" : "let each of them name the same virtual IP";
        map.AddError(key, $"is a list, but must be a single resource name. To colocate several resources, {remedy}.");
        return null;
    }

    /// <summary>
    /// Parses a list of references to other resources. The result is sorted, so the order in the file makes no difference.
    /// </summary>
    private List<string> ReadResourceReferences(YamlMapBinder map, string key, string self)
    {
        const string Remedy = "Use a name from the resources section.";
        HashSet<string> others = new(StringComparer.Ordinal);
        foreach (var (name, at, path) in map.ReadStringOrStrings(key, "the name of a resource", Remedy))
        {
            if (!_seenResourceNames.ContainsKey(name))
                _errors.Add(
                    at, path,
                    () => $"is {Printable.Quote(name)}, which is not a configured resource. "
                        + $"{SuggestNearest(name, _seenResourceNames.Keys.Where(each => each != self), Remedy)}");
            else if (name == self)
                _errors.Add(at, path, () => $"is {name}, which is this resource itself. Refer to another resource, or delete the entry.");
            else if (!others.Add(name)) _errors.Add(at, path, () => $"is {name}, which is already in the list. Delete the duplicate.");
        }
        return [.. others.Order(StringComparer.Ordinal)];
    }

    private static string SuggestNearest(string word, IEnumerable<string> known, string remedy) =>
        SpellingSuggester.FindClosest(word, known) is { } nearest ? $"Did you mean {nearest}?" : remedy;
}
