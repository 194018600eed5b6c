namespace Membership.Import.Routers;

/// <summary>The explanation and note severity for each keepalived.conf keyword that has no equivalent.</summary>
internal static class KeepalivedKeywords
{
    private const string HostNetworkReason = "not managed by the cluster; move it to the host's own network configuration";

    private const string ConnectionSyncReason = "connections are not synchronized. They survive a failover with direct routing and "
        + "scheduler hash; otherwise see docs/operating/firewall-pair.md, or keep IPVS (docs/operating/ipvs.md)";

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
        ["global_defs"] = (ImportNoteSeverity.Information,
            "the logging, email and announcement settings have no equivalent; use mbr check resources in your monitoring system"),
    };

    private static readonly string[] Translated =
    [
        "vrrp_script", "vrrp_track_process", "state", "interface", "virtual_router_id", "priority", "advert_int", "nopreempt", "preempt",
        "preempt_delay", "virtual_ipaddress", "virtual_ipaddress_excluded", "unicast_src_ip", "unicast_peer", "mcast_src_ip",
        "track_script", "track_interface", "track_process", "virtual_server", "virtual_server_group", "virtual_routes", "use_vmac",
        "notify", "notify_master", "notify_backup", "notify_fault", "notify_stop"];

    /// <summary>Returns the note to report for a keyword, or null if the keyword is translated elsewhere.</summary>
    public static (ImportNoteSeverity Kind, string Reason)? FindNote(string word) =>
        Reasons.TryGetValue(word, out var reason) ? reason
        : Translated.Contains(word) ? null
        : (ImportNoteSeverity.Information, "this setting has no equivalent or is not needed");
}
