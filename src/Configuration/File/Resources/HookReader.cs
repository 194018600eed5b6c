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
            DefaultText = "one of the three commands is required",
            MayHoldSecrets = true,
        },
        new("stopped", Command)
        {
            Meaning = "Runs when this node gives that resource up. Its time limit is `stop_timeout`, but at least 10 s.",
            DefaultText = "one of the three commands is required",
            MayHoldSecrets = true,
        },
        new("faulted", Command)
        {
            Meaning = "Runs when a `required` probe of the hook's group begins to fail on this node, also on a standby. If the node gives "
                + "the hook up for that reason, it replaces `stopped`. Needs `wait: false`.",
            DefaultText = "one of the three commands is required",
            MayHoldSecrets = true,
        },
        new("on_standby", Flag)
        {
            Meaning = "`stopped` also runs when this node becomes a standby without having had the hook: once after the host has booted, "
                + "and when failed probes pass again. A restart of the daemon or keeper runs nothing. Needs `wait: false`.",
            Default = false,
        },
        new("run_on", Names)
        {
            Meaning = "The nodes on which the commands and checks run. On the others the hook does nothing, so unlike `only` this does not "
                + "affect the placement. Use one hook for each node if the commands differ.",
            DefaultText = "all nodes",
            RangeText = "a node or a list, by name or id",
        },
        new("wait", Flag)
        {
            Meaning = "`false` only starts the commands, like keepalived's notify scripts: nothing waits for them, nothing kills them, and "
                + "their output is discarded. An edit of them and a brief outage run neither. If a node gets the hook back, `started` "
                + "waits until `stopped` or `faulted` has exited or has run for 10 s. So do those two for each other.",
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
        if (map.Find("started") is null && map.Find("stopped") is null && map.Find("faulted") is null)
            map.Require(
                "started",
                "Set the command to run when the resource starts, such as started: [/usr/local/bin/notify, master], or set stopped: "
                + "for when it stops.");
        var (isDetached, runsOnStandby) = (!map.ReadFlag("wait"), map.ReadFlag("on_standby"));
        const string NeedsNoWait = "needs wait: false, because the cluster cannot wait for a command on a standby.";
        if (!isDetached && map.Find("faulted") is not null) map.AddError("faulted", NeedsNoWait);
        if (!isDetached && runsOnStandby) map.AddError("on_standby", NeedsNoWait);
        if (runsOnStandby && map.Find("stopped") is null)
            map.AddError("on_standby", "runs the stopped command, which is missing. Add stopped, or delete the line.");
        CheckSettingsReader.RequireCommandFor(map, "check_timeout");
        CheckSettingsReader.RequireCommandFor(map, "check");
        var (interval, timeout) = map.Find("check_command") is null ? default : CheckSettingsReader.ReadTimes(map);
        var startTimeout = CheckSettingsReader.ReadStartTimeoutOfHealthCheck(map);
        return SettingsJson.Write(new HookSettings(
            ReadCommand(map, "started", "[/usr/local/bin/notify, master]"), ReadCommand(map, "stopped", "[/usr/local/bin/notify, backup]"),
            ReadEnvironment(map), ReadAccount(map, "user"), ReadAccount(map, "group"), startTimeout,
            CheckSettingsReader.ReadHealthOrCommand(map, startTimeout, interval, timeout), isDetached,
            ReadCommand(map, "faulted", "[/usr/local/bin/notify, fault]"), runsOnStandby, ReadRunOn(map, nodes)));
    }
}
