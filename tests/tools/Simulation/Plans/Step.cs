using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation.Plans;

/// <summary>One action of a run. It draws its arguments when it is executed, so that they can depend on the state of the cluster.</summary>
internal sealed class Step(SimulatedCluster world, ulong seed, string scope, PlanStep planned, bool isReplay)
    : Choices(seed, scope, planned.Arguments, isReplay)
{
    /// <summary>The step with the arguments that it has used.</summary>
    public PlanStep Executed => planned with { Arguments = Made };

    /// <summary>A stream for the details of the step, of which only the seed is recorded.</summary>
    public SeededRandom Random => field ??= new SeededRandom((ulong)Count("seed", 0, 9999));

    /// <summary>Returns any host.</summary>
    public SimulatedHost Host(string name = "node") => world.Hosts[(Count(name, 1, world.Hosts.Count) - 1) % world.Hosts.Count];

    /// <summary>Returns the host on which an operator works, which is mostly one with quorum.</summary>
    public SimulatedHost Console()
    {
        var quorate = world.Hosts.Where(static host => host.Node is { Quorum.IsQuorate: true }).ToList();
        Text("on", null, random => (quorate.Count > 0 && random.Chance(0.8) ? quorate : world.Hosts) is var hosts
            ? (hosts[random.Next(hosts.Count)].NodeIndex + 1).ToString(CultureInfo.InvariantCulture)
            : "");
        return Host("on");
    }

    /// <summary>Returns some hosts, but neither none nor all, unless there is only one.</summary>
    public List<SimulatedHost> Hosts(string name)
    {
        var ids = Text(name, null, random => random.Between(1, Math.Max(1, (1 << world.Hosts.Count) - 2)) is var set
            ? string.Join(',', world.Hosts.Where(host => (set >> host.NodeIndex & 1) != 0).Select(static host => host.Id))
            : "");
        return [.. world.Hosts.Where(host => ids.Split(',').Contains(host.Id.ToString()))];
    }
}
