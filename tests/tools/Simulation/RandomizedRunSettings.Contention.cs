using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>Settings for runs in which clients contend for many locks while nodes join and leave, with little other traffic.</content>
public sealed partial record RandomizedRunSettings
{
    /// <summary>The share of runs that have lock contention, if the run options leave it to the seed.</summary>
    private const double LockContentionRunShare = 0.3;

    /// <summary>The lock contention workload, or null if the run has none.</summary>
    public LockContentionOptions? Contention { get; init; }

    /// <summary>
    /// Whether many faults last about as long as a lease, so that a partitioned node returns before its lease has expired.
    /// </summary>
    public bool HasLeaseLengthFaults { get; init; }

    /// <summary>Whether the nodes get a rolling upgrade to the newest protocol version while faults continue.</summary>
    public bool HasRollingUpgrade { get; init; }

    /// <summary>Schedules the upgrades. Each one installs the newer version, which takes effect at the restart that follows.</summary>
    internal void ScheduleUpgrades(SimulatedCluster world, ulong seed)
    {
        if (!HasRollingUpgrade) return;
        var random = new SeededRandom(seed).Fork(23);
        foreach (var host in world.Hosts)
        {
            if (!random.Chance(0.6)) continue;
            host.SupportedProtocolVersion = ProtocolVersions.Oldest;
            world.ScheduleAt((long)(random.NextDouble() * FaultPhaseDuration.TotalNanoseconds), () => Upgrade(host));
        }
    }

    private static void Upgrade(SimulatedHost host)
    {
        host.SupportedProtocolVersion = ProtocolVersions.Newest;
        if (!host.IsRunning) return;
        host.Crash();
        host.Start(hasDisk: true);
    }

    private static RandomizedRunSettings WithContention(RandomizedRunSettings swarm, ulong seed, bool? isRequested)
    {
        var random = new SeededRandom(seed).Fork(22);
        if (!(random.Chance(LockContentionRunShare) ? isRequested ?? true : isRequested ?? false)) return swarm;
        var nodes = Math.Min(swarm.ClusterOptions.NodeCount, random.Chance(0.6) ? 3 : 5);
        var names = (int)random.NextLogUniform(4, 60);
        var isTight = random.Chance(0.3);
        var timeoutFactor = random.Chance(0.2) ? 5 : 1;   // 1 matches the lan and fast timing profiles, 5 matches wan
        return swarm with
        {
            ClusterOptions = swarm.ClusterOptions with
            {
                NodeCount = nodes,
                TokenTimeout = swarm.ClusterOptions.TokenTimeout * timeoutFactor,
                ConsensusTimeout = swarm.ClusterOptions.ConsensusTimeout * timeoutFactor,
                LinkDownTimeout = swarm.ClusterOptions.LinkDownTimeout * timeoutFactor,
                Votes = [.. swarm.ClusterOptions.Votes.Take(nodes)],
                LockOperationsMax = isTight ? (int)random.NextLogUniform(8, 100) : 65536,
            },
            FaultKinds = random.Chance(0.6) ? [.. swarm.FaultKinds, StepKind.LossWhileBehind, StepKind.LossWhileBehind] : swarm.FaultKinds,
            HasRollingUpgrade = new SeededRandom(seed).Fork(24).Chance(0.3),
            HasLeaseLengthFaults = random.Chance(0.7),
            MessagesPerSecond = random.NextLogUniform(4, 20),
            GroupActionsPerSecond = 2,
            LargeMessageShare = 0,
            LockClientsPerNode = 0,
            Contention = new LockContentionOptions
            {
                ClientsPerHost = (int)random.Between(1, 4),
                LockNameCount = names,
                MaxLocksPerRequest = (int)random.NextLogUniform(2, Math.Min(names * 7 / 8, 20)),
                MaxConcurrentJobs = (int)random.Between(1, 4),
                MaxJobDuration = (long)random.NextLogUniform(20e6, 1e9),
                HasSmallQueues = isTight,
                ClientsMigrate = random.Chance(0.5),
            },
        };
    }
}
