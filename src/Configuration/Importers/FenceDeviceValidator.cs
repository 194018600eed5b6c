using Membership.Settings;

namespace Membership.Import;

/// <summary>Validates the imported fence devices across all nodes, regardless of the product they were imported from.</summary>
internal static class FenceDeviceValidator
{
    /// <summary>The parameters that, together with the address and plug, identify the host that a device controls.</summary>
    private static readonly string[] HostSelectorParameters =
    [
        "target", "systems_uri", "switch", "managed", "zone", "region", "project", "resourceGroup", "subscriptionId", "namespace",
        "suborg", "vmware_datacenter", "session_url", "instance", "multicast_address",
    ];

    /// <summary>Well-known ports that are treated as equal to an omitted port when devices are compared.</summary>
    private static readonly string[] DefaultPorts = ["22", "23", "80", "161", "443", "623"];

    /// <summary>
    /// Reports outlets shared by two nodes, nodes with no or too many fence devices, and levels that may be redundant power supplies.
    /// </summary>
    /// <param name="at">The source line to which notes about a node are attached.</param>
    /// <param name="hasWitness">Whether the imported cluster has a witness.</param>
    /// <param name="lostDevices">The means by which the original cluster fenced, and which are not imported.</param>
    public static void Validate(
        IReadOnlyList<ImportedNode> nodes, ImportSourceLine at, bool hasWitness, IReadOnlyCollection<string> lostDevices,
        List<ImportNote> notes)
    {
        var owners = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        foreach (var node in nodes)
        {
            foreach (var device in node.FencingLevels.SelectMany(static level => level))
                if (GetOutletKeys(device).FirstOrDefault(outlet => !owners.TryAdd(outlet, node.Name)
                    && owners[outlet] != node.Name) is { } shared)
                    notes.Add(ImportNote.At(device.Origin, ImportNoteSeverity.Mistake,
                        $"{device.Origin.Text}: {owners[shared]} and {node.Name} have the "
                        + "same address and plug, so fencing one could power off the other; give each node its own device or plug"));
            if (node.FencingLevels.Count == 0)
                notes.Add(DescribeUnfencedNode(node, at, nodes.Count > 2 || hasWitness, lostDevices));
            else if (node.FencingLevels.Count > ConfigurationLimits.FenceDevicesMax
                || node.FencingLevels.Any(static level => level.Count > ConfigurationLimits.FenceDevicesMax))
                notes.Add(ImportNote.At(at, ImportNoteSeverity.Mistake,
                    $"node {node.Name}: has more than {ConfigurationLimits.FenceDevicesMax} fencing levels, "
                    + $"or more than {ConfigurationLimits.FenceDevicesMax} devices in one level; "
                    + "restrict each device to the nodes that it can fence"));
            else if (node.FencingLevels.SelectMany(static level => level.Select(static device => device.Agent).Distinct())
                .CountBy(static agent => agent)
                .Any(static agent => agent.Value > 1))
                notes.Add(ImportNote.At(at, ImportNoteSeverity.Decision,
                    $"node {node.Name}: is considered fenced when any one of its levels reports power off, as before. "
                    + "If the devices feed redundant power supplies, put them in one level: fence: [[{ ... }, { ... }]]"));
        }
    }

    private static ImportNote DescribeUnfencedNode(
        ImportedNode node, ImportSourceLine at, bool canUseWatchdog, IReadOnlyCollection<string> lostDevices)
    {
        var reason = $"{string.Join(", ", lostDevices.Distinct())} cannot be imported";
        var note = ImportNote.At(
            at, ImportNoteSeverity.Decision,
            $"node {node.Name}: has no fence device{(lostDevices.Count == 0 ? "" : $", because {reason}")}. Add a fence: entry for it, "
            + (canUseWatchdog
                ? "or a watchdog: entry for a device that no other program uses. "
                : "or both a witness and a watchdog: entry, because a watchdog alone does not work in a pair. ")
            + "Otherwise, if it fails, its exclusive resources stay blocked until you run mbr node confirm-down NAME");
        return lostDevices.Count == 0 ? note : note.Omitting($"the fencing of {node.Name}", reason);
    }

    private static IEnumerable<string> GetOutletKeys(ImportedFenceDevice device)
    {
        string? Value(params string[] keys) => device.Parameters.FirstOrDefault(each => keys.Contains(each.Key)).Value;

        var port = Value("ipport") is { } written && !DefaultPorts.Contains(written) ? written : "";
        var deviceKey =
            $"{Value("ip", "ipaddr") ?? device.Agent}\n{port}\n{string.Join('\n', HostSelectorParameters.Select(key => Value(key)))}";
        var plugs = FenceDeviceReader.IgnoresPlug(device.Agent, device.Parameters)
            ? null
            : Value("plug", "port", "uuid") ?? Value("domain", "nodename");
        return (plugs ?? "").Split(',', StringSplitOptions.TrimEntries).Select(plug => $"{deviceKey}\n{plug.TrimStart('0')}");
    }
}
