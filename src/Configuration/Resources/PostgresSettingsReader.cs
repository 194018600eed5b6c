using System.Text.Json.Nodes;
using static Membership.Configuration.SharedResourceKeys;

namespace Membership.Configuration;

/// <summary>Parses the keys of <c>type: postgresql</c> into the settings that the keeper reads.</summary>
internal static class PostgresSettingsReader
{
    public static readonly string[] Keys =
    [
        "data", "config", "bin", "user", "port", "listen", "replication", "max_stall", "max_retained_wal", "check_timeout", "min_in_sync",
        "async", "max_copy_rate", "parameters", "log",
    ];

    private const long Kibibyte = 1 << 10;
    private const long Mebibyte = 1 << 20;
    private const int RoleLengthMax = 63;

    // The keeper applies these defaults. They are repeated here for the error messages.
    private const long DefaultRetainedBytes = 4096 * Mebibyte;
    private static readonly TimeSpan DefaultMaxStall = TimeSpan.FromSeconds(5), DefaultCheckTimeout = TimeSpan.FromSeconds(30);

    public static JsonObject Read(YamlMapBinder map)
    {
        const string DataExample = "data: /var/lib/postgresql/15/main";
        map.Require("data", $"Name the data directory, such as {DataExample}.");
        var settings = new JsonObject { ["data"] = ReadPath(map, "data", DataExample) ?? "" };
        if (ReadPath(map, "config", "config: /etc/postgresql/15/main/postgresql.conf") is { } config) settings["config"] = config;
        if (ReadPath(map, "bin", "bin: /usr/pgsql-16/bin") is { } bin) settings["bin"] = bin;
        if (ReadPath(map, "log", "log: /var/log/postgresql/main.log") is { } log) settings["log"] = log;
        ReadReplication(map, settings);
        if (map.Find("port") is not null) settings["port"] = map.ReadNumber("port", 1, ushort.MaxValue, 5432);
        if (ReadListen(map) is { } listen) settings["listen"] = listen;
        if (map.Find("max_stall") is not null) settings["max_stall_ms"] = ReadMilliseconds(map, "max_stall", DefaultMaxStall);
        if (map.Find("check_timeout") is not null)
            settings["check_timeout_ms"] = ReadMilliseconds(map, "check_timeout", DefaultCheckTimeout);
        if (map.Find("max_retained_wal") is not null)
            settings["max_retained_wal_mb"] =
                map.ReadSize("max_retained_wal", 32 * Mebibyte, Mebibyte * Mebibyte, DefaultRetainedBytes) / Mebibyte;
        if (map.Find("max_copy_rate") is not null)
            settings["max_copy_rate_kb"] = map.ReadSize("max_copy_rate", 32 * Kibibyte, 1024 * Mebibyte, 1024 * Mebibyte) / Kibibyte;
        return settings;
    }

    private static long ReadMilliseconds(YamlMapBinder map, string key, TimeSpan fallback) =>
        (long)map.ReadDuration(key, TimeSpan.FromSeconds(1), TimeSpan.FromHours(1), fallback).TotalMilliseconds;

    private static string? ReadPath(YamlMapBinder map, string key, string example)
    {
        if (map.ReadString(key, "an absolute path", $"Example: {example}.") is not { } text) return null;
        var path = text.TrimEnd('/');
        if (path is not ['/', _, ..] || !IsValidProcessArgument(path) || path.Any(char.IsControl))
            map.AddError(key, $"is {Printable.Quote(text)}, but must be an absolute path. Example: {example}.");
        return path;
    }

    private static string? ReadListen(YamlMapBinder map)
    {
        const string Remedy = "Example: listen: \"0.0.0.0\". Delete the line to listen on all addresses.";
        if (map.ReadString("listen", "the value of listen_addresses", Remedy) is not { } text) return null;
        if (text.Length == 0 || !text.All(static c => char.IsAsciiLetterOrDigit(c) || c is '*' or '.' or ':' or ',' or '-' or ' '))
            map.AddError("listen", $"is {Printable.Quote(text)}, but must be a list of addresses. {Remedy}");
        return text;
    }

    private static void ReadReplication(YamlMapBinder map, JsonObject settings)
    {
        const string Remedy = "Example: replication: { user: replicator, secret_file: /etc/membership/db.secret }.";
        map.Require("replication", $"Name the database role with which the copies replicate, and the file with its password. {Remedy}");
        if (map.ReadMap("replication", Remedy, "user", "secret_file") is not { } replication) return;
        var user = replication.ReadString("user", "the name of a database role", Remedy) ?? "replicator";
        var superuser = (map.Find("user") as YamlScalar)?.Text ?? "postgres";
        if (user.Length is 0 or > RoleLengthMax || !user.All(static c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c == '_'))
            replication.AddError(
                "user", $"is {Printable.Quote(user)}, but must consist of lower-case letters, digits and underscores. {Remedy}");
        else if (user == superuser)
            replication.AddError(
                "user", $"is {user}, the superuser, whose password the cluster would replace. Use a role of its own. {Remedy}");
        settings["replication_user"] = user;
        replication.Require("secret_file", Remedy);

        // A relative path is resolved on each node, because the settings must be equal on all of them.
        var file = replication.ReadString("secret_file", "the name of a file", Remedy) ?? "-";
        if (file.Length == 0 || file.EndsWith('/') || !IsValidProcessArgument(file) || file.Any(char.IsControl))
            replication.AddError("secret_file", $"is {Printable.Quote(file)}, but must be the name of a file. {Remedy}");
        settings["secret_file"] = file;
    }
}
