namespace Membership.Cli.Import.Heartbeat;

/// <content>Imports fence devices from the <c>stonith</c> and <c>stonith_host</c> directives.</content>
internal sealed partial class HeartbeatImport
{
    private const string NoDevice = "groups with disks are exclusive, so after a node failure they stay blocked until you run mbr node confirm-down NAME";

    private List<ImportedNode> WithDevices(List<ImportedNode> nodes)
    {
        var devices = new PowerDevices();
        var lines = _directives.FindAll(static line => line.Word is "stonith" or "stonith_host");
        foreach (var line in lines)
            if (line is { Word: "stonith_host", Arguments: [var user, var type, ..] })
                AddDevice(devices, nodes, line.Origin, user, type, [.. line.Arguments.Skip(2)]);
            else if (line is { Word: "stonith", Arguments: [var plugin, var file, ..] })
                ReadDeviceFile(devices, nodes, line.Origin, plugin, file);
            else
                Mistake(line.Origin, $"{line.Word}: the plug-in or its parameters are missing; use for example: stonith_host * external/ipmi n2 10.0.9.2 admin PASSWORD lanplus");
        if (lines.Count > 0 && !_notes.Exists(static note => note.IsMistake))
            PowerReview.Run(nodes, lines[^1].Origin, _notes);
        return nodes;
    }

    // The file named by a stonith directive defines one device per line.
    private void ReadDeviceFile(PowerDevices devices, List<ImportedNode> nodes, OriginalLine origin, string type, string file)
    {
        List<string> lines = !StonithPlugins.IsReplaced(type) ? [""] : [.. (_choices.Machine.ReadText(file) ?? "").Split('\n').Select(static line => line.Trim()).Where(static line => line.Length > 0 && line[0] != '#')];
        if (lines.Count == 0)
            Decide(origin, $"stonith: {file} is missing or empty; add a fence: entry to each node manually. Without fencing, {NoDevice}");
        foreach (var line in lines)
            AddDevice(devices, nodes, origin, "*", type, line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
    }

    private void AddDevice(PowerDevices devices, List<ImportedNode> nodes, OriginalLine origin, string user, string type, IReadOnlyList<string> values)
    {
        void Report(NoteKind kind, string text) => _notes.Add(ImportNote.At(origin, kind, $"stonith {type}: {text}"));

        if (StonithPlugins.DoesInstead(type) is { } instead)
            Report(NoteKind.Difference, $"{instead}; {NoDevice}");
        else if (!StonithPlugins.IsReplaced(type) || StonithPlugins.AgentOf(type) is not { } agent)
            Report(NoteKind.Decision, "no fence agent is known for this plug-in; "
                + $"find a suitable one in Debian's fence-agents package and add a fence: entry to each node. Without fencing, {NoDevice}");
        else if (user != "*" && !nodes.Exists(node => IsSameHost(node.Name, user)))
            Report(NoteKind.Decision, $"not imported, because heartbeat used it only on {user}, which is not a node in ha.cf");
        else if (values is [var first, ..] && first.Contains('=', StringComparison.Ordinal))
            Report(NoteKind.Mistake, "put the values of each device on one line, without parameter names, in the order shown by stonith -n");
        else
            Assign(devices, nodes, new PowerPluginReader(origin, type, StonithPlugins.Named(origin, type, values), Report).Read(agent),
                user, Report);
    }

    // For a device without a host list, the node names are used as plugs.
    private static void Assign(
        PowerDevices devices, List<ImportedNode> nodes, PowerPlugin plugin, string user, Action<NoteKind, string> report)
    {
        List<string> targets = plugin.Targets.Count > 0
            ? [.. plugin.Targets.Select(static target => target.Node).Distinct(StringComparer.OrdinalIgnoreCase)]
            : [.. nodes.Select(static node => node.Name).Where(name => !IsSameHost(name, user))];
        if (plugin.PlugParameter is null && plugin.Targets.Count != 1)
        {
            report(NoteKind.Mistake, "the device always controls the same host; specify exactly that one node");
            return;
        }
        if (plugin.PlugParameter is not null)
            report(NoteKind.Decision, "the node names are used as plugs; if the device uses other names, correct plug:");
        foreach (var name in targets)
        {
            var (index, device) = (nodes.FindIndex(node => IsSameHost(node.Name, name)), devices.For(plugin, name));
            if (index < 0)
                report(NoteKind.Decision, $"{name} is not a node in ha.cf, so no fence device is imported for it");
            else
            {
                // Skip duplicates, because the same device may be listed once for each node that can reach it.
                var (node, isNew) = (nodes[index], !nodes[index].Fence.Any(level => level[0].Text == device.Text));
                nodes[index] = node with { Fence = isNew ? [.. node.Fence, [device]] : node.Fence, Origins = [.. node.Origins, plugin.Origin] };
            }
        }
    }
}
