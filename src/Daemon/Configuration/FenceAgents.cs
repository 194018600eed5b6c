namespace Membership.Daemon.Configuration;

/// <summary>What the fence agents of Debian do to a machine. Only one that cuts its power can say that the machine is off.</summary>
internal static class FenceAgents
{
    /// <summary>Those that cut the power, or end a virtual machine from outside of it.</summary>
    private static readonly HashSet<string> PowerAgents = new(StringComparer.Ordinal)
    {
        "fence_aliyun", "fence_alom", "fence_amt", "fence_amt_ws", "fence_apc", "fence_apc_snmp", "fence_aws", "fence_azure_arm", "fence_bladecenter", "fence_cdu", "fence_cisco_ucs", "fence_cyberpower_ssh",
        "fence_drac", "fence_drac5", "fence_eaton_snmp", "fence_eaton_ssh", "fence_ecloud", "fence_emerson", "fence_eps", "fence_gce", "fence_hds_cb", "fence_hpblade", "fence_ibm_powervs", "fence_ibm_vpc",
        "fence_ibmblade", "fence_ibmz", "fence_idrac", "fence_ilo", "fence_ilo2", "fence_ilo3", "fence_ilo3_ssh", "fence_ilo4", "fence_ilo4_ssh", "fence_ilo5", "fence_ilo5_ssh", "fence_ilo_moonshot",
        "fence_ilo_mp", "fence_ilo_ssh", "fence_imm", "fence_intelmodular", "fence_ipdu", "fence_ipmilan", "fence_ipmilanplus", "fence_ironic", "fence_kubevirt", "fence_ldom", "fence_lindypdu", "fence_lpar",
        "fence_netio", "fence_nutanix_ahv", "fence_openstack", "fence_powerman", "fence_pve", "fence_raritan", "fence_raritan_px3", "fence_redfish", "fence_rhevm", "fence_rsa", "fence_rsb",
        "fence_tripplite_snmp", "fence_vbox", "fence_virsh", "fence_virt", "fence_vmware", "fence_vmware_rest", "fence_vmware_soap", "fence_vmware_vcloud", "fence_wti", "fence_xenapi", "fence_xvm", "fence_zvmip",
    };

    private static readonly Dictionary<string, string> OtherAgents = new (string Agents, string Does)[]
    {
        ("fence_scsi fence_mpath", "it takes away disks, and the machine goes on with all else"),
        ("fence_brocade fence_cisco_mds fence_ifmib fence_sanbox2", "it closes a port of a switch, and the machine goes on behind it"),
        ("fence_ovh fence_rcd_serial", "it starts the machine anew and cannot say that it is off"),
        ("fence_sbd", "it asks the machine over a shared disk to reset itself. For that there is watchdog: of the node"),
        ("fence_watchdog", "it waits until the machine has reset itself. For that there is watchdog: of the node"),
        ("fence_kdump", "it only hears that the machine writes down its crash"),
        ("fence_heuristics_ping fence_crosslink", "it only says whether another agent may act"),
        ("fence_compute fence_evacuate", "it starts virtual machines elsewhere"),
        ("fence_ack_manual", "it waits for a person. For that there is mbr node confirm-down"),
        ("fence_skalar", "it says off also of a machine whose host it cannot reach, and which may run on there"),
        ("fence_dummy", "it only pretends to do anything"),
    }.SelectMany(static each => each.Agents.Split(' ').Select(agent => (agent, each.Does))).ToDictionary(static each => each.agent, static each => each.Does, StringComparer.Ordinal);

    /// <summary>Is it one that is known to cut the power?</summary>
    /// <param name="agent">Its name, or its path.</param>
    public static bool CutsPower(string agent) => PowerAgents.Contains(Path.GetFileName(agent));

    /// <summary>What it does instead of cutting the power, or of saying whether it is cut; null: it does both, or nobody here knows.</summary>
    public static string? DoesInstead(string agent) => OtherAgents.GetValueOrDefault(Path.GetFileName(agent));

    /// <summary>All that cut the power, for whoever mistyped one.</summary>
    public static IEnumerable<string> Names => PowerAgents;

    /// <summary>The canonical spelling of a parameter name: agents take dashes and underscores as the same.</summary>
    public static string Normalize(string parameter) => parameter.Replace('-', '_');

    /// <summary>Whether two names mean the same parameter to an agent.</summary>
    public static bool IsSameParameter(string one, string other) => Normalize(one) == Normalize(other);

    /// <summary>Whether the value of a parameter must never be shown.</summary>
    public static bool IsSecret(string parameter) =>
        SecretParameters.Any(word => Normalize(parameter).EndsWith(word, StringComparison.OrdinalIgnoreCase));

    private static readonly string[] SecretParameters =
    [
        "passwd", "password", "passphrase", "secret", "secret_key", "secret_access_key", "apikey", "api_key", "token", "token_value",
        "hexadecimal_kg", "community",
    ];

    /// <summary>The parameter in which most agents take their secret.</summary>
    public const string Password = "password";

    /// <summary>The parameter that <c>secret_file</c> stands for with this agent.</summary>
    public static string MainSecret(string agent) => Path.GetFileName(agent) switch
    {
        "fence_aws" or "fence_aliyun" => "secret_key",
        "fence_ecloud" or "fence_ibm_vpc" => "apikey",
        "fence_ibm_powervs" => "token",
        _ => Password,
    };

    /// <summary>When a parameter makes an agent report "off" for a node that may still run; null for a harmless parameter.</summary>
    public static string? FalseOffCase(string parameter) => Normalize(parameter) switch
    {
        "missing_as_off" => "when the plug is mistyped or missing",
        "network_fencing" => "as soon as the network is blocked, while the node still runs and writes to its disks",
        _ => null,
    };

    /// <summary>Debian's package with an agent.</summary>
    public static string PackageOf(string agent) => agent is "fence_virt" or "fence_xvm" ? "fence-virt" : "fence-agents";
}
