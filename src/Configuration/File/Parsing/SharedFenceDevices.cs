using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Finds fence devices that are configured for more than one node, which is usually a copy-and-paste error.</summary>
internal static class SharedFenceDevices
{
    /// <summary>The parameters of the standard agents that control how a device is accessed, not which node it powers.</summary>
    private static readonly HashSet<string> AccessParameters = new(StringComparer.Ordinal)
    {
        "username", "login", "password_script", "passwd_script", "identity_file", "lanplus", "cipher", "auth", "privlvl",
        "ssh", "secure", "ssl", "ssl_secure", "ssl_insecure", "verbose", "verbose_level", "quiet", "debug", "debug_file",
        "power_timeout", "power_wait", "login_timeout", "shell_timeout", "ipmitool_timeout", "disable_timeout",
        "stonith_status_sleep", "retry_on", "snmp_version",
    };

    /// <summary>Returns each device that is also configured for other nodes, together with those nodes.</summary>
    public static IEnumerable<(NodeConfiguration Node, FenceDevice Device, IReadOnlyList<NodeConfiguration> Others)> Find(
        IEnumerable<NodeConfiguration> nodes) =>
        from node in nodes
        from device in node.FencingLevels.SelectMany(static level => level)
        group (Node: node, Device: device) by GetOutletKey(device) into same
        from use in same
        let others = same.Select(static each => each.Node).Where(each => each.Id != use.Node.Id).DistinctBy(static each => each.Id).ToList()
        where others.Count > 0
        select (use.Node, use.Device, (IReadOnlyList<NodeConfiguration>)others);

    /// <summary>Marks the shared devices that must not be used, because they might report "off" for the wrong node.</summary>
    /// <remarks>
    /// Two kinds of sharing are valid, and are reported but not disabled. Virtual machines on one host may use the host's BMC as a later
    /// level. In a two-node cluster, the same address may lead from each node to its peer, and a node that powers itself off by accident
    /// starts nothing afterwards.
    /// </remarks>
    public static List<NodeConfiguration> DisableAmbiguous(List<NodeConfiguration> nodes)
    {
        if (nodes.Count <= 2) return nodes;
        var nodeCounts = nodes
            .SelectMany(static node => node.FencingLevels.Take(1).SelectMany(static level => level).Select(GetOutletKey).Distinct())
            .CountBy(static target => target).ToDictionary();
        return [.. nodes.Select(node => node.FencingLevels.Count == 0 ? node : node with
        {
            FencingLevels =
            [
                [.. node.FencingLevels[0].Select(device => device with { HasAmbiguousTarget = nodeCounts[GetOutletKey(device)] > 1 })],
                .. node.FencingLevels.Skip(1),
            ],
        })];
    }

    /// <summary>
    /// Returns a key that is equal for two devices that switch the same outlet. For a custom agent all parameters count, because any of
    /// them may select the node.
    /// </summary>
    public static string GetOutletKey(FenceDevice device)
    {
        var parameters = device.Parameters.Select(static each => (Name: GetCanonicalParameterName(each.Key), each.Value)).ToList();
        if (!FenceAgents.CutsPower(device.Agent) || !parameters.Exists(static each => each.Name == "ip"))
        {
            var files = device.SecretFiles.Values.Append(device.SecretFile).Order(StringComparer.Ordinal);
            return string.Join('\n', [device.Agent, .. FormatParameters(parameters), .. files]);
        }

        // The agent name is not part of the key, because one BMC or PDU can be reached over several protocols.
        parameters.RemoveAll(static each => AccessParameters.Contains(each.Name) || FenceAgents.IsSecretParameter(each.Name));
        return string.Join('\n', FormatParameters(parameters));
    }

    private static IEnumerable<string> FormatParameters(IEnumerable<(string Name, string Value)> parameters) => parameters
        .Select(static each => $"{each.Name}={(each.Name == "ip" ? each.Value.ToUpperInvariant() : each.Value)}")
        .Order(StringComparer.Ordinal);

    private static string GetCanonicalParameterName(string parameter) => FenceAgents.NormalizeParameterName(parameter) switch
    {
        "ipaddr" => "ip",
        "port" => "plug",
        var name => name,
    };
}
