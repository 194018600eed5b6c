using System.Text.Json.Nodes;

namespace Membership.Configuration;

/// <summary>Parses the <c>health</c> key of a balancer or of one of its servers. The keeper fills in each server's address.</summary>
internal sealed class ServerCheckReader(ConfigurationErrorList errors)
{
    private const string Example = "Examples: health: { http: /ready }, health: { tcp: true } or health: none.";
    private const int PathLengthMax = 500;
    private const int ExpectedLengthMax = 200;

    private static readonly (string Key, string[] Kinds)[] KindsByKey =
    [
        .. HealthSettingsReader.KindsByKey,
        ("port", ["http", "https"]), ("expect", ["http", "https"]), ("address", ["http", "https", "tcp"]),
    ];

    private static readonly string[] Keys =
        [.. HealthSettingsReader.Kinds, "every", "timeout", "fall", "rise", .. KindsByKey.Select(static each => each.Key)];

    /// <summary>Returns the check that connects to the server's port.</summary>
    public static JsonObject CreateDefault() => new() { ["health"] = new JsonObject { ["tcp"] = "" } };

    /// <summary>Returns the check, which is empty for <c>none</c>. Returns null if the key is absent or invalid.</summary>
    public JsonObject? Read(YamlMapBinder owner)
    {
        if (owner.Find("health") is YamlScalar { Text: "none" }) return [];
        if (owner.ReadMap("health", Example, Keys) is not { } map) return null;
        if (HealthSettingsReader.Kinds.Where(key => map.Find(key) is not null).ToList() is not [var kind])
        {
            owner.AddError("health", $"must have exactly one of {YamlMapBinder.JoinWithOr(HealthSettingsReader.Kinds)}. {Example}");
            return null;
        }

        foreach (var (key, kinds) in KindsByKey.Where(each => !each.Kinds.Contains(kind) && map.Find(each.Key) is not null))
            map.AddError(key, $"is valid only with {YamlMapBinder.JoinWithOr(kinds)}, not with {kind}. Delete it.");
        var health = new JsonObject();
        if (kind == "command") new HealthSettingsReader(errors).ReadCommandCheck(map, health);
        else if (kind == "tcp") health["tcp"] = "";
        else ReadHttpCheck(map, kind, health);
        HealthSettingsReader.ReadSchedule(map, TimeSpan.MaxValue, health);

        var check = new JsonObject { ["health"] = health };
        if (BalancerSettingsReader.ReadAddress(map) is { } address) check["address"] = address.ToString();
        if (map.Find("tcp") is not YamlScalar { Text: "true" }
            && map.ReadNumber(kind == "tcp" ? "tcp" : "port", 1, ushort.MaxValue, 0) is > 0 and var port)
            check["port"] = port;
        return check;
    }

    private void ReadHttpCheck(YamlMapBinder map, string scheme, JsonObject health)
    {
        var example = $"Example: {scheme}: /ready.";
        if (map.ReadString(scheme, "a path", example) is not { } path) return;
        if (path is not ['/', ..]) map.AddError(scheme, $"must be a path without a host, because each server is checked. {example}");
        else if (path.Length > PathLengthMax || !path.All(static each => each != '#' && HealthSettingsReader.IsUrlCharacter(each)))
            map.AddError(scheme, $"must have at most {PathLengthMax} characters. Percent-encode spaces, #, \", \\ and non-ASCII text.");
        health[scheme] = path;
        new HealthSettingsReader(errors).ReadHttpOptions(map, scheme, health);
        if (map.ReadString("expect", "a text", "Example: expect: ready.") is not { } expected) return;
        if (expected.Length is 0 or > ExpectedLengthMax)
            map.AddError("expect", $"must have 1 to {ExpectedLengthMax} characters. Example: expect: ready.");
        health["expect"] = expected;
    }
}
