using Membership.Daemon.Configuration;

namespace Membership.Cli.Import;

/// <summary>The STONITH plug-ins of heartbeat, which Pacemaker can use too, and the fence agents that replace them.</summary>
internal static class StonithPlugins
{
    /// <summary>The agent for each plug-in, and the plug-in's parameters in the order of a line of ha.cf.</summary>
    private static readonly Dictionary<string, (string Agent, string Names)> Replaced = new(StringComparer.Ordinal)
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

    /// <summary>Plug-ins that cut no power, each with what it does instead.</summary>
    private static readonly Dictionary<string, string> Others = new(StringComparer.Ordinal)
    {
        ["meatware"] = "it waits for a person, as mbr node confirm-down does",
        ["ssh"] = "it asks the lost machine itself, which proves nothing",
        ["external/ssh"] = "it asks the lost machine itself, which proves nothing",
        ["null"] = "it only pretends to do anything",
        ["suicide"] = "it asks the lost machine itself, which proves nothing",
        ["external/kdumpcheck"] = "it only hears that a machine writes down its crash",
        ["external/stonith-helper"] = "it only pings the node and delays the next device",
        ["external/sbd"] = "it needs the watchdog of the lost machine, and so does watchdog: of a node",
    };

    /// <summary>What a plug-in or agent does instead of cutting the power. Null: it cuts the power, or is unknown.</summary>
    public static string? DoesInstead(string type) => Others.GetValueOrDefault(type) ?? FenceAgents.DoesInstead(type);

    /// <summary>The fence agent for a plug-in or agent. Null: it is not known to cut the power.</summary>
    public static string? AgentOf(string type) =>
        Replaced.TryGetValue(type, out var twin) ? twin.Agent : FenceAgents.CutsPower(type) ? Path.GetFileName(type) : null;

    /// <summary>Whether the type is a plug-in with a replacement.</summary>
    public static bool IsReplaced(string type) => Replaced.ContainsKey(type);

    /// <summary>Names the values of a line of ha.cf. The last parameter takes the rest of the line.</summary>
    public static ForeignSettings Named(OriginalLine origin, string type, IReadOnlyList<string> values)
    {
        var names = Replaced[type].Names.Split(' ');
        string ValueAt(int index) => index == names.Length - 1 ? string.Join(' ', values.Skip(index)) : values[index];
        return new ForeignSettings(names.Take(values.Count).Select((name, index) => new ForeignSetting(origin, name, ValueAt(index))));
    }

    /// <summary>Takes the parameters of a plug-in that have a counterpart, under the agent's names.</summary>
    public static List<(string Key, string Value)> TakeParameters(ForeignSettings settings, Action<NoteKind, string> report)
    {
        string? Known(string name, params string[] values) =>
            settings.TakeAll(each => each.Name == name && values.Contains(each.Value.ToLowerInvariant())) is [var first, ..]
                ? first.Value.ToLowerInvariant()
                : null;

        if (settings.Take("passwd_method") is not (null or "param"))
            report(NoteKind.Mistake,
                "with passwd_method, passwd may not be the password itself; write the password there and delete passwd_method");
        if (settings.Take("outlet_config") is not (null or "none"))
            report(NoteKind.Mistake, "outlet_config is not read; replace it with pcmk_host_map=\"NODE:OUTLET;NODE:OUTLET\"");
        var privilege = Known("priv", "callback", "user", "operator", "admin", "administrator");
        (string Key, string? Value)[] parameters =
        [
            ("ip", settings.Take("ipaddr", "pduip", "ilo_hostname")),
            ("ipport", settings.Take("port")),
            ("auth", Known("auth", "md5", "none", "straight")?.Replace("straight", "password", StringComparison.Ordinal)),
            ("privlvl", privilege == "admin" ? "administrator" : privilege),
            ("username", settings.Take("userid", "login", "ilo_user")),
            ("community", settings.Take("community")),
            ("lanplus", Known("interface", "lan", "lanplus") == "lanplus" ? "1" : null),
        ];
        if (parameters[0].Value is null)
            report(NoteKind.Mistake, "the address of the device is missing; add it");
        return [.. parameters.Where(static each => each.Value is not null).Select(static each => (each.Key, each.Value!))]; // filtered
    }
}
