using System.Globalization;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Parses a one-line notation for resources, such as <c>db prefer=2,1 exclusive; web with=db failback=10s</c>.</summary>
internal static class ResourceSpecParser
{
    public static ResourceSpec[] Parse(string line) =>
        [.. line.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).SelectMany(ParseOne)];

    public static string FormatRequiredProbe(string program) =>
        new ResourceProbe([program]) { Weight = ResourceProbe.RequiredWeight }.ToString();

    private static IEnumerable<ResourceSpec> ParseOne(string line)
    {
        var tokens = line.Split(' ');
        var spec = tokens.Skip(1).Aggregate(new ResourceSpec(tokens[0], "process", "{}"), ApplyOption);
        return spec.CopyOf is null ? [spec] : spec.Only.Select(node => spec with { Name = $"{spec.Name}@n{node}", Only = [node] });
    }

    private static ResourceSpec ApplyOption(ResourceSpec spec, string option)
    {
        var (key, value) = option.Split('=') is [var left, var right] ? (left, right) : (option, "");
        return key switch
        {
            "prefer" => spec with { Prefer = ParseNodes(value) },
            "only" => spec with { Only = ParseNodes(value) },
            "copies" => spec with { CopyOf = spec.Name, Only = ParseNodes(value) },
            "with_copy" => spec with { WithCopy = value.Split(',') },
            "needs" => spec with { Needs = [ParseNeed(value)] },
            "with" => spec with { With = value },
            "same" => spec with { With = value, IsIndependent = true },
            "after" => spec with { After = value.Split(',') },
            "apart" => spec with { ApartFrom = value.Split(',') },
            "failback" when value == "always" => spec with { Failback = Failback.Always },
            "failback" => spec with { Failback = Failback.After, FailbackAfter = TimeSpan.FromSeconds(ParseNumber(value.TrimEnd('s'))) },
            "restarts" => spec with { Restarts = ParseNumber(value), PinsDefaultRestarts = (spec.Type, value) == ("ip", "3") },
            "weighted" => spec with { Probes = [.. value.Split(',').Select(Uri.UnescapeDataString)] },
            "required" => spec with { Probes = [FormatRequiredProbe(value)] },
            "probes" => spec with { Probes = value.Split(',') },
            "type" => spec with { Type = value },
            // The default for an exclusive resource in a configuration file.
            "exclusive" => spec with { Exclusive = true, FencesOnStopFailure = true },
            "unit" => spec with { Type = "systemd", Settings = $$"""{"unit":"{{value}}"}""" },
            "device" =>
                spec with { Type = "mount", Settings = $$"""{"device":"{{value.Split(':')[0]}}","at":"{{value.Split(':')[1]}}"}""" },
            "filesystem" => spec with
            {
                Type = "ocf",
                Settings = $$$"""{"agent":"heartbeat:Filesystem","parameters":{"device":"/dev/a","directory":"{{{value}}}"}}""",
            },
            "run" => spec with { Settings = $$"""{"command":["/bin/{{value}}"]}""" },
            "unmonitored" => spec with { Type = "script", Settings = $$"""{"script":"{{value}}","monitor":false}""" },
            "hook" => spec with { Type = "hook", Settings = $$"""{"started":["/bin/{{value}}"]}""" },
            "check" => spec with { Settings = $$"""{{spec.Settings[..^1]}},"check_interval_ms":{{value}}}""" },
            "health" => spec with { Settings = $$$"""{{{spec.Settings[..^1]}}},"health":{"tcp":"localhost:{{{value}}}"}}""" },
            "notifies" => spec with { Type = "hook", Settings = $$"""{"started":["/bin/true","{{value}}"],"is_detached":true}""" },
            "alone" => spec with { FailsAlone = true },
            "fence" => spec with { FencesOnStopFailure = true },
            "both" => spec with { ServesBothPartitions = true },
            _ => throw new ArgumentException($"unknown resource option: {option}"),
        };
    }

    /// <summary>Parses an amount of memory and the capacities of the nodes from 1 on, such as <c>4/8,8,2</c>.</summary>
    private static CapacityNeed ParseNeed(string text) => new(
        "memory", (uint)ParseNumber(text.Split('/')[0]),
        text.Split('/')[1].Split(',').Index()
            .ToDictionary(each => new NodeId((ushort)(each.Index + 1)), each => (uint)ParseNumber(each.Item)));

    private static NodeId[] ParseNodes(string list) => [.. list.Split(',').Select(node => new NodeId((ushort)ParseNumber(node)))];

    private static int ParseNumber(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
