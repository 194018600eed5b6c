namespace Membership.Import.Routers;

/// <summary>The explanation and note severity for each keepalived.conf keyword that has no equivalent.</summary>
internal static class KeepalivedKeywords
{
    private const string HostNetworkReason = "not managed by the cluster; move it to the host's own network configuration";

    private const string ConnectionSyncReason = "connections are not synchronized. They survive a failover with direct routing and "
        + "scheduler hash; otherwise see docs/operating/firewall-pair.md, or keep IPVS (docs/operating/ipvs.md)";

    private const string FifoReason = "no changes of state are written or read any more; run the commands in a resource of type: hook";
    private const string ServerFifoReason = "no changes of state are written or read any more; use mbr check resources for monitoring";

    /// <summary>The beginnings of the keywords in <c>global_defs</c> that concern only keepalived's own mail, logs and processes.</summary>
    private static readonly string[] HarmlessGlobals =
    [
        "notification_email", "smtp_", "router_id", "lvs_id", "enable_script_security", "script_user", "max_auto_priority", "vrrp_garp_",
        "vrrp_gna_", "vrrp_skip_check_adv_addr", "vrrp_version", "vrrp_mcast_group", "enable_snmp", "enable_traps", "process_name",
    ];

    private static readonly Dictionary<string, (ImportNoteSeverity Kind, string Reason)> Reasons = new(StringComparer.Ordinal)
    {
        ["authentication"] = (ImportNoteSeverity.Information, "all cluster traffic is encrypted and authenticated with a new key"),
        ["lvs_sync_daemon"] = (ImportNoteSeverity.Decision, ConnectionSyncReason),
        ["lvs_sync_daemon_interface"] = (ImportNoteSeverity.Decision, ConnectionSyncReason),
        ["net_namespace"] = (ImportNoteSeverity.Decision, "the resources run in the network namespace of membership-keeper"),
        ["virtual_rules"] = (ImportNoteSeverity.Decision, "routing rules do not fail over; a hook can set them"),
        ["static_ipaddress"] = (ImportNoteSeverity.Decision, HostNetworkReason),
        ["static_routes"] = (ImportNoteSeverity.Decision, HostNetworkReason),
        ["static_rules"] = (ImportNoteSeverity.Decision, HostNetworkReason),
        ["track_file"] = (ImportNoteSeverity.Decision, "the file is no longer monitored; write a probe that checks it"),
        ["track_bfd"] = (ImportNoteSeverity.Decision,
            "the BFD neighbor is no longer monitored; write a probe such as \"/usr/bin/ping -c 1 10.0.0.254\""),
        ["smtp_alert"] = (ImportNoteSeverity.Difference, "no email is sent; use mbr check resources in your monitoring system"),
        ["debug"] = (ImportNoteSeverity.Information, "membershipd logs to the journal"),
        ["notify_fifo"] = (ImportNoteSeverity.Decision, FifoReason),
        ["notify_fifo_script"] = (ImportNoteSeverity.Decision, FifoReason),
        ["vrrp_notify_fifo"] = (ImportNoteSeverity.Decision, FifoReason),
        ["vrrp_notify_fifo_script"] = (ImportNoteSeverity.Decision, FifoReason),
        ["lvs_notify_fifo"] = (ImportNoteSeverity.Decision, ServerFifoReason),
        ["lvs_notify_fifo_script"] = (ImportNoteSeverity.Decision, ServerFifoReason),
        ["lvs_timeouts"] =
            (ImportNoteSeverity.Difference, "tcp and udp become idle_timeout with direct routing; with NAT, conntrack's timeouts apply"),
        ["startup_script"] = (ImportNoteSeverity.Decision, "it no longer runs; start it from a unit that is ordered before membershipd"),
        ["shutdown_script"] = (ImportNoteSeverity.Decision, "it no longer runs; run it in ExecStopPost= of membershipd"),
        ["vrrp_startup_delay"] = (ImportNoteSeverity.Difference, "a node no longer waits after its start; use failback: after DURATION"),
    };

    private static readonly string[] Translated =
    [
        "global_defs", "vrrp_script", "vrrp_track_process", "state", "interface", "virtual_router_id", "priority", "advert_int",
        "nopreempt", "preempt", "preempt_delay", "virtual_ipaddress", "virtual_ipaddress_excluded", "unicast_src_ip", "unicast_peer",
            "mcast_src_ip",
        "track_script", "track_interface", "track_process", "virtual_server", "virtual_server_group", "virtual_routes", "use_vmac",
        "notify", "notify_master", "notify_backup", "notify_fault", "notify_stop"];

    /// <summary>Returns the note for a keyword in <c>global_defs</c>, or null if nothing is known about it.</summary>
    public static (ImportNoteSeverity Kind, string Reason)? FindGlobalNote(string word) =>
        Reasons.TryGetValue(word, out var reason) ? reason
        : HarmlessGlobals.Any(start => word.StartsWith(start, StringComparison.Ordinal))
            ? (ImportNoteSeverity.Information, "this concerns only keepalived's own mail, logs, packets or processes")
        : null;

    /// <summary>Returns the note to report for a keyword, or null if the keyword is translated elsewhere.</summary>
    public static (ImportNoteSeverity Kind, string Reason)? FindNote(string word) =>
        Reasons.TryGetValue(word, out var reason) ? reason
        : Translated.Contains(word) ? null
        : (ImportNoteSeverity.Information, "this setting has no equivalent or is not needed");
}
