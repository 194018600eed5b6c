namespace Membership.Cli.Import.Heartbeat;

/// <summary>The directives of ha.cf that the import knows, and why some have no counterpart.</summary>
internal static class HeartbeatWords
{
    /// <summary>Directives from which something is made.</summary>
    private static readonly string[] Translated =
    [
        "node", "keepalive", "deadtime", "initdead", "auto_failback", "nice_failback", "ucast", "ucast6", "bcast", "udp", "mcast", "mcast6", "serial",
        "ping", "ping6", "ping_group", "respawn", "crm", "pacemaker", "autojoin", "cluster", "stonith", "stonith_host",
    ];

    private static readonly (string Words, string Reason)[] Untranslated =
    [
        ("warntime", "a late node shows in the round trip times of mbr link list and in the metrics"),
        ("deadping", "a probe counts once it has had the same answer twice"),
        ("udpport", "links use UDP and TCP port 5405, so that both products can be there while you change over; open it in the firewall"),
        ("baud", "there is no serial link"),
        ("hbaping", "there is no fibre channel ping"),
        ("watchdog", "a pair gains nothing from it before it has a witness; then write watchdog: { device: /dev/watchdog } for both nodes"),
        ("failfast", "no program reboots the machine by its end; start it by systemd"),
        ("apiauth", "who may do what is decided by api.roles"),
        ("logfile debugfile logfacility use_logd conn_logd_time debug log_badpack syslogmsgfmt", "the log goes to the journal; see --log-format and --log-level of membershipd"),
        ("coredumps coreroot", "the service manager decides about core dumps (LimitCORE=)"),
        ("realtime rtprio", "the ring thread asks for nice value -15"),
        ("compression compression_threshold traditional_compression", "messages are not compressed"),
        ("env", "variables of a program are in environment: of its resource"),
        ("quorum_server", "a witness does that: docs/operating/two-node.md"),
        ("max_rexmit_delay", "derived from timing; there is nothing to tune"),
        ("memreserve hopfudge msgfmt hbgenmethod uuidfrom use_apphbd rtenable", "concerns the old daemon only"),
        ("crm_daemon_dir crmd_spawns_pengine record_config_changes record_pengine_inputs enable_config_writes", "belongs to the old resource manager"),
    ];

    private static readonly Dictionary<string, string> Reasons =
        Untranslated.SelectMany(static each => each.Words.Split(' ').Select(word => (word, each.Reason))).ToDictionary(static each => each.word, static each => each.Reason, StringComparer.Ordinal);

    /// <summary>Every directive that heartbeat takes.</summary>
    public static IEnumerable<string> All => Translated.Concat(Reasons.Keys);

    /// <summary>One sentence for a directive of which nothing is made; null: something is.</summary>
    public static string? ReasonOf(string word) => Reasons.GetValueOrDefault(word);

    /// <summary>Whether only the last line with this directive counts.</summary>
    public static bool IsSingle(string word) =>
        word is "keepalive" or "deadtime" or "initdead" or "auto_failback" or "nice_failback" or "crm" or "pacemaker" or "autojoin"
            or "cluster";

    /// <summary>What such a directive asks of the operator.</summary>
    public static NoteKind KindOf(string word) => word switch
    {
        "udpport" or "env" or "quorum_server" => NoteKind.Decision,
        "watchdog" or "failfast" => NoteKind.Difference,
        _ => NoteKind.Information,
    };

    /// <summary>The directive that was meant; null: heartbeat has none like it.</summary>
    /// <remarks>Heartbeat refuses a slip. Configurations copied from a web page have them, and what was meant is plain.</remarks>
    public static string? Meant(string word)
    {
        var plain = word.ToLowerInvariant().Replace('-', '_').TrimEnd(';');
        return All.FirstOrDefault(known => known == plain) ?? (plain.Length < 5 ? null : All.FirstOrDefault(known => IsOneSlipFrom(plain, known)));
    }

    /// <summary>One letter too many, missing or wrong, or two neighbours swapped.</summary>
    private static bool IsOneSlipFrom(string word, string known)
    {
        var same = 0;
        while (same < word.Length && same < known.Length && word[same] == known[same]) same++;
        var left = word.AsSpan(same);
        var right = known.AsSpan(same);
        return (left.Length == right.Length && left.Length > 0 && left[1..].SequenceEqual(right[1..]))
            || (left.Length == right.Length + 1 && left[1..].SequenceEqual(right))
            || (left.Length + 1 == right.Length && left.SequenceEqual(right[1..]))
            || (left.Length == right.Length && left.Length > 1 && left[0] == right[1] && left[1] == right[0] && left[2..].SequenceEqual(right[2..]));
    }
}
