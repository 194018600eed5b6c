namespace Membership.Import.Pacemaker;

/// <summary>
/// Determines which nodes a stonith resource fences, and the plug for each. Reports an error if the configuration is ambiguous.
/// </summary>
internal sealed class PacemakerFenceTargetResolver(
    IReadOnlyList<ImportedNode> nodes, PacemakerNodeMatcher names, PacemakerFencingTopology topology)
{
    /// <summary>The fully qualified name under which each node has appeared so far.</summary>
    private readonly Dictionary<string, string> _fullNames = new(StringComparer.Ordinal);

    /// <summary>Returns the plug for each node that the device fences, keyed by node name.</summary>
    /// <param name="id">The id of the stonith resource.</param>
    /// <param name="banned">The nodes on which location constraints forbid the resource to run.</param>
    public Dictionary<string, string> Resolve(
        string id, FenceDeviceDefinition definition, IReadOnlyList<ImportedNode> banned, Action<ImportNoteSeverity, string> report)
    {
        if (definition.Targets.Count > 0)
            return ResolveListedTargets(definition, report);
        if (definition.PlugParameter is null)
            return FindSingleTarget(id, definition, banned, report) is { } only ? new() { [only.Name] = "" } : [];
        var plugs = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var node in nodes)
            if (names.GetPacemakerName(node) is { } name)
                plugs[node.Name] = name;
            else
                report(
                    ImportNoteSeverity.Mistake,
                    $"the device needs the name of node {node.Id} as its plug; add name: to that node in corosync.conf, "
                        + "or add pcmk_host_map");
        ReportNamesAsPlugs(plugs.Values, report);
        return plugs;
    }

    private Dictionary<string, string> ResolveListedTargets(FenceDeviceDefinition definition, Action<ImportNoteSeverity, string> report)
    {
        var plugs = new Dictionary<string, string>(StringComparer.Ordinal);
        var unmapped = new List<string>();
        var byNode = definition.Targets.ToLookup(target => names.Find(target.Node)?.Name);
        var unknownNodes = byNode[null].Select(static target => target.Node).Distinct().ToList();
        foreach (var nodeTargets in byNode)
        {
            if (nodeTargets.Key is not { } node)
                continue;
            CheckNodeNameSpellings(node, nodeTargets.Select(static target => target.Node), report);
            var mapped = nodeTargets.Select(static target => target.Plug).OfType<string>().Distinct().ToList();
            plugs[node] = mapped.Count > 0 ? mapped[0] : nodeTargets.First().Node;
            if (mapped.Count > 1)
                report(ImportNoteSeverity.Mistake,
                    $"pcmk_host_map gives {node} the plugs {string.Join(" and ", mapped)}; keep one, or use NODE:PLUG,PLUG");
            if (mapped.Count == 0 && definition.PlugParameter is not null)
                unmapped.Add(plugs[node]);
            else if ((definition.PlugParameter is null ? definition.FixedPlug : mapped[0]) is { } plug
                && FindNodeNamedByPlug(plug) is { } other
                && other.Name != node)
                report(
                    ImportNoteSeverity.Mistake,
                    $"the device would fence {node} through the plug {plug}, which is the name of another node; "
                        + "correct it, or use the number or UUID of the plug");
        }
        if (definition.PlugParameter is null && plugs.Count > 0 && plugs.Count + unknownNodes.Count > 1)
            report(ImportNoteSeverity.Mistake,
                $"the device always controls the same host, but is listed for {string.Join(" and ", plugs.Keys.Concat(unknownNodes))}; "
                + "give each node its own device, or map each node to its plug with pcmk_host_map");
        if (unknownNodes.Count > 0)
            report(ImportNoteSeverity.Decision,
                $"not imported for {string.Join(", ", unknownNodes)}: corosync.conf has no such node (see name: in its nodelist)");
        ReportNamesAsPlugs(unmapped, report);
        return plugs;
    }

    // A location constraint only restricts where a device may run. It serves as a cross-check and a hint for the operator, but never
    // determines the target.
    private ImportedNode? FindSingleTarget(
        string id, FenceDeviceDefinition definition, IReadOnlyList<ImportedNode> banned, Action<ImportNoteSeverity, string> report)
    {
        var byLevels = nodes.Where(node => topology.GetLevelsForNode(node).Any(level => level.Contains(id))).ToList();
        var byPlug = definition.FixedPlug is { } plug ? FindNodeNamedByPlug(plug) : null;
        var candidates = byLevels.Append(byPlug).OfType<ImportedNode>().Distinct().ToList();
        if (candidates is [var only] && (banned.Count == 0 || banned.Contains(only)))
        {
            if (byLevels.Count == 0)
                report(ImportNoteSeverity.Decision,
                    $"the device has no pcmk_host_list and is used only for {only.Name}, the node named by its plug; "
                    + $"check that this is correct");
            return only;
        }
        var hint = banned is [var bannedNode]
            ? $" (a location constraint keeps it off {bannedNode.Name}, which often indicates its target)"
            : "";
        report(
            ImportNoteSeverity.Mistake, $"the device always controls the same host, but has no pcmk_host_list to identify that host{hint}; "
                + "add pcmk_host_list=NODE to it in the input file");
        return null;
    }

    // A numeric plug is an outlet number, even if a node has that number as its name.
    private ImportedNode? FindNodeNamedByPlug(string plug) => plug.All(char.IsAsciiDigit) ? null : names.Find(plug);

    private void CheckNodeNameSpellings(string node, IEnumerable<string> spellings, Action<ImportNoteSeverity, string> report)
    {
        foreach (var name in spellings.Distinct().Where(name => !PacemakerNodeMatcher.IsSameHostName(name, node)))
            if (name.Contains('.', StringComparison.Ordinal) && ImportedAddressParser.Parse(name) is null
                && !_fullNames.TryAdd(node, name) && !PacemakerNodeMatcher.IsSameHostName(_fullNames[node], name))
                report(ImportNoteSeverity.Mistake, $"both {_fullNames[node]} and {name} could refer to the node {node}; "
                    + $"replace the correct one with {node} and delete the other");
            else
                report(ImportNoteSeverity.Information, $"{name} is matched to the node {node}");
    }

    private static void ReportNamesAsPlugs(IReadOnlyCollection<string> plugs, Action<ImportNoteSeverity, string> report)
    {
        if (plugs.Count > 0)
            report(ImportNoteSeverity.Decision, "no pcmk_host_map defines the plugs, so the node names are used as plugs, "
                + $"as in Pacemaker ({string.Join(", ", plugs)}); "
                + "check that the device knows each host by that name, or correct plug:");
    }
}
