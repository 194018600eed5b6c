using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Tests;
using Membership.Virtual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Soak;

/// <summary>Tests the soak mode with short runs, and tests its monitors.</summary>
public sealed class SoakTests(ITestOutputHelper output)
{
    private const long Second = 1_000_000_000;
    private const long EventBudget = 400_000;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Hour_with_persistent_faults_violates_no_invariant(ulong seed)
    {
        var run = new SoakRun(SoakSettings.Generate(seed, Hour, EventBudget), output.WriteLine);

        Assert.Empty(run.Run());
        Assert.True(run.CheckedHistorySegmentCount > 0, "the history was never truncated");
    }

    [Fact]
    public void Resource_that_fails_on_all_nodes_is_retried_for_an_hour_while_the_others_keep_running()
    {
        var run = new SoakRun(CreateThreeNodeSettings(), output.WriteLine);

        Assert.Empty(run.Run());
        Assert.InRange(run.ResourceRetryCount, 45, 60);   // enough retries to detect an overflow of the backoff in round 39
    }

    [Fact]
    public void Start_on_a_joining_node_does_not_count_as_a_retry()
    {
        var settings = SoakSettings.Generate(20537435467454, 6 * Hour, 12_000_000);

        Assert.Empty(new SoakRun(settings with { Duration = Hour }, output.WriteLine).Run());
    }

    [Fact]
    public void Resources_fail_over_although_the_state_exchange_is_larger_than_message_max()
    {
        var settings = CreateThreeNodeSettings(new PersistentFault(PersistentFaultKind.NodeDown, 400 * Second, 0, 0));

        Assert.Empty(new SoakRun(settings with { World = settings.World with { MessageBytesMax = 1024 } }, output.WriteLine).Run());
    }

    [Fact]
    public void Hung_disk_causes_no_unbounded_memory_growth()
    {
        var settings = CreateThreeNodeSettings(new PersistentFault(PersistentFaultKind.FailingDisk, 200 * Second, 0, 0),
            new(PersistentFaultKind.NodeDown, 250 * Second, 2, 0));

        Assert.Empty(new SoakRun(settings, output.WriteLine).Run());
    }

    /// <summary>The two long runs are seeds that have failed.</summary>
    [Fact]
    public void Node_that_cannot_reserve_ring_sequence_numbers_causes_no_memory_growth_and_rejoins()
    {
        SoakSettings[] runs =
        [
            CreateThreeNodeSettings(
                new PersistentFault(PersistentFaultKind.FailingDisk, 400 * Second, 0, 0),
                new(PersistentFaultKind.CrashLoop, 450 * Second, 2, 900 * Second)),
            SoakSettings.Generate(102193719896575, 6 * Hour, 12_000_000),
            SoakSettings.Generate(131268309704403, 6 * Hour, 12_000_000),
        ];

        Assert.All(runs.Take(SeedCount.Choose(1, runs.Length)), settings => Assert.Empty(new SoakRun(settings, output.WriteLine).Run()));
    }

    [Fact]
    public void Random_settings_reach_both_limits_of_their_documented_ranges()
    {
        var worlds = Enumerable.Range(1, 500).Select(seed => SoakSettings.Generate((ulong)seed, Hour, long.MaxValue).World).ToList();

        Assert.Equal((1, NodeTable.NodesMax), GetMinAndMax(static world => world.NodeCount));
        Assert.Equal((1, LinkId.LinksPerNodeMax), GetMinAndMax(static world => world.LinkCount));
        Assert.Equal((50, 60_000), GetMinAndMax(static world => world.TokenTimeout.TotalMilliseconds));
        Assert.Equal((60, 120_000), GetMinAndMax(static world => world.ConsensusTimeout.TotalMilliseconds));
        Assert.Equal((30, 45_000), GetMinAndMax(static world => world.LinkDownTimeout.TotalMilliseconds));
        Assert.Equal((0, 1000), GetMinAndMax(static world => world.Resources[0].Restarts));
        Assert.Equal((1, 600), GetMinAndMax(static world => world.Fencing?.PowerOffTimeout.TotalSeconds ?? 10));

        (double, double) GetMinAndMax(Func<SimulatedClusterOptions, double> value) => (worlds.Min(value), worlds.Max(value));
    }

    [Fact]
    public void Growth_monitor_detects_and_names_a_leaking_collection()
    {
        var (monitor, leaky) = (new CollectionLeakDetector(), new LeakingObject());

        var found = Assert.Throws<InvariantViolationException>(() =>
        {
            for (var check = 0; check < 12; check++)
            {
                leaky.Items.AddRange(Enumerable.Range(0, 30));
                monitor.Check([(0, 1, leaky)]);
            }
        });

        Assert.Contains(nameof(LeakingObject.Items), found.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// Creates settings for one hour on three nodes with the wan timing profile, a resource that fails on every node, and the given faults.
    /// </summary>
    private static SoakSettings CreateThreeNodeSettings(params PersistentFault[] faults)
    {
        NodeId[] nodes = [new(1), new(2), new(3)];
        var world = new SimulatedClusterOptions
        {
            NodeCount = nodes.Length,
            TokenTimeout = TimeSpan.FromSeconds(5),
            ConsensusTimeout = TimeSpan.FromSeconds(6),
            LinkDownTimeout = TimeSpan.FromSeconds(3),
            Quorum = new QuorumOptions { Self = nodes[0], Voters = [.. nodes.Select(static node => new Voter(node, 1))] },
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 10, MaxStartTime = Second / 10, MaxStopTime = Second / 10 },
            Resources =
            [
                new(SoakSettings.OrdinaryResourceName, "ip", "{}") { Prefer = nodes },
                new(SoakSettings.ExclusiveResourceName, "process", "{}") { Exclusive = true, Prefer = [nodes[2]] },
                new(SoakSettings.AlwaysFailingResourceName, "process", "{}") { Restarts = 1, Prefer = [nodes[2], nodes[1], nodes[0]] },
                .. Enumerable.Range(0, 8).Select(static number => new ResourceSpec($"worker-{number}", "process", "{}")),
            ],
        };
        return new SoakSettings(1, Hour, world, new NetworkOptions(),
            [new(PersistentFaultKind.FailsEverywhere, 300 * Second, 0, Second), .. faults]);
    }

    private sealed class LeakingObject
    {
        public List<int> Items { get; } = [];
    }
}
