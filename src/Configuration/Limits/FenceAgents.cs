namespace Membership.Settings;

/// <summary>
/// Classifies the fence agents that Debian ships. Only an agent that cuts a node's power can confirm that the node is off.
/// </summary>
public static class FenceAgents
{
    private const string SelfFencingAdvice = "For self-fencing, configure watchdog: for the node; a pair needs a witness for that";

    /// <summary>The agents that cut the power, or that stop a virtual machine from outside.</summary>
    private static readonly HashSet<string> PowerAgents = new(StringComparer.Ordinal)
    {
        "fence_aliyun",
        "fence_alom",
        "fence_amt",
        "fence_amt_ws",
        "fence_apc",
        "fence_apc_snmp",
        "fence_aws",
        "fence_azure_arm",
        "fence_bladecenter",
        "fence_cdu",
        "fence_cisco_ucs",
        "fence_cyberpower_ssh",
        "fence_drac",
        "fence_drac5",
        "fence_eaton_snmp",
        "fence_eaton_ssh",
        "fence_ecloud",
        "fence_emerson",
        "fence_eps",
        "fence_gce",
        "fence_hds_cb",
        "fence_hpblade",
        "fence_ibm_powervs",
        "fence_ibm_vpc",
        "fence_ibmblade",
        "fence_ibmz",
        "fence_idrac",
        "fence_ilo",
        "fence_ilo2",
        "fence_ilo3",
        "fence_ilo3_ssh",
        "fence_ilo4",
        "fence_ilo4_ssh",
        "fence_ilo5",
        "fence_ilo5_ssh",
        "fence_ilo_moonshot",
        "fence_ilo_mp",
        "fence_ilo_ssh",
        "fence_imm",
        "fence_intelmodular",
        "fence_ipdu",
        "fence_ipmilan",
        "fence_ipmilanplus",
        "fence_ironic",
        "fence_kubevirt",
        "fence_ldom",
        "fence_lindypdu",
        "fence_lpar",
        "fence_netio",
        "fence_nutanix_ahv",
        "fence_openstack",
        "fence_powerman",
        "fence_pve",
        "fence_raritan",
        "fence_raritan_px3",
        "fence_redfish",
        "fence_rhevm",
        "fence_rsa",
        "fence_rsb",
        "fence_tripplite_snmp",
        "fence_vbox",
        "fence_virsh",
        "fence_virt",
        "fence_vmware",
        "fence_vmware_rest",
        "fence_vmware_soap",
        "fence_vmware_vcloud",
        "fence_wti",
        "fence_xenapi",
        "fence_xvm",
        "fence_zvmip",
    };

    /// <summary>The power agents that switch one outlet of a power strip (PDU), which may feed only one of a host's supplies.</summary>
    private static readonly HashSet<string> OutletAgents = new(StringComparer.Ordinal)
    {
        "fence_apc", "fence_apc_snmp", "fence_cdu", "fence_cyberpower_ssh", "fence_eaton_snmp", "fence_eaton_ssh", "fence_emerson",
        "fence_eps", "fence_ipdu", "fence_lindypdu", "fence_netio", "fence_powerman", "fence_raritan", "fence_raritan_px3",
        "fence_tripplite_snmp", "fence_wti",
    };

    private static readonly Dictionary<string, string> UnsupportedAgents = new (string Agents, string Does)[]
    {
        ("fence_scsi fence_mpath", "it only revokes disk access, and the node keeps running"),
        ("fence_brocade fence_cisco_mds fence_ifmib fence_sanbox2", "it only disables a switch port, and the node keeps running"),
        ("fence_ovh fence_rcd_serial", "it reboots the node and cannot confirm that the node is off"),
        ("fence_sbd", "it uses a shared disk to ask the node to reset itself. " + SelfFencingAdvice),
        ("fence_watchdog", "it only waits for the node to reset itself. " + SelfFencingAdvice),
        ("fence_kdump", "it only detects that the node is writing a crash dump"),
        ("fence_heuristics_ping fence_crosslink", "it only decides whether another agent may act"),
        ("fence_compute fence_evacuate", "it only restarts virtual machines elsewhere"),
        ("fence_ack_manual", "it waits for manual confirmation, which mbr node confirm-down provides"),
        ("fence_skalar", "it also reports off when it cannot reach the host, where the virtual machine may still be running"),
        ("fence_dummy", "it only simulates fencing"),
    }
        .SelectMany(static each => each.Agents.Split(' ').Select(agent => (agent, each.Does)))
        .ToDictionary(static each => each.agent, static each => each.Does, StringComparer.Ordinal);

    /// <summary>Returns true if the agent is known to cut a node's power.</summary>
    /// <param name="agent">The agent's name or path.</param>
    public static bool CutsPower(string agent) => PowerAgents.Contains(Path.GetFileName(agent));

    /// <summary>Returns true if the agent, given by its name or path, is known to switch an outlet of a power strip.</summary>
    public static bool SwitchesOutlet(string agent) => OutletAgents.Contains(Path.GetFileName(agent));

    /// <summary>
    /// Describes why a known agent cannot cut the power or cannot confirm it. Returns null for a power fencing agent or an unknown agent.
    /// </summary>
    public static string? DescribeLimitation(string agent) => UnsupportedAgents.GetValueOrDefault(Path.GetFileName(agent));

    /// <summary>The names of all known power fencing agents, used to suggest a correction for a mistyped name.</summary>
    public static IEnumerable<string> PowerAgentNames => PowerAgents;

    /// <summary>Returns the canonical spelling of a parameter name. Agents treat dashes and underscores as equal.</summary>
    public static string NormalizeParameterName(string parameter) => parameter.Replace('-', '_');

    /// <summary>Returns true if an agent treats the two names as the same parameter.</summary>
    public static bool IsSameParameter(string one, string other) => NormalizeParameterName(one) == NormalizeParameterName(other);

    /// <summary>Returns true if the parameter's value is a secret and must never be displayed.</summary>
    public static bool IsSecretParameter(string parameter) =>
        SecretParameters.Any(word => NormalizeParameterName(parameter).EndsWith(word, StringComparison.OrdinalIgnoreCase));

    private static readonly string[] SecretParameters =
    [
        "passwd", "password", "passphrase", "secret", "secret_key", "secret_access_key", "apikey", "api_key", "token", "token_value",
        "hexadecimal_kg", "community",
    ];

    /// <summary>The parameter in which most agents take their secret.</summary>
    public const string PasswordParameter = "password";

    /// <summary>Returns the agent parameter that receives the content of <c>secret_file</c>.</summary>
    public static string GetMainSecretParameter(string agent) => Path.GetFileName(agent) switch
    {
        "fence_aws" or "fence_aliyun" => "secret_key",
        "fence_ecloud" or "fence_ibm_vpc" => "apikey",
        "fence_ibm_powervs" => "token",
        _ => PasswordParameter,
    };

    /// <summary>
    /// Describes the case in which a parameter makes an agent report "off" for a node that may still be running. Returns null for a
    /// harmless parameter.
    /// </summary>
    public static string? DescribeFalseOffRisk(string parameter) => NormalizeParameterName(parameter) switch
    {
        "missing_as_off" => "when the plug is mistyped or missing",
        "network_fencing" => "as soon as the network is blocked, while the node still runs and writes to its disks",
        _ => null,
    };

    /// <summary>Returns the name of the Debian package that contains an agent.</summary>
    public static string GetPackageName(string agent) => agent is "fence_virt" or "fence_xvm" ? "fence-virt" : "fence-agents";
}
