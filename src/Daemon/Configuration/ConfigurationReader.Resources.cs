using System.Globalization;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <content>The section <c>resources</c>: the words that all types share. What belongs to one type is read in <c>ConfigurationReader.ResourceTypes.cs</c>.</content>
internal sealed partial class ConfigurationReader
{
    /// <summary>More resources than this are refused.</summary>
    public const int ResourcesMax = 500;

    private const int ResourceNameMax = 64;
    private const int RestartsMax = 1000;

    private static readonly string[] ResourceWords =
    [
        "name", "type", "unit", "script", "arguments", "status", "monitor", "command", "directory", "environment", "check", "check_command", "check_timeout", "start_timeout", "address", "interface", "started", "stopped",
        "prefer", "only", "with", "after", "apart_from", "failback", "restarts", "stop_timeout", "probes", "exclusive", "split", "on_stop_failure",
    ];

    // In which line each name of a resource was first seen.
    private readonly Dictionary<string, int> _resources = new(StringComparer.Ordinal);

    private List<ResourceSpec> ReadResources(MapBinder file, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        const string Remedy = "Write a list with one line per resource, like - { name: web-ip, type: ip, address: 10.0.0.100/24 }, or delete the line.";
        var items = file.List("resources", Remedy);
        if (items.Count > ResourcesMax) file.Add("resources", $"is a list of {items.Count}, above {ResourcesMax} resources. Start what belongs together from one resource.");

        List<(string Name, MapBinder Map)> named = [];   // all names first: a resource may speak of one further down
        for (var i = 0; i < Math.Min(items.Count, ResourcesMax); i++)
        {
            if (file.Map(items[i], $"resources[{i}]", Remedy, ResourceWords) is { } map) named.Add((ReadResourceName(map), map));
        }
        List<(ResourceSpec Spec, MapBinder Map)> resources = [.. named.Select(each => (ReadResource(each.Name, each.Map, nodes, quorum), each.Map))];
        new ResourceRelations(resources, nodes, _mistakes).Check();
        return [.. resources.Select(each => each.Spec)];
    }

    private string ReadResourceName(MapBinder map)
    {
        const string Form = "1 to 64 letters, digits, dots, dashes or underscores";
        const string Remedy = "Name the resource, for example name: web-ip.";
        map.Require("name", Remedy);
        if (map.Text("name", Form, Remedy) is not { } name) return "";
        var isName = name.Length is >= 1 and <= ResourceNameMax && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');
        if (!isName) map.Add("name", $"is {Printable.Value(name)}, not {Form}. {Remedy}");
        else if (!_resources.TryAdd(name, map.At("name").Line)) map.Add("name", $"is {name}, the name of the resource in line {_resources[name]}. Give each resource its own name.");
        return name;
    }

