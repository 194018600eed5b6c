using System.Globalization;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Parses a one-line notation for resources, such as <c>db prefer=2,1 exclusive; web with=db failback=10s</c>.</summary>
internal static class SpecLine
{
    public static ResourceSpec[] Parse(string line) => [.. line.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Select(ParseOne)];

    private static ResourceSpec ParseOne(string line)
    {
        var words = line.Split(' ');
        return words.Skip(1).Aggregate(new ResourceSpec(words[0], "process", "{}"), Add);
    }

    private static ResourceSpec Add(ResourceSpec spec, string word)
    {
        var (key, value) = word.Split('=') is [var left, var right] ? (left, right) : (word, "");
        return key switch
        {
            "prefer" => spec with { Prefer = Nodes(value) },
            "only" => spec with { Only = Nodes(value) },
            "with" => spec with { With = value },
            "after" => spec with { After = value.Split(',') },
            "apart" => spec with { ApartFrom = value.Split(',') },
            "failback" when value == "always" => spec with { Failback = Failback.Always },
            "failback" => spec with { Failback = Failback.After, FailbackAfter = TimeSpan.FromSeconds(Number(value.TrimEnd('s'))) },
            "restarts" => spec with { Restarts = Number(value) },
            "probes" => spec with { Probes = value.Split(',') },
            "type" => spec with { Type = value },
            "exclusive" => spec with { Exclusive = true, FencesOnStopFailure = true },   // the default for an exclusive resource in a configuration file
            "fence" => spec with { FencesOnStopFailure = true },
            "both" => spec with { ServesBothSides = true },
            _ => throw new ArgumentException($"unknown resource option: {word}"),
        };
    }

    private static NodeId[] Nodes(string list) => [.. list.Split(',').Select(node => new NodeId((ushort)Number(node)))];

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
