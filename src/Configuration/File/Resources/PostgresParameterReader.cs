namespace Membership.Configuration;

/// <summary>Parses the key <c>parameters</c> of <c>type: postgresql</c>. Each keeper has PostgreSQL check the values.</summary>
internal static class PostgresParameterReader
{
    private const int CountMax = 200, ValueLengthMax = 1024;
    private const string Remedy = "Example: parameters: { max_connections: 200, work_mem: 16MB }.";

    private static readonly string[] OwnedByCluster =
    [
        "config_file", "fsync", "full_page_writes", "hot_standby", "wal_log_hints", "synchronous_standby_names",
        "synchronized_standby_slots", "primary_conninfo", "primary_slot_name", "recovery_min_apply_delay", "recovery_target",
        "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_timeline", "recovery_target_xid",
    ];

    /// <summary>Returns the values by their lower-case names, in the order of those, or null if there are none.</summary>
    public static SortedDictionary<string, string>? Read(YamlMapBinder map)
    {
        var entries = map.ReadEntries("parameters", Remedy);
        if (entries.Count > CountMax)
            map.AddError("parameters", $"has {entries.Count} entries, above the maximum of {CountMax}. Move some to postgresql.conf.");
        SortedDictionary<string, string> values = new(StringComparer.Ordinal);
        foreach (var (key, node) in entries.Take(CountMax))
        {
            var (name, path) = (key.Text.ToLowerInvariant(), $"{map.PathOf("parameters")}.{YamlMapBinder.FormatKey(key.Text)}");
            if (FindObjection(name) is { } objection) map.Errors.Add(key, path, objection);
            else if (node is not YamlScalar { Text: { Length: <= ValueLengthMax } value } || value.Any(char.IsControl))
                map.Errors.Add(node, path, $"must be one line of at most {ValueLengthMax} characters. {Remedy}");
            else if (!values.TryAdd(name, value)) map.Errors.Add(key, path, "is listed twice. Delete one of the lines.");
        }

        if (values.ContainsKey("restart_after_crash"))
            map.AddWarning(WarningKind.NoEffect, "parameters", "has restart_after_crash, which the cluster keeps off. Delete the line.");
        return values.Count == 0 ? null : values;
    }

    private static string? FindObjection(string name) => name switch
    {
        "port" => "is set by the resource's key port. Use that instead.",
        "listen_addresses" => "is set by the resource's key listen. Use that instead.",
        "data_directory" => "is set by the resource's key data. Use that instead.",
        _ when OwnedByCluster.Contains(name) => "is set by the cluster, which needs it to protect acknowledged writes. Delete the line.",
        [>= 'a' and <= 'z', ..] when name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '.') => null,
        _ => $"is not the name of a PostgreSQL parameter. {Remedy}",
    };
}
