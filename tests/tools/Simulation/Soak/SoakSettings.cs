using System.Globalization;
using System.Numerics;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>The configuration and faults of one soak run, chosen at random from the ranges in docs/reference/configuration.md.</summary>
/// <remarks>One value in five is the lower or upper limit of its range. The others are distributed on a logarithmic scale.</remarks>
internal sealed record SoakSettings(
    ulong Seed, TimeSpan Duration, SimulatedClusterOptions World, NetworkOptions Network, IReadOnlyList<PersistentFault> Faults)
{
    /// <summary>The name of an ordinary resource that never fails by itself.</summary>
    public const string OrdinaryResourceName = "address";

    /// <summary>The name of an exclusive resource that never fails by itself.</summary>
    public const string ExclusiveResourceName = "database";

    /// <summary>The name of the resource that fails on every node.</summary>
    public const string AlwaysFailingResourceName = "broken";

    /// <summary>The name of a resource that may fail on some nodes and has a health check (probe).</summary>
    public const string PartlyFailingResourceName = "picky";

    /// <summary>The name of an exclusive resource whose stop may fail.</summary>
    public const string StopFailingResourceName = "mount";

    /// <summary>The name of the probe of <see cref="PartlyFailingResourceName"/>.</summary>
    public const string ProbeName = "ping";

    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;
    private const double TokenMaxMs = 60_000;

    /// <summary>The quorum options. They are never null, because a soak run always generates them.</summary>
    public QuorumOptions Quorum => World.Quorum!;

    /// <summary>A generous upper bound for one view change, in nanoseconds.</summary>
    public long ViewChangeTimeMax => (long)((3 * (World.TokenTimeout + World.ConsensusTimeout)) + TimeSpan.FromSeconds(5)).TotalNanoseconds;

    /// <param name="seed">The seed that, together with the other arguments, determines all settings.</param>
    /// <param name="duration">The virtual time for which the run has faults.</param>
    /// <param name="budget">The approximate number of simulator events that the run may use.</param>
    public static SoakSettings Generate(ulong seed, TimeSpan duration, long budget)
    {
        var random = new SeededRandom(seed).Fork(40);
        var world = WithRandomRingOptions(GenerateSizeAndTiming(random.Fork(1), budget / duration.TotalSeconds), random.Fork(2));
        world = world with { Quorum = GenerateQuorumOptions(world, random.Fork(3)), Fencing = GenerateFencing(world, random.Fork(4)) };
        world = world with { Resources = GenerateResources(world, random.Fork(5)) };
        var hop = (long)random.NextLogUniform(
            50_000, Math.Clamp(world.LinkDownTimeout.TotalNanoseconds / (8 * world.NodeCount), 50_000, 10_000_000));
        var network = new NetworkOptions
        {
            Latency = hop,
            Jitter = random.Chance(0.5) ? 0 : hop / 2,
            PathMtuBytes = random.Chance(0.5) ? 1472 : 65_000,
        };
        return new SoakSettings(seed, duration, world, network, PersistentFault.Generate(world, duration, budget, random.Fork(6)));
    }

    /// <inheritdoc/>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{World.NodeCount} nodes, {World.LinkCount} links, token {World.TokenTimeout.TotalMilliseconds} ms, " +
        $"consensus {World.ConsensusTimeout.TotalMilliseconds} ms, link_down {World.LinkDownTimeout.TotalMilliseconds} ms, "
        + $"{Quorum.Mode}, " +
        $"witness {Quorum.Witness}, off_within {World.Fencing?.PowerOffTimeout.TotalSeconds ?? 0} s; {string.Join(", ", Faults)}");

    /// <summary>
    /// Chooses the cluster size and timing. The idle token and the heartbeats dominate the cost, so links, then nodes, then speed are
    /// reduced until the run fits its budget.
    /// </summary>
    private static SimulatedClusterOptions GenerateSizeAndTiming(SeededRandom random, double eventsPerSecond)
    {
        var nodes = random.Chance(0.6) ? (int)random.Between(2, 5) : (int)PickInRange(random, 1, NodeTable.NodesMax);
        var links = (int)PickInRange(random, 1, LinkId.LinksPerNodeMax);
        var token = (double)PickInRange(random, 50, TokenMaxMs);
        var linkDown = random.Chance(0.5) ? 0.6 * token : PickInRange(random, 30, 0.75 * token);
        var consensus = random.Chance(0.5) ? 0 : PickInRange(random, 1.2 * token, 2 * TokenMaxMs);
        while (EventsPerSecond(nodes, links, linkDown) > eventsPerSecond)
        {
            if (links > 2) links--;
            else if (nodes > 3) nodes--;
            else if (links > 1) links--;
            else if (linkDown < 0.75 * TokenMaxMs) linkDown = Math.Min(1.1 * linkDown, 0.75 * TokenMaxMs);
            else break;
        }

        linkDown = Math.Floor(linkDown);
        token = Math.Max(token, Math.Ceiling(linkDown / 0.75));
        return new SimulatedClusterOptions
        {
            NodeCount = nodes,
            LinkCount = links,
            TokenTimeout = TimeSpan.FromMilliseconds(token),
            ConsensusTimeout = TimeSpan.FromMilliseconds(Math.Max(consensus, Math.Ceiling(1.2 * token))),
            LinkDownTimeout = TimeSpan.FromMilliseconds(linkDown),
        };
    }

    /// <summary>
    /// Estimates the events per second from heartbeats between neighbours, the token, heartbeats between other nodes, and attempts to reach
    /// a node that is down.
    /// </summary>
    private static double EventsPerSecond(int nodes, int links, double linkDownMs) =>
        (nodes * ((14.0 * links) + 8) * 1000 / linkDownMs) + (links * nodes * Math.Max(0, nodes - 3)) + (links * nodes * 10);

    private static SimulatedClusterOptions WithRandomRingOptions(SimulatedClusterOptions world, SeededRandom random)
    {
        var message = (int)PickInRange(random, KiB, 16 * MiB);
        var window = (int)PickInRange(random, 16 * KiB, 16 * MiB);
        var visit = (int)PickInRange(random, 8 * KiB, window);
        return world with
        {
            Policy = (LinkPolicy)random.Next(3),
            LinkPriorities = random.Chance(0.5) ? [] : [.. Enumerable.Range(0, world.LinkCount).Select(_ => random.Next(256))],
            DatagramBytesMax = (int)PickInRange(random, 1232, 65_000),
            MessageBytesMax = message,
            QueueBytesMax = (int)PickInRange(random, Math.Max(message, 64 * KiB), 256 * MiB),
            WindowBytes = window,
            BytesPerTokenVisit = visit,
            PostTokenBytes = random.Chance(0.5) ? 0 : (int)PickInRange(random, 1, visit),
            WindowFrames = (int)BitOperations.RoundUpToPowerOf2((uint)PickInRange(random, Math.Max(1024, (visit / 256) + 2), 1 << 20)),
            ShufflesSimultaneousEvents = random.Chance(0.3),
            KeeperTiming = new KeeperDelays
            {
                MaxResponseTime = 400_000_000,
                MaxStartTime = PickInRange(random, 10e6, 2e9),
                MaxStopTime = PickInRange(random, 100e6, 5e9),
            },
        };
    }

    private static QuorumOptions GenerateQuorumOptions(SimulatedClusterOptions world, SeededRandom random)
    {
        var waitsForAll = random.Chance(0.3);
        var plain = new QuorumOptions
        {
            Self = new NodeId(1),
            Voters = [.. Enumerable.Range(1, world.NodeCount).Select(static id => new Voter(new NodeId((ushort)id), 1))],
            WaitForAll = waitsForAll,
            WaitForAllTimeout = waitsForAll || random.Chance(0.5) ? TimeSpan.Zero : PickDuration(random, 1000, 3_600_000),
        };
        if (world.NodeCount == 2)
        {
            // The simulated witness has the lease and the settle time of the lan profile.
            return world.TokenTimeout + world.ConsensusTimeout <= plain.LeaseDuration && random.Chance(0.6)
                ? plain with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" }
                : plain with { Mode = QuorumMode.TwoNode };
        }

        return random.Next(8) switch
        {
            0 => plain with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = PickDuration(random, 100, 3_600_000) },
            1 => plain with { TieBreaker = random.Chance(0.5) ? TieBreakerKind.Lowest : TieBreakerKind.Highest },
            2 => plain with { AllowDownscale = true, TrackExpectedVotes = random.Chance(0.5) },
            3 => plain with { Voters = [.. plain.Voters.Select(WithRandomVotes)] },
            _ => plain,
        };

        // Node 1 always has a vote; the others may have none.
        Voter WithRandomVotes(Voter voter) => voter with { Votes = (ulong)PickInRange(random, 1, 1e6) - (voter.Node.Value == 1 ? 0UL : 1) };
    }

    private static VirtualFencingOptions? GenerateFencing(SimulatedClusterOptions world, SeededRandom random)
    {
        if (world.NodeCount == 1 || random.Chance(0.3)) return null;
        var offWithin = PickDuration(random, 1000, 600_000);
        var watchdog = random.Chance(0.3) ? PickInRange(random, 5e9, 300e9) : 0;
        return new VirtualFencingOptions
        {
            PowerSupplyCounts = [.. Enumerable.Range(0, world.NodeCount).Select(_ => (int)random.Between(1, 2))],
            StatusAfterPowerLoss = (PowerStatus)random.Next(3),
            PowerOffTimeout = offWithin,
            // At least the minimum.
            TwoNodeFencingDelay = (offWithin + world.TokenTimeout + world.ConsensusTimeout - world.LinkDownTimeout)
                * random.NextLogUniform(1, 3),
            MaxSwitchTime = (long)(offWithin.TotalNanoseconds * random.NextLogUniform(0.01, 0.4)),
            FalseSuccessRate = 0,
            WatchdogTimeouts = [.. Enumerable.Repeat(watchdog, world.NodeCount)],
            MaxBootTime = PickInRange(random, 1e9, 300e9),
            HungStopRate = 0,
        };
    }

    private static ResourceSpec[] GenerateResources(SimulatedClusterOptions world, SeededRandom random)
    {
        // In two-node mode, each resource is either exclusive or served by both partitions.
        var servesBoth = world.Quorum is { Mode: QuorumMode.TwoNode };
        return
        [
            Spec(OrdinaryResourceName, "ip"),
            Spec("web", "process") with { With = OrdinaryResourceName },
            Spec(ExclusiveResourceName, "process", isExclusive: true),
            Spec(AlwaysFailingResourceName, random.Chance(0.3) ? "ip" : "process"),
            Spec(PartlyFailingResourceName, "process") with { Probes = [ProbeName] },
            Spec(StopFailingResourceName, "script", isExclusive: true) with { FencesOnStopFailure = random.Chance(0.8) },
        ];

        ResourceSpec Spec(string name, string type, bool isExclusive = false) => new(name, type, "{}")
        {
            Exclusive = isExclusive,
            ServesBothPartitions = servesBoth && !isExclusive,
            Prefer = [new NodeId((ushort)random.Between(1, world.NodeCount))],
            Failback = (Failback)random.Next(3),
            FailbackAfter = PickDuration(random, 1000, 86_400_000),
            Restarts = random.Chance(0.7) ? random.Next(4) : (int)PickInRange(random, 1, 1000),
            StopTimeout = PickDuration(random, 100, 3_600_000),
        };
    }

    private static TimeSpan PickDuration(SeededRandom random, double minMs, double maxMs) =>
        TimeSpan.FromMilliseconds(PickInRange(random, minMs, maxMs));

    private static long PickInRange(SeededRandom random, double min, double max) =>
        (long)(random.Next(10) switch { 0 => min, 1 => max, _ => Math.Clamp(Math.Round(random.NextLogUniform(min, max)), min, max) });
}
