using System.Globalization;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Parses the <c>health</c> key of a resource into its settings.</summary>
/// <remarks>No error quotes a URL, because it may contain credentials that are too malformed to be recognized and hidden.</remarks>
internal static class HealthSettingsReader
{
    private const string Remedy = "Example: health: { http: \"http://127.0.0.1/\" }.";
    private const int UrlLengthMax = 2000;

    private static readonly TimeSpan DefaultKillAfter = TimeSpan.FromSeconds(5);

    public static readonly string[] Kinds = ["http", "https", "tcp", "command"];

    public static readonly (string Key, string[] Kinds)[] KindsByKey =
    [
        ("status", ["http", "https"]), ("host", ["http", "https"]), ("ca_file", ["https"]), ("verify", ["https"]),
        ("user", ["command"]), ("group", ["command"]),
    ];

    /// <summary>Returns the settings of the resource's health check. Returns null if it has none, or after reporting an error.</summary>
    /// <param name="resource">The map of the resource.</param>
    /// <param name="startTimeout">The time within which the check must pass.</param>
    public static HealthSettings? Read(YamlMapBinder resource, TimeSpan startTimeout)
    {
        if (Bind(resource) is not { } map) return null;
        if (Kinds.Where(key => map.Find(key) is not null).ToList() is not [var kind])
        {
            resource.AddError("health", $"must have exactly one of {YamlMapBinder.JoinWithOr(Kinds)}. {Remedy}");
            return null;
        }

        var settings = kind == "command" ? ReadCommandCheck(map) : kind == "tcp" ? ReadTcpCheck(map) : ReadHttpCheck(map, kind);
        if (settings.Https is not null) kind = "https";
        foreach (var (key, kinds) in KindsByKey.Where(each => !each.Kinds.Contains(kind) && map.Find(each.Key) is not null))
            map.AddError(key, $"is valid only with {YamlMapBinder.JoinWithOr(kinds)}, not with {kind}. Delete it.");
        return AddSchedule(map, startTimeout, settings) with { KillAfterMs = ReadKillAfter(map, resource) };
    }

    private static YamlMapBinder? Bind(YamlMapBinder resource)
    {
        if (resource.Find("health") is not { } node) return null;
        if (node is not YamlMap map)
        {
            resource.AddError("health", $"is {node.Kind}, but must be a map. {Remedy}");
            return null;
        }

        // Between braces, a comma splits an unquoted URL, and the rest of the URL becomes a key without a value.
        var isFragment = map.Entries.ToLookup(static entry =>
            HealthKeys.Resource.Find(entry.Key.Text) is null && entry.Value is YamlScalar { Text: "", IsQuoted: false });
        foreach (var (key, _) in isFragment[true])
            resource.Errors.Add(key, resource.PathOf("health"), $"has an entry without a value. Put URLs in double quotes. {Remedy}");
        return new YamlMapBinder(
            map with { Entries = [.. isFragment[false]] }, resource.PathOf("health"), resource.Errors, HealthKeys.Resource);
    }

    public static HealthSettings ReadCommandCheck(YamlMapBinder map) => new(
        Command: SharedResourceKeys.ReadCommand(map, "command", "[/usr/bin/pg_isready, -q]"),
        User: SharedResourceKeys.ReadAccount(map, "user"), Group: SharedResourceKeys.ReadAccount(map, "group"));

    private static HealthSettings ReadTcpCheck(YamlMapBinder map)
    {
        const string Example = "Examples: tcp: \"127.0.0.1:5432\" or tcp: \"[::1]:5432\".";
        if (map.ReadString("tcp", "HOST:PORT", Example) is not { } text) return new();
        if (!text.All(IsUrlCharacter) || text.AsSpan().ContainsAny("/@?#") || !Uri.TryCreate($"tcp://{text}", UriKind.Absolute, out var url)
            || url is not { Port: > 0, Host.Length: > 0 })
            map.AddError("tcp", $"must be HOST:PORT, with a port from 1 to 65535. {Example}");
        return new HealthSettings(Tcp: text);
    }

    /// <summary>The key <c>http</c> also takes an https URL, but not the other way round.</summary>
    private static HealthSettings ReadHttpCheck(YamlMapBinder map, string key)
    {
        var example = $"Example: {key}: \"{key}://127.0.0.1/health\".";
        if (map.ReadString(key, "a URL", example) is not { } url) return new();
        var scheme = url.StartsWith("https://", StringComparison.OrdinalIgnoreCase) ? "https" : key;
        if (FindUrlError(url, scheme) is { } error) map.AddError(key, $"{error}. {example}");
        return ReadHttpOptions(map, scheme, url);
    }

