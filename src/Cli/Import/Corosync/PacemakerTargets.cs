namespace Membership.Cli.Import.Corosync;

/// <summary>
/// Decides which nodes a stonith resource fences, and with which plug. Reports a mistake where the file does not settle that.
/// </summary>
internal sealed class PacemakerTargets(IReadOnlyList<ImportedNode> nodes, PacemakerNames names, PacemakerTopology topology)
{
    /// <summary>The fully qualified name under which each node has appeared so far.</summary>
    private readonly Dictionary<string, string> _fullNames = new(StringComparer.Ordinal);

    /// <summary>The plug for each node that the device fences, by node name.</summary>
    /// <param name="id">The id of the resource.</param>
    /// <param name="banned">Nodes on which location constraints forbid it to run.</param>
    public Dictionary<string, string> Of(
        string id, PowerPlugin plugin, IReadOnlyList<ImportedNode> banned, Action<NoteKind, string> report)
    {
        if (plugin.Targets.Count > 0)
            return Listed(plugin, report);
        if (plugin.PlugParameter is null)
            return OnlyTarget(id, plugin, banned, report) is { } only ? new() { [only.Name] = "" } : [];
        var plugs = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var node in nodes)
            if (names.NameOf(node) is { } name)
                plugs[node.Name] = name;
            else
                report(NoteKind.Mistake, $"it needs the name of node {node.Id} as its plug; add name: to that node in corosync.conf, "
                    + "or add pcmk_host_map");
        ReportNamesAsPlugs(plugs.Values, report);
        return plugs;
    }

    private Dictionary<string, string> Listed(PowerPlugin plugin, Action<NoteKind, string> report)
    {
        var plugs = new Dictionary<string, string>(StringComparer.Ordinal);
        var unmapped = new List<string>();
        var byNode = plugin.Targets.ToLookup(target => names.Find(target.Node)?.Name);
        var strangers = byNode[null].Select(static target => target.Node).Distinct().ToList();
        foreach (var same in byNode)
        {
            if (same.Key is not { } node)
                continue;
            CheckSpellings(node, same.Select(static target => target.Node), report);
            var mapped = same.Select(static target => target.Plug).OfType<string>().Distinct().ToList();
            plugs[node] = mapped.Count > 0 ? mapped[0] : same.First().Node;
            if (mapped.Count > 1)
                report(NoteKind.Mistake,
                    $"pcmk_host_map gives {node} the plugs {string.Join(" and ", mapped)}; keep one, or write NODE:PLUG,PLUG");
            if (mapped.Count == 0 && plugin.PlugParameter is not null)
                unmapped.Add(plugs[node]);
            else if ((plugin.PlugParameter is null ? plugin.FixedPlug : mapped[0]) is { } plug && Named(plug) is { } other
                && other.Name != node)
                report(NoteKind.Mistake, $"it would fence {node} through the plug {plug}, which is the name of another node; "
                    + "correct it, or use the number or UUID of the plug");
        }
        if (plugin.PlugParameter is null && plugs.Count > 0 && plugs.Count + strangers.Count > 1)
            report(NoteKind.Mistake,
                $"it always switches the same machine, but is listed for {string.Join(" and ", plugs.Keys.Concat(strangers))}; "
                + "give each node a device of its own, or map each to its plug with pcmk_host_map");
        if (strangers.Count > 0)
            report(NoteKind.Decision,
                $"not imported for {string.Join(", ", strangers)}: corosync.conf has no such node (name: in its nodelist)");
        ReportNamesAsPlugs(unmapped, report);
        return plugs;
    }

    // A location constraint only says where a device may run. It is a hint for the operator and a cross-check, never the answer.
    private ImportedNode? OnlyTarget(string id, PowerPlugin plugin, IReadOnlyList<ImportedNode> banned, Action<NoteKind, string> report)
    {
        var byLevels = nodes.Where(node => topology.LevelsOf(node).Any(level => level.Contains(id))).ToList();
        var byPlug = plugin.FixedPlug is { } plug ? Named(plug) : null;
        var candidates = byLevels.Append(byPlug).OfType<ImportedNode>().Distinct().ToList();
        if (candidates is [var only] && (banned.Count == 0 || banned.Contains(only)))
        {
            if (byLevels.Count == 0)
                report(NoteKind.Decision,
                    $"it has no pcmk_host_list and is used only for {only.Name}, the node that its plug names; check that");
            return only;
        }
        var hint = banned is [var away] ? $" (a location constraint keeps it off {away.Name}, which often marks its target)" : "";
        report(NoteKind.Mistake, $"it always switches the same machine, and no pcmk_host_list says which machine it belongs to{hint}; "
            + "add pcmk_host_list=NODE to it in the input");
        return null;
    }

    // Outlet 1 is not the node called 1.
    private ImportedNode? Named(string plug) => plug.All(char.IsAsciiDigit) ? null : names.Find(plug);

    private void CheckSpellings(string node, IEnumerable<string> spellings, Action<NoteKind, string> report)
    {
        foreach (var name in spellings.Distinct().Where(name => !PacemakerNames.IsSame(name, node)))
            if (name.Contains('.', StringComparison.Ordinal) && ForeignAddress.Parse(name) is null
                && !_fullNames.TryAdd(node, name) && !PacemakerNames.IsSame(_fullNames[node], name))
                report(NoteKind.Mistake, $"both {_fullNames[node]} and {name} could mean the node {node}; "
                    + $"write {node} for the right one, and delete the other");
            else
                report(NoteKind.Information, $"{name} is the node {node}");
    }

    private static void ReportNamesAsPlugs(IReadOnlyCollection<string> plugs, Action<NoteKind, string> report)
    {
        if (plugs.Count > 0)
            report(NoteKind.Decision, "no pcmk_host_map names the plugs, so they are the names of the nodes, "
                + $"as with Pacemaker ({string.Join(", ", plugs)}); "
                + "check that the device knows each machine by that name, or correct plug:");
    }
}
