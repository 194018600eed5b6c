namespace Membership.Import.Corosync;

/// <summary>Explains why a corosync.conf key has no equivalent, and what replaces it.</summary>
internal static class UnsupportedCorosyncKeys
{
    private const string EncryptionReason = "all cluster traffic is always encrypted and authenticated (AES-256-GCM), with a new key";
    private const string TimersReason = "derived from the timing setting and not configurable";
    private const string PathMtuReason = "the path MTU is probed for each link";
    private const string UnicastReason = "links use UDP unicast to the addresses in the nodes section";
    private const string LoggingReason =
        "membershipd logs to standard error, which goes to the journal; see its --log-format and --log-level options";
    private const string SocketsReason = "clients connect to the daemon through its Unix socket";

    private static readonly Dictionary<string, string> Reasons = new(StringComparer.Ordinal)
    {
        ["totem.version"] = "not needed; corosync supports only this one version",
        ["totem.cluster_uuid"] = "a cluster is identified by its name and its keys",
        ["totem.config_version"] = "the configurations of all nodes are compared by a digest of their values",
        ["totem.transport"] = UnicastReason + ", with up to eight links",
        ["totem.crypto_model"] = EncryptionReason,
        ["totem.crypto_cipher"] = EncryptionReason,
        ["totem.crypto_hash"] = EncryptionReason,
        ["totem.crypto_type"] = EncryptionReason,
        ["totem.secauth"] = EncryptionReason,
        ["totem.keyfile"] = EncryptionReason,
        ["totem.key"] = "keys are not stored in the configuration file, and a new key is generated",
        ["totem.ip_version"] = "the IP version is determined by the addresses",
        ["totem.netmtu"] = PathMtuReason,
        ["totem.nodeid"] = "the configuration is the same on all nodes; membershipd --node selects the local node",
        ["totem.clear_node_high_bit"] = "node ids are numbers from 1 to 65535",
        ["totem.block_unlisted_ips"] = "packets are always accepted only from configured nodes",
        ["totem.rrp_mode"] = "link_policy is passive: the highest-priority link carries the traffic, and the others take over if it fails",
        ["totem.vsftype"] = "quorum determines whether a partition may act",
        ["totem.threads"] = "the ring always runs on a single thread",
        ["totem.window_size"] = "the window is measured in bytes (ring.window), and the default is suitable",
        ["totem.max_messages"] = "the data sent per token visit is limited in bytes (ring.visit), and the default is suitable",
        ["totem.token_warning"] = "a late token is logged once it is declared lost",
        ["totem.interface.knet_transport"] = UnicastReason,
        ["totem.interface.bindnetaddr"] = "each node's addresses are listed in the nodes section",
        ["totem.interface.mcastaddr"] = UnicastReason,
        ["totem.interface.broadcast"] = UnicastReason,
        ["totem.interface.ttl"] = UnicastReason,
        ["quorum.provider"] = "quorum is always enabled",
        ["quorum.device.sync_timeout"] = "the witness has a single timeout setting",
        ["system.sched_rr"] = "the ring thread requests nice value -5 instead",
        ["system.priority"] = "the ring thread requests nice value -5",
        ["system.qb_ipc_type"] = SocketsReason,
        ["system.state_dir"] = "use membershipd --state-dir DIR (default: /var/lib/membership)",
    };

    private static readonly string[] TotemTimerKeys =
    [
        "token", "hold", "join", "send_join", "merge", "downcheck", "fail_recv_const", "fail_to_recv_const", "seqno_unchanged_const",
        "heartbeat_failures_allowed",
        "max_network_delay", "miss_count_const", "cancel_token_hold_on_retransmit", "rrp_",
    ];

    private static readonly (string Prefix, string Reason)[] PrefixReasons =
    [
        ("totem.interface.knet_ping", TimersReason + ": a link is down after 0.6 x token"),
        ("totem.interface.knet_pong", TimersReason + ": a link is down after 0.6 x token"),
        ("totem.knet_compression", "messages are not compressed"),
        ("totem.knet_pmtud", PathMtuReason),
        ("totem.knet_mtu", PathMtuReason),
        ("totem.knet_", TimersReason),
        ("totem.interface.", "this version has no such setting for a link"),
        .. TotemTimerKeys.Select(static name => ("totem." + name, TimersReason)),
        ("logging", LoggingReason),
        ("resources", "the watchdog is handled by the service manager (WatchdogSec= in the unit)"),
        ("nozzle", "there is no tap device"),
        ("uidgid", SocketsReason + "; access is controlled by roles"),
        ("quorum.device.net.tls", "connections to the witness always use mutual TLS 1.3"),
        ("quorum.device", "the witness has no such setting"),
        ("quorum.", "quorum has no such setting"),
        ("nodelist.", "a node has no such setting"),
        ("service", "there are no loadable services"),
        ("aisexec", "the daemon runs as the user set in its systemd unit"),
        ("amf", "there is no such service"),
        ("system", "there is no such setting"),
    ];

    /// <summary>
    /// Returns the explanation for an unused key, given its full <paramref name="path"/>, such as <c>totem.crypto_hash</c>.
    /// </summary>
    public static string ExplainUnusedKey(string path)
    {
        if (Reasons.TryGetValue(path, out var reason))
            return reason;
        foreach (var (prefix, prefixReason) in PrefixReasons)
            if (path.StartsWith(prefix, StringComparison.Ordinal))
                return prefixReason;
        return "unknown key, not imported; either corosync also ignores it, or it is new";
    }
}
