namespace Membership.Cli.Import;

/// <summary>Checks the imported fence devices across all nodes, whichever product they came from.</summary>
internal static class PowerReview
{
    /// <summary>Most levels of a node, and most devices of a level.</summary>
    private const int DevicesMax = 8;

    /// <summary>Parameters that, with address and plug, decide which machine is switched.</summary>
    private static readonly string[] Selectors =
    [
        "target", "systems_uri", "switch", "managed", "zone", "region", "project", "resourceGroup", "subscriptionId", "namespace",
        "suborg", "vmware_datacenter", "session_url", "instance", "multicast_address",
    ];

    /// <summary>Writing one of these ports is the same as writing none.</summary>
    private static readonly string[] DefaultPorts = ["22", "23", "80", "161", "443", "623"];

    /// <summary>Refuses an outlet that belongs to two nodes, and names each node that has no device.</summary>
    /// <param name="at">Where notes about a node are reported.</param>
    public static void Run(IReadOnlyList<ImportedNode> nodes, OriginalLine at, List<ImportNote> notes)
    {
        var owners = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        foreach (var node in nodes)
        {
            foreach (var device in node.Fence.SelectMany(static level => level))
                if (Outlets(device).FirstOrDefault(outlet => !owners.TryAdd(outlet, node.Name)
                    && owners[outlet] != node.Name) is { } shared)
                    notes.Add(ImportNote.At(device.Origin, NoteKind.Mistake,
                        $"{device.Origin.Text}: {owners[shared]} and {node.Name} have the "
                        + "same address and plug, so fencing one could power off the other; give each node its own"));
            if (node.Fence.Count == 0)
                notes.Add(ImportNote.At(at, NoteKind.Decision, $"node {node.Name}: has no fence device. Write fence: for it, "
                    + "or its exclusive resources stay blocked after its loss until you type mbr node confirm-down NAME"));
            else if (node.Fence.Count > DevicesMax || node.Fence.Any(static level => level.Count > DevicesMax))
                notes.Add(ImportNote.At(at, NoteKind.Mistake,
                    $"node {node.Name}: has more than {DevicesMax} levels, or devices in one level; "
                    + "restrict the devices to their nodes"));
            else if (node.Fence.SelectMany(static level => level.Select(static device => device.Agent).Distinct())
                .CountBy(static agent => agent)
                .Any(static agent => agent.Value > 1))
                notes.Add(ImportNote.At(at, NoteKind.Decision,
                    $"node {node.Name}: counts as off when any one of its levels reports off, as before. "
                    + "If the devices feed redundant power supplies, write them as one level: fence: [[{ ... }, { ... }]]"));
        }
    }

    private static IEnumerable<string> Outlets(ImportedDevice device)
    {
        string? Value(params string[] keys) => device.Parameters.FirstOrDefault(each => keys.Contains(each.Key)).Value;

        var port = Value("ipport") is { } written && !DefaultPorts.Contains(written) ? written : "";
        var place = $"{Value("ip", "ipaddr") ?? device.Agent}\n{port}\n{string.Join('\n', Selectors.Select(key => Value(key)))}";
        var plugs = PowerPluginReader.IgnoresPlug(device.Agent, device.Parameters)
            ? null
            : Value("plug", "port", "uuid") ?? Value("domain", "nodename");
        return (plugs ?? "").Split(',', StringSplitOptions.TrimEntries).Select(plug => $"{place}\n{plug.TrimStart('0')}");
    }
}
