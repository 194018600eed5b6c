namespace Membership.Cli.Import.Heartbeat;

/// <content>stonith and stonith_host: devices that cut the power of a machine.</content>
internal sealed partial class HeartbeatImport
{
    private const string NoDevice = "groups with disks are exclusive: after a loss they wait until you type mbr node confirm-down NAME";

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
                Mistake(line.Origin, $"{line.Word}: the plug-in and what it needs are missing; write for example: stonith_host * external/ipmi n2 10.0.9.2 admin PASSWORD lanplus");
        if (lines.Count > 0 && !_notes.Exists(static note => note.IsMistake))
            PowerReview.Run(nodes, lines[^1].Origin, _notes);
        return nodes;
    }

    // One device a line.
    private void ReadDeviceFile(PowerDevices devices, List<ImportedNode> nodes, OriginalLine origin, string type, string file)
    {
        List<string> lines = !StonithPlugins.IsReplaced(type) ? [""] : [.. (_choices.Machine.ReadText(file) ?? "").Split('\n').Select(static line => line.Trim()).Where(static line => line.Length > 0 && line[0] != '#')];
        if (lines.Count == 0)
            Decide(origin, $"stonith: {file} is not here or says nothing; write fence: for each node by hand. Without it {NoDevice}");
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
                + $"find yours among Debian's fence-agents and write fence: for each node. Without it {NoDevice}");
        else if (user != "*" && !nodes.Exists(node => IsSameHost(node.Name, user)))
            Report(NoteKind.Decision, $"left out, because heartbeat used it only on {user}, which is no node of ha.cf");
        else if (values is [var first, ..] && first.Contains('=', StringComparison.Ordinal))
            Report(NoteKind.Mistake, "write the values of one device on one line, in the order of stonith -n and without their names");
        else
            Assign(devices, nodes, new PowerPluginReader(origin, type, StonithPlugins.Named(origin, type, values), Report).Read(agent),
                user, Report);
    }

    // A device without a host list knows its plugs by the names of the nodes.
    private static void Assign(
        PowerDevices devices, List<ImportedNode> nodes, PowerPlugin plugin, string user, Action<NoteKind, string> report)
    {
        List<string> targets = plugin.Targets.Count > 0
            ? [.. plugin.Targets.Select(static target => target.Node).Distinct(StringComparer.OrdinalIgnoreCase)]
            : [.. nodes.Select(static node => node.Name).Where(name => !IsSameHost(name, user))];
        if (plugin.PlugParameter is null && plugin.Targets.Count != 1)
        {
            report(NoteKind.Mistake, "it always switches the same machine; name exactly that node");
            return;
        }
        if (plugin.PlugParameter is not null)
            report(NoteKind.Decision, "the plugs are taken to have the names of the nodes; write the right ones into plug:");
        foreach (var name in targets)
        {
            var (index, device) = (nodes.FindIndex(node => IsSameHost(node.Name, name)), devices.For(plugin, name));
            if (index < 0)
                report(NoteKind.Decision, $"{name} is no node of ha.cf, so nothing cuts its power");
            else
            {
                // Each node that can reach a device may have a line for it.
                var (node, isNew) = (nodes[index], !nodes[index].Fence.Any(level => level[0].Text == device.Text));
                nodes[index] = node with { Fence = isNew ? [.. node.Fence, [device]] : node.Fence, Origins = [.. node.Origins, plugin.Origin] };
            }
        }
    }
}
