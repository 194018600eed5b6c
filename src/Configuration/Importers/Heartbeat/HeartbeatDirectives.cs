namespace Membership.Import.Heartbeat;

/// <summary>The ha.cf directives known to the importer, with explanations for those that have no equivalent.</summary>
internal static class HeartbeatDirectives
{
    /// <summary>The directives that the importer translates.</summary>
    private static readonly string[] Translated =
    [
        "node", "keepalive", "deadtime", "initdead", "auto_failback", "nice_failback", "ucast", "ucast6", "bcast", "udp", "mcast", "mcast6",
        "serial",
        "ping", "ping6", "ping_group", "respawn", "crm", "pacemaker", "autojoin", "cluster", "stonith", "stonith_host",
    ];

    private static readonly (string Words, string Reason)[] Untranslated =
    [
        ("warntime", "a slow node is visible in the round-trip times in mbr link list and in the metrics"),
        ("deadping", "a probe result takes effect once the probe has returned it twice"),
        ("udpport",
            "links use UDP and TCP port 5405, so that both products can coexist during the migration; open that port in the firewall"),
        ("baud", "a serial link needs PPP and at least 115200 baud: docs/recipes/serial-link.md"),
        ("hbaping", "Fibre Channel ping is not supported"),
        ("watchdog",
            "a two-node cluster benefits from a watchdog only with a witness; once you have one, add watchdog: { device: "
            + "/dev/watchdog } to both nodes"),
        ("failfast", "the host is no longer rebooted when this program exits; run the program under systemd"),
        ("apiauth", "access is controlled by api.roles"),
        ("logfile debugfile logfacility use_logd conn_logd_time debug log_badpack syslogmsgfmt",
            "membershipd logs to the journal; see its --log-format and --log-level options"),
        ("coredumps coreroot", "the programs write no core files unless MEMBERSHIP_CORE_FILES=1 is set"),
        ("realtime rtprio", "the ring thread requests nice value -5"),
        ("compression compression_threshold traditional_compression", "messages are not compressed"),
        ("env", "set a program's variables in the environment: setting of its resource"),
        ("quorum_server", "use a witness instead: docs/recipes/two-node.md"),
        ("max_rexmit_delay", "derived from the timing setting and not configurable"),
        ("memreserve hopfudge msgfmt hbgenmethod uuidfrom use_apphbd rtenable", "applies only to the heartbeat daemon"),
        ("crm_daemon_dir crmd_spawns_pengine record_config_changes record_pengine_inputs enable_config_writes",
            "applies only to the old cluster resource manager"),
    ];

    private static readonly Dictionary<string, string> Reasons =
        Untranslated.SelectMany(static each => each.Words.Split(' ').Select(word => (word, each.Reason)))
            .ToDictionary(static each => each.word, static each => each.Reason, StringComparer.Ordinal);

    /// <summary>All directives that heartbeat accepts.</summary>
    public static IEnumerable<string> All => Translated.Concat(Reasons.Keys);

    /// <summary>Explains why a directive is not imported. Returns null for directives that are translated.</summary>
    public static string? ExplainUntranslated(string word) => Reasons.GetValueOrDefault(word);

    /// <summary>Returns whether the directive has a single value, so that only its last occurrence applies.</summary>
    public static bool IsSingleValued(string word) =>
        word is "keepalive" or "deadtime" or "initdead" or "auto_failback" or "nice_failback" or "crm" or "pacemaker" or "autojoin"
            or "cluster";

    /// <summary>Returns the severity of the note for a directive that is not imported.</summary>
    public static ImportNoteSeverity GetNoteKind(string word) => word switch
    {
        "udpport" or "env" or "quorum_server" => ImportNoteSeverity.Decision,
        "watchdog" or "failfast" => ImportNoteSeverity.Difference,
        _ => ImportNoteSeverity.Information,
    };

    /// <summary>
    /// Returns the known directive that a word stands for, allowing for one typo. Returns null if no directive is similar.
    /// </summary>
    /// <remarks>Heartbeat rejects typos, but configurations copied from web pages often contain them and the intent is obvious.</remarks>
    public static string? FindClosestDirective(string word)
    {
        var normalized = word.ToLowerInvariant().Replace('-', '_').TrimEnd(';');
        return All.FirstOrDefault(known => known == normalized)
            ?? (normalized.Length < 5 ? null : All.FirstOrDefault(known => IsOneEditAway(normalized, known)));
    }

    /// <summary>
    /// Returns whether two words differ by one inserted, deleted or replaced letter, or by swapping two adjacent letters.
    /// </summary>
    private static bool IsOneEditAway(string word, string known)
    {
        var prefixLength = 0;
        while (prefixLength < word.Length && prefixLength < known.Length && word[prefixLength] == known[prefixLength]) prefixLength++;
        var left = word.AsSpan(prefixLength);
        var right = known.AsSpan(prefixLength);
        return (left.Length == right.Length && left.Length > 0 && left[1..].SequenceEqual(right[1..]))
            || (left.Length == right.Length + 1 && left[1..].SequenceEqual(right))
            || (left.Length + 1 == right.Length && left.SequenceEqual(right[1..]))
            || (left.Length == right.Length && left.Length > 1 && left[0] == right[1] && left[1] == right[0]
                && left[2..].SequenceEqual(right[2..]));
    }
}
