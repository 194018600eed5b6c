using Membership.Links;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The settings of one simulation run, generated from its seed. Most runs enable only a few kinds of faults, not all of them (swarm
/// testing).
/// </summary>
public sealed partial record RandomizedRunSettings
{
    /// <summary>The virtual time by which all faults end. The cluster must then converge.</summary>
    public static readonly TimeSpan FaultPhaseDuration = TimeSpan.FromSeconds(70);

    public required SimulatedClusterOptions ClusterOptions { get; init; }

    public required NetworkOptions Network { get; init; }

    /// <summary>The kinds of faults that this run injects.</summary>
    public required IReadOnlyList<StepKind> FaultKinds { get; init; }

    /// <summary>Mean time between two faults, in nanoseconds.</summary>
    public required long FaultInterval { get; init; }

    /// <summary>The number of messages per second, summed over all nodes.</summary>
    public required double MessagesPerSecond { get; init; }

    public required double SafeMessageShare { get; init; }

    /// <summary>The share of messages that span several frames, with a size of up to 200 KB.</summary>
    public required double LargeMessageShare { get; init; }

    /// <summary>The number of concurrent client sessions on each node.</summary>
    public const int SessionsPerNode = SimulatedHost.SessionCount;

    /// <summary>The number of process groups that the sessions share.</summary>
    public const int GroupCount = 4;

    /// <summary>The number of session actions per second, summed over all nodes.</summary>
    public required double GroupActionsPerSecond { get; init; }

    /// <summary>The number of lock clients on each node.</summary>
    public required int LockClientsPerNode { get; init; }

    /// <summary>Whether lock clients migrate between nodes.</summary>
    public required bool LockClientsMigrate { get; init; }

    /// <summary>Whether the run has <see cref="LockRestartFaults"/>.</summary>
    public bool HasLockRestarts { get; init; }

    /// <summary>Whether the run has <see cref="ChosenLeaseFaults"/>.</summary>
    public bool HasChosenLeases { get; init; }

    public required bool HasClockDrift { get; init; }

    /// <summary>Whether the run uses real AES-GCM instead of the keyed hash.</summary>
    public required bool HasRealCipher { get; init; }

    /// <summary>The readiness reports and restarts, or null if the run has none.</summary>
    public ReadinessFaults? ReadinessFaults { get; init; }

    /// <summary>The failures of copies and mounts and the health attributes, or null if the run has none.</summary>
    public PlacementFaults? PlacementFaults { get; init; }

    /// <summary>The faults that concern services outside the cluster's control, or null if the run has none.</summary>
    public ServiceFaults? ServiceFaults { get; init; }

    /// <param name="seed">The seed that determines all random settings.</param>
    /// <param name="options">The settings that the caller fixes.</param>
    public static RandomizedRunSettings Generate(ulong seed, SimulationRunOptions options)
    {
        var nodes = options.Nodes;
        var random = new SeededRandom(seed).Fork(7);
        var isFast = random.Chance(0.3);
        var hop = random.Chance(0.6) ? 2_000_000 : (long)random.NextLogUniform(100_000, isFast ? 4_000_000 : 10_000_000);
        var swarm = WithConfigurationChanges(WithResources(WithQuorum(WithFencing(WithKeeperFaults(WithContention(new RandomizedRunSettings
        {
            ClusterOptions = new SimulatedClusterOptions
            {
                NodeCount = nodes,
                LinkCount = random.Chance(0.5) ? 1 : random.Chance(0.7) ? 2 : 3,
                Policy = (LinkPolicy)random.Next(3),
                TokenTimeout = TimeSpan.FromMilliseconds(isFast ? 250 : 1000),
                ConsensusTimeout = TimeSpan.FromMilliseconds(isFast ? 300 : 1200),
                LinkDownTimeout = TimeSpan.FromMilliseconds(isFast ? 150 : 600),
                PostTokenBytes = random.Chance(0.5) ? 0 : (int)random.Between(2_000, 100_000),
                ShufflesSimultaneousEvents = random.Chance(0.3),
                Votes = random.Chance(0.8) ? [] : [.. Enumerable.Range(0, nodes).Select(_ => (ulong)random.Next(3))],
            },
            Network = new NetworkOptions
            {
                Latency = hop,
                Jitter = random.Chance(0.5) ? 0 : hop / 2,
                LossProbability = random.Chance(0.5) ? 0 : random.NextLogUniform(0.0005, random.Chance(0.2) ? 0.2 : 0.03),
                DuplicationProbability = random.Chance(0.6) ? 0 : random.NextLogUniform(0.001, 0.2),
                ReorderProbability = random.Chance(0.6) ? 0 : random.NextLogUniform(0.001, 0.2),
                MaxReorderDelay = random.Between(hop, isFast ? 20_000_000 : 100_000_000),
                CorruptionProbability = random.Chance(0.7) ? 0 : random.NextLogUniform(0.0005, 0.02),
                ReplayProbability = random.Chance(0.7) ? 0 : random.NextLogUniform(0.001, 0.1),
                PortUnreachableProbability = random.Chance(0.3) ? 0 : random.NextDouble(),
                PathMtuBytes = random.Chance(0.5) ? 1472 : 8952,
            },
            FaultKinds = WithPartitionAtViewInstall(PickFaultKinds(random), new SeededRandom(seed).Fork(10)),
            FaultInterval = (long)random.NextLogUniform(0.7e9, 12e9),
            MessagesPerSecond = random.Chance(0.1) ? 2 : random.NextLogUniform(10, 150),
            SafeMessageShare = random.Chance(0.3) ? 0.5 : random.NextDouble(),
            LargeMessageShare = random.Chance(0.5) ? 0 : random.NextLogUniform(0.002, 0.03),
            GroupActionsPerSecond = new SeededRandom(seed).Fork(11).NextLogUniform(2, 40),
            LockClientsPerNode = new SeededRandom(seed).Fork(18).Next(4) switch { 0 or 1 => 0, 2 => 1, _ => 3 },
            LockClientsMigrate = new SeededRandom(seed).Fork(21).Chance(0.3),
            HasLockRestarts = options.LockRestarts,
            HasChosenLeases = options.ChosenLeases,
            HasClockDrift = random.Chance(0.5),
            HasRealCipher = random.Chance(0.1),
        }, seed, options.LockContention ?? (options.KeeperFaults == true || options.Fencing == true ? false : null)), seed,
            options.KeeperFaults, isNeeded: options.Fencing == true),
            seed, options.Fencing),
            seed), seed), seed);
        // A run about leases sends few messages, but enough not to be void.
        if (options.ChosenLeases) swarm = swarm with { MessagesPerSecond = 6, LargeMessageShare = 0, GroupActionsPerSecond = 2 };
        swarm = ReadinessFaults.AddTo(ServiceFaults.AddTo(swarm, seed, options.Services), seed, options.Readiness);
        swarm = PlacementFaults.AddTo(swarm, seed, options.Placement);
        if (options.Sets) swarm = WithAddressSet(swarm);
        return swarm.ClusterOptions.KeeperTiming is null
            ? swarm
            : swarm with { ClusterOptions = AddOwnGraces(swarm.ClusterOptions, seed) with { Grace = ChooseGrace(seed, options.Grace) } };
    }

    /// <summary>Gives about a third of the resources their own grace.</summary>
    private static SimulatedClusterOptions AddOwnGraces(SimulatedClusterOptions options, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(96);
        TimeSpan? Choose() => random.Chance(0.3) ? TimeSpan.FromMilliseconds((long)random.NextLogUniform(200, 4000)) : null;
        return options with { Resources = [.. options.Resources.Select(spec => spec with { Grace = Choose() })] };
    }

    /// <summary>Returns the value of <see cref="SimulatedClusterOptions.Grace"/> for a seed.</summary>
    public static TimeSpan? ChooseGrace(ulong seed, bool? isRequested)
    {
        var random = new SeededRandom(seed).Fork(64);
        var (isChosen, milliseconds) = (random.Chance(0.85), random.Chance(0.1) ? 0 : (long)random.NextLogUniform(500, 8000));
        return isRequested ?? isChosen ? TimeSpan.FromMilliseconds(milliseconds) : null;
    }

    private static List<StepKind> PickFaultKinds(SeededRandom random)
    {
        var share = random.NextLogUniform(0.1, 0.9);
        var kinds = ScheduledFaults.Where(_ => random.Chance(share)).ToList();
        return kinds.Count > 0 ? kinds : [ScheduledFaults[random.Next(ScheduledFaults.Length)]];
    }

    /// <summary>The general faults that start at a scheduled time, as opposed to being triggered by an event.</summary>
    private static readonly StepKind[] ScheduledFaults =
        [
            .. SimulationPlan.FaultKinds.Where(kind =>
                kind is not (StepKind.CutAtInstall or StepKind.LastFramesLost or StepKind.LossWhileBehind) && !KeeperFaults.Contains(kind)
                && !WitnessFaults.Contains(kind) && !FencingFaults.Contains(kind)),
        ];

    /// <summary>
    /// Adds faults that disrupt recovery to some runs. They strike when only some members have installed a view, and they leave gaps by
    /// losing frames that reached no node.
    /// </summary>
    private static List<StepKind> WithPartitionAtViewInstall(List<StepKind> kinds, SeededRandom random)
    {
        if (!random.Chance(0.2)) return kinds;
        kinds.AddRange(StepKind.CutAtInstall, StepKind.LastFramesLost, StepKind.LastFramesLost);
        return kinds;
    }
}
