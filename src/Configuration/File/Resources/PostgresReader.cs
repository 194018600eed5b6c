using System.Net;
using Membership.Failover;
using Membership.ResourceTypes;
using static System.TimeSpan;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: postgresql</c>.</summary>
internal sealed class PostgresReader() : ResourceReader(Table)
{
    private const int RoleLengthMax = 63;

    private static readonly KeySection Replication = new("replication",
    [
        new("user", AnyText)
        {
            Meaning = "The database role with which the copies replicate. The cluster creates it.",
            Default = "replicator",
        },
        new("secret_file", AnyText)
        {
            Meaning = "The file with that role's password, in printable ASCII characters.",
            IsRequired = true,
        },
    ])
    {
        Example = """{ "secret_file": "db.secret" }""",
    };

    private static readonly KeySection Table = new(NameOf<PostgresSettings>(),
    [
        new("data", AnyText)
        {
            Meaning = "The data directory. Its file system needs room for a second copy.",
            IsRequired = true,
        },
        new("config", AnyText)
        {
            Meaning = "The path of `postgresql.conf`.",
            DefaultText = "in the data directory",
        },
        new("bin", AnyText)
        {
            Meaning = "The directory of PostgreSQL's programs.",
            DefaultText = "Debian's for the data's version",
        },
        new("user", AnyName)
        {
            Meaning = "The system account. It must reach the database superuser of the same name through the Unix socket.",
            Default = PostgresSettings.DefaultUser,
        },
        new("port", Port)
        {
            Meaning = "The port on which PostgreSQL listens.",
            Default = PostgresSettings.DefaultPort,
        },
        new("listen", AnyText)
        {
            Meaning = "PostgreSQL's `listen_addresses`.",
            Default = PostgresSettings.DefaultListen,
        },
        new("replication", Map(Replication))
        {
            Meaning = "The database role with which the copies replicate.",
            IsRequired = true,
        },
        new("min_in_sync", Number(1, 2))
        {
            Meaning = "With 2, commits wait while only one copy is in sync, so that every commit is on two disks.",
            Default = 1,
        },
        new("async", Names)
        {
            Meaning = "Nodes whose copies commits never wait for, such as one at a distant site. They are never promoted automatically.",
        },
        new("max_stall", Duration(FromSeconds(1), FromHours(1)))
        {
            Meaning = "How long a secondary may hold up commits before it leaves the in-sync set.",
            Default = FromMilliseconds(PostgresSettings.DefaultMaxStallMs),
        },
        new("parameters", MapOf(Scalar))
        {
            Meaning = "PostgreSQL's settings for all copies. They override `postgresql.conf` and `ALTER SYSTEM`. A change restarts "
                + "nothing.",
            MayHoldSecrets = true,
        },
        new("log", AnyText)
        {
            Meaning = "The file for the server's output.",
            DefaultText = "Debian's file for `config`, or the keeper's log",
        },
        new("max_copy_rate", Size(32 * KiB, 1 * GiB))
        {
            Meaning = "The most data that a full copy reads from the primary in one second.",
            DefaultText = "no limit",
        },
        new("max_retained_wal", Size(32 * MiB, 1024 * GiB))
        {
            Meaning = "The WAL that every copy keeps for rewinds and absent secondaries.",
            Default = PostgresSettings.DefaultMaxRetainedWalMb * MiB,
        },
        new("check_timeout", Duration(FromSeconds(1), FromHours(1)))
        {
            Meaning = "A server that answers no query for this long has failed.",
            Default = FromMilliseconds(PostgresSettings.DefaultCheckTimeoutMs),
        },
    ])
    {
        Summary = "a [PostgreSQL database](../recipes/postgresql.md) with synchronous standbys",
        AlsoRequires = ["copies"],
        Example = """{ "copies": "all", "data": "/var/lib/postgresql/15/main", "replication": { "secret_file": "db.secret" } }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        const string DataExample = "data: /var/lib/postgresql/15/main";
        map.Require("data", $"Name the data directory, such as {DataExample}.");
        var (user, secretFile) = ReadReplication(map);
        return SettingsJson.Write(new PostgresSettings(ReadPath(map, "data", DataExample) ?? "", user, secretFile)
        {
            Config = ReadPath(map, "config", "config: /etc/postgresql/15/main/postgresql.conf"),
            Bin = ReadPath(map, "bin", "bin: /usr/pgsql-16/bin"),
            Log = ReadPath(map, "log", "log: /var/log/postgresql/main.log"),
            ConfiguredPort = map.ReadNumberIfSet("port"),
            ConfiguredListen = ReadListen(map),
            ConfiguredMaxStallMs = map.ReadMillisecondsIfSet("max_stall"),
            ConfiguredCheckTimeoutMs = map.ReadMillisecondsIfSet("check_timeout"),
            ConfiguredMaxRetainedWalMb = map.Find("max_retained_wal") is null ? null : map.ReadSize("max_retained_wal") / MiB,
            MaxCopyRateKb = map.Find("max_copy_rate") is null ? 0 : map.ReadSize("max_copy_rate") / KiB,
            ConfiguredUser = ReadAccount(map, "user"),
        });
    }

    public override string? ReadParameters(YamlMapBinder map) => PostgresParameterReader.Read(map) is { } values
        ? SettingsJson.Write<IReadOnlyDictionary<string, string>>(values)
        : null;

    public override void Complete(ResourceList resources)
    {
        foreach (var (spec, map) in resources.Items)
        {
            if (spec.Replication is null || spec.FindSettings<PostgresSettings>() is null) continue;
            CheckListen(spec, map, resources.Items.Select(static each => each.Spec));
            ReplicationValidator.CheckOwnData<PostgresSettings>(spec, map, resources, "data", static settings => settings.Data);
        }
    }

    private static void CheckListen(ResourceSpec database, YamlMapBinder map, IEnumerable<ResourceSpec> resources)
    {
        var addresses = (map.Find("listen") as YamlScalar)?.Text.Split(',', StringSplitOptions.TrimEntries) ?? ["*"];
        if (addresses.Any(static each => each is "*" or "0.0.0.0" or "::")) return;
        if (addresses.All(static each => each == "localhost" || (IPAddress.TryParse(each, out var ip) && IPAddress.IsLoopback(ip))))
            map.AddWarning(
                WarningKind.CannotServe, "listen", "has only loopback addresses, so the other copies cannot replicate. Delete the line.");
        else if (resources.FirstOrDefault(each => each.Capabilities.IsAddress && (each.With ?? each.WithSecondary) == database.Name)
            is { } address)
            map.AddWarning(
                WarningKind.CannotServe, "listen",
                $"is a list of addresses, but PostgreSQL starts before {address.Name} is on its node, and then refuses that address's "
                + "clients. Delete the line, or list the address and set the sysctl ip_nonlocal_bind on the nodes.");
    }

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

    private static (string User, string SecretFile) ReadReplication(YamlMapBinder map)
    {
        const string Remedy = "Example: replication: { user: replicator, secret_file: /etc/membership/db.secret }.";
        map.Require("replication", $"Name the database role with which the copies replicate, and the file with its password. {Remedy}");
        if (map.ReadSection("replication", Remedy) is not { } replication) return ("", "");
        var user = replication.ReadString("user", "the name of a database role", Remedy) ?? replication.GetDefaultText("user");
        var superuser = (map.Find("user") as YamlScalar)?.Text ?? PostgresSettings.DefaultUser;
        if (user.Length is 0 or > RoleLengthMax || !user.All(static c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c == '_'))
            replication.AddError(
                "user", $"is {Printable.Quote(user)}, but must consist of lower-case letters, digits and underscores. {Remedy}");
        else if (user == superuser)
            replication.AddError(
                "user", $"is {user}, the superuser, whose password the cluster would replace. Use a role of its own. {Remedy}");
        replication.Require("secret_file", Remedy);

        // A relative path is resolved on each node, because the settings must be equal on all of them.
        var file = replication.ReadString("secret_file", "the name of a file", Remedy) ?? "-";
        if (file.Length == 0 || file.EndsWith('/') || !IsValidProcessArgument(file) || file.Any(char.IsControl))
            replication.AddError("secret_file", $"is {Printable.Quote(file)}, but must be the name of a file. {Remedy}");
        return (user, file);
    }
}
