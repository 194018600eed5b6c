using Membership.ResourceTypes;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: script</c>.</summary>
internal sealed class ScriptReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<ScriptSettings>(),
    [
        new("script", AnyText)
        {
            Meaning = "The script, which is called with `start`, `stop` and `status`. A plain name is searched for in "
                + "`/etc/membership/resource.d`, `/etc/ha.d/resource.d`, `/etc/init.d`, `/etc/ha.d`, `/etc/ha.d/rc.d` and "
                + "`/etc/rc.d/init.d`.",
            IsRequired = true,
            RangeText = "a name or an absolute path",
        },
        new("arguments", OneOf(Scalar, ListOf(Scalar)))
        {
            Meaning = "Arguments that come before the action, as in `drbddisk r0 start`.",
            RangeText = "a string or a list",
            MayHoldSecrets = true,
        },
        new("status", Choice("exit-code", "text"))
        {
            Meaning = "How the `status` action reports its result. With `exit-code`, 0 means running; 4, and 126 or above, mean unknown; "
                + "all other codes mean stopped. With `text`, the output `running` or `OK` means running, as in heartbeat.",
            Default = "exit-code",
        },
        new("monitor", Flag)
        {
            Meaning = "`false` calls the script [as heartbeat does](../migration/from-heartbeat.md#how-scripts-are-called): `status` "
                + "runs only around `start` and `stop`, never periodically and never on a standby node. Unmanaged copies of the service "
                + "then go undetected, and so do failures unless it has a health check. `check` then requires `check_command`.",
            Default = true,
        },
        SharedKeys.Environment,
        SharedKeys.User,
        SharedKeys.Group,
        .. SharedKeys.Checks,
    ])
    {
        Summary = "a service that an init script controls",
        Example = """{ "script": "httpd" }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var (script, arguments, environment) = (ReadScript(map), ReadArguments(map), ReadEnvironment(map));
        var isMonitored = map.ReadFlag("monitor");
        if (!isMonitored && map.Find("check") is not null && map.Find("check_command") is null)
            map.AddError("check", "has no effect with monitor: false, which disables the periodic status check. Delete one of them.");
        var confirmsStop = !isMonitored && map.Find("exclusive") is not (null or YamlScalar { Flag: false });
        var checks = CheckSettingsReader.ReadForService(map);
        return SettingsJson.Write(new ScriptSettings(
            script, arguments, environment, map.ReadWord("status") == "text", isMonitored ? null : false, confirmsStop,
            checks.IntervalMs, checks.TimeoutMs, checks.StartTimeoutMs, ReadAccount(map, "user"), ReadAccount(map, "group"),
            checks.Health));
    }

    private static string ReadScript(YamlMapBinder map)
    {
        const string Form = "the name or the absolute path of a script";
        const string Remedy =
            "Use the name of a script in /etc/init.d or /etc/membership/resource.d, such as script: httpd, or an absolute path.";
        map.Require("script", Remedy);
        if (map.ReadString("script", Form, Remedy) is not { } script) return "";
        var isScript = IsValidProcessArgument(script) && script.Length > 0
            && (script.Contains('/', StringComparison.Ordinal) ? IsAbsoluteFilePath(script) : script is not ("." or ".."));
        if (!isScript) map.AddError("script", $"is {Printable.Quote(script)}, but must be {Form}. {Remedy}");
        return script;
    }

    private static List<string>? ReadArguments(YamlMapBinder map)
    {
        List<string> words = [];
        foreach (var (text, at, path) in map.ReadStringOrStrings(
            "arguments", "an argument to pass before start, stop or status", "Example: arguments: [r0]."))
        {
            if (!IsValidProcessArgument(text))
                map.Errors.Add(at, path, () =>
                    $"is {Printable.Quote(text)}, which contains a character that cannot be passed to a program. Remove the character.");
            words.Add(text);
        }
        return words.Count == 0 ? null : words;
    }
}
