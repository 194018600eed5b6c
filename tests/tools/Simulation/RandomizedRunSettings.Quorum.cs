using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>The quorum settings of a run, and the operator commands that change them.</content>
public sealed partial record RandomizedRunSettings
{
    private const int VotesMax = 3;

    /// <summary>The mean time between quorum changes requested by operators, in nanoseconds. Null if there are none.</summary>
    public long? QuorumChangeInterval { get; init; }

    /// <summary>
    /// Whether at most one partition is quorate at any instant (I29). This holds for a majority of fixed votes. If votes change, a node
    /// that has not yet noticed its exclusion may still consider itself quorate alongside the new partition (docs/guide/quorum.md).
    /// </summary>
    public bool HasSingleQuoratePartition =>
        QuorumChangeInterval is null && ConfigurationChangeInterval is null
        && ClusterOptions.Quorum is null
            or { Mode: QuorumMode.Majority, AllowDownscale: false, TieBreaker: TieBreakerKind.None, Witness: WitnessAlgorithm.None };

    /// <summary>
    /// Whether the exclusive times of partitions never overlap (I31). This holds however votes change, unless a node loses the disk that
    /// stored its changed votes (docs/guide/quorum.md).
    /// </summary>
    public bool HasDisjointExclusivePeriods =>
        HasSingleQuoratePartition || !FaultKinds.Contains(StepKind.CrashWithoutDisk)
        || (ClusterOptions.KeeperTiming is not null && QuorumChangeInterval is null);

    /// <summary>
    /// Whether clocks drift as much as leases tolerate (QuorumOptions.ClockDrift), which is far more than quartz clocks do.
    /// </summary>
    public bool HasHeavyClockDrift { get; init; }

    /// <summary>The heavy clock drift, in parts per million. One clock this fast and one this slow differ by almost 20 %.</summary>
    private const int HeavyDriftPpm = 90_000;

    /// <summary>Returns a clock's drift in parts per million: the given quartz drift, or the heavy drift in the same direction.</summary>
    public long GetDriftPpm(long quartzPpm) => HasHeavyClockDrift ? Math.Sign(quartzPpm) * HeavyDriftPpm : quartzPpm;

    private static RandomizedRunSettings WithQuorum(RandomizedRunSettings swarm, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(12);
        var nodes = swarm.ClusterOptions.NodeCount;
        var plain = new QuorumOptions
        {
            Self = new NodeId(1),
            Voters =
            [
                .. Enumerable.Range(1, nodes)
                    .Select(i => new Voter(new NodeId((ushort)i), random.Chance(0.8) ? 1UL : (ulong)random.Between(0, VotesMax))),
            ],
            WaitForAll = random.Chance(0.3),
            WaitForAllTimeout = TimeSpan.FromSeconds(new SeededRandom(seed).Fork(17).Next(4)),
        };
        if (plain.Voters.All(voter => voter.Votes == 0))
            plain = plain with { Voters = [.. plain.Voters.Select(voter => voter with { Votes = 1 })] };
        var quorum = random.Next(8) switch
        {
            0 => plain with
            {
                Mode = QuorumMode.LastManStanding,
                LastManStandingWindow = TimeSpan.FromSeconds(random.NextLogUniform(0.1, 10)),
                TieBreaker = random.Chance(0.5) ? TieBreakerKind.Highest : TieBreakerKind.None,
            },
            1 => plain with { TieBreaker = TieBreakerKind.Lowest },
            2 => plain with { AllowDownscale = true },
            3 => plain with
            {
                TieBreaker = TieBreakerKind.List,
                TieBreakerNodes = [plain.Voters[^1].Node, plain.Voters[0].Node],
                TrackExpectedVotes = true,
            },
            _ => plain,
        };
        if (swarm.TwoNodeQuorum is { } pair) quorum = CreatePairQuorumOptions(quorum, pair);
        return swarm with
        {
            HasHeavyClockDrift = new SeededRandom(seed).Fork(14).Chance(0.7) && swarm.AllowsHeavyClockDrift,
            ClusterOptions = swarm.ClusterOptions with { Quorum = quorum },
            QuorumChangeInterval = random.Chance(0.3) && swarm.TwoNodeQuorum is null ? (long)random.NextLogUniform(0.5e9, 10e9) : null,
        };
    }

    /// <summary>Schedules operator commands that change votes on running nodes, until the faults end.</summary>
    internal void ScheduleQuorumChanges(SimulatedCluster world, ulong seed)
    {
        if (QuorumChangeInterval is not { } meanInterval) return;
        var random = new SeededRandom(seed).Fork(13);
        for (var at = (double)meanInterval; at < FaultPhaseDuration.TotalNanoseconds;
            at += -Math.Log(1 - random.NextDouble()) * meanInterval)
        {
            var host = world.Hosts[random.Next(world.Hosts.Count)];
            var node = world.Nodes[random.Next(world.Hosts.Count)];
            QuorumChange change = random.Chance(0.8)
                ? new QuorumChange.SetVotes(node, (ulong)random.Between(0, VotesMax))
                : new QuorumChange.SetExpectedVotes((ulong)random.Between(1, 2 * world.Hosts.Count));
            world.ScheduleAt((long)at, () => RequestQuorumChange(host, change));
        }
    }

    // By lowering expected votes without quorum, an operator asserts that the other nodes are down. In this simulation they are running, so
    // that command is skipped.
    private static void RequestQuorumChange(SimulatedHost host, QuorumChange change)
    {
        if (change is QuorumChange.SetVotes || host.Node is { Quorum.IsQuorate: true }) host.ChangeQuorum(change);
    }
}