    /// <param name="target">The URL, or the path for a balancer's server.</param>
    public static HealthSettings ReadHttpOptions(YamlMapBinder map, string scheme, string target)
    {
        var status = map.Find("status") is null ? null : ReadStatusCodes(map);
        var host = map.ReadString("host", "a host name", "Example: host: www.example.com.");
        if (host is not null && (!host.All(IsUrlCharacter) || Uri.CheckHostName(host) != UriHostNameType.Dns))
            map.AddError("host", "must be a host name without a port. Example: host: www.example.com.");
        if (scheme != "https") return new HealthSettings(Http: target, Status: status, Host: host);
        var verifies = map.ReadFlag("verify");
        return new HealthSettings(
            Https: target, Status: status, Host: host, ConfiguredVerify: verifies ? null : false, CaFile: ReadCaFile(map, verifies));
    }

    private static string? FindUrlError(string text, string scheme)
    {
        if (!text.StartsWith($"{scheme}://", StringComparison.OrdinalIgnoreCase)) return $"must be a URL that starts with {scheme}://";
        if (text.Length > UrlLengthMax) return $"has {text.Length} characters, above the maximum of {UrlLengthMax}";
        if (!text.All(IsUrlCharacter) || text.Contains('#', StringComparison.Ordinal))
            return "contains a space, #, \", \\ or a character that is not printable ASCII. Percent-encode it, such as %20 for a space";
        // Otherwise a part of a password could pass for the host or the path, which messages show.
        var rest = text.AsSpan($"{scheme}://".Length);
        if (rest.LastIndexOf('@') is >= 0 and var at && rest[..at].ContainsAny("/?@"))
            return "is ambiguous. Write @ as %40 except before the host, and write / and ? in a password as %2F and %3F";
        return Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Port > 0 ? null : "has no valid host and port";
    }

    public static bool IsUrlCharacter(char character) => character is > ' ' and <= '~' and not ('"' or '\\');

    private static List<string> ReadStatusCodes(YamlMapBinder map)
    {
        const string Form = "an HTTP status code from 200 to 599, or a class such as 2xx";
        const string Example = "Examples: status: 200 or status: [2xx, 401].";
        SortedSet<string> codes = new(StringComparer.Ordinal);
        foreach (var (text, at, path) in map.ReadStringOrStrings("status", Form, Example))
        {
            if (text is [>= '2' and <= '5', >= '0' and <= '9', >= '0' and <= '9'] or [>= '2' and <= '5', 'x', 'x']) codes.Add(text);
            else map.Errors.Add(at, path, () => $"is {Printable.Quote(text)}, but must be {Form}. {Example}");
        }

        if (map.Find("status") is YamlList { Items.Count: 0 })
            map.AddError("status", "is an empty list. List status codes, or delete the line to accept 2xx.");
        return [.. codes];
    }

    private static string? ReadCaFile(YamlMapBinder map, bool verifies)
    {
        const string Example = "Example: ca_file: /etc/ssl/web-ca.pem.";
        if (map.ReadString("ca_file", "an absolute path", Example) is not { } file) return null;
        if (!Path.IsPathRooted(file) || file.Any(char.IsControl))
            map.AddError("ca_file", $"is {Printable.Quote(file)}, but must be an absolute path. {Example}");
        else if (!verifies) map.AddError("ca_file", "has no effect with verify: false. Delete one of them.");
        return file;
    }

    public static HealthSettings AddSchedule(YamlMapBinder map, TimeSpan startTimeout, HealthSettings settings)
    {
        var (every, rise) = (map.ReadDuration("every"), (int)map.ReadNumber("rise"));
        if (every * (rise - 1) >= startTimeout)
            map.AddError(
                "rise",
                string.Create(CultureInfo.InvariantCulture, $"is {rise}, which takes {Units.Format(every * (rise - 1))}, ")
                + $"so no start can complete within start_timeout ({Units.Format(startTimeout)}). Lower it, or raise start_timeout.");
        return settings with
        {
            ConfiguredEveryMs = (int)every.TotalMilliseconds,
            ConfiguredTimeoutMs = map.ReadMilliseconds("timeout", every),
            ConfiguredFall = (int)map.ReadNumber("fall"),
            ConfiguredRise = rise,
        };
    }

    private static int? ReadKillAfter(YamlMapBinder map, YamlMapBinder resource)
    {
        // An exclusive resource, a mount or an agent usually holds data, and an explicit stop_timeout is the operator's own estimate.
        var keepsStopTimeout = resource.Find("stop_timeout") is not null || resource.Find("exclusive") is YamlScalar { Flag: true }
            || ResourceDescriptor.Named(resource.ReadWord("type")).IsExclusiveByDefault;
        return map.Find("kill_after") is null && keepsStopTimeout ? null : map.ReadMilliseconds("kill_after", DefaultKillAfter);
    }
}
