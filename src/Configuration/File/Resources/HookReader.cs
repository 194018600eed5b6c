using Membership.ResourceTypes;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: hook</c>.</summary>
internal sealed class HookReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<HookSettings>(),
    [
        new("started", Command)
        {
            Meaning = "Runs when the resource named in `with` has started on this node. Resources that start after the hook wait for this "
                + "command, which is killed after 30 s. A failure is reported, and moves nothing.",
            DefaultText = "`started` or `stopped` is required",
            MayHoldSecrets = true,
        },
        new("stopped", Command)
        {
            Meaning = "Runs when this node gives that resource up. Its time limit is `stop_timeout`, but at least 10 s.",
            DefaultText = "`started` or `stopped` is required",
            MayHoldSecrets = true,
        },
        new("wait", Flag)
        {
            Meaning = "`false` only starts the commands, like keepalived's notify scripts: nothing waits for them, nothing kills them, and "
                + "their output is discarded. An edit of them and a brief outage run neither. If a node gets the hook back, `started` "
                + "waits until `stopped` has exited or has run for 10 s.",
            Default = true,
        },
        SharedKeys.Environment,
        SharedKeys.User,
        SharedKeys.Group,
        .. SharedKeys.Checks,
    ])
    {
        Summary = "a pair of commands that run when other resources start or stop on the node",
        Example = """{ "started": ["/usr/local/bin/notify", "master"], "check_command": ["/usr/bin/report", "--check"] }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        if (map.Find("started") is null && map.Find("stopped") is null)
            map.Require(
                "started",
                "Set the command to run when the resource starts, such as started: [/usr/local/bin/notify, master], or set stopped: "
                + "for when it stops.");
        CheckSettingsReader.RequireCommandFor(map, "check_timeout");
        CheckSettingsReader.RequireCommandFor(map, "check");
        var (interval, timeout) = map.Find("check_command") is null ? default : CheckSettingsReader.ReadTimes(map);
        var startTimeout = CheckSettingsReader.ReadStartTimeoutOfHealthCheck(map);
        return SettingsJson.Write(new HookSettings(
            ReadCommand(map, "started", "[/usr/local/bin/notify, master]"), ReadCommand(map, "stopped", "[/usr/local/bin/notify, backup]"),
            ReadEnvironment(map), ReadAccount(map, "user"), ReadAccount(map, "group"), startTimeout,
            CheckSettingsReader.ReadHealthOrCommand(map, startTimeout, interval, timeout), IsDetached: !map.ReadFlag("wait")));
    }
}
