using Membership.Failover;
using Membership.Links;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The extra resources and faults of a run with <c>--placement</c>: a clone that another resource needs, capacities, nodes that turn
/// unhealthy, a mount that fails under its follower, drains of a server, and a virtual IP that yields to a router outside the cluster.
/// </summary>
/// <remarks>The last health attributes stay when the faults end, and must not keep any service down (I52).</remarks>
/// <param name="Interval">The mean time between two faults, in nanoseconds.</param>
public sealed record PlacementFaults(long Interval)
{
    private const string Cache = "cache";
    private const string Gateway = "gateway";
    private const string Mount = "database";

    /// <summary>Changes the resources of a run with keeper faults. Earlier releases refuse these resources, so no node runs one.</summary>
    internal static RandomizedRunSettings AddTo(RandomizedRunSettings swarm, ulong seed, bool isRequested)
    {
        if (!isRequested || swarm.ClusterOptions.KeeperTiming is null) return swarm;
        var nodes = Enumerable.Range(1, swarm.ClusterOptions.NodeCount).Select(static id => new NodeId((ushort)id)).ToList();

        // Any one node has room for everything, because all resources must run on the last survivor.
        var need = new CapacityNeed("memory", 4, nodes.ToDictionary(static node => node, static _ => 8u));
        ResourceSpec[] resources =
        [
            .. swarm.ClusterOptions.Resources.Select(spec => spec.Name switch
            {
                Mount => spec with { Type = "mount", Needs = [need] },
                "job" => spec with { WithCopy = [Cache], Needs = [need] },
                _ => spec,
            }),
            .. nodes.Select(static node => new ResourceSpec($"{Cache}@n{node}", "process", "{}") { CopyOf = Cache, Only = [node] }),
            new(Gateway, "ip", "{}") { Router = "{}" },
            new("uplink", "route", "{}") { With = Gateway },
        ];
        return swarm with
        {
            ClusterOptions = swarm.ClusterOptions with { Resources = resources },
            HasRollingUpgrade = false,
            PlacementFaults = new PlacementFaults((long)new SeededRandom(seed).Fork(50).NextLogUniform(0.5e9, 8e9)),
        };
    }

    internal void Schedule(SimulatedCluster world, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(51);
        var drains = new SeededRandom(seed).Fork(70);
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        for (var at = 0L; at < end; at += (long)(-Math.Log(1 - random.NextDouble()) * Interval))
        {
            var host = world.Hosts[random.Next(world.Hosts.Count)];
            var health = NodeAttribute.Create("#health-disk", random.Chance(0.4) ? "red" : "green");
            var victim = random.Chance(0.5) ? Mount : $"{Cache}@n{host.Id}";
            if (random.Chance(0.5)) world.ScheduleAt(at, () => host.ReportAttributes([health]));
            else world.ScheduleAt(at, () => host.KillResource(victim));
            var intent = new ServerIntent("10.0.0.11", drains.Chance(0.5) ? ServerMode.Drained : ServerMode.Enabled);
            world.ScheduleAt(at, () => host.SubmitOperatorCommand(new Operation.ServerCommand("job", intent, SetsWeight: false)));
        }

        ScheduleFencingRequests(world, new SeededRandom(seed).Fork(52), end);
        ScheduleForeignMasters(world, new SeededRandom(seed).Fork(53), end);
    }

    private void ScheduleForeignMasters(SimulatedCluster world, SeededRandom random, long end)
    {
        for (var at = random.Between(0, Interval); at < end; at += random.Between(Interval, 4 * Interval))
        {
            var until = Math.Min(end, at + random.Between(0, Interval));
            foreach (var host in world.Hosts) world.ScheduleAt(at, () => host.YieldToForeignMaster(Gateway, until));
        }
    }

    private static void ScheduleFencingRequests(SimulatedCluster world, SeededRandom random, long end)
    {
        foreach (var host in world.Hosts)
        {
            var target = world.Hosts[random.Next(world.Hosts.Count)];
            if (target == host) continue;
            world.ScheduleAt(random.Between(0, end - 2), () => host.FencingClient.Request(target, $"{Cache}@n{target.Id}"));
            world.ScheduleAt(end - 1, host.FencingClient.Withdraw);
        }
    }
}
