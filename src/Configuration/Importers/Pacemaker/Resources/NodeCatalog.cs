using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Settings.Agents;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>The cluster's nodes with their Pacemaker attributes and capacities. Nodes are identified by their new names.</summary>
internal sealed partial class NodeCatalog
{
    private const int AttributesMax = 64;

    /// <summary>The attributes that hold an operator's command instead of describing the node.</summary>
    private static readonly string[] CommandAttributes = ["standby", "maintenance"];

    private readonly PacemakerNodeMatcher _matcher;
    private readonly Dictionary<string, string?> _matches = [];
    private readonly HashSet<string> _capacityKinds;
    private readonly HashSet<string> _remoteNodes = new(StringComparer.OrdinalIgnoreCase);
    private readonly Dictionary<string, Dictionary<string, string>> _attributes = [];
    private readonly Dictionary<string, OrderedDictionary<string, string>> _imported = [];

    /// <param name="usesCapacity">Whether utilization is imported.</param>
    public NodeCatalog(ImportedConfiguration configuration, PacemakerFile file, bool usesCapacity, List<ImportNote> notes)
    {
        _matcher = new PacemakerNodeMatcher(configuration.Nodes, file.Nodes);
        _capacityKinds = usesCapacity ? [.. file.Resources.SelectMany(static each => each.Utilization.Keys)] : [];
        Names = [.. configuration.Nodes.Select(static node => node.Name)];
        foreach (var node in configuration.Nodes)
        {
            var site = ("#cluster-name", configuration.ClusterName);
            _imported[node.Name] = [];
            _attributes[node.Name] = new[] { ("#uname", _matcher.GetPacemakerName(node) ?? node.Name), ("#kind", "cluster"), site }
                .ToDictionary();
        }
        foreach (var node in file.Nodes)
            if (Find(node.Name) is { } name)
                Read(name, node, usesCapacity, notes);
        _remoteNodes.UnionWith(file.Nodes.Where(static node => node.IsRemote).Select(static node => node.Name));
        _remoteNodes.UnionWith(
            file.Resources.Select(static each => each.Agent.Type == "remote" ? each.Id : each.Meta.GetValueOrDefault("remote-node"))
            .OfType<string>());
    }

    /// <summary>The names of all nodes, in ascending id order.</summary>
    public IReadOnlyList<string> Names { get; }

    /// <summary>The names of the Pacemaker Remote and guest nodes.</summary>
    public IReadOnlyCollection<string> RemoteNodes => _remoteNodes;

    /// <summary>Returns the new name of a Pacemaker node, or null if corosync.conf does not have it.</summary>
    public string? Find(string pacemakerName) =>
        _matches.TryGetValue(pacemakerName, out var name) ? name : _matches[pacemakerName] = _matcher.Find(pacemakerName)?.Name;

    /// <summary>Returns the attributes that rules can test on a node, including the built-in ones.</summary>
    public IReadOnlyDictionary<string, string> GetAttributes(string node) => _attributes[node];

    /// <summary>Returns whether the file defines an attribute. Any other attribute is set by an agent at run time, if at all.</summary>
    public bool IsPermanent(string attribute) => _attributes.Values.Any(each => each.ContainsKey(attribute));

    /// <summary>Returns the value in the node's <c>has</c> map, or null.</summary>
    public string? GetImported(string node, string attribute) => _imported[node].GetValueOrDefault(attribute);

    /// <summary>Returns the node's capacity of one kind. As in Pacemaker, a node without the attribute has none.</summary>
    public long GetCapacity(string node, string kind) => ParseAmount(GetImported(node, kind)) ?? 0;

    /// <summary>Returns the node with its <c>has</c> map.</summary>
    public ImportedNode WithAttributes(ImportedNode node) => node with
    {
        Attributes =
        [
            .. _imported[node.Name].Select(static each =>
                (each.Key, ParseAmount(each.Value) is { } amount && $"{amount}" == each.Value
                    ? each.Value : ImportedConfiguration.Quote(each.Value))),
        ],
    };

    /// <summary>Parses a capacity or a need. Returns null if the text is not a whole number in the supported range.</summary>
    public static int? ParseAmount(string? text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var amount) ? amount : null;

    private void Read(string name, PacemakerNode node, bool usesCapacity, List<ImportNote> notes)
    {
        void Report(ImportNoteSeverity kind, string text) => notes.Add(ImportNote.At(node.Origin, kind, $"{node.Origin.Text}: {text}"));

        _attributes[name].TryAdd("#id", node.Id);
        foreach (var attribute in node.Attributes)
            _attributes[name].TryAdd(attribute.Name, attribute.Value);
        _attributes[name].TryAdd("#site-name", _attributes[name].GetValueOrDefault("site-name", _attributes[name]["#cluster-name"]));
        if (PacemakerValues.IsTrue(_attributes[name].GetValueOrDefault("standby")))
            Report(ImportNoteSeverity.Decision, $"is in standby, which is not a setting; run mbr node standby {name} in the new cluster");
        if (PacemakerValues.IsTrue(_attributes[name].GetValueOrDefault("maintenance")))
            Report(ImportNoteSeverity.Decision, "its maintenance mode is not imported; use mbr resource hold for its resources");
        if (!usesCapacity && node.Utilization.Count > 0)
            Report(ImportNoteSeverity.Information, "its utilization is not imported, because placement-strategy is default and ignores it");
        List<string> skipped = [];
        bool TryImport(string key, string value) =>
            WordPattern().IsMatch(key) && WordPattern().IsMatch(value) && !OcfParameters.IsSecret(key, value)
            && _imported[name].Count < AttributesMax && _imported[name].TryAdd(key, value);
        foreach (var (_, key, value) in usesCapacity ? node.Utilization : [])
            if (ParseAmount(value) is null || !TryImport(key, value))
                skipped.Add(key);
        // Attributes and capacities share one map, so an attribute must not pass for a capacity.
        foreach (var (_, key, value) in node.Attributes.Where(static each => !CommandAttributes.Contains(each.Name)))
            if (_capacityKinds.Contains(key) || !TryImport(key, value))
                skipped.Add(key);
        if (skipped.Count > 0)
            Report(ImportNoteSeverity.Decision,
                $"attributes that are not imported, because they are secret, occur twice or are not plain words: "
                + $"{string.Join(", ", skipped)}");
    }

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}\z")]
    private static partial Regex WordPattern();
}
