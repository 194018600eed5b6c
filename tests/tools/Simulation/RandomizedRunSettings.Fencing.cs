using Membership.Failover;
using Membership.KeeperContract;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>Settings for runs that have keeper faults and also fencing: fence devices power hosts off, and watchdogs reset them.</content>
public sealed partial record RandomizedRunSettings
{
    /// <summary>The share of runs with keeper faults that also have fencing.</summary>
    private const double FencingRunShare = 0.5;

    private static StepKind[] FencingFaults => [StepKind.DeviceDeath, StepKind.CutAndFrozen];

    /// <summary>The mean time between operator commands that move an exclusive resource, in nanoseconds. Null if there are none.</summary>
    public long? ResourceMoveInterval { get; init; }

    /// <summary>Whether the operators who move resources also power hosts off and on.</summary>
    public bool HasPowerCommands { get; init; }

    private static RandomizedRunSettings WithFencing(RandomizedRunSettings swarm, ulong seed, bool? isRequested)
    {
        if (swarm.ClusterOptions.KeeperTiming is null) return swarm;
        var random = new SeededRandom(seed).Fork(31);
        if (!(random.Chance(FencingRunShare) ? isRequested ?? true : isRequested ?? false)) return swarm;
        var nodes = swarm.ClusterOptions.NodeCount > 4 && random.Chance(0.5) ? 4 : swarm.ClusterOptions.NodeCount;
        var (haveDevices, haveWatchdogs) = random.Next(5) switch { 0 => (0, 0.9), 1 or 2 => (1.0, 0), 3 => (1.0, 0.9), _ => (0.6, 0.5) };
        var offWithin = TimeSpan.FromSeconds(random.NextLogUniform(2, 5));
        // The minimum delay that the configuration check requires.
        var minimumDelay = offWithin + swarm.ClusterOptions.TokenTimeout + swarm.ClusterOptions.ConsensusTimeout
            - swarm.ClusterOptions.LinkDownTimeout;
        return swarm with
        {
            ClusterOptions = swarm.ClusterOptions with
            {
                NodeCount = nodes,
                Votes = [.. swarm.ClusterOptions.Votes.Take(nodes)],
                Fencing = new VirtualFencingOptions
                {
                    PowerSupplyCounts =
                        [.. Enumerable.Range(0, nodes).Select(_ => random.Chance(haveDevices) ? random.Chance(0.7) ? 1 : 2 : 0)],
                    StatusAfterPowerLoss = (PowerStatus)random.Next(3),
                    PowerOffTimeout = offWithin,
                    TwoNodeFencingDelay = minimumDelay * (random.Chance(0.5) ? 1 : 1.3),
                    MaxSwitchTime = (long)(offWithin.TotalNanoseconds * random.NextLogUniform(0.1, 2)),
                    FalseSuccessRate = random.Chance(0.3) ? 0.3 : 0,
                    WatchdogTimeouts =
                    [
                        .. Enumerable.Range(0, nodes).Select(_ => random.Chance(haveWatchdogs) ? (long)random.NextLogUniform(1e9, 10e9) : 0)
                    ],
                    MaxBootTime = (long)random.NextLogUniform(0.5e9, 10e9),
                    HungStopRate = random.Chance(0.5) ? 0 : 0.5,
                },
            },
            FaultKinds =
            [
                .. swarm.FaultKinds, StepKind.PowerLoss, StepKind.Partition, StepKind.Partition,
                .. FencingFaults.Where(_ => random.Chance(0.6)),
            ],
            // Some failures appear only after a long time without further faults.
            FaultInterval = random.Chance(0.5) ? (long)random.NextLogUniform(5e9, 20e9) : swarm.FaultInterval,
            ResourceMoveInterval = random.Chance(0.5) ? (long)random.NextLogUniform(3e9, 30e9) : null,
            HasPowerCommands = random.Chance(0.4),
        };
    }

    /// <summary>Schedules operator commands that move an exclusive resource, and that power hosts off and on.</summary>
    internal void ScheduleResourceMoves(SimulatedCluster world, ulong seed)
    {
        if (ResourceMoveInterval is not { } meanInterval) return;
        var random = new SeededRandom(seed).Fork(32);
        for (var at = (double)meanInterval; at < FaultPhaseDuration.TotalNanoseconds;
            at += -Math.Log(1 - random.NextDouble()) * meanInterval)
        {
            var (host, node, command) = (world.Hosts[random.Next(world.Hosts.Count)], world.Nodes[random.Next(world.Hosts.Count)],
                random.Next(HasPowerCommands ? 4 : 2));
            world.ScheduleAt((long)at, () =>
            {
                if (command == 2) world.RecordFencingRequest(node);
                host.SubmitOperatorCommand(
                    command < 2
                        ? new Operation.ResourceCommand("database", ResourceAction.Move, node)
                        : new Operation.PowerCommand(node, IsOn: command == 3));
            });
        }
    }

    /// <summary>
    /// Whether clocks may drift heavily. In two-node mode with fencing, each partition times its fencing turns by its own clock, which
    /// requires quartz accuracy.
    /// </summary>
    private bool AllowsHeavyClockDrift => ClusterOptions.Fencing is null || TwoNodeQuorum != TwoNodeQuorumKind.TwoNode;
}
