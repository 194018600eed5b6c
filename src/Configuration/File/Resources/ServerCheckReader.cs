using System.Net;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Parses the <c>health</c> key of a balancer or of one of its servers. The keeper fills in each server's address.</summary>
internal static class ServerCheckReader
{
    private const string Example = "Examples: health: { http: /ready }, health: { tcp: true } or health: none.";
    private const int PathLengthMax = 500;
    private const int ExpectedLengthMax = 200;

    private static readonly string[] Kinds = ["http", "https", "tcp", "dns", "smtp", "command"];

    private static readonly (string Key, string[] Kinds)[] KindsByKey =
    [
        .. HealthSettingsReader.KindsByKey,
        ("port", ["http", "https", "dns", "smtp"]), ("expect", ["http", "https", "dns"]), ("record", ["dns"]),
        ("address", ["http", "https", "tcp", "dns", "smtp"]),
    ];

    /// <summary>Returns the check that connects to the server's port.</summary>
    public static ServerCheckSettings CreateDefault() => new(new HealthSettings(Tcp: ""));

    /// <summary>Returns the check, which is empty for <c>none</c>. Returns null if the key is absent or invalid.</summary>
    public static ServerCheckSettings? Read(YamlMapBinder owner)
    {
        if (owner.Find("health") is YamlScalar { Text: "none" }) return new();
        if (owner.ReadSection("health", Example) is not { } map) return null;
        if (Kinds.Where(key => map.Find(key) is not null).ToList() is not [var kind])
        {
            owner.AddError("health", $"must have exactly one of {YamlMapBinder.JoinWithOr(Kinds)}. {Example}");
            return null;
        }

        foreach (var (key, kinds) in KindsByKey.Where(each => !each.Kinds.Contains(kind) && map.Find(each.Key) is not null))
            map.AddError(key, $"is valid only with {YamlMapBinder.JoinWithOr(kinds)}, not with {kind}. Delete it.");
        var health = kind == "command" ? HealthSettingsReader.ReadCommandCheck(map)
            : kind is "tcp" or "dns" or "smtp" ? new HealthSettings(Tcp: "")
            : ReadHttpCheck(map, kind);
        var port = map.Find("tcp") is YamlScalar { Flag: true } ? null : map.ReadNumberIfSet(kind == "tcp" ? "tcp" : "port");
        return new ServerCheckSettings(
            HealthSettingsReader.AddSchedule(map, TimeSpan.MaxValue, health), BalancerReader.ReadAddress(map)?.ToString(), port,
            kind == "dns" ? ReadQuestion(map) : null, kind == "smtp" ? ReadSmtpName(map) : null);
    }

    private static DnsQuestion? ReadQuestion(YamlMapBinder map)
    {
        const string DnsExample = "Example: health: { dns: www.example.com, record: A, expect: 192.0.2.1 }.";
        if (map.ReadString("dns", "a domain name", DnsExample) is not { } name) return null;
        if (DnsQuestion.SplitLabels(name) is null)
            map.AddError("dns", $"is {Printable.Quote(name)}, but must be a domain name. {DnsExample}");
        var (record, expected) = (map.ReadWord("record"), map.ReadString("expect", "an IP address", DnsExample));
        if (expected is not null
            && (!IPAddress.TryParse(expected, out _) || record != (expected.Contains(':', StringComparison.Ordinal) ? "AAAA" : "A")))
            map.AddError("expect", $"must be an IPv4 address with record: A, or an IPv6 address with record: AAAA. {DnsExample}");
        return new DnsQuestion(name, record, expected);
    }

    private static string ReadSmtpName(YamlMapBinder map)
    {
        const string SmtpExample = "Examples: smtp: true or smtp: lb.example.com.";
        if (map.ReadString("smtp", "true or a host name", SmtpExample) is not { } name || name == "true") return "";
        if (name == "false" || DnsQuestion.SplitLabels(name) is not [_, ..])
            map.AddError("smtp", $"is {Printable.Quote(name)}, but must be true or a host name. {SmtpExample}");
        return name;
    }

    private static HealthSettings ReadHttpCheck(YamlMapBinder map, string scheme)
    {
        var example = $"Example: {scheme}: /ready.";
        if (map.ReadString(scheme, "a path", example) is not { } path) return new();
        if (path is not ['/', ..]) map.AddError(scheme, $"must be a path without a host, because each server is checked. {example}");
        else if (path.Length > PathLengthMax || !path.All(static each => each != '#' && HealthSettingsReader.IsUrlCharacter(each)))
            map.AddError(scheme, $"must have at most {PathLengthMax} characters. Percent-encode spaces, #, \", \\ and non-ASCII text.");
        var expected = map.ReadString("expect", "a text", "Example: expect: ready.");
        if (expected is { Length: 0 or > ExpectedLengthMax })
            map.AddError("expect", $"must have 1 to {ExpectedLengthMax} characters. Example: expect: ready.");
        return HealthSettingsReader.ReadHttpOptions(map, scheme, path) with { Expect = expected };
    }
}
