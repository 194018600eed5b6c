using System.IO.Enumeration;
using static Membership.Import.ImportNoteSeverity;

namespace Membership.Import.Routers;

/// <summary>Explains the statements of keepalived.conf that the import has not used. Whether one is listed is not decided here.</summary>
internal static class KeepalivedKeywords
{
    /// <summary>Each row has keywords, which may be preceded by their section and a slash, and may end in a wildcard.</summary>
    private static readonly (string Keywords, ImportNoteSeverity Kind, string Reason)[] Explanations =
    [
        ("authentication", Information, "all cluster traffic is encrypted and authenticated with a new key"),
        ("lvs_sync_daemon lvs_sync_daemon_interface", Difference,
            "connections are not synchronized. With direct routing they survive a failover nevertheless; "
            + "for NAT, see docs/recipes/firewall-pair.md"),
        ("net_namespace net_namespace_ipvs", Decision, "the resources run in the network namespace of membership-keeper"),
        ("static_ipaddress static_routes static_rules", Decision,
            "not managed by the cluster; move it to the host's own network configuration"),
        ("track_file vrrp_track_file", Decision, "the file is no longer monitored; write a probe that checks it"),
        ("track_bfd bfd_instance", Decision,
            "the BFD neighbor is no longer monitored; write a probe such as \"/usr/bin/ping -c 1 10.0.0.254\""),
        ("smtp_alert* notification_email* smtp_* no_email_faults", Difference,
            $"no email is sent {ImportedAlerts.UntilMailIsAdded}"),
        ("debug log_*", Information, "membershipd logs to the journal"),
        ("notify_fifo notify_fifo_script vrrp_notify_fifo vrrp_notify_fifo_script", Decision,
            "no changes of state are written or read any more; run the commands in a resource of type: hook"),
        ("lvs_notify_fifo lvs_notify_fifo_script", Decision,
            "no changes of state are written or read any more; run the commands from the balancer's notify"),
        ("lvs_timeouts", Difference, "tcp and udp become idle_timeout with direct routing; with NAT, conntrack's timeouts apply"),
        ("startup_script", Decision, "it no longer runs; start it from a unit that is ordered before membershipd"),
        ("shutdown_script", Decision, "it no longer runs; run it in ExecStopPost= of membershipd"),
        ("notify_master_rx_lower_pri notify_deleted notify_priority_changes", Decision, "not imported; a hook has no such event"),
        ("vrrp_startup_delay", Difference, "not imported; with --coexist, a starting node listens for three intervals only"),
        ("vrrp_strict strict_mode no_accept", Decision,
            "not imported; the owner accepts packets to its virtual IPs. If keepalived dropped them, add a firewall rule"),
        ("use_ipvlan", Decision, "not imported; the address is added to the instance's own interface"),
        ("dont_track_primary", Difference, "not imported; an address moves when its interface loses carrier"),
        ("nopreempt preempt preempt_delay", Information,
            "not imported; keepalived ignores it with state MASTER, and nopreempt with priority 255, or a later line overrides it"),
        ("vrrp_script vrrp_track_process virtual_server_group", Difference, "not imported; nothing that is imported refers to it"),
        ("vrrp_script/interval vrrp_script/timeout", Difference, "not imported as it is; the value must be from 0.1 to 3600"),
        ("vrrp_script/fall vrrp_script/rise", Difference, "not imported as it is; the value must be from 1 to 100"),
        ("vrrp_track_process/*delay", Difference, "not imported; the process is checked every second, and each result counts at once"),
        ("vrrp_script/init_fail", Information, "not needed; a node waits for the first result of a required probe"),
        ("script_user", Information, "not needed; no imported script runs under the default account"),
        ("enable_script_security", Information, "not needed; no imported script runs as root"),
        ("garp_* vrrp_garp_* vrrp_gna_*", Information, "not imported; a new owner announces its addresses on a fixed schedule"),
        ("virtual_router_id router_id unicast_peer unicast_src_ip mcast_src_ip", Information,
            "used only to match the files with the nodes, which communicate at the addresses in --nodes"),
        ("version vrrp_version vrrp_mcast_group* mcast_* unicast_* vmac_xmit_base vrrp_skip_check_adv_addr skip_check_adv_addr",
            Information, "not imported; it concerns VRRP packets, which the nodes do not use among themselves"),
        ("lvs_id max_auto_priority enable_snmp* enable_traps snmp_* *process_name* *_no_swap",
            Information, "not imported; it concerns only keepalived's own processes"),
        ("accept sh-fallback mh-fallback", Information, "not needed; this is always the case"),
        ("nat_mask nb_get_retry", Information, "not imported; keepalived 2 ignores it here too"),
        ("alpha", Difference, "not imported; a server gets connections until its first check has failed"),
        ("omega", Difference, "not imported; no notify command runs when the balancer stops"),
        ("ha_suspend", Information, "not needed; only the director checks the servers"),
        ("warmup", Information, "not imported; the first check is not delayed"),
        ("persistence_granularity", Difference, "not imported; persistence applies to single client addresses"),
        ("uthreshold lthreshold", Decision, "not imported; the number of connections to a server is not limited"),
    ];

    private static readonly (string Pattern, ImportNoteSeverity Kind, string Reason)[] Patterns =
        [.. Explanations.SelectMany(static row => row.Keywords.Split(' ').Select(pattern => (pattern, row.Kind, row.Reason)))];

    /// <summary>Returns the severity and the text of the note for an unused line.</summary>
    public static (ImportNoteSeverity Kind, string Reason) Explain(KeepalivedLine? section, KeepalivedLine line)
    {
        foreach (var (pattern, kind, reason) in Patterns)
            if (FileSystemName.MatchesSimpleExpression(
                pattern, pattern.Contains('/', StringComparison.Ordinal) ? $"{section?.Key}/{line.Key}" : line.Key, ignoreCase: false))
                return (kind, reason);
        return (Difference, "not imported; it has no equivalent, has no effect here, or another line overrides it");
    }
}
