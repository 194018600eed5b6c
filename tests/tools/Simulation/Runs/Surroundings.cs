using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.Plans;
using Membership.Virtual;

namespace Membership.Simulation.Runs;

/// <summary>Chooses the timing, the network, the clocks and the disks of a run. Most runs leave most of them plain.</summary>
/// <param name="isCalm">A workload asserts that nothing is disturbed, so there is no noise until the faults begin.</param>
internal sealed class Surroundings(Choices settings, bool isCalm)
{
    /// <summary>One clock this fast and one this slow differ by almost the 20 % that leases tolerate. In parts per million.</summary>
    private const int HeavyDrift = 90_000;

    /// <summary>The timeouts as a multiple of those of the <c>lan</c> profile.</summary>
    private readonly double _timing = isCalm ? 1 : settings.Pick("timing", [1, 1, 1, 1, 1, 1, 0.25, 0.25, 0.25, 5]);

    public SimulatedClusterOptions ChooseOptions(QuorumOptions quorum) => new()
    {
        NodeCount = quorum.Voters.Count,
        Quorum = quorum,
        LinkCount = settings.Pick("links", [1, 1, 1, 1, 1, 2, 2, 3]),
        Policy = settings.Pick("link-policy", [LinkPolicy.Passive, .. Enum.GetValues<LinkPolicy>()]),
        TokenTimeout = TimeSpan.FromMilliseconds(1000 * _timing),
        ConsensusTimeout = TimeSpan.FromMilliseconds(1200 * _timing),
        LinkDownTimeout = TimeSpan.FromMilliseconds(600 * _timing),
        ShufflesSimultaneousEvents = settings.Flag("shuffle", 0.3),
        ReplaysDecisions = settings.Flag("replay-decisions", 0.25),
        RecallsConfirmations = !settings.Flag("forget-confirmations", 0.2),

        // The full window is expensive to allocate, and only large messages need it.
        WindowFrames = 512,
        WindowBytes = 40_000,
        BytesPerTokenVisit = 20_000,
    };

    public void Apply(SimulatedCluster world)
    {
        var hop = settings.Time("latency", 0.0001, _timing < 1 ? 0.004 : 0.01, plain: 0.002, share: 0.3);
        world.Network.Options = new NetworkOptions
        {
            Latency = hop,
            Jitter = settings.Flag("jitter", 0.4) ? hop / 2 : 0,
            PortUnreachableProbability = settings.Pick("port-unreachable", [0.5, 0, 1]),
            PathMtuBytes = settings.Pick("mtu", [8952, 1472]),
        };
        if (!isCalm) AddNoise(world.Network);

        // In two-node mode, each partition times its fencing turns by its own clock, which requires the accuracy of quartz.
        var needsQuartz = isCalm || (world.FencingOptions is not null && world.Hosts[0].ConfigurationFile.Mode == QuorumMode.TwoNode);
        var drift = settings.Pick<int>("drift-ppm", needsQuartz ? [0, 200] : [0, 0, 200, HeavyDrift, HeavyDrift]);
        var (hasOffsets, hasSlowDisks) = (settings.Flag("clock-offsets", 0.5), settings.Flag("uneven-disks", 0.7));
        foreach (var host in world.Hosts)
        {
            var random = settings.Stream($"host {host.Id}");
            var (offset, latency) = (random.Between(0, 1_000_000_000_000_000), (long)random.NextLogUniform(50e3, isCalm ? 100e6 : 250e6));
            host.ClockDriftPpm = random.Chance(0.5) ? drift : -drift;
            if (hasOffsets) host.ClockOffset = offset;
            if (hasSlowDisks) host.DiskLatency = latency;
        }
    }

    public void AddNoise(SimulatedNetwork network) => network.Options = network.Options with
    {
        LossProbability = settings.Number("loss", 0.0005, settings.Flag("heavy-loss", 0.15) ? 0.2 : 0.03, plain: 0, share: 0.3),
        DuplicationProbability = settings.Number("duplication", 0.001, 0.2, plain: 0, share: 0.25),
        ReorderProbability = settings.Number("reordering", 0.001, 0.2, plain: 0, share: 0.25),
        MaxReorderDelay = settings.Time("reorder-delay", 0.004, _timing < 1 ? 0.02 : 0.1, plain: 0.01),
        CorruptionProbability = settings.Number("corruption", 0.0005, 0.02, plain: 0, share: 0.15),
        ReplayProbability = settings.Number("replays", 0.001, 0.1, plain: 0, share: 0.15),
    };

    public static void EndNoise(SimulatedNetwork network) => network.Options = network.Options with
    {
        LossProbability = 0,
        DuplicationProbability = 0,
        ReorderProbability = 0,
        CorruptionProbability = 0,
        ReplayProbability = 0,
    };
}
