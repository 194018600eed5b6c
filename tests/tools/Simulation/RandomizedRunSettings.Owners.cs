using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>
/// Settings for runs with keeper faults (<c>--owners</c>): keepers and services are slow, freeze and die, and some resources are exclusive.
/// </content>
public sealed partial record RandomizedRunSettings
{
    /// <summary>The share of runs that have keeper faults, if the run options leave it to the seed.</summary>
    private const double KeeperFaultRunShare = 0.2;

    /// <summary>The share of runs with keeper faults that use a two-node cluster.</summary>
    private const double TwoNodeRunShare = 0.4;

    /// <summary>How a two-node cluster decides on quorum. Null if the cluster has another size or uses a plain majority.</summary>
    public TwoNodeQuorumKind? TwoNodeQuorum { get; init; }

    private static StepKind[] KeeperFaults =>
        [StepKind.DaemonRestart, StepKind.OrderlyRestart, StepKind.KeeperFreeze, StepKind.KeeperDeath, StepKind.PowerLoss];
    private static StepKind[] WitnessFaults => [StepKind.WitnessHang, StepKind.WitnessCut, StepKind.WitnessRestart];

    /// <summary>
    /// Whether configuration changes are disabled. They expose a known defect: a partitioned pair leaves two-node mode, and a node restarts
    /// as the partitions merge. Only runs with an explicit <c>--owners</c> include that case.
    /// </summary>
    public bool HasFixedConfiguration { get; init; }

    /// <summary>
    /// The mean time between an operator's checks for hosts that can correctly be confirmed down, in nanoseconds. Null if there are no such
    /// checks.
    /// </summary>
    public long? ConfirmDownInterval { get; init; }

    private static RandomizedRunSettings WithKeeperFaults(RandomizedRunSettings swarm, ulong seed, bool? isRequested, bool isNeeded)
    {
        var random = new SeededRandom(seed).Fork(25);
        if (!(random.Chance(KeeperFaultRunShare) && swarm.Contention is null ? isRequested ?? true : isRequested ?? isNeeded)) return swarm;
        var nodes = Math.Min(swarm.ClusterOptions.NodeCount, random.Chance(0.7) ? 3 : 5);
        StepKind[] chosen = [.. KeeperFaults.Where(_ => random.Chance(0.6))];
        var pair = new SeededRandom(seed).Fork(29);
        if (swarm.ClusterOptions.NodeCount > 1 && pair.Chance(TwoNodeRunShare))
        {
            nodes = 2;
            var hasWitness = pair.Chance(0.6);
            if (hasWitness) chosen = [.. chosen, .. WitnessFaults.Where(_ => pair.Chance(0.7))];
            swarm = swarm with
            {
                TwoNodeQuorum = hasWitness ? TwoNodeQuorumKind.WithWitness : TwoNodeQuorumKind.TwoNode,
                HasFixedConfiguration = isRequested != true && !hasWitness,
            };
        }

        return swarm with
        {
            ClusterOptions = swarm.ClusterOptions with
            {
                NodeCount = nodes,
                Votes = [.. swarm.ClusterOptions.Votes.Take(nodes)],
                KeeperTiming = new KeeperDelays
                {
                    MaxResponseTime = random.Chance(0.8) ? 400_000_000 : 5_000_000_000,
                    MaxStartTime = (long)random.NextLogUniform(10e6, 2e9),
                    MaxStopTime = (long)random.NextLogUniform(100e6, 5e9),
                },
            },
            FaultKinds = [.. swarm.FaultKinds, .. chosen, .. chosen],
            MessagesPerSecond = random.NextLogUniform(4, 20),
            GroupActionsPerSecond = 2,
            LargeMessageShare = 0,
            HasRollingUpgrade = swarm.HasRollingUpgrade || new SeededRandom(seed).Fork(30).Chance(0.2),
            ConfirmDownInterval = random.Chance(0.7) ? (long)random.NextLogUniform(0.3e9, 5e9) : null,
        };
    }

    /// <summary>Returns the quorum options of a two-node cluster, based on the options generated for a cluster of any size.</summary>
    private static QuorumOptions CreatePairQuorumOptions(QuorumOptions generated, TwoNodeQuorumKind pair)
    {
        var plain = new QuorumOptions
        {
            Self = generated.Self,
            Voters = [.. generated.Voters.Select(static voter => voter with { Votes = 1 })],
            WaitForAll = generated.WaitForAll,
            WaitForAllTimeout = generated.WaitForAllTimeout,
        };
        return pair == TwoNodeQuorumKind.TwoNode
            ? plain with { Mode = QuorumMode.TwoNode }
            : plain with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" };
    }

    private static RandomizedRunSettings WithExclusiveResources(RandomizedRunSettings swarm, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(26);
        var nodes = swarm.ClusterOptions.NodeCount;
        ResourceSpec[] resources =
        [
            new("address", "ip", "{}") { Prefer = [PickNode()], Failback = random.Chance(0.5) ? Failback.Always : Failback.Never },
            new("web", "process", "{}") { With = "address" },
            new("database", "process", "{}")
            {
                Exclusive = true,
                FencesOnStopFailure = swarm.ClusterOptions.Fencing is not null,
                Prefer = [PickNode()],
                Failback = random.Chance(0.3) ? Failback.Always : Failback.Never,
            },
            new("backup", "process", "{}") { Exclusive = true, With = "database" },
            new("job", "process", "{}") { Prefer = [PickNode()], ApartFrom = random.Chance(0.3) && nodes > 2 ? ["database"] : [] },
            new("both", "ip", "{}") { ServesBothPartitions = true, Prefer = [PickNode()] },
        ];
        return swarm with
        {
            ClusterOptions = swarm.ClusterOptions with { Resources = resources },
            OperatorCommandInterval = random.Chance(0.4) ? (long)random.NextLogUniform(0.5e9, 10e9) : null,
        };

        NodeId PickNode() => new((ushort)random.Between(1, nodes));
    }

    /// <summary>
    /// Schedules operators who look for powered-off hosts and confirm them down on running nodes. These confirmations are always correct.
    /// </summary>
    internal void ScheduleConfirmDownCommands(SimulatedCluster world, ulong seed)
    {
        if (ConfirmDownInterval is not { } meanInterval) return;
        var random = new SeededRandom(seed).Fork(27);
        for (var at = (double)meanInterval; at < FaultPhaseDuration.TotalNanoseconds;
            at += -Math.Log(1 - random.NextDouble()) * meanInterval)
        {
            var (host, timeout) = (world.Hosts[random.Next(world.Hosts.Count)], (long)random.NextLogUniform(0.1e9, 30e9));
            world.ScheduleAt((long)at, () =>
            {
                foreach (var node in host.GetConfirmableDownNodes()) host.SubmitOperatorCommand(new Operation.ConfirmDown(node), timeout);
            });
        }
    }
}

/// <summary>How a two-node cluster decides which node continues without the other.</summary>
public enum TwoNodeQuorumKind
{
    /// <summary>Two-node mode: both nodes keep quorum.</summary>
    TwoNode,

    /// <summary>A witness on a third site decides which node keeps quorum.</summary>
    WithWitness,
}
