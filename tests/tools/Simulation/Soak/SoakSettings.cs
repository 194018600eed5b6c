using System.Globalization;
using System.Numerics;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>The configuration and faults of one soak run, chosen at random from the ranges in docs/operating/configuration.md.</summary>
/// <remarks>One value in five is the lower or upper limit of its range. The others are distributed on a logarithmic scale.</remarks>
internal sealed record SoakSettings(
    ulong Seed, TimeSpan Duration, WorldOptions World, NetworkOptions Network, IReadOnlyList<LastingFault> Faults)
{
    /// <summary>The name of an ordinary resource that never fails by itself.</summary>
    public const string Address = "address";

    /// <summary>The name of an exclusive resource that never fails by itself.</summary>
    public const string Database = "database";

    /// <summary>The name of the resource that fails on every node.</summary>
    public const string Broken = "broken";

    /// <summary>The name of a resource that may fail on some nodes and has a health check (probe).</summary>
    public const string Picky = "picky";

    /// <summary>The name of an exclusive resource whose stop may fail.</summary>
    public const string Mount = "mount";

    /// <summary>The name of the probe of <see cref="Picky"/>.</summary>
    public const string Probe = "ping";

    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;
    private const double TokenMaxMs = 60_000;

    /// <summary>The quorum options. They are never null, because a soak run always generates them.</summary>
    public QuorumOptions Quorum => World.Quorum!;

    /// <summary>Whether these quorum options guarantee that at most one partition is quorate at any instant.</summary>
    public bool HasOneQuorateSide =>
        Quorum is { Mode: QuorumMode.Majority, AllowDownscale: false, TieBreaker: TieBreakerKind.None, Witness: WitnessAlgorithm.None };

    /// <summary>A generous upper bound for one view change, in nanoseconds.</summary>
    public long ViewChange => (long)((3 * (World.Token + World.Consensus)) + TimeSpan.FromSeconds(5)).TotalNanoseconds;

    /// <param name="seed">The seed that, together with the other arguments, determines all settings.</param>
    /// <param name="duration">The virtual time for which the run has faults.</param>
    /// <param name="budget">The approximate number of simulator events that the run may use.</param>
    public static SoakSettings Draw(ulong seed, TimeSpan duration, long budget)
    {
        var random = new SeededRandom(seed).Fork(40);
        var world = WithRing(DrawShape(random.Fork(1), budget / duration.TotalSeconds), random.Fork(2));
        world = world with { Quorum = DrawQuorum(world, random.Fork(3)), Power = DrawPower(world, random.Fork(4)) };
        world = world with { Resources = DrawResources(world, random.Fork(5)) };
        var hop = (long)random.LogBetween(50_000, Math.Clamp(world.LinkDown.TotalNanoseconds / (8 * world.Nodes), 50_000, 10_000_000));
        var network = new NetworkOptions
        {
            Hop = hop,
            Jitter = random.Chance(0.5) ? 0 : hop / 2,
            PathBytes = random.Chance(0.5) ? 1472 : 65_000,
        };
        return new SoakSettings(seed, duration, world, network, LastingFault.Draw(world, duration, budget, random.Fork(6)));
    }

    /// <inheritdoc/>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{World.Nodes} nodes, {World.Links} links, token {World.Token.TotalMilliseconds} ms, " +
        $"consensus {World.Consensus.TotalMilliseconds} ms, link_down {World.LinkDown.TotalMilliseconds} ms, {Quorum.Mode}, " +
        $"witness {Quorum.Witness}, off_within {World.Power?.OffWithin.TotalSeconds ?? 0} s; {string.Join(", ", Faults)}");

    /// <summary>
    /// Chooses the cluster size and timing. The idle token and the heartbeats dominate the cost, so links, then nodes, then speed are reduced until the run fits its budget.
    /// </summary>
    private static WorldOptions DrawShape(SeededRandom random, double eventsPerSecond)
    {
        var nodes = random.Chance(0.6) ? (int)random.Between(2, 5) : (int)Range(random, 1, NodeTable.Max);
        var links = (int)Range(random, 1, LinkId.Max);
        var token = (double)Range(random, 50, TokenMaxMs);
        var linkDown = random.Chance(0.5) ? 0.6 * token : Range(random, 30, 0.75 * token);
        var consensus = random.Chance(0.5) ? 0 : Range(random, 1.2 * token, 2 * TokenMaxMs);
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
        return new WorldOptions
        {
            Nodes = nodes,
            Links = links,
            Token = TimeSpan.FromMilliseconds(token),
            Consensus = TimeSpan.FromMilliseconds(Math.Max(consensus, Math.Ceiling(1.2 * token))),
            LinkDown = TimeSpan.FromMilliseconds(linkDown),
        };
    }

    /// <summary>
    /// Estimates the events per second from heartbeats between neighbours, the token, heartbeats between other nodes, and attempts to reach a node that is down.
    /// </summary>
    private static double EventsPerSecond(int nodes, int links, double linkDownMs) =>
        (nodes * ((14.0 * links) + 8) * 1000 / linkDownMs) + (links * nodes * Math.Max(0, nodes - 3)) + (links * nodes * 10);

    private static WorldOptions WithRing(WorldOptions world, SeededRandom random)
    {
        var message = (int)Range(random, KiB, 16 * MiB);
        var window = (int)Range(random, 16 * KiB, 16 * MiB);
        var visit = (int)Range(random, 8 * KiB, window);
        return world with
        {
            Policy = (LinkPolicy)random.Next(3),
            LinkPriorities = random.Chance(0.5) ? [] : [.. Enumerable.Range(0, world.Links).Select(_ => random.Next(256))],
            DatagramBytesMax = (int)Range(random, 1232, 65_000),
            MessageBytesMax = message,
            QueueBytesMax = (int)Range(random, Math.Max(message, 64 * KiB), 256 * MiB),
            WindowBytes = window,
            VisitBytes = visit,
            PostTokenBytes = random.Chance(0.5) ? 0 : (int)Range(random, 1, visit),
            WindowFrames = (int)BitOperations.RoundUpToPowerOf2((uint)Range(random, Math.Max(1024, (visit / 256) + 2), 1 << 20)),
            ShufflesTies = random.Chance(0.3),
            Keepers = new KeeperHabits
            {
                AnswerMax = 400_000_000,
                StartMax = Range(random, 10e6, 2e9),
                StopMax = Range(random, 100e6, 5e9),
            },
        };
    }

    private static QuorumOptions DrawQuorum(WorldOptions world, SeededRandom random)
    {
        var waitsForAll = random.Chance(0.3);
        var plain = new QuorumOptions
        {
            Self = new NodeId(1),
            Voters = [.. Enumerable.Range(1, world.Nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))],
            WaitForAll = waitsForAll,
            StartWait = waitsForAll || random.Chance(0.5) ? TimeSpan.Zero : Time(random, 1000, 3_600_000),
        };
        if (world.Nodes == 2)
        {
            // The simulated witness has the lease and the settle time of the lan profile.
            return world.Token + world.Consensus <= plain.Lease && random.Chance(0.6)
                ? plain with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" }
                : plain with { Mode = QuorumMode.TwoNode };
        }

        return random.Next(8) switch
        {
            0 => plain with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = Time(random, 100, 3_600_000) },
            1 => plain with { TieBreaker = random.Chance(0.5) ? TieBreakerKind.Lowest : TieBreakerKind.Highest },
            2 => plain with { AllowDownscale = true, TrackExpectedVotes = random.Chance(0.5) },
            3 => plain with { Voters = [.. plain.Voters.Select(WithDrawnVotes)] },
            _ => plain,
        };

        // Node 1 always has a vote; the others may have none.
        Voter WithDrawnVotes(Voter voter) => voter with { Votes = (ulong)Range(random, 1, 1e6) - (voter.Node.Value == 1 ? 0UL : 1) };
    }

    private static PowerHabits? DrawPower(WorldOptions world, SeededRandom random)
    {
        if (world.Nodes == 1 || random.Chance(0.3)) return null;
        var offWithin = Time(random, 1000, 600_000);
        var watchdog = random.Chance(0.3) ? Range(random, 5e9, 300e9) : 0;
        return new PowerHabits
        {
            Supplies = [.. Enumerable.Range(0, world.Nodes).Select(_ => (int)random.Between(1, 2))],
            OfLost = (PowerAnswer)random.Next(3),
            OffWithin = offWithin,
            Delay = (offWithin + world.Token + world.Consensus - world.LinkDown) * random.LogBetween(1, 3),   // at least the minimum
            SwitchMax = (long)(offWithin.TotalNanoseconds * random.LogBetween(0.01, 0.4)),
            Lies = 0,
            Watchdogs = [.. Enumerable.Repeat(watchdog, world.Nodes)],
            BootMax = Range(random, 1e9, 300e9),
            Sticks = 0,
        };
    }

    private static ResourceSpec[] DrawResources(WorldOptions world, SeededRandom random)
    {
        var servesBoth = world.Quorum is { Mode: QuorumMode.TwoNode };   // in two-node mode, each resource is either exclusive or served by both partitions
        return
        [
            Spec(Address, "ip"),
            Spec("web", "process") with { With = Address },
            Spec(Database, "process", isExclusive: true),
            Spec(Broken, random.Chance(0.3) ? "ip" : "process"),
            Spec(Picky, "process") with { Probes = [Probe] },
            Spec(Mount, "script", isExclusive: true) with { FencesOnStopFailure = random.Chance(0.8) },
        ];

        ResourceSpec Spec(string name, string type, bool isExclusive = false) => new(name, type, "{}")
        {
            Exclusive = isExclusive,
            ServesBothSides = servesBoth && !isExclusive,
            Prefer = [new NodeId((ushort)random.Between(1, world.Nodes))],
            Failback = (Failback)random.Next(3),
            FailbackAfter = Time(random, 1000, 86_400_000),
            Restarts = random.Chance(0.7) ? random.Next(4) : (int)Range(random, 1, 1000),
            StopTimeout = Time(random, 100, 3_600_000),
        };
    }

    private static TimeSpan Time(SeededRandom random, double minMs, double maxMs) =>
        TimeSpan.FromMilliseconds(Range(random, minMs, maxMs));

    private static long Range(SeededRandom random, double min, double max) =>
        (long)(random.Next(10) switch { 0 => min, 1 => max, _ => Math.Clamp(Math.Round(random.LogBetween(min, max)), min, max) });
}
