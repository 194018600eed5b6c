using Membership.Failover;
using Membership.Links;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>The resources that a simulated cluster manages, and the operator commands that act on them.</content>
public sealed partial record RandomizedRunSettings
{
    /// <summary>The mean time between operator commands for resources, in nanoseconds. Null if there are none.</summary>
    public long? OperatorCommandInterval { get; init; }

    private static RandomizedRunSettings WithResources(RandomizedRunSettings swarm, ulong seed)
    {
        if (swarm.ClusterOptions.KeeperTiming is not null) return WithExclusiveResources(swarm, seed);
        var random = new SeededRandom(seed).Fork(15);
        if (random.Chance(0.4)) return swarm;
        var nodes = swarm.ClusterOptions.NodeCount;
        ResourceSpec[] resources =
        [
            new("address", "ip", "{}") { Prefer = [PickNode()], Failback = random.Chance(0.5) ? Failback.Always : Failback.Never },
            new("service", "process", "{}") { With = "address" },
            new("other", "process", "{}")
            {
                ApartFrom = random.Chance(0.5) && nodes > 1 ? ["address"] : [],
                Failback = Failback.After,
                FailbackAfter = TimeSpan.FromSeconds(2),
                Prefer = [PickNode()],
            },
            new("last", "process", "{}") { After = ["other"] },
        ];
        return swarm with
        {
            ClusterOptions = swarm.ClusterOptions with { Resources = resources },
            OperatorCommandInterval = random.Chance(0.5) && swarm.Contention is null ? (long)random.NextLogUniform(0.5e9, 10e9) : null,
        };

        NodeId PickNode() => new((ushort)random.Between(1, nodes + 1));
    }

    private static RandomizedRunSettings WithAddressSet(RandomizedRunSettings swarm)
    {
        if (swarm.ClusterOptions.Resources is not [{ Name: "address" } head, ..] resources) return swarm;
        var members = ((string[])["ip", "ip", "process"]).Select((type, index) =>
            new ResourceSpec($"member-{index}", type, "{}") { With = head.Name, IsIndependent = true });
        var options = swarm.ClusterOptions with { Resources = [.. resources, .. members], BatchesKeeperEvents = true };
        return swarm with { ClusterOptions = options };
    }

    /// <summary>Schedules operator commands on running nodes, until the faults end.</summary>
    internal void ScheduleOperatorCommands(SimulatedCluster world, ulong seed)
    {
        if (OperatorCommandInterval is not { } meanInterval) return;
        var random = new SeededRandom(seed).Fork(16);
        for (var at = (double)meanInterval; at < FaultPhaseDuration.TotalNanoseconds;
            at += -Math.Log(1 - random.NextDouble()) * meanInterval)
        {
            var host = world.Hosts[random.Next(world.Hosts.Count)];
            var operation = GenerateOperation(world, random);
            world.ScheduleAt((long)at, () => host.SubmitOperatorCommand(operation));
        }
    }

    /// <summary>Reverts the operators' hold, standby and stop commands, so that every resource should run again.</summary>
    internal void RevertOperatorCommands(SimulatedCluster world)
    {
        if (ServiceFaults is not null) ServiceFaults.ReleaseHolds(world.Hosts[0]);
        if (OperatorCommandInterval is null) return;
        foreach (var host in world.Hosts) world.Hosts[0].SubmitOperatorCommand(new Operation.Standby(host.Id, false));
        foreach (var resource in ClusterOptions.Resources)
            world.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(resource.Name, ResourceAction.Start, default));
    }

    private Operation GenerateOperation(SimulatedCluster world, SeededRandom random)
    {
        var node = world.Nodes[random.Next(world.Hosts.Count)];
        var name = ClusterOptions.Resources[random.Next(ClusterOptions.Resources.Count)].Name;
        return random.Next(5) switch
        {
            0 => new Operation.Standby(node, random.Chance(0.3)),
            1 => new Operation.ResourceCommand(name, ResourceAction.Stop, default),
            2 => new Operation.ResourceCommand(name, ResourceAction.Start, default),
            3 => new Operation.ResourceCommand(name, ResourceAction.Clear, default),
            _ => new Operation.ResourceCommand(name, ResourceAction.Move, node),
        };
    }
}
