using Membership.Failover;
using Membership.Links;

namespace Membership.Bench.Placement;

/// <summary>A configuration of the maximum size, with one pattern of constraints.</summary>
internal sealed record ConstraintLayout(string Name, ResourceSpec[] Resources)
{
    public const int ResourceCount = 500;
    public const int NodeCount = 64;

    private const int ServiceSize = 5;

    public static NodeId[] Nodes { get; } = [.. Enumerable.Range(1, NodeCount).Select(static id => new NodeId((ushort)id))];

    public static IReadOnlyList<ConstraintLayout> All { get; } =
    [
        Create("no constraints", static (spec, _) => spec),
        Create("preferred nodes", static (spec, _) =>
            spec with { Prefer = Nodes, Failback = Failback.After, FailbackAfter = TimeSpan.FromSeconds(5) }),
        Create("few nodes", static (spec, i) => spec with { Only = [Nodes[i % NodeCount]] }),
        Create("one chain", static (spec, i) => i == 0 ? spec : spec with { With = NameOf(i - 1) }),
        Create("one group", static (spec, i) => i == 0 ? spec : spec with { With = NameOf(0) }),
        Create("mixed", MakePartOfService),
    ];

    private static ConstraintLayout Create(string name, Func<ResourceSpec, int, ResourceSpec> constrain) =>
        new(name, [.. Enumerable.Range(0, ResourceCount).Select(i => WithSettings(constrain(new(NameOf(i), "process", ""), i), i))]);

    /// <summary>Gives each resource valid settings of its own, from which the table derives its claims.</summary>
    private static ResourceSpec WithSettings(ResourceSpec spec, int i) => spec with
    {
        Settings = spec.Type switch
        {
            "ip" => $$"""{"address":"10.0.{{i / 250}}.{{1 + (i % 250)}}/16"}""",
            "script" => $$"""{"script":"service{{i}}"}""",
            "systemd" => $$"""{"unit":"service{{i}}"}""",
            _ => $$"""{"command":["/bin/service{{i}}"]}""",
        },
    };

    /// <summary>A service is an exclusive disk with an exclusive database and an address, an application, and a backup elsewhere.</summary>
    private static ResourceSpec MakePartOfService(ResourceSpec spec, int i) => (i % ServiceSize) switch
    {
        0 => spec with { Type = "script", Exclusive = true, Prefer = [Nodes[i % NodeCount], Nodes[(i + 1) % NodeCount]] },
        1 => spec with { Type = "script", Exclusive = true, With = NameOf(i - 1) },
        2 => spec with { Type = "ip", With = NameOf(i - 1) },
        3 => spec with { Type = "systemd", After = [NameOf(i - 2)] },
        _ => spec with { ApartFrom = [NameOf(i - 4)] },
    };

    private static string NameOf(int index) => $"r{index}";
}
