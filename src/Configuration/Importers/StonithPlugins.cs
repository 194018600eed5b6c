using Membership.Settings;

namespace Membership.Import;

/// <summary>Maps heartbeat's STONITH plug-ins, which Pacemaker can also use, to the fence agents that replace them.</summary>
internal static class StonithPlugins
{
    /// <summary>
    /// The replacement agent for each plug-in, and the plug-in's parameter names in the order they appear on an ha.cf line.
    /// </summary>
    private static readonly Dictionary<string, (string Agent, string Names)> ReplacementAgents = new(StringComparer.Ordinal)
    {
        ["external/ipmi"] = ("fence_ipmilan", "hostname ipaddr userid passwd interface"),
        ["ipmilan"] = ("fence_ipmilan", "hostname ipaddr port auth priv login password"),
        ["apcmaster"] = ("fence_apc", "ipaddr login password"),
        ["apcmastersnmp"] = ("fence_apc_snmp", "ipaddr port community"),
        ["external/rackpdu"] = ("fence_apc_snmp", "hostlist pduip community"),
        ["external/riloe"] = ("fence_ilo2", "hostlist ilo_hostname ilo_user ilo_password ilo_can_reset ilo_protocol "
            + "ilo_powerdown_method ilo_proxyhost ilo_proxyport"),
        ["external/drac5"] = ("fence_drac5", "hostname ipaddr userid"),
        ["wti_nps"] = ("fence_wti", "ipaddr password"),
    };

    /// <summary>The plug-ins that do not power off a node, each with an explanation of what it does instead.</summary>
    private static readonly Dictionary<string, string> NonPowerPlugins = new(StringComparer.Ordinal)
    {
        ["meatware"] = "it waits for an operator's confirmation, like mbr node confirm-down",
        ["ssh"] = "it relies on the failed node to shut itself down, which cannot be verified",
        ["external/ssh"] = "it relies on the failed node to shut itself down, which cannot be verified",
        ["null"] = "it only simulates fencing",
        ["suicide"] = "it relies on the failed node to shut itself down, which cannot be verified",
        ["external/kdumpcheck"] = "it only detects that a node is writing a crash dump",
        ["external/stonith-helper"] = "it only pings the node and delays the next device",
        ["external/sbd"] = "it relies on the failed node's watchdog, as a node's watchdog: setting does; a pair needs a witness for that",
    };

    /// <summary>
    /// Explains what a plug-in or agent does instead of powering off a node. Returns null if it does power off nodes or is unknown.
    /// </summary>
    public static string? DescribeNonPowerBehavior(string type) =>
        NonPowerPlugins.GetValueOrDefault(type) ?? FenceAgents.DescribeLimitation(type);

    /// <summary>Returns whether nothing is lost without the plug-in or agent: it acts on no node, or asks the operator.</summary>
    public static bool FencesNothing(string type) =>
        Path.GetFileName(type) is "null" or "fence_dummy" or "meatware" or "fence_ack_manual" or "kdumpcheck" or "fence_kdump"
            or "stonith-helper" or "fence_heuristics_ping";

    /// <summary>Returns the fence agent to use for a plug-in or agent, or null if it is not known to power off nodes.</summary>
    public static string? FindAgent(string type) =>
        ReplacementAgents.TryGetValue(type, out var replacement) ? replacement.Agent
        : FenceAgents.CutsPower(type) ? Path.GetFileName(type)
        : null;

    /// <summary>Returns whether the type is a STONITH plug-in that has a replacement fence agent.</summary>
    public static bool HasReplacement(string type) => ReplacementAgents.ContainsKey(type);

    /// <summary>Assigns parameter names to the positional values of an ha.cf line. The last parameter takes the rest of the line.</summary>
    public static SourceSettings NamePositionalValues(ImportSourceLine origin, string type, IReadOnlyList<string> values)
    {
        var names = ReplacementAgents[type].Names.Split(' ');
        string ValueAt(int index) => index == names.Length - 1 ? string.Join(' ', values.Skip(index)) : values[index];
        return new SourceSettings(names.Take(values.Count).Select((name, index) => new SourceSetting(origin, name, ValueAt(index))));
    }

    /// <summary>Consumes the plug-in parameters that have an equivalent and returns them under the fence agent's parameter names.</summary>
    public static List<(string Key, string Value)> ConsumeAgentParameters(
        SourceSettings settings, Action<ImportNoteSeverity, string> report)
    {
        string? TakeIfOneOf(string name, params string[] values) =>
            settings.ConsumeAll(each => each.Name == name && values.Contains(each.Value.ToLowerInvariant())) is [var first, ..]
                ? first.Value.ToLowerInvariant()
                : null;

        if (settings.Consume("passwd_method") is not (null or "param"))
            report(ImportNoteSeverity.Mistake,
                "with passwd_method, passwd may not contain the actual password; put the password in passwd and remove passwd_method");
        if (settings.Consume("outlet_config") is not (null or "none"))
            report(ImportNoteSeverity.Mistake, "outlet_config is not supported; replace it with pcmk_host_map=\"NODE:OUTLET;NODE:OUTLET\"");
        var privilege = TakeIfOneOf("priv", "callback", "user", "operator", "admin", "administrator");
        (string Key, string? Value)[] parameters =
        [
            ("ip", settings.Consume("ipaddr", "pduip", "ilo_hostname")),
            ("ipport", settings.Consume("port")),
            ("auth", TakeIfOneOf("auth", "md5", "none", "straight")?.Replace("straight", "password", StringComparison.Ordinal)),
            ("privlvl", privilege == "admin" ? "administrator" : privilege),
            ("username", settings.Consume("userid", "login", "ilo_user")),
            ("community", settings.Consume("community")),
            ("lanplus", TakeIfOneOf("interface", "lan", "lanplus") == "lanplus" ? "1" : null),
        ];
        if (parameters[0].Value is null)
            report(ImportNoteSeverity.Mistake, "the address of the device is missing; add it");
        // Null values were filtered out.
        return [.. parameters.Where(static each => each.Value is not null).Select(static each => (each.Key, each.Value!))];
    }
}
