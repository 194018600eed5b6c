using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>postgresql</c> resource.</summary>
/// <param name="Data">The data directory.</param>
/// <param name="ReplicationUser">The database role with which the copies connect to each other. The keeper creates it.</param>
/// <param name="SecretFile">The file that contains that role's password.</param>
/// <param name="NodeId">The id of this node, which the daemon adds.</param>
/// <param name="Config">The main configuration file, or null for <c>postgresql.conf</c> in the data directory.</param>
/// <param name="Bin">The directory of PostgreSQL's programs, or null to find it by the version of the data.</param>
/// <param name="ConfiguredUser">The system account that runs PostgreSQL. The database superuser has the same name.</param>
/// <param name="ConfiguredMaxStallMs">A secondary that holds commits up for this long leaves the in-sync set.</param>
/// <param name="ConfiguredMaxRetainedWalMb">The WAL that every copy keeps for rewinds and absent secondaries.</param>
/// <param name="ConfiguredCheckTimeoutMs">The copy has failed if it answers no query for this long.</param>
/// <param name="MaxCopyRateKb">The most kibibytes per second of a full copy; 0 for no limit.</param>
/// <param name="StateId">The id of the daemon's state directory, which the daemon adds; 0 if it is not known.</param>
/// <param name="Log">The file for the server's output, or null for the default.</param>
public sealed record PostgresSettings(
    [property: JsonPropertyOrder(-2)] string Data,
    string ReplicationUser,
    string SecretFile,
    [property: JsonPropertyOrder(-1)] string? Config = null,
    [property: JsonPropertyOrder(-1)] string? Bin = null,
    [property: JsonPropertyOrder(-1)] string? Log = null,
    [property: JsonPropertyName("port")] int? ConfiguredPort = null,
    [property: JsonPropertyName("listen")] string? ConfiguredListen = null,
    [property: JsonPropertyName("max_stall_ms")] int? ConfiguredMaxStallMs = null,
    [property: JsonPropertyName("check_timeout_ms")] int? ConfiguredCheckTimeoutMs = null,
    [property: JsonPropertyName("max_retained_wal_mb")] long? ConfiguredMaxRetainedWalMb = null,
    long MaxCopyRateKb = 0,
    [property: JsonPropertyName("user")] string? ConfiguredUser = null,
    uint NodeId = 0,
    ulong StateId = 0)
{
    public const int DefaultPort = 5432;
    public const string DefaultListen = "*";
    public const int DefaultMaxStallMs = 5000;
    public const int DefaultCheckTimeoutMs = 30_000;
    public const long DefaultMaxRetainedWalMb = 4096;
    public const string DefaultUser = "postgres";

    private static readonly SettingsReader Reader = new("postgresql");

    [JsonIgnore]
    public int Port => ConfiguredPort ?? DefaultPort;

    [JsonIgnore]
    public string Listen => ConfiguredListen ?? DefaultListen;

    [JsonIgnore]
    public int MaxStallMs => ConfiguredMaxStallMs ?? DefaultMaxStallMs;

    [JsonIgnore]
    public int CheckTimeoutMs => ConfiguredCheckTimeoutMs ?? DefaultCheckTimeoutMs;

    [JsonIgnore]
    public long MaxRetainedWalMb => ConfiguredMaxRetainedWalMb ?? DefaultMaxRetainedWalMb;

    [JsonIgnore]
    public string User => ConfiguredUser ?? DefaultUser;

    /// <summary>The administrator's <c>postgresql.conf</c>.</summary>
    [JsonIgnore]
    public string MainFile => Config ?? $"{Data}/postgresql.conf";

    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static PostgresSettings Parse(string text)
    {
        var settings = Reader.Read<PostgresSettings>(text);
        string[] paths = [settings.Data, settings.SecretFile, settings.Config ?? "/-", settings.Bin ?? "/-", settings.Log ?? "/-"];
        Reader.Require(
            paths.All(static path => path is ['/', .., not '/']), "data, secret_file, config, bin and log must be absolute paths");
        Reader.Require(
            settings.ReplicationUser.Length > 0
                && settings.ReplicationUser.All(static c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c == '_'),
            "the replication user must consist of lower-case letters, digits and underscores");
        Reader.Require(
            settings is { Port: > 0 and <= ushort.MaxValue, MaxStallMs: > 0, MaxRetainedWalMb: > 0, CheckTimeoutMs: > 0 },
            "port, max_stall_ms, max_retained_wal_mb and check_timeout_ms must be positive");
        Reader.RequireValidForExec(null, [.. paths, settings.User, settings.Listen]);
        Reader.Require(!paths.Any(static path => path.Any(char.IsControl)), "paths must not contain control characters");
        return settings;
    }
}
