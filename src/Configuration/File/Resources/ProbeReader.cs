using Membership.Failover;
using Membership.Settings;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>Parses the <c>probes</c> and the <c>probe_tolerance</c> of a resource.</summary>
internal static class ProbeReader
{
    public const int WeightMax = 10_000;

    private const string Form = "a command with its arguments";
    private const string Remedy =
        "Use the program's absolute path; no shell is involved. Example: probes: [\"/usr/bin/ping -c 1 192.0.2.1\"].";

    private static readonly ResourceProbe Defaults = new([]);

    public static readonly KeySection Keys = new("probe",
    [
        new("command", Command)
        {
            Meaning = "A program and its arguments.",
            IsRequired = true,
            MayHoldSecrets = true,
        },
        new("every", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time from the start of one run to the start of the next.",
            Default = FromMilliseconds(Defaults.EveryMs),
        },
        new("timeout", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time after which a run is killed and has failed.",
            Default = FromMilliseconds(Defaults.TimeoutMs),
        },
        new("fall", Number(1, 100))
        {
            Meaning = "The number of failed runs in a row that count as a failure. A daemon's first result counts at once.",
            Default = Defaults.Fall,
        },
        new("rise", Number(1, 100))
        {
            Meaning = "The number of successful runs in a row that end a failure.",
            Default = Defaults.Rise,
        },
        new("weight", Number(1, WeightMax))
        {
            Meaning = "What a failure counts against the node.",
            Default = Defaults.Weight,
        },
        new("required", Flag)
        {
            Meaning = "The resource never runs on a node while the probe fails there, even if it fails on all nodes. It starts on a node "
                + "only after a first result. Conflicts with `weight`.",
            Default = false,
        },
        new("run_on", Names)
        {
            Meaning = "The nodes that run the probe. On the others it counts as passed. Use one probe for each node if the command "
                + "differs, or read the node's name from `MEMBERSHIP_NODE`.",
            DefaultText = "all nodes",
            RangeText = "a node or a list, by name or id",
        },
        SharedKeys.User with
        {
            Meaning = "The user that runs the command, with that user's supplementary groups. The probe fails on a node that lacks the "
                + "user.",
        },
        SharedKeys.Group,
    ])
    {
        Example = """{ "command": ["/usr/bin/pidof", "haproxy"] }""",
    };

    /// <summary>Returns the replicated texts of the probes.</summary>
    public static List<string> Read(YamlMapBinder resource, IReadOnlyList<NodeConfiguration> nodes)
    {
        var (items, tolerance) = (resource.ReadList("probes", Remedy), (int)resource.ReadNumber("probe_tolerance"));
        if (items.Count > ConfigurationLimits.HealthCommandsMax)
            resource.AddError(
                "probes",
                $"has {items.Count} commands, above the maximum of {ConfigurationLimits.HealthCommandsMax}. "
                + "Combine several checks into one script.");
        if (tolerance > 0 && items.Count == 0)
            resource.AddWarning(WarningKind.NoEffect, "probe_tolerance", "has no effect without probes.");
        List<string> probes = [];
        foreach (var (index, item) in items.Index())
        {
            var path = $"{resource.PathOf("probes")}[{index}]";
            if ((item is YamlMap ? ReadMap(resource, item, path, nodes) : ReadLine(resource, item, path)) is { } probe)
                probes.Add((probe with { Tolerance = tolerance }).ToString());
        }

        return [.. probes.Distinct()];
    }

    private static ResourceProbe? ReadLine(YamlMapBinder resource, YamlNode item, string path)
    {
        if (resource.ReadScalar(item, path, Form, Remedy) is not { } text) return null;
        if (text.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [['/', ..], ..] words) return new(words);
        resource.Errors.Add(item, path, $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        return null;
    }

    private static ResourceProbe? ReadMap(YamlMapBinder resource, YamlNode item, string path, IReadOnlyList<NodeConfiguration> nodes)
    {
        const string Program = "[/usr/bin/pidof, haproxy]";
        if (resource.ReadSection(item, path, Remedy, Keys) is not { } map) return null;
        map.Require("command", $"Example: command: {Program}.");
        var isRequired = map.ReadFlag("required");
        if (isRequired && map.Find("weight") is not null)
            map.AddError("weight", "has no effect on a required probe, whose failure excludes the node. Delete weight or required.");
        return SharedResourceKeys.ReadCommand(map, "command", Program) is not { } command ? null : new(command)
        {
            EveryMs = map.ReadMilliseconds("every"),
            TimeoutMs = map.ReadMilliseconds("timeout"),
            Fall = (int)map.ReadNumber("fall"),
            Rise = (int)map.ReadNumber("rise"),
            Weight = isRequired ? ResourceProbe.RequiredWeight : (int)map.ReadNumber("weight"),
            RunOn = SharedResourceKeys.ReadRunOn(map, nodes),
            User = SharedResourceKeys.ReadAccount(map, "user"),
            Group = SharedResourceKeys.ReadAccount(map, "group"),
        };
    }
}
