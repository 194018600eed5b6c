using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>Settings for runs that have keeper faults and also fencing: fence devices power hosts off, and watchdogs reset them.</content>
public sealed partial record Swarm
{
    /// <summary>The share of runs with keeper faults that also have fencing.</summary>
    private const double FencingShare = 0.5;

    private static StepKind[] OfPower => [StepKind.DeviceDeath, StepKind.CutAndFrozen];

    /// <summary>The mean time between operator commands that move an exclusive resource, in nanoseconds. Null if there are none.</summary>
    public long? MoveEvery { get; init; }

    /// <summary>Whether the operators who move resources also power hosts off and on.</summary>
    public bool HasSwitches { get; init; }

    private static Swarm WithFencing(Swarm swarm, ulong seed, bool? fences)
    {
        if (swarm.World.Keepers is null) return swarm;
        var random = new SeededRandom(seed).Fork(31);
        if (!(random.Chance(FencingShare) ? fences ?? true : fences ?? false)) return swarm;
        var nodes = swarm.World.Nodes > 4 && random.Chance(0.5) ? 4 : swarm.World.Nodes;
        var (haveDevices, haveWatchdogs) = random.Next(5) switch { 0 => (0, 0.9), 1 or 2 => (1.0, 0), 3 => (1.0, 0.9), _ => (0.6, 0.5) };
        var offWithin = TimeSpan.FromSeconds(random.LogBetween(2, 5));
        var least = offWithin + swarm.World.Token + swarm.World.Consensus - swarm.World.LinkDown;   // the minimum delay that the configuration check requires
        return swarm with
        {
            World = swarm.World with
            {
                Nodes = nodes,
                Votes = [.. swarm.World.Votes.Take(nodes)],
                Power = new PowerHabits
                {
                    Supplies = [.. Enumerable.Range(0, nodes).Select(_ => random.Chance(haveDevices) ? random.Chance(0.7) ? 1 : 2 : 0)],
                    OfLost = (PowerAnswer)random.Next(3),
                    OffWithin = offWithin,
                    Delay = least * (random.Chance(0.5) ? 1 : 1.3),
                    SwitchMax = (long)(offWithin.TotalNanoseconds * random.LogBetween(0.1, 2)),
                    Lies = random.Chance(0.3) ? 0.3 : 0,
                    Watchdogs = [.. Enumerable.Range(0, nodes).Select(_ => random.Chance(haveWatchdogs) ? (long)random.LogBetween(1e9, 10e9) : 0)],
                    BootMax = (long)random.LogBetween(0.5e9, 10e9),
                    Sticks = random.Chance(0.5) ? 0 : 0.5,
                },
            },
            Kinds = [.. swarm.Kinds, StepKind.PowerLoss, StepKind.Partition, StepKind.Partition, .. OfPower.Where(_ => random.Chance(0.6))],
            FaultEvery = random.Chance(0.5) ? (long)random.LogBetween(5e9, 20e9) : swarm.FaultEvery,   // some failures appear only after a long time without further faults
            MoveEvery = random.Chance(0.5) ? (long)random.LogBetween(3e9, 30e9) : null,
            HasSwitches = random.Chance(0.4),
        };
    }

    /// <summary>Schedules operator commands that move an exclusive resource, and that power hosts off and on.</summary>
    internal void ScheduleMoves(World world, ulong seed)
    {
        if (MoveEvery is not { } every) return;
        var random = new SeededRandom(seed).Fork(32);
        for (var at = (double)every; at < FaultyTime.TotalNanoseconds; at += -Math.Log(1 - random.NextDouble()) * every)
        {
            var (host, node, word) = (world.Hosts[random.Next(world.Hosts.Count)], world.Nodes[random.Next(world.Hosts.Count)], random.Next(HasSwitches ? 4 : 2));
            world.At((long)at, () =>
            {
                if (word == 2) world.NoteUnwanted(node);
                host.Operate(word < 2 ? new Operation.Act("database", ResourceAction.Move, node) : new Operation.SwitchPower(node, IsOn: word == 3));
            });
        }
    }

    /// <summary>Whether clocks may drift heavily. In two-node mode with fencing, each partition times its fencing turns by its own clock, which requires quartz accuracy.</summary>
    private bool MayHaveWildClocks => World.Power is null || Pair != PairKind.TwoNode;
}
