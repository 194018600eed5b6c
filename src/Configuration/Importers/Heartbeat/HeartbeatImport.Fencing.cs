namespace Membership.Import.Heartbeat;

/// <content>Imports fence devices from the <c>stonith</c> and <c>stonith_host</c> directives.</content>
internal sealed partial class HeartbeatImport
{
    private const string NoFencingWarning =
        "the groups are exclusive, so after a node failure they stay blocked until you run mbr node confirm-down NAME";

    /// <summary>The plug-ins with which heartbeat fenced, and which are not imported.</summary>
    private readonly List<string> _lostDevices = [];

    /// <summary>Whether heartbeat waited for fencing before it took any group over.</summary>
    private bool IsFenced => _directives.Exists(static line =>
        line is { Keyword: "stonith", Arguments: not ["null", ..] } or { Keyword: "stonith_host", Arguments: not [_, "null", ..] });

    private List<ImportedNode> AddFenceDevices(List<ImportedNode> nodes)
    {
        var builder = new FenceDeviceBuilder();
        var lines = _directives.FindAll(static line => line.Keyword is "stonith" or "stonith_host");
        foreach (var line in lines)
            if (line is { Keyword: "stonith_host", Arguments: [var executorNode, var type, ..] })
                AddDevice(builder, nodes, line.Origin, executorNode, type, [.. line.Arguments.Skip(2)]);
            else if (line is { Keyword: "stonith", Arguments: [var plugin, var file, ..] })
                ReadDeviceFile(builder, nodes, line.Origin, plugin, file);
            else
                ReportError(
                    line.Origin,
                    $"{line.Keyword}: the plug-in or its parameters are missing; use for example: "
                    + $"stonith_host * external/ipmi n2 10.0.9.2 admin PASSWORD lanplus");
        if (lines.Count > 0 && !_notes.Exists(static note => note.IsError))
            FenceDeviceValidator.Validate(nodes, lines[^1].Origin, hasWitness: false, _lostDevices, _notes);
        return nodes;
    }

    // The file named by a stonith directive defines one device per line.
    private void ReadDeviceFile(FenceDeviceBuilder builder, List<ImportedNode> nodes, ImportSourceLine origin, string type, string file)
    {
        List<string> lines = !StonithPlugins.HasReplacement(type)
            ? [""]
            :
            [
                .. (_options.Machine.ReadText(file) ?? "")
                    .Split('\n')
                    .Select(static line => line.Trim())
                    .Where(static line => line.Length > 0 && line[0] != '#'),
            ];
        if (lines.Count == 0)
        {
            _lostDevices.Add(type);
            ReportActionNeeded(
                origin,
                $"stonith: {file} is missing or empty; add a fence: entry to each node manually. Without fencing, {NoFencingWarning}");
        }
        foreach (var line in lines)
            AddDevice(builder, nodes, origin, "*", type, line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
    }

    private void AddDevice(
        FenceDeviceBuilder builder,
        List<ImportedNode> nodes,
        ImportSourceLine origin,
        string executorNode,
        string type,
        IReadOnlyList<string> values)
    {
        void Report(ImportNoteSeverity kind, string text) => _notes.Add(ImportNote.At(origin, kind, $"stonith {type}: {text}"));

        if (!StonithPlugins.HasReplacement(type) && !StonithPlugins.FencesNothing(type))
            _lostDevices.Add(type);
        if (StonithPlugins.DescribeNonPowerBehavior(type) is { } instead)
            Report(
                StonithPlugins.FencesNothing(type) ? ImportNoteSeverity.Difference : ImportNoteSeverity.Decision,
                IsFenced ? $"{instead}; {NoFencingWarning}" : instead);
        else if (!StonithPlugins.HasReplacement(type) || StonithPlugins.FindAgent(type) is not { } agent)
            Report(ImportNoteSeverity.Decision, "no fence agent is known for this plug-in; "
                + $"find a suitable one in Debian's fence-agents package and add a fence: entry to each node. "
                + $"Without fencing, {NoFencingWarning}");
        else if (executorNode != "*" && !nodes.Exists(node => IsSameHost(node.Name, executorNode)))
            Report(
                ImportNoteSeverity.Decision,
                $"not imported, because heartbeat used it only on {executorNode}, which is not a node in ha.cf");
        else if (values is [var first, ..] && first.Contains('=', StringComparison.Ordinal))
            Report(
                ImportNoteSeverity.Mistake,
                "put the values of each device on one line, without parameter names, in the order shown by stonith -n");
        else
            AssignToNodes(
                builder, nodes,
                new FenceDeviceReader(origin, type, StonithPlugins.NamePositionalValues(origin, type, values), Report).Read(agent),
                executorNode, Report);
    }

    // For a device without a host list, the node names are used as plugs.
    private static void AssignToNodes(
        FenceDeviceBuilder builder,
        List<ImportedNode> nodes,
        FenceDeviceDefinition plugin,
        string executorNode,
        Action<ImportNoteSeverity, string> report)
    {
        List<string> targets = plugin.Targets.Count > 0
            ? [.. plugin.Targets.Select(static target => target.Node).Distinct(StringComparer.OrdinalIgnoreCase)]
            : [.. nodes.Select(static node => node.Name).Where(name => !IsSameHost(name, executorNode))];
        if (plugin.PlugParameter is null && plugin.Targets.Count != 1)
        {
            report(ImportNoteSeverity.Mistake, "the device always controls the same host; specify exactly that one node");
            return;
        }
        if (plugin.PlugParameter is not null)
            report(ImportNoteSeverity.Decision, "the node names are used as plugs; if the device uses other names, correct plug:");
        foreach (var name in targets)
        {
            var (index, device) = (nodes.FindIndex(node => IsSameHost(node.Name, name)), builder.Build(plugin, name));
            if (index < 0)
                report(ImportNoteSeverity.Decision, $"{name} is not a node in ha.cf, so no fence device is imported for it");
            else
            {
                // Skip duplicates, because the same device may be listed once for each node that can reach it.
                var (node, isNew) = (nodes[index], !nodes[index].FencingLevels.Any(level => level[0].Yaml == device.Yaml));
                nodes[index] = node with
                {
                    FencingLevels = isNew ? [.. node.FencingLevels, [device]] : node.FencingLevels,
                    SourceLines = [.. node.SourceLines, plugin.Origin],
                };
            }
        }
    }
}