    private ResourceSpec ReadResource(string name, MapBinder map, List<NodeConfiguration> nodes, QuorumConfiguration quorum)
    {
        var (type, settings) = ReadTypeAndSettings(map, nodes);
        var only = ReadNodeNames(map, "only", nodes);
        var (failback, failbackAfter) = ReadFailback(map);
        var isExclusive = map.Flag("exclusive", false);
        var resource = new ResourceSpec(name, type, settings)
        {
            Prefer = ReadPrefer(map, nodes, only),
            Only = [.. only.Order()],
            With = ReadWith(map, name),
            After = ReadOthers(map, "after", name),
            ApartFrom = ReadOthers(map, "apart_from", name),
            Failback = failback,
            FailbackAfter = failbackAfter,
            Restarts = (int)map.Number("restarts", 0, RestartsMax, ResourceSpec.RestartsDefault),
            StopTimeout = map.Duration("stop_timeout", TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1), ResourceSpec.StopTimeoutDefault),
            Probes = [.. ReadCommandLines(map, "probes").Select(static words => string.Join(' ', words)).Distinct()],
            Exclusive = isExclusive,
            ServesBothSides = map.Choice("split", false, ("serve-both", true)),
            FencesOnStopFailure = map.Choice("on_stop_failure", isExclusive, ("fence", true), ("block", false)),
        };
        CheckSplit(map, resource, quorum);
        WarnOfWaiting(map, resource, nodes, quorum);
        return resource;
    }

    private void CheckSplit(MapBinder map, ResourceSpec resource, QuorumConfiguration quorum)
    {
        if (resource is { ServesBothSides: true, Exclusive: true }) map.Add("split", "is serve-both, but the resource is exclusive and never runs twice. Delete one of them.");
        // A witness decides what a pair did by this word before it had one; the word may stay.
        else if (resource.ServesBothSides && quorum is { Mode: not QuorumMode.TwoNode, Witness: null }) map.Warn("split", "has no effect: only in quorum.mode two-node can both sides of a cut have quorum.");
        if (quorum.Mode == QuorumMode.TwoNode && !resource.Exclusive && map.Find("split") is null && map.Find("exclusive") is null or YamlScalar { Text: "false" })
            _mistakes.Add(map.At("exclusive"), map.Path, "is not exclusive, and in quorum.mode two-node both nodes would run it while the cable between them is cut. Write mode: majority and add a witness with algorithm ffsplit, or add a third node; or accept it with split: serve-both.");
    }

    private static (Failback When, TimeSpan After) ReadFailback(MapBinder map)
    {
        const string Form = "never, always or after with a time";
        const string Remedy = "Write for example failback: after 10m.";
        const string After = "after ";
        if (map.Text("failback", Form, Remedy) is not { } text) return (Failback.Never, TimeSpan.Zero);
        if (text is not "never" && map.Find("prefer") is null) map.Warn("failback", "has no effect without prefer: there is no node to go back to.");
        if (text is "never") return (Failback.Never, TimeSpan.Zero);
        if (text is "always") return (Failback.Always, TimeSpan.Zero);
        var (min, max) = (TimeSpan.FromSeconds(1), TimeSpan.FromHours(24));
        if (!text.StartsWith(After, StringComparison.Ordinal) || !Units.TryDuration(text[After.Length..].Trim(), out var time)) map.Add("failback", $"is {Printable.Value(text)}, not {Form}. {Remedy}");
        else if (time < min || time > max) map.Add("failback", $"is {Printable.Value(text)}, not after 1s to 24h. {Remedy}");
        else return (Failback.After, time);
        return (Failback.Never, TimeSpan.Zero);
    }

    private List<NodeId> ReadPrefer(MapBinder map, List<NodeConfiguration> nodes, List<NodeId> only)
    {
        var prefer = ReadNodeNames(map, "prefer", nodes);
        var outside = only.Count == 0 ? [] : prefer.Except(only).ToList();
        if (outside.Count > 0) map.Add("prefer", $"names {NamesOf(outside, nodes)}, where only does not let it run. Add it to only, or delete it here.");
        return prefer;
    }

    internal static string NamesOf(IEnumerable<NodeId> chosen, IReadOnlyList<NodeConfiguration> nodes) =>
        string.Join(", ", chosen.Select(id => nodes.First(node => node.Id == id).Name));

    private List<NodeId> ReadNodeNames(MapBinder map, string key, List<NodeConfiguration> nodes)
    {
        List<NodeId> chosen = [];
        if (nodes.Count == 0) return chosen;   // a mistake of its own
        foreach (var (text, at, path) in map.TextOrTexts(key, "the name or id of a node", $"Write for example {key}: [{Printable.Text(nodes[0].Name)}]."))
        {
            if (FindNode(nodes, text) is not { } node) _mistakes.Add(at, path, () => $"is {Printable.Value(text)}, not a node. {Meant(text, nodes.Select(each => each.Name), "Write a name from nodes.")}");
            else if (chosen.Contains(node.Id)) _mistakes.Add(at, path, () => $"is {text}, already in the list. Delete one of them.");
            else chosen.Add(node.Id);
        }
        if (map.Find(key) is YamlList { Items.Count: 0 }) map.Add(key, "is an empty list, not names of nodes. Delete the line to mean all nodes.");
        return chosen;
    }

    private static NodeConfiguration? FindNode(List<NodeConfiguration> nodes, string text) =>
        nodes.Find(node => node.Name == text)
        ?? (ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id) ? nodes.Find(node => node.Id.Value == id) : null);

    private string? ReadWith(MapBinder map, string self)
    {
        if (map.Find("with") is not YamlList) return ReadOthers(map, "with", self).FirstOrDefault();
        map.Add("with", "is a list, not the name of one resource. Write one name; that resource may stand with the next.");
        return null;
    }

    /// <summary>Names of other resources: a set, so that their order makes no difference.</summary>
    private List<string> ReadOthers(MapBinder map, string key, string self)
    {
        const string Remedy = "Write a name from resources.";
        HashSet<string> others = new(StringComparer.Ordinal);
        foreach (var (name, at, path) in map.TextOrTexts(key, "the name of a resource", Remedy))
        {
            if (!_resources.ContainsKey(name)) _mistakes.Add(at, path, () => $"is {Printable.Value(name)}, not a resource. {Meant(name, _resources.Keys.Where(each => each != self), Remedy)}");
            else if (name == self) _mistakes.Add(at, path, () => $"is {name}, the resource itself. Name another one, or delete it.");
            else if (!others.Add(name)) _mistakes.Add(at, path, () => $"is {name}, already in the list. Delete one of them.");
        }
        return [.. others.Order(StringComparer.Ordinal)];
    }

    private static string Meant(string word, IEnumerable<string> known, string remedy) => NearestKey.Of(word, known) is { } nearest ? $"Did you mean {nearest}?" : remedy;
}
