using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Parses the <c>health</c> key of a balancer or of one of its servers. The keeper fills in each server's address.</summary>
internal static class ServerCheckReader
{
    private const string Example = "Examples: health: { http: /ready }, health: { tcp: true } or health: none.";
    private const int PathLengthMax = 500;
    private const int ExpectedLengthMax = 200;

    private static readonly (string Key, string[] Kinds)[] KindsByKey =
    [
        .. HealthSettingsReader.KindsByKey,
        ("port", ["http", "https"]), ("expect", ["http", "https"]), ("address", ["http", "https", "tcp"]),
    ];

    /// <summary>Returns the check that connects to the server's port.</summary>
    public static ServerCheckSettings CreateDefault() => new(new HealthSettings(Tcp: ""));

    /// <summary>Returns the check, which is empty for <c>none</c>. Returns null if the key is absent or invalid.</summary>
    public static ServerCheckSettings? Read(YamlMapBinder owner)
    {
        if (owner.Find("health") is YamlScalar { Text: "none" }) return new();
        if (owner.ReadSection("health", Example) is not { } map) return null;
        if (HealthSettingsReader.Kinds.Where(key => map.Find(key) is not null).ToList() is not [var kind])
        {
            owner.AddError("health", $"must have exactly one of {YamlMapBinder.JoinWithOr(HealthSettingsReader.Kinds)}. {Example}");
            return null;
        }

        foreach (var (key, kinds) in KindsByKey.Where(each => !each.Kinds.Contains(kind) && map.Find(each.Key) is not null))
            map.AddError(key, $"is valid only with {YamlMapBinder.JoinWithOr(kinds)}, not with {kind}. Delete it.");
        var health = kind == "command" ? HealthSettingsReader.ReadCommandCheck(map)
            : kind == "tcp" ? new HealthSettings(Tcp: "")
            : ReadHttpCheck(map, kind);
        var port = map.Find("tcp") is YamlScalar { Text: "true" } ? null : map.ReadNumberIfSet(kind == "tcp" ? "tcp" : "port");
        return new ServerCheckSettings(
            HealthSettingsReader.AddSchedule(map, TimeSpan.MaxValue, health), BalancerReader.ReadAddress(map)?.ToString(), port);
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
