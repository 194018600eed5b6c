using Membership.ResourceTypes;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: process</c>.</summary>
internal sealed class ProcessReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<ProcessSettings>(),
    [
        new("command", Command)
        {
            Meaning = "The program and its arguments. No shell is involved.",
            IsRequired = true,
            RangeText = "a list that starts with an absolute path",
            MayHoldSecrets = true,
        },
        new("directory", AnyText)
        {
            Meaning = "The working directory.",
            RangeText = "an absolute path",
        },
        SharedKeys.Environment,
        SharedKeys.User,
        SharedKeys.Group,
        .. SharedKeys.Checks,
    ])
    {
        Summary = "a program that runs in the foreground",
        Example = """{ "command": ["/usr/bin/report"], "check_command": ["/usr/bin/report", "--check"] }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        map.Require("command", "List the program and its arguments, such as command: [/usr/bin/report, --serve].");
        var (command, directory) = (ReadCommand(map, "command", "[/usr/bin/report, --serve]") ?? [], ReadDirectory(map));
        var (check, (interval, timeout)) = (CheckSettingsReader.ReadCommand(map), CheckSettingsReader.ReadTimes(map));
        CheckSettingsReader.RequireCommandFor(map, "check_timeout");

        // Without any health check, earlier releases accepted check.
        if (map.Find("health") is not null) CheckSettingsReader.RequireCommandFor(map, "check");
        var startTimeout = CheckSettingsReader.ReadStartTimeoutOfHealthCheck(map);
        return SettingsJson.Write(new ProcessSettings(
            command, directory, ReadEnvironment(map), check, check is null && map.Find("check") is null ? null : interval,
            check is null ? null : timeout, ReadAccount(map, "user"), ReadAccount(map, "group"), startTimeout,
            CheckSettingsReader.ReadHealth(map, startTimeout)));
    }

    private static string? ReadDirectory(YamlMapBinder map)
    {
        const string Form = "an absolute path";
        const string Remedy = "Example: /var/lib/report.";
        if (map.ReadString("directory", Form, Remedy) is not { } directory) return null;
        if (!Path.IsPathRooted(directory) || !IsValidProcessArgument(directory))
            map.AddError("directory", $"is {Printable.Quote(directory)}, but must be {Form}. {Remedy}");
        return directory;
    }
}
