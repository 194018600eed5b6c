using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>Runs with owners in which devices cut the power of machines, and watchdogs reset them.</content>
public sealed partial record Swarm
{
    /// <summary>Of runs with owners.</summary>
    private const double FencingShare = 0.5;

    private static StepKind[] OfPower => [StepKind.DeviceDeath, StepKind.CutAndFrozen];

    /// <summary>Mean time between two words of operators who move what must never run twice, in nanoseconds; null: none are said.</summary>
    public long? MoveEvery { get; init; }

    /// <summary>The same operators have machines switched off and on.</summary>
    public bool HasSwitches { get; init; }

    private static Swarm WithFencing(Swarm swarm, ulong seed, bool? fences)
    {
        if (swarm.World.Keepers is null) return swarm;
        var random = new SeededRandom(seed).Fork(31);
        if (!(random.Chance(FencingShare) ? fences ?? true : fences ?? false)) return swarm;
        var nodes = swarm.World.Nodes > 4 && random.Chance(0.5) ? 4 : swarm.World.Nodes;
        var (haveDevices, haveWatchdogs) = random.Next(5) switch { 0 => (0, 0.9), 1 or 2 => (1.0, 0), 3 => (1.0, 0.9), _ => (0.6, 0.5) };
        var offWithin = TimeSpan.FromSeconds(random.LogBetween(2, 5));
        var least = offWithin + swarm.World.Token + swarm.World.Consensus - swarm.World.LinkDown;   // as config check asks for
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
            FaultEvery = random.Chance(0.5) ? (long)random.LogBetween(5e9, 20e9) : swarm.FaultEvery,   // some histories have to go on for long before they are bad
            MoveEvery = random.Chance(0.5) ? (long)random.LogBetween(3e9, 30e9) : null,
            HasSwitches = random.Chance(0.4),
        };
    }

    /// <summary>Operators move what must never run twice, and have machines switched off and on.</summary>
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

    /// <summary>Of a pair in mode two-node that is cut each side has turns of its own, by its own clock: these are as good as quartz.</summary>
    private bool MayHaveWildClocks => World.Power is null || Pair != PairKind.TwoNode;
}
